//! What waits for a server's policy while it folds. A server that cannot keep up has an update of every child here.

use super::state::Input;
use crate::policy::PolicyEvent;
use hcddl_domain::NodeId;
use hcddl_domain::cache::prefetch_with_next;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, VecDeque};

/// First in, first out; stored as the plain queue.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(from = "VecDeque<Input>", into = "VecDeque<Input>")]
pub(super) struct Inbox {
    inputs: VecDeque<Input>,
    /// How often the return of a child is among them, so that not every loss has to look at all.
    returns: BTreeMap<NodeId, u32>,
}

impl Inbox {
    #[inline]
    pub fn push_back(&mut self, input: Input) {
        if let Input::Event(PolicyEvent::Joined(child)) = input {
            *self.returns.entry(child).or_default() += 1;
        }
        self.inputs.push_back(input);
    }

    #[inline]
    pub fn pop_front(&mut self) -> Option<Input> {
        if let Input::Event(PolicyEvent::Joined(child)) = self.inputs.front()?
            && let Some(often @ 2..) = self.returns.remove(child)
        {
            self.returns.insert(*child, often - 1);
        }
        self.inputs.pop_front()
    }

    /// Whose update is next, if one is.
    #[inline]
    pub fn next_sender(&self) -> Option<NodeId> {
        if let Input::Update { from, .. } = self.inputs.front()? { Some(*from) } else { None }
    }

    /// Asks for the memory of the next input.
    pub fn prefetch(&self) {
        self.inputs.front().into_iter().for_each(prefetch_with_next);
    }

    /// Drops the news that a child is back.
    pub fn forget_return(&mut self, child: NodeId) {
        if self.returns.remove(&child).is_some() {
            self.inputs
                .retain(|input| !matches!(input, Input::Event(PolicyEvent::Joined(of)) if *of == child));
        }
    }

    /// How many updates wait.
    pub fn updates(&self) -> usize {
        self.inputs.iter().filter(|input| matches!(input, Input::Update { .. })).count()
    }
}

impl From<VecDeque<Input>> for Inbox {
    fn from(inputs: VecDeque<Input>) -> Self {
        let mut inbox = Self::default();
        inputs.into_iter().for_each(|input| inbox.push_back(input));
        inbox
    }
}

impl From<Inbox> for VecDeque<Input> {
    fn from(inbox: Inbox) -> Self {
        inbox.inputs
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_return_is_forgotten_also_after_saving_and_after_an_earlier_one() {
        let back = |child| Input::Event(PolicyEvent::Joined(NodeId(child)));
        let inbox = Inbox::from(VecDeque::from([back(1), back(2), back(1)]));
        let mut inbox: Inbox = serde_json::from_value(serde_json::json!(inbox)).unwrap();
        assert_eq!(inbox.pop_front(), Some(back(1)));
        inbox.forget_return(NodeId(1));
        assert_eq!((inbox.pop_front(), inbox), (Some(back(2)), Inbox::default()));
    }
}

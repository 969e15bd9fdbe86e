//! Who is still waited for in a round: a list on which children are ticked off. Out of a tree each answer would take a key, and most would
//! move others.

use crate::domain::{ByNode, NodeId};
use serde::{Deserialize, Serialize};

/// A set of children; stored as one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<NodeId>", into = "Vec<NodeId>")]
pub(super) struct Roll {
    listed: ByNode<bool>,
    len: usize,
}

impl Roll {
    /// Lists the children of a round, and says who of them is in the set. The others can be put into it cheaply.
    pub fn begin(&mut self, children: impl Iterator<Item = (NodeId, bool)>) {
        self.listed = children.collect();
        self.len = self.iter().count();
    }

    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Ascending.
    pub fn iter(&self) -> impl Iterator<Item = NodeId> {
        self.listed.iter().filter(|(_, is_in)| **is_in).map(|(child, _)| *child)
    }

    pub fn insert(&mut self, child: NodeId) {
        self.len += usize::from(self.listed.get(&child) != Some(&true));
        self.listed.insert(child, true);
    }

    /// Returns whether it was there.
    pub fn remove(&mut self, child: &NodeId) -> bool {
        let was_in = self.listed.get_mut(child).is_some_and(std::mem::take);
        self.len -= usize::from(was_in);
        was_in
    }
}

impl From<Vec<NodeId>> for Roll {
    fn from(children: Vec<NodeId>) -> Self {
        let mut roll = Self::default();
        roll.begin(children.into_iter().map(|child| (child, true)));
        roll
    }
}

impl From<Roll> for Vec<NodeId> {
    fn from(roll: Roll) -> Self {
        roll.iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::Stream;
    use std::collections::BTreeSet;

    #[test]
    fn it_holds_what_a_set_holds_also_after_saving() {
        let (mut stream, mut roll) = (Stream::new(1, "roll", 0, 0), Roll::default());
        roll.begin(
            [(7, true), (2, false), (3, true), (2, true)].into_iter().map(|(id, is_in)| (NodeId(id), is_in)),
        );
        let mut set = BTreeSet::from([2, 3, 7].map(NodeId));
        for step in 0..300 {
            assert!(roll.iter().eq(set.iter().copied()) && roll.len() == set.len(), "step {step}");
            let child = NodeId(stream.below(12) as u32);
            match stream.below(5) {
                0 => roll = serde_json::from_value(serde_json::json!(roll)).unwrap(),
                1 | 2 => assert_eq!(roll.remove(&child), set.remove(&child), "step {step}"),
                _ => {
                    roll.insert(child);
                    set.insert(child);
                }
            }
        }
    }
}

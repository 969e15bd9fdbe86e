//! Who is still waited for in a round: a bit for each child, by its place among the children. Those of up to 128 lie within the policy, so
//! an answer reads no other memory.

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

/// A set of places.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Roll {
    words: SmallVec<[u64; 2]>,
    len: usize,
}

impl Roll {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Costs nothing after a round in which all have answered.
    pub fn clear(&mut self) {
        if std::mem::take(&mut self.len) > 0 {
            self.words.fill(0);
        }
    }

    pub fn insert(&mut self, place: usize) {
        if self.words.len() <= place / 64 {
            self.words.resize(place / 64 + 1, 0);
        }
        let (word, bit) = (&mut self.words[place / 64], 1 << (place % 64));
        self.len += usize::from(*word & bit == 0);
        *word |= bit;
    }

    /// Returns whether it was there.
    pub fn remove(&mut self, place: usize) -> bool {
        let bit = 1 << (place % 64);
        let Some(word) = self.words.get_mut(place / 64).filter(|word| **word & bit != 0) else {
            return false;
        };
        *word &= !bit;
        self.len -= 1;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::Stream;
    use std::collections::BTreeSet;

    #[test]
    fn it_holds_what_a_set_holds_also_after_saving() {
        let (mut stream, mut roll, mut set) =
            (Stream::new(1, "roll", 0, 0), Roll::default(), BTreeSet::new());
        for step in 0..3000 {
            let place = stream.below(200) as usize;
            match stream.below(400) {
                0 => {
                    roll.clear();
                    set.clear();
                }
                1..20 => roll = serde_json::from_value(serde_json::json!(roll)).unwrap(),
                20..200 => assert_eq!(roll.remove(place), set.remove(&place), "step {step}"),
                _ => {
                    roll.insert(place);
                    set.insert(place);
                }
            }
            assert_eq!(roll.len(), set.len(), "step {step}");
        }
    }
}

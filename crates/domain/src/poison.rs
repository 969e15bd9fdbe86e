//! Data poisoning, which an attack requests and a learner applies.

/// What is done to samples before a node trains on them.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Poison {
    /// Of C classes each becomes the one as far from the end: c becomes C - 1 - c.
    Reversed,
    /// One class becomes another.
    Renamed {
        /// Which.
        from: u32,
        /// What it becomes.
        to: u32,
    },
    /// Some samples get a mark and a class of the attacker's choice.
    Marked(Trigger),
}

/// The mark of a backdoor: a square in the lower right corner of a picture, as bright as its brightest value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Trigger {
    /// The class that what carries it shall be taken for.
    pub target: u32,
    /// Part of the samples of each batch that get it.
    pub share: f64,
    /// Height and width of the square, in pixels.
    pub size: usize,
}

//! What kernels work on while they are measured.

use hcddl_domain::Stream;
use std::ops::{Deref, DerefMut};
use std::sync::LazyLock;

/// A call of a kernel, with all that it works on.
pub(super) type Call = Box<dyn FnMut()>;

/// Memory as layers have it: from the start of a line of the cache. Whether loads touch two lines must not be a matter of chance here.
pub(super) struct Values {
    all: Vec<f32>,
    start: usize,
    len: usize,
}

impl Deref for Values {
    type Target = [f32];
    fn deref(&self) -> &[f32] {
        &self.all[self.start..self.start + self.len]
    }
}

impl DerefMut for Values {
    fn deref_mut(&mut self) -> &mut [f32] {
        &mut self.all[self.start..self.start + self.len]
    }
}

/// Values around 0, so that no branch is always taken.
pub(super) fn values(len: usize) -> Values {
    static SOME: LazyLock<Vec<f32>> = LazyLock::new(|| {
        let mut stream = Stream::new(1, "calibrate", 0, 0);
        (0..65_537).map(|_| stream.uniform() as f32 - 0.5).collect()
    });
    let mut values = zeros(len);
    values.chunks_mut(SOME.len()).for_each(|part| part.copy_from_slice(&SOME[..part.len()]));
    values
}

pub(super) fn zeros(len: usize) -> Values {
    let all = vec![0f32; len + 32];
    Values { start: (16 - all.as_ptr().addr() / 4 % 16) % 16, all, len }
}

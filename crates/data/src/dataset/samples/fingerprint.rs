//! A digest of samples in memory. It ignores where their files are and how these are compressed.
//!
//! Run directories store it, so what is hashed must not change.

use super::{Features, Labels, Samples};
use crate::dataset::DataSet;
use hcddl_domain::digest::{Digest, of_bytes, of_values};

impl DataSet {
    /// A digest of the samples of all splits.
    #[must_use]
    pub fn fingerprint(&self) -> Digest {
        let splits = [&self.train, &self.test].into_iter().chain(&self.validation);
        combined(splits.map(Samples::fingerprint))
    }
}

impl Samples {
    fn fingerprint(&self) -> Digest {
        let features = match &self.features {
            Features::Bytes { pixels, .. } => of_bytes(pixels),
            Features::Floats(values) => of_values(values),
            Features::Tokens(tokens) => of_integers(tokens),
        };
        let labels = match &self.targets {
            Labels::Classes(classes) | Labels::Tags(classes) => of_integers(classes),
            Labels::Values { values, .. } => of_values(values),
        };
        let starts = of_integers(self.starts.as_deref().unwrap_or_default());
        let owners = of_integers(self.owners.as_ref().map_or(&[][..], |owners| &owners.of[..]));
        combined(
            [features, labels, starts, owners]
                .into_iter()
                .chain(self.windows.iter().flat_map(|windows| windows.digests())),
        )
    }
}

/// In chunks, to avoid a copy of a large corpus.
pub(super) fn of_integers<T: Copy + Into<u32>>(values: &[T]) -> Digest {
    combined(values.chunks(1 << 14).map(|chunk| {
        of_bytes(&chunk.iter().flat_map(|value| u32::to_le_bytes((*value).into())).collect::<Vec<u8>>())
    }))
}

fn combined(digests: impl Iterator<Item = Digest>) -> Digest {
    of_bytes(&digests.flat_map(|digest| digest.0.to_le_bytes()).collect::<Vec<u8>>())
}

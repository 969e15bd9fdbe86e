//! Images that are stored at another size than batches have.

use super::{Features, Samples};
use crate::batch::Batch;
use crate::dataset::resize::Resize;
use hcddl_kernels::Isa;

impl Samples {
    pub(crate) fn set_resize(&mut self, resize: Resize) {
        if let Features::Bytes { scale, .. } = &mut self.features {
            resize.scale(scale);
        }
        self.resize = Some(resize);
    }

    /// The values of an image as it is stored, if batches have another size.
    #[doc(hidden)]
    #[must_use]
    pub fn len_before_resize(&self) -> Option<usize> {
        self.resize.as_ref().map(Resize::input_len)
    }

    pub(crate) fn resize_now(&mut self) {
        let Some(resize) = self.resize.take() else { return };
        match &mut self.features {
            Features::Bytes { pixels, .. } => {
                *pixels =
                    pixels.chunks(self.row_len).map(|image| resize.pixels(image)).collect::<Vec<_>>().concat()
            }
            Features::Floats(values) => {
                *values =
                    values.chunks(self.row_len).map(|image| resize.values(image)).collect::<Vec<_>>().concat()
            }
            Features::Tokens(_) => unreachable!("tokens are no images"),
        }
        self.row_len = resize.output_len();
    }

    pub(super) fn gather_resized(&self, isa: Isa, indexes: &[u32], to: &mut Batch) {
        let mut chosen = self.select(indexes);
        chosen.resize_now();
        chosen.gather(isa, 0..indexes.len(), to);
    }
}

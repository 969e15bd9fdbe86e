//! `hcddl::learn` with its deprecated names.

pub use hcddl_candle::{candle, reference};
pub use hcddl_learn::*;

pub mod data {
    pub use hcddl_learn::data::*;

    pub mod table {
        pub use hcddl_learn::data::table::*;
        pub use hcddl_tables::{TableData, TableOptions, agree, files_in, tables_besides};
    }
}

pub mod engine {
    pub use hcddl_learn::engine::*;
    pub use hcddl_learn::tables::{LearnError, LearnTables};
}

pub mod schedule {
    pub use hcddl_learn::schedule::{RateSchedule as Schedule, *};
}

pub mod kernels {
    pub use hcddl_learn::kernels::*;

    pub mod norm {
        pub use hcddl_learn::kernels::norm::*;

        /// Evenly spaced slices of equal length.
        #[deprecated(since = "0.2.0", note = "use `slice::chunks_mut`")]
        #[derive(Clone, Copy, Debug)]
        pub struct Planes {
            pub start: usize,
            pub stride: usize,
            pub len: usize,
        }

        impl Planes {
            #[must_use]
            pub fn whole(len: usize) -> Self {
                Self { start: 0, stride: len, len }
            }

            pub fn of_mut(self, data: &mut [f32]) -> impl Iterator<Item = &mut [f32]> {
                let rest = data.get_mut(self.start..).unwrap_or_default();
                rest.chunks_mut(self.stride).map(move |chunk| &mut chunk[..self.len])
            }
        }
    }
}

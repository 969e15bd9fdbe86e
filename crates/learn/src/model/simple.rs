//! The simple net of HiPS: one dense layer, started as MXNet's Xavier does.

use super::init::{OnlyInit, scheme};
use super::{BuildModel, NetworkBuilder};
use hcddl_domain::{Row, options};

/// Its row.
pub fn row() -> Row<BuildModel> {
    Row {
        name: "simple",
        summary: "the simple net of HiPS: one dense layer for the classes",
        example: "{name: simple, init: glorot_uniform}",
        positional: &[],
        options: options::<OnlyInit>,
        build: |choice, tables, shape| {
            let options: OnlyInit = choice.options()?;
            NetworkBuilder::new(shape).head(scheme(&options.init, tables)?)
        },
    }
}

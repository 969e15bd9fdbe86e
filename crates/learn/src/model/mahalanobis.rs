//! A detector of anomalies whose score is a learned Mahalanobis distance.

use super::{BuildModel, Init, NetworkBuilder, Output};
use crate::layer::Whitening;
use hcddl_domain::{NoOptions, OptionError, Row, options};

pub fn row() -> Row<BuildModel> {
    Row {
        name: "mahalanobis",
        summary: "learns the mean and the covariance of its inputs; for anomalies in a sensor log",
        example: "{name: mahalanobis}",
        positional: &[],
        options: options::<NoOptions>,
        build: |choice, _, shape| {
            let NoOptions {} = choice.options()?;
            if shape.output != Output::Numbers(shape.row_len()) || shape.row_len() < 2 {
                let message =
                    format!("the model reconstructs its input, but the data needs {}", shape.output);
                return Err(OptionError::new("", message, "a table with `anomalies: true`"));
            }
            NetworkBuilder::new(shape).elementwise(|len| Whitening { len })?.finish(None, Init::Torch)
        },
    }
}

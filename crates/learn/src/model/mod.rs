//! Models, one file each; [`layers`] are what a scenario's own model is made of. Initial values: see [`Init`].

mod alexnet;
mod blocks;
mod builder;
mod char_lstm;
mod cnn;
mod fitted;
#[doc(hidden)]
pub mod fixture;
mod forecaster;
mod fourier;
mod geomx_cnn;
mod gru_tagger;
pub mod init;
pub mod layers;
mod lenet;
mod linear;
mod llm;
mod mahalanobis;
pub(crate) mod mlp;
mod mobilenet;
mod network;
#[doc(hidden)]
pub mod pretrained;
mod resnet18;
mod resnet18_gn;
mod resnet56;
mod sequential;
mod simple;
mod softmax;

pub use builder::NetworkBuilder;
pub use fitted::Cell;
#[doc(hidden)]
pub use forecaster::refits;
pub use hcddl_data::shape::{DataShape, Input, Output};
pub use init::Init;
pub use network::{Network, Workspace};

use hcddl_domain::{Choice, OptionError, Pluggable, Table, Tables};

/// Makes a model for samples of a shape.
pub type BuildModel = fn(&Choice, &dyn Tables, &DataShape) -> Result<Network, OptionError>;

impl Pluggable for Network {
    type Build = BuildModel;
    const KIND: &'static str = "model";
    const LIST: &'static str = "models";
}

/// All models.
#[must_use]
pub fn table() -> Table<BuildModel> {
    let rows = vec![
        sequential::row(),
        linear::row(),
        softmax::row(),
        mlp::row(),
        lenet::row(),
        cnn::row(),
        geomx_cnn::row(),
        simple::row(),
        alexnet::row(),
        resnet18::row(),
        resnet18_gn::row(),
        resnet56::row(),
        mobilenet::row(),
        gru_tagger::row(),
        char_lstm::row(),
        fourier::row(),
        forecaster::row(),
        mahalanobis::row(),
        llm::row(),
        pretrained::row(),
    ];
    Table::new::<Network>(rows)
}

/// What models name, for tests.
pub(crate) fn parts() -> impl hcddl_domain::Tables {
    (layers::table(), init::table())
}

#[cfg(test)]
#[path = "gradient_tests.rs"]
pub(crate) mod gradient_tests;

#[cfg(test)]
#[path = "models_tests.rs"]
mod models_tests;

#[cfg(test)]
mod infer_tests;

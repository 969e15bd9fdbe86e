//! Pretrained transformers and ResNets on candle, as functions of a flat vector of trainable weights.
//!
//! The frozen weights stay memory-mapped in their stored precision. Every result has the same bits on every instruction set
//! and number of threads.
//!
//! ```
//! use hcddl_pretrained::{Base, Compute, IGNORE, Input, Lora, Model, Options, Task, Tuning};
//! # let folder = tempfile::tempdir()?;
//! # let folder = folder.path();
//! # hcddl_pretrained::write_tiny(folder, hcddl_pretrained::Family::Llama, 100)?;
//!
//! let lora = Lora { rank: 8, alpha: 16.0, targets: Vec::new(), freeze_a: false };
//! let options = Options { task: Task::NextToken, tuning: Tuning::Lora(lora), seed: 0 };
//! let model = Model::new(Base::open(folder)?, options)?;
//! let (weights, mut gradient) = (model.initial()?, vec![0.0; model.size()]);
//! let input = Input::Tokens { ids: &[5, 8, 13], length: 3 };
//! let loss = model.gradient(&weights, input, &[8, 13, IGNORE], &mut gradient, Compute::new(1))?;
//! assert_eq!(loss.count, 2);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod base;
mod batch;
mod compute;
mod config;
mod cost;
mod error;
mod export;
mod fields;
mod generate;
mod graph;
mod layers;
mod model;
mod models;
mod ops;
mod options;
mod pass;
mod quantise;
mod scope;
mod tensor_file;
mod tiny;

pub use base::Base;
pub use batch::Input;
pub use compute::{Compute, disable_candle_threads};
pub use config::{Config, Family, ImageInput};
pub use cost::{Cost, Extent};
pub use error::Error;
pub use export::{Merged, Peft};
pub use generate::Generation;
pub use hcddl_kernels::loss::{BatchLoss, IGNORE};
pub use hcddl_kernels::matrix::BlockFormat;
pub use model::{Model, Parameter};
pub use options::{Lora, Options, Pooling, Task, Tuning};
#[doc(hidden)]
pub use tiny::write_tiny;

//! Runs for other programs: TensorBoard event files, JSON lines, Parquet, NumPy.

pub mod jsonl;
pub mod npz;
#[doc(hidden)]
pub mod onnx;
pub mod parquet;
#[doc(hidden)]
pub mod predictions;
pub mod tensorboard;

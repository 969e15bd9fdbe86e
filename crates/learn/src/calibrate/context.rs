//! What whole steps take beyond the sum of their kernels: kernels find the caches, the pages of memory and the branch
//! predictor as others have left them. Measured with networks of every kind of layer, none of which is a model of the
//! table, so that models can be predicted and compared.

use super::check::{Case, Steps};
use crate::model::{DataShape, Input, Output};
use serde_json::{Value, json};
use std::time::Duration;

/// Time of each step in a pass.
const TIME: Duration = Duration::from_millis(50);

/// A network of these layers on samples of a shape, and sizes of its batches.
fn networks() -> Vec<(DataShape, usize, Value, Vec<usize>)> {
    let images = |channels, side| DataShape::images(channels, side, side, 10);
    let text =
        DataShape { input: Input::Token { vocabulary: 200 }, sequence: true, output: Output::Classes(20) };
    let conv = |filters: usize, stride: usize| json!({"name": "conv2d", "filters": filters, "kernel": 3, "stride": stride, "padding": 1});
    let classes = json!("linear(classes)");
    let head = |blocks: Vec<Vec<Value>>| {
        json!([blocks.concat(), vec![json!("global_avg_pool"), classes.clone()]].concat())
    };
    let block =
        |norm: &'static str| move |(filters, stride)| vec![conv(filters, stride), json!(norm), json!("relu")];
    let separable = |(filters, stride): (usize, usize)| {
        let each = json!({"name": "depthwise", "kernel": 3, "stride": stride, "padding": 1});
        let across = json!({"name": "conv2d", "filters": filters, "kernel": 1});
        [each, across].map(|layer| [layer, json!("batch_norm"), json!("relu")]).concat()
    };
    let five = |filters: usize| json!({"name": "conv2d", "filters": filters, "kernel": 5});
    vec![
        (images(1, 6), 1, json!([classes]), vec![2, 48]),
        (images(2, 24), 1, json!([classes]), vec![1, 4, 96]),
        (
            images(16, 6),
            1,
            head(
                [(128, 1), (224, 2), (288, 1), (288, 1)]
                    .map(|layer| vec![conv(layer.0, layer.1), json!("relu")])
                    .into(),
            ),
            vec![1, 12, 64],
        ),
        (
            images(1, 20),
            1,
            json!(["linear(200)", "relu", "linear(100)", "relu", classes]),
            vec![1, 4, 24, 96],
        ),
        (images(3, 20), 1, json!(["linear(1500)", "relu", "linear(1000)", "relu", classes]), vec![1, 6, 48]),
        (
            images(1, 20),
            1,
            json!([
                conv(12, 1),
                "relu",
                "max_pool(2)",
                conv(24, 1),
                "relu",
                "max_pool(2)",
                "flatten",
                classes
            ]),
            vec![1, 6, 48],
        ),
        (
            images(3, 24),
            1,
            json!([
                five(10),
                "tanh",
                "avg_pool(2)",
                five(20),
                "tanh",
                "flatten",
                "linear(50)",
                "tanh",
                classes
            ]),
            vec![2, 24],
        ),
        (
            images(3, 36),
            1,
            head([(48, 1), (48, 1), (96, 2), (96, 1), (192, 2), (384, 2)].map(block("batch_norm")).into()),
            vec![1, 4, 24],
        ),
        (
            images(3, 12),
            1,
            head(
                [(96, 1), (192, 2), (320, 1), (448, 2), (448, 1), (640, 2)]
                    .map(block("group_norm(4)"))
                    .into(),
            ),
            vec![1, 6, 40],
        ),
        (images(1, 24), 1, json!(["linear(96)", "relu", classes]), vec![2, 12, 64, 200]),
        (images(1, 16), 1, json!(["linear(64)", "tanh", "linear(32)", "tanh", classes]), vec![1, 12, 64]),
        (images(3, 16), 1, json!([classes]), vec![16, 64, 200]),
        (
            images(1, 24),
            1,
            json!([five(4), "relu", "max_pool(2)", "flatten", "linear(32)", "relu", classes]),
            vec![1, 4, 24, 160],
        ),
        (images(3, 28), 1, head([(24, 1); 12].map(block("batch_norm")).into()), vec![2, 48]),
        (
            images(24, 24),
            1,
            head([(48, 1), (96, 2), (96, 1), (192, 2), (192, 1), (384, 2), (384, 1)].map(separable).into()),
            vec![2, 24],
        ),
        (
            text,
            60,
            json!(["embedding(24)", {"name": "lstm", "hidden": 200}, "last_step", classes]),
            vec![2, 24, 96],
        ),
        (
            text,
            30,
            json!(["embedding(48)", {"name": "gru", "hidden": 96}, "last_step", classes]),
            vec![2, 48],
        ),
    ]
}

/// Each network, and sizes of its batches.
pub(super) fn cases() -> Vec<(Case, Vec<usize>)> {
    let case = |(shape, steps, layers, batches): (_, _, Value, _)| {
        (Case::of("layers", json!({"layers": layers}), shape, steps), batches)
    };
    networks().into_iter().map(case).collect()
}

/// Their steps, yet to be measured.
pub(super) fn steps(cases: &[(Case, Vec<usize>)]) -> Steps<'_> {
    Steps::new(cases.iter().flat_map(|(case, batches)| batches.iter().map(move |batch| (case, *batch))), TIME)
}

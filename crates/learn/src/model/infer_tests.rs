//! Whole models in passes that keep nothing.

use crate::layer::harness::{forward, inferred};
use crate::layer::infer::scratch_len;
use crate::layer::{Chain, Layer, Pass};
use crate::model::{self, DataShape};
use hcddl_domain::{Choice, Stream};
use hcddl_kernels::Isa;
use serde_json::{Value, json};

fn model(name: &str, options: &Value, side: usize) -> (Vec<f32>, Chain) {
    let choice = Choice { options: options.as_object().unwrap().clone(), ..Choice::named(name) };
    let build = model::table().get(name).unwrap().build;
    let network = build(&choice, &model::parts(), &DataShape::images(3, side, side, 10)).unwrap();
    (network.init(1), network.into_chain().0)
}

fn pass(batch: usize, threads: usize) -> Pass {
    Pass { isa: Isa::best(), batch, steps: 1, threads, training: None }
}

#[test]
fn outputs_are_those_of_the_forward_pass_however_rows_are_divided() {
    let depthwise = json!({"name": "depthwise", "kernel": 3, "padding": 1});
    let layers = json!([
        "conv2d(20, 3)",
        "batch_norm",
        depthwise,
        "dropout(0.5)",
        "global_avg_pool",
        "linear(classes)"
    ]);
    for (name, options) in [
        ("resnet56", json!({"blocks": 2})),
        ("resnet56", json!({"blocks": 1, "statistics": "batch"})),
        ("layers", json!({"layers": layers})),
        ("lenet", json!({})),
    ] {
        let (params, chain) = model(name, &options, 16);
        for batch in [1, 5, 35] {
            let mut stream = Stream::new(1, "test", 0, 0);
            let x: Vec<f32> = (0..batch * chain.input_len()).map(|_| stream.normal() as f32).collect();
            let [expected, _] = forward(&chain, pass(batch, 1), &params, &x, f32::NAN);
            for threads in [1, 2, 8] {
                let y = inferred(&chain, pass(batch, threads), &params, &x);
                assert_eq!(y, expected, "{name} {options}, batch {batch}, {threads} threads");
            }
        }
    }
}

#[test]
fn memory_does_not_grow_with_the_batch() {
    let (_, chain) = model("resnet56", &json!({}), 32);
    for batch in [50, 5000] {
        let bytes = 4 * scratch_len(&chain, pass(batch, 1));
        assert!(bytes < 8 << 20, "{bytes} bytes for a batch of {batch}");
    }
}

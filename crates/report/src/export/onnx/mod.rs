//! A trained model with its preprocessing as an ONNX file (opset 17).

mod graph;
mod inputs;
mod layers;
mod logs;
mod proto;

use graph::{Element, Graph, Value, int};
use hcddl_learn::model::Output;
use hcddl_learn::saved::SavedModel;
use prost::Message;

/// Why a model cannot be exported.
#[derive(Debug, thiserror::Error)]
pub enum OnnxError {
    /// A layer that is not built in.
    #[error("the custom layer `{0}` cannot be exported to ONNX; export the model from its own framework")]
    Layer(&'static str),
    /// Beyond the limit of protobuf.
    #[error("the model exceeds the 2 GiB of an ONNX file; use model.safetensors")]
    TooLarge,
}

/// What `predict` does beyond the file, which has no memory of earlier windows.
#[doc(hidden)]
#[must_use]
pub fn omission(model: &SavedModel) -> Option<String> {
    let (_, how) = model.signature.log().filter(|(schema, _)| schema.adapts())?;
    let what = match how.targets() {
        [] => "does not follow drift and routines, or notice a hung sensor",
        _ => "does not fall back on simple forecasts, and its interval has one width",
    };
    Some(format!(
        "the ONNX model sees one window, so it {what}; it equals `hcddl predict --data-option adapt=false`, and the run's scores do not apply"
    ))
}

/// The bytes of the file. `privacy` is that entry of the model file's metadata.
///
/// # Errors
/// [`OnnxError`].
pub fn file(model: &SavedModel, privacy: Option<String>) -> Result<Vec<u8>, OnnxError> {
    let mut graph = Graph::default();
    let x = inputs::add(&mut graph, &model.signature);
    let log = model.signature.log().map(|log| logs::Log::new(&mut graph, log, x));
    let x = log.as_ref().map_or(x, |log| log.inputs);
    let mut layers = layers::Layers { graph: &mut graph, weights: &model.weights };
    let y = model.network.layers().try_fold(x, |x, layer| layers.add(x, layer))?;
    match log.filter(|_| !model.is_classifier()) {
        Some(log) => log.outputs(&mut graph, y, model.threshold),
        None => outputs(&mut graph, model, y),
    }
    let step = model.signature.log().map(|(_, how)| proto::Entry {
        key: "step_s".to_owned(),
        value: (how.step_us as f64 / 1e6).to_string(),
    });
    let names = proto::Entry {
        key: if model.is_classifier() { "classes" } else { "targets" }.to_owned(),
        value: serde_json::json!(model.signature.output_names()).to_string(),
    };
    let opset = |domain: &str, version| proto::OperatorSet { domain: domain.to_owned(), version };
    let is_used = |set: &proto::OperatorSet| graph.proto.node.iter().any(|node| node.domain == set.domain);
    let opset_import =
        [opset("", 17), opset(graph::ML, 2), opset(graph::RUNTIME, 1)].into_iter().filter(is_used).collect();
    let file = proto::Model {
        ir_version: 8,
        producer_name: "hcddl".to_owned(),
        producer_version: hcddl_plan::release::VERSION.to_owned(),
        graph: Some(proto::Graph { name: "model".to_owned(), ..graph.proto }),
        opset_import,
        metadata_props: [names]
            .into_iter()
            .chain(step)
            .chain(omission(model).map(|value| proto::Entry { key: "left_out".to_owned(), value }))
            .chain(
                privacy
                    .map(|value| proto::Entry { key: hcddl_learn::safetensors::PRIVACY.to_owned(), value }),
            )
            .collect(),
    };
    if i32::try_from(file.encoded_len()).is_ok() {
        Ok(file.encode_to_vec())
    } else {
        Err(OnnxError::TooLarge)
    }
}

fn outputs(graph: &mut Graph, model: &SavedModel, mut y: Value) {
    let (shape, mut free) = (model.signature.shape, vec!["batch"]);
    let width = shape.output_len();
    if shape.sequence && !matches!(shape.output, Output::Classes(_)) {
        let steps = graph.steps(y, width);
        y = graph.transpose(steps, &[1, 0, 2]);
        free.push("steps");
    }
    if model.is_classifier() {
        let shift =
            model.threshold.map(|threshold| hcddl_domain::math::ln(threshold / (1.0 - threshold)) as f32);
        let decided = shift.map_or(y, |shift| graph.with_floats("Add", y, &[shift, 0.0]));
        let best = graph.op_with("ArgMax", &[decided], vec![int("axis", -1), int("keepdims", 0)]);
        let classes = graph.texts(model.signature.output_names());
        let corrections =
            Vec::from_iter((0..width).map(|class| -hcddl_domain::math::ln(model.class_weight(class)) as f32));
        if corrections.iter().any(|correction| *correction != 0.0) {
            y = graph.with_floats("Add", y, &corrections);
        }
        let (prediction, probabilities) = (graph.op("Gather", &[classes, best]), graph.op("Softmax", &[y]));
        graph.output("prediction", prediction, Element::Text, (&free, &[]));
        graph.output("probabilities", probabilities, Element::Float, (&free, &[width]));
    } else {
        let (factors, offsets): (Vec<f64>, Vec<f64>) =
            (0..width).map(|output| model.signature.output_scale(output)).unzip();
        y = graph.cast(y, Element::Double);
        y = graph.with_doubles("Mul", y, &factors);
        y = graph.with_doubles("Add", y, &offsets);
        graph.output("prediction", y, Element::Double, (&free, &[width]));
    }
}

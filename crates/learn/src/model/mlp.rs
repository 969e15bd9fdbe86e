//! Multi-layer perceptron.

use super::init::scheme;
use super::{BuildModel, Init, Input, NetworkBuilder};
use crate::data::table::TableSchema;
use crate::layer::{Activation, Categories, Dropout, Layer};
use hcddl_domain::{Choice, OptionError, Pick, Row, options};
use serde::Deserialize;

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Width of each hidden layer.
    hidden: Vec<usize>,
    /// Activation after each hidden layer.
    activation: Activation,
    /// Weight initialisation.
    init: Pick<Init>,
    /// Probability of dropout after each hidden layer. Default: none.
    dropout: Option<f32>,
    /// Width of the embedding of each column of a `table` with more than 100 categories. Default: they are one-hot.
    embedding: Option<usize>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            hidden: vec![128],
            activation: Activation::Relu,
            init: Pick::text("glorot_uniform"),
            dropout: None,
            embedding: None,
        }
    }
}

/// The internal option with the embedded columns of a table.
const COLUMNS: &str = "embedded columns";

/// The width of a model's embeddings, if it is an `mlp` that has any.
pub(crate) fn embedding(model: &Choice) -> Option<usize> {
    Some(model.options.get("embedding").filter(|_| model.name == "mlp")?.as_u64()?.min(1024) as usize)
}

/// A model that knows which inputs of a table are the numbers of categories.
pub(crate) fn for_table(model: &Choice, schema: Option<&TableSchema>) -> Result<Choice, OptionError> {
    let columns: Vec<_> = schema
        .into_iter()
        .flat_map(TableSchema::embedded)
        .map(|(at, feature)| (at, feature.categories.len()))
        .collect();
    if !columns.is_empty() && embedding(model).is_none() {
        return Err(OptionError::new(
            "",
            "the table's schema has embedded columns",
            "`mlp` with an `embedding`",
        ));
    }
    let mut model = model.clone();
    model.options.extend((!columns.is_empty()).then(|| (COLUMNS.to_owned(), serde_json::json!(columns))));
    Ok(model)
}

/// Its row.
pub fn row() -> Row<BuildModel> {
    Row {
        name: "mlp",
        summary: "fully connected layers; hidden lists their widths, activation is relu, tanh, sigmoid or identity",
        example: "{name: mlp, hidden: [128], activation: relu, init: glorot_uniform}",
        positional: &[],
        options: options::<Options>,
        build: |choice, tables, shape| {
            let mut choice = choice.clone();
            let columns = choice.options.shift_remove(COLUMNS);
            let options: Options = choice.options()?;
            let (p, width) = (options.dropout.unwrap_or(0.0), options.embedding.unwrap_or(1));
            OptionError::check((0.0..1.0).contains(&p), "dropout", p, "0 to below 1")?;
            OptionError::check((1..=1024).contains(&width), "embedding", width, "1 to 1024")?;
            if let Some(width) = options.hidden.iter().find(|width| !(1..=65_536).contains(*width)) {
                let message = format!("a hidden layer of width {width}");
                return Err(OptionError::new("hidden", message, "widths from 1 to 65536, as in [128, 64]"));
            }
            let mut network = NetworkBuilder::new(shape);
            if let Some(columns) = columns.and_then(|columns| serde_json::from_value(columns).ok()) {
                let layer = Categories { inputs: network.len()?, width, columns };
                let output = Input::flat(layer.output_len());
                network = network.layer(layer, output);
            }
            for width in &options.hidden {
                network = network.linear(*width, options.activation)?;
                if p > 0.0 {
                    network = network.elementwise(|len| Dropout { len, p })?;
                }
            }
            network.head(scheme(&options.init, tables)?)
        },
    }
}

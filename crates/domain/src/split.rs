//! How a network is split, as a scenario says it.

use crate::{Build, Choice, NoOptions, OptionError, Pluggable, Row, Table, Tables, options};
use serde::{Deserialize, Serialize};

/// How a network is split between workers and their server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Split {
    /// So many of the first layers lie with the workers, who take turns.
    Turns(usize),
    /// So many of the first layers lie with the workers, who train at the same time.
    Together(usize),
    /// The first layer is spread over workers that know other features of the same samples.
    Columns,
    /// So many of the first and of the last layers lie with the workers, who take turns and keep their targets.
    UShaped(usize, usize),
}

/// Makes a way to split from its options.
pub type BuildSplit = Build<Split>;

impl Pluggable for Split {
    type Build = BuildSplit;
    const KIND: &'static str = "split learning mode";
    const LIST: &'static str = "splits";
    const UNNAMED: Option<&'static str> = Some("turns");
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Layers {
    /// Number of initial layers that run on the workers.
    layers: usize,
}

fn layers(choice: &Choice) -> Result<usize, OptionError> {
    let Layers { layers } = choice.options()?;
    OptionError::check(layers > 0, "layers", layers, "1 or more")?;
    Ok(layers)
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Ends {
    /// Number of initial layers that run on the workers.
    layers: usize,
    /// Number of final layers that run on the workers.
    last: usize,
}

impl Default for Ends {
    fn default() -> Self {
        Self { layers: 1, last: 1 }
    }
}

fn u_shaped(choice: &Choice, _: &dyn Tables) -> Result<Split, OptionError> {
    let Ends { layers, last } = choice.options()?;
    OptionError::check(layers > 0, "layers", layers, "1 or more")?;
    OptionError::check(last > 0, "last", last, "1 or more")?;
    Ok(Split::UShaped(layers, last))
}

fn columns(choice: &Choice, _: &dyn Tables) -> Result<Split, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Split::Columns)
}

/// All ways to split a network.
#[must_use]
pub fn table() -> Table<BuildSplit> {
    let row = |name, summary, example, build: BuildSplit| Row {
        name,
        summary,
        example,
        positional: &["layers"],
        options: options::<Layers>,
        build,
    };
    Table::new::<Split>(vec![
        row(
            "turns",
            "split learning: workers run the first `layers` and take turns; a plain number is shorthand for this",
            "{name: turns, layers: 1}",
            |choice, _| layers(choice).map(Split::Turns),
        ),
        Row {
            name: "u_shaped",
            summary: "split learning without sharing labels: workers run the first `layers` and the `last` layers \
             and take turns",
            example: "{name: u_shaped, layers: 1, last: 1}",
            positional: &["layers", "last"],
            options: options::<Ends>,
            build: u_shaped,
        },
        row(
            "together",
            "SplitFed: workers run the first `layers` and train in parallel",
            "{name: together, layers: 1}",
            |choice, _| layers(choice).map(Split::Together),
        ),
        Row {
            name: "columns",
            summary: "vertical federated learning: each worker holds different features of all samples; the first \
             also holds the labels",
            example: "{name: columns}",
            positional: &[],
            options: options::<NoOptions>,
            build: columns,
        },
    ])
}

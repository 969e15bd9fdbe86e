//! What differential privacy demands of the way from a user's files to the shards.

use hcddl_domain::{Choice, OptionError};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The internal option in which a plan's dataset holds its [`Protection`]. The released `LearningPlan` cannot gain a field, and a
/// program that builds an engine from one must still get private splits. Readers get it from their `Request`.
const OPTION: &str = "privacy protects";

/// Public and generated datasets. Their shards stand in for the devices' data, so no record is private before the partition.
const BENCHMARKS: [&str; 16] = [
    "digits",
    "mnist",
    "fashion_mnist",
    "emnist",
    "cifar10",
    "cifar100",
    "cinic10",
    "ud_english_ewt",
    "femnist",
    "shakespeare",
    "tinyshakespeare",
    "occupancy",
    "susy",
    "lidar",
    "synthetic",
    "blobs",
];

/// What must have no influence on the rest of a dataset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Protection {
    /// DP-SGD: a record, or a group of records.
    Records,
    /// Client-level privacy with `partition: natural`: the records of an owner.
    Owners,
    /// Client-level privacy of clients that a partitioner makes up: the values in a shard.
    Shards,
}

impl Protection {
    /// Makes the readers of a dataset keep to it, unless the dataset is public.
    pub fn demand(self, data: &mut Choice) {
        if !BENCHMARKS.contains(&data.name.as_str()) {
            data.options.insert(OPTION.to_owned(), json!(self));
        }
    }

    #[must_use]
    pub fn of(data: &Choice) -> Option<Self> {
        Self::deserialize(data.options.get(OPTION)?).ok()
    }

    /// Removes it from a dataset's options.
    pub fn take(data: &mut Choice) -> Option<Self> {
        Self::deserialize(data.options.shift_remove(OPTION)?).ok()
    }

    /// Whether each unit must be read and placed without regard to the others.
    pub(crate) fn isolates_units(self) -> bool {
        self != Self::Shards
    }

    /// Refuses the options of a dataset under which one record would affect others.
    pub(crate) fn check(self, data: &Choice, derives_schema: bool) -> Result<(), OptionError> {
        let option = |key: &str| data.options.get(key).unwrap_or(&Value::Null);
        let statistic = match data.name.as_str() {
            _ if derives_schema => Some((
                "",
                "the table's scaling and categories",
                "write `schema` from public knowledge of the data",
            )),
            "csv" if option("standardise") == true => {
                Some(("standardise", "the scaling", "use `name: table` with a written `schema`"))
            }
            "text" | "conllu" => {
                Some(("", "the vocabulary", "use the dataset `documents` with a pretrained tokenizer"))
            }
            _ if option("normalise") == "per_pixel" => Some((
                "normalise",
                "the means of `per_pixel`",
                "use `unit`, or write a mean and a standard deviation",
            )),
            _ => None,
        };
        if let Some((key, what, hint)) = statistic {
            let message = format!(
                "{what} would be computed from the records without noise, which breaks differential privacy"
            );
            return Err(OptionError { hint: hint.to_owned(), ..OptionError::new(key, message, "") });
        }
        let positional = [
            ("limit_train", "remove it, or shorten the file"),
            ("limit_test", "remove it, or shorten the file"),
            ("long_tail", "remove it"),
            ("test_rows", "put the test rows into a file of their own, and name it in `test`"),
            ("time", "remove it, and put the latest rows into a file that `test` names"),
            ("ordered", "remove it, and put the latest rows into a file that `test` names"),
        ];
        match positional.into_iter().find(|(key, _)| {
            self.isolates_units() && !matches!(option(key), Value::Null | Value::Bool(false))
        }) {
            Some((key, hint)) => Err(depends_on_others(key, &format!("`{key}: {}`", option(key)), hint)),
            None => Ok(()),
        }
    }
}

/// The refusal of a setting that places records by their position or by their number.
#[must_use]
pub fn depends_on_others(key: &str, setting: &str, hint: &str) -> OptionError {
    let message = format!(
        "with {setting}, adding one record changes where others go, which breaks differential privacy"
    );
    OptionError { hint: hint.to_owned(), ..OptionError::new(key, message, "") }
}

/// The refusal of a log.
#[must_use]
pub fn overlapping_windows() -> OptionError {
    let message = "each row of a log is in many overlapping windows and in their scaling, which differential privacy does not account for";
    let hint =
        "use secure aggregation instead, or a table with one row for each window and a written `schema`";
    OptionError { hint: hint.to_owned(), ..OptionError::new("", message, "") }
}

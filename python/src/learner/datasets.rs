//! The scenario's data settings, for learners that batch their own datasets.

use hcddl::domain::{OptionError, Tables};
use hcddl::learn::data::Overview;
use hcddl::learn::learners::Setting;
use hcddl::learn::local::LocalRule;
use hcddl::learn::partition::Partitioner;
use hcddl::learn::sites::{Sites, assign};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyDict;
use std::path::PathBuf;

/// Hands over the settings. A learner with one central dataset answers with its length, and receives the partition.
pub fn configure(
    object: &Bound<'_, PyAny>,
    tables: &dyn Tables,
    setting: &Setting<'_>,
    shards: u32,
) -> PyResult<()> {
    let (plan, seeds) = (setting.plan, setting.seeds);
    let invalid = |error| PyValueError::new_err(format!("`partition`: {error}"));
    let (row, mut choice) = tables.of::<dyn Partitioner>().resolve(&plan.partition).map_err(invalid)?;
    let test_share = choice.options.shift_remove("test_share").filter(|share| !share.is_null());
    let given = PyDict::new(object.py());
    given.set_item("batch_sizes", (0..shards).map(|shard| plan.batch_of(shard)).collect::<Vec<_>>())?;
    given.set_item(
        "sites",
        folders(plan.sites.as_ref()).map_err(|error| PyValueError::new_err(format!("`sites`: {error}")))?,
    )?;
    given.set_item("is_private", plan.rule.privacy.is_some())?;
    given.set_item("shuffle", plan.shuffle)?;
    given.set_item("drop_last", plan.drop_last)?;
    given.set_item("shard_limit", plan.shard_limit)?;
    given.set_item("partition", &choice.name)?;
    given.set_item("test_fraction", test_share.map(|share| share.as_f64().unwrap_or(f64::NAN)))?;
    given.set_item("init_from", plan.init_from.as_ref())?;
    given.set_item("init_seed", seeds.init)?;
    given.set_item("data_seed", seeds.data)?;
    given.set_item("lr", plan.rule.optimizer.lr())?;
    // Schedules are trait objects, which only their descriptions can compare.
    let is_constant = format!("{:?}", plan.rule.schedule) == format!("{:?}", LocalRule::sgd(1.0).schedule);
    given.set_item("is_plain_sgd", is_constant && plan.rule.optimizer.is_plain())?;
    let Some(len) = object.call_method1("_configure", (given,))?.extract::<Option<usize>>()? else {
        return Ok(());
    };
    let labels: Option<Vec<u16>> = object.call_method0("_labels")?.extract()?;
    let samples = labels.as_deref().map_or(Overview::of_len(len), Overview::of_classes);
    let partitioner = (row.build)(&choice, tables).map_err(invalid)?;
    let split = partitioner.split(samples, shards as usize, seeds.data).map_err(|mut error| {
        if labels.is_none() && choice.name != "iid" {
            error.message += " (no class labels were found in the dataset; `labels=` provides them)";
        }
        invalid(error)
    })?;
    object.call_method1("_assign", (split,)).map(drop)
}

/// The folder of each client, if the clients are sites.
fn folders(sites: Option<&Sites>) -> Result<Vec<PathBuf>, OptionError> {
    let Some(Sites { dir: Some(dir), nodes, .. }) = sites else { return Ok(Vec::new()) };
    assign(dir, nodes)
}

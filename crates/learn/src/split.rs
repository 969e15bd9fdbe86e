//! Loads and partitions the data of a [`LearningPlan`].

use super::augment::Pipeline;
use super::data::{Abilities, DataContext, DataSet, Request, RunStart};
use super::plan::LearningPlan;
use super::tables::LearnError;
#[doc(hidden)]
pub use hcddl_data::central::read;
pub use hcddl_data::central::{DATA_OPTIONS, PARTITION_OPTIONS, data_set, pipeline};
use hcddl_data::central::{Partitioning, partition};
use hcddl_data::sites::{SiteReader, Sites, pool};
use hcddl_data::{DataSource, Partitioned};
use hcddl_domain::{OptionError, Tables};
use std::num::NonZeroUsize;
use std::sync::Arc;

/// A data set and who holds which of its training samples.
#[derive(Debug)]
pub struct Holdings {
    /// The data set.
    pub data: DataSet,
    /// What is done to training images.
    pub augment: Pipeline,
    /// Indexes of the training samples on each shard; none is empty.
    pub shards: Vec<Vec<u32>>,
    /// Indexes of the test samples that each shard has held out; empty where nothing is held out.
    pub held: Vec<Vec<u32>>,
    /// Training samples on each shard of the run, also on those that are not here.
    pub sizes: Vec<u32>,
}

impl Holdings {
    /// Reads the data of a plan and deals it out.
    ///
    /// # Errors
    /// [`LearnError`] with the key concerned: unknown names, options out of bounds, missing or damaged files,
    /// too few samples.
    pub fn new(plan: &LearningPlan, data_seed: u64, tables: &dyn Tables) -> Result<Self, LearnError> {
        Self::of_run(plan, &RunStart::default(), data_seed, tables)
    }

    /// As [`Holdings::new`], for a run that may have begun earlier.
    #[doc(hidden)]
    pub fn of_run(
        plan: &LearningPlan,
        start: &RunStart,
        data_seed: u64,
        tables: &dyn Tables,
    ) -> Result<Self, LearnError> {
        let request = plan.dataset(start).map_err(keyed)?;
        if let Some(sites) = &plan.sites {
            return Self::of_sites(sites, plan, &request, data_seed, tables);
        }
        let context = DataContext { data_dir: plan.data_dir.clone(), seed: data_seed };
        let (data, augment) = read(&with_one_test_split(plan, request), &context, tables)
            .map_err(|error| LearnError::at("data", error))?;
        if plan.shard_limit == Some(0) {
            return Err(LearnError::at("shard_limit", OptionError::new("", "shard_limit is 0", "1 or more")));
        }
        let partitioning = Partitioning {
            data: &plan.data,
            partition: &plan.partition,
            shards: plan.shards,
            drawn: &plan.drawn,
            shard_limit: plan.shard_limit.and_then(NonZeroUsize::new),
        };
        let Partitioned { data, shards, held, sizes } = partition(data, &partitioning, data_seed, tables)
            .map_err(|error| LearnError::at("partition", error))?;
        Ok(Self { data, augment, shards, held, sizes })
    }

    fn of_sites(
        sites: &Sites,
        plan: &LearningPlan,
        request: &Request,
        seed: u64,
        tables: &dyn Tables,
    ) -> Result<Self, LearnError> {
        let in_data = |error| LearnError::at("data", error);
        let reader = SiteReader::new(request, seed, plan.shard_limit, tables).map_err(in_data)?;
        let Partitioned { data, shards, held, sizes } = pool(sites, &reader).map_err(keyed)?;
        let augment = pipeline(&plan.data, &data.shape, tables).map_err(in_data)?;
        Ok(Self { data, augment, shards, held, sizes })
    }
}

/// The samples that an engine trains on, with one source per shard.
#[doc(hidden)]
pub struct Sources {
    pub data: Arc<DataSet>,
    pub sources: Vec<DataSource>,
    pub augment: Pipeline,
}

impl From<Holdings> for Sources {
    fn from(Holdings { data, augment, shards, held, sizes }: Holdings) -> Self {
        let (data, sources) = Partitioned { data, shards, held, sizes }.into_sources();
        Self { data, sources, augment }
    }
}

fn keyed(mut error: OptionError) -> LearnError {
    LearnError { key: std::mem::take(&mut error.key), error }
}

/// Tables and documents hold out no rows by default if the partition does, since they would never be used.
fn with_one_test_split(plan: &LearningPlan, mut request: Request) -> Request {
    let is_set = |choice: &hcddl_domain::Choice, key: &str| {
        choice.options.get(key).is_some_and(|value| !value.is_null())
    };
    let data = &mut request.choice;
    let has_own = ["test", "test_rows", "test_fraction"].iter().any(|key| is_set(data, key));
    if Abilities::of(data).splits_records && is_set(&plan.partition, "test_share") && !has_own {
        data.options.insert("test_fraction".to_owned(), 0.into());
    }
    request
}

#[cfg(test)]
#[path = "split_tests.rs"]
mod tests;

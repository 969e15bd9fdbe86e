//! A central data set with its limits and validation set, dealt to shards, with what each shard holds
//! out for testing. These options belong to every data set and every partitioner; their rows never see them.

use super::augment::Pipeline;
use super::dataset::account::Unit;
use super::dataset::look::counts;
use super::dataset::{
    Abilities, Average, DataContext, DataOptions, DataSet, Features, Order, Request, Samples, declaration,
    of_set,
};
use super::options::{common, taken};
use super::partition::{PartitionOptions, Partitioner, independent};
use super::protection::{Protection, depends_on_others};
use super::shape::{DataShape, Input, Output};
use super::source::Partitioned;
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::{Choice, OptionError, Stream, Tables, math};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;

/// Options of every data set besides its own, with their defaults.
pub const DATA_OPTIONS: &str =
    "{limit_train: null, limit_test: null, long_tail: null, validation: null, augment: []}";
/// Options of every partitioner besides its own, with their defaults.
pub const PARTITION_OPTIONS: &str = "{test_share: null}";

/// How a central dataset is divided among the nodes.
#[derive(Clone, Copy, Debug)]
pub struct Partitioning<'a> {
    /// The dataset as the scenario names it, for notes about options without effect.
    pub data: &'a Choice,
    /// The partitioner.
    pub partition: &'a Choice,
    /// Number of shards.
    pub shards: usize,
    /// Shards that sample from the whole dataset instead of getting a part of it. Not all of them.
    pub drawn: &'a BTreeSet<u32>,
    /// Maximum number of samples of a shard.
    pub shard_limit: Option<NonZeroUsize>,
}

/// Partitions a dataset.
///
/// # Errors
/// [`OptionError`] with the option of the partitioner concerned.
pub fn partition(
    mut data: DataSet,
    plan: &Partitioning<'_>,
    seed: u64,
    tables: &dyn Tables,
) -> Result<Partitioned, OptionError> {
    let (mut shards, mut held) = deal(plan, &mut data, seed, tables)?;
    let limit = plan.shard_limit.map_or(usize::MAX, NonZeroUsize::get);
    for shard in &mut shards {
        shard.truncate(limit);
        shard.shrink_to_fit();
    }
    let dealt: usize = shards.iter().map(Vec::len).sum();
    data.note_remaining(
        data.sample_count() - data.train.len() + dealt,
        "given to no client by `partition` or `training.shard_limit`",
    );
    if data.average == Average::Batches {
        // Where each of them is then.
        let mut places = vec![0; data.test.len()];
        by_length(&data.test).iter().zip(0..).for_each(|(sample, place)| places[*sample as usize] = place);
        held.iter_mut().flatten().for_each(|sample| *sample = places[*sample as usize]);
        data.test = sorted(&data.test);
        data.validation = data.validation.as_ref().map(sorted);
    }
    // Who keeps the first few samples knows that classes are missing.
    if !["limit_train", "limit_test"].into_iter().any(|key| plan.data.options.contains_key(key)) {
        data.notes.extend(one_sided(&data));
    }
    if matches!(data.order, Order::Windows { .. }) && plan.partition.name == "iid" {
        let note = "`partition: iid` shuffles samples that should arrive in order (`online`); use `natural` to keep their order";
        data.notes.push(note.to_owned());
    }
    let sizes = shards.iter().map(|shard| data.train.size_of(shard)).collect();
    Ok(Partitioned { data, shards, held, sizes })
}

/// Reads or makes a data set, with the options that every data set has.
///
/// # Errors
/// [`OptionError`] with the option concerned.
pub fn data_set(
    choice: &Choice,
    context: &DataContext,
    tables: &dyn Tables,
) -> Result<(DataSet, Pipeline), OptionError> {
    read(&Request::new(choice), context, tables)
}

/// As [`data_set`], for a whole request.
#[doc(hidden)]
pub fn read(
    request: &Request,
    context: &DataContext,
    tables: &dyn Tables,
) -> Result<(DataSet, Pipeline), OptionError> {
    let (own, options) = split_options(request, tables)?;
    let mut data = declaration::read(&own, context, tables)
        .map_err(|error| of_set(&own.choice.name, error.or_options(&common::<DataSet>())))?;
    apply_options(&options, &mut data, context.seed)?;
    let augment = Pipeline::new(&options.augment, tables, &data.shape)?;
    Ok((data, augment))
}

/// The request with only the dataset's own options, and those that every dataset has.
pub(crate) fn split_options(
    request: &Request,
    tables: &dyn Tables,
) -> Result<(Request, DataOptions), OptionError> {
    let (_, choice, options): (_, _, DataOptions) = taken::<DataSet, _>(&request.choice, tables)?;
    if let Some(protection) = request.protection {
        check_protection(protection, &request.choice)?;
    }
    Ok((
        Request { choice, ..request.clone() },
        DataOptions { protection: request.protection, behaviour: request.needs.behaviour, ..options },
    ))
}

fn check_protection(protection: Protection, data: &Choice) -> Result<(), OptionError> {
    let abilities = Abilities::of(data);
    if abilities.has_windows {
        return Err(super::protection::overlapping_windows());
    }
    protection.check(data, abilities.has_columns && abilities.missing_schema.is_some())
}

/// Checks a dataset as it was read, and applies the limits and the validation split.
pub(crate) fn apply_options(options: &DataOptions, data: &mut DataSet, seed: u64) -> Result<(), OptionError> {
    check(data)?;
    let samples = data.sample_count() as u64;
    if let Some(account) = data.account_mut() {
        account.count(Unit::Samples, samples, samples);
        let warnings = account.close();
        data.notes.splice(..0, warnings);
    }
    if options.protection.is_some_and(Protection::isolates_units) {
        for samples in [&mut data.train, &mut data.test].into_iter().chain(&mut data.validation) {
            samples.ensure_units().are_private = options.protection == Some(Protection::Records);
        }
    }
    limit("limit_train", options.limit_train, &mut data.train)?;
    limit("limit_test", options.limit_test, &mut data.test)?;
    if let Some(ratio) = options.long_tail {
        OptionError::check(ratio.is_finite() && ratio >= 1.0, "long_tail", ratio, "1 or more, as in 500")?;
        for samples in [&mut data.train, &mut data.test] {
            *samples = long_tail(ratio, samples).map_err(|error| error.below("long_tail"))?;
        }
    }
    data.note_remaining(data.sample_count(), "beyond `limit_train`, `limit_test` or `long_tail`");
    // Validation windows place the interval of a forecast and the threshold of an alarm.
    let is_calibrated = data.train.windows.is_some() && data.train.classes().is_none();
    if let Some(share) = options.validation.or(is_calibrated.then_some(0.15)) {
        validation(share, data, seed, options)?;
        data.note_remaining(data.sample_count(), "overlapping a validation window");
    }
    data.test.assign_blocks();
    if !options.is_site {
        data.scale_windows();
    }
    Ok(())
}

/// The changes of training images that a choice of a data set asks for.
///
/// # Errors
/// [`OptionError`] with the option concerned.
pub fn pipeline(choice: &Choice, shape: &DataShape, tables: &dyn Tables) -> Result<Pipeline, OptionError> {
    let (_, _, options): (_, _, DataOptions) = taken::<DataSet, _>(choice, tables)?;
    Pipeline::new(&options.augment, tables, shape)
}

/// Says if training and test samples hardly have the same classes, as where a file is sorted by them.
fn one_sided(data: &DataSet) -> Option<String> {
    // Letters of a text need not all be there.
    if matches!(data.train.features(), Features::Tokens(_)) {
        return None;
    }
    let classes = |samples: &Samples| -> Option<BTreeSet<usize>> {
        let labels = samples.classes()?;
        let counts = counts(labels, labels.iter().copied().max().map_or(0, |last| usize::from(last) + 1));
        Some((0..counts.len()).filter(|class| counts[*class] > 0).collect())
    };
    let (train, test) = (classes(&data.train)?, classes(&data.test)?);
    let unknown = test.difference(&train).count();
    let why = "are the samples sorted by class, and the last ones kept for testing?";
    if unknown > 0 {
        return Some(format!(
            "{unknown} of {} classes to test on are not among the training samples: {why}",
            test.len()
        ));
    }
    let is_partial = 2 * test.len() <= train.len() && data.test.len() >= 10 * train.len();
    is_partial.then(|| format!("the test samples have {} of {} classes: {why}", test.len(), train.len()))
}

/// Refuses data that would not train: no samples, labels or tokens that the shape does not know.
fn check(data: &DataSet) -> Result<(), OptionError> {
    let parts = [
        ("training", Some(&data.train)),
        ("validation", data.validation.as_ref()),
        ("test", Some(&data.test)),
    ];
    for (part, samples) in parts.into_iter().filter_map(|(part, samples)| Some((part, samples?))) {
        if samples.is_empty() && part != "test" {
            let hint = "choose other files or another part of them".to_owned();
            return Err(OptionError {
                hint,
                ..OptionError::new("", format!("no {part} samples"), "1 or more")
            });
        }
        let DataShape { input, output, .. } = data.shape;
        let labels = match output {
            Output::Classes(classes) | Output::Tags(classes) => Some(classes),
            Output::Probabilities(_) | Output::Numbers(_) => None,
        };
        let tokens = match input {
            Input::Token { vocabulary } => Some(vocabulary),
            Input::Values { .. } => None,
        };
        for (what, largest, count) in
            [("label", samples.largest_label(), labels), ("token", samples.largest_token(), tokens)]
        {
            if let (Some(largest), Some(count)) = (largest, count)
                && largest as usize >= count
            {
                let message = format!("{what} {largest} among the {part} samples");
                return Err(OptionError::new("", message, format!("0 to {}", count.saturating_sub(1))));
            }
        }
    }
    Ok(())
}

fn limit(key: &str, limit: Option<usize>, samples: &mut Samples) -> Result<(), OptionError> {
    if limit == Some(0) {
        let allowed = format!("1 to {}, or leave it out", samples.len());
        return Err(OptionError::new(key, format!("{key} is 0"), allowed));
    }
    samples.truncate(limit);
    Ok(())
}

/// Of class i of C the first r^(-i/(C - 1)) of its samples, r the ratio between the first class and the last (Y. Cui et al.: Class-balanced
/// loss based on effective number of samples, CVPR 2019).
fn long_tail(ratio: f64, samples: &Samples) -> Result<Samples, OptionError> {
    let without = || {
        OptionError::new(
            "",
            "the samples do not have one class label each",
            "data with a class for each sample",
        )
    };
    let classes = samples.overview().classes().map_err(|_| without())?;
    let count = classes.iter().max().map_or(0, |most| usize::from(*most) + 1);
    let first = classes.iter().min().map_or(0, |least| usize::from(*least));
    let mut left = vec![0_usize; count];
    classes.iter().for_each(|class| left[usize::from(*class)] += 1);
    for (class, left) in left.iter_mut().enumerate() {
        let place = class.saturating_sub(first) as f64 / (count - 1 - first).max(1) as f64;
        let share = math::exp(-math::ln(ratio) * place);
        *left = (*left as f64 * share).round().max(1.0) as usize;
    }
    let kept = (0_u32..).zip(classes).filter(|(_, class)| {
        let left = &mut left[usize::from(**class)];
        let is_kept = *left > 0;
        *left = left.saturating_sub(1);
        is_kept
    });
    let kept: Vec<u32> = kept.map(|(sample, _)| sample).collect();
    Ok(samples.select(&kept))
}

/// The whole part of a share of some samples: .1 of 10 is 1, whatever rounding makes of it.
fn whole(samples: f64) -> usize {
    (samples + 1e-9) as usize
}

/// A share between 0 and 1, both left out.
fn share_of(key: &str, share: f64) -> Result<f64, OptionError> {
    OptionError::check(share > 0.0 && share < 1.0, key, share, "above 0 and below 1, as in 0.1")?;
    Ok(share)
}

/// Moves a share of the training samples into a validation set; both keep their order.
fn validation(share: f64, data: &mut DataSet, seed: u64, options: &DataOptions) -> Result<(), OptionError> {
    let is_optional = options.is_site && options.protection.is_none();
    let key = "validation";
    let (share, len) = (share_of(key, share)?, data.train.len());
    if data.validation.is_some() {
        let message = "this dataset already has a validation set";
        let hint = "leave it out".to_owned();
        return Err(OptionError { hint, ..OptionError::new(key, message, "") });
    }
    let count = whole(share * len as f64);
    if count == 0 && !is_optional {
        let message = format!("a fraction of {share} of {len} training samples is less than one sample");
        return Err(OptionError::new(key, message, "a larger fraction, or more data"));
    }
    let units = data.train.hold_out(&data.train.indexes(), share, seed, key);
    let (held, kept) = units.unwrap_or_else(|| {
        let drawn = held_out(len, count, Stream::new(seed, key, 0, 0));
        if options.behaviour.has(Legacy::OwnersWithoutRows) {
            drawn
        } else {
            data.train.keeping_owners(drawn)
        }
    });
    if held.is_empty() && is_optional {
        return Ok(());
    }
    if kept.is_empty() && data.train.windows.is_some() {
        let hint = "shorten `window` or `horizon`, or record for longer".to_owned();
        return Err(OptionError {
            hint,
            ..OptionError::new(key, "every training window overlaps a validation window", "")
        });
    }
    if held.is_empty() || kept.is_empty() {
        let message = format!(
            "a fraction of {share} of the records or groups takes {} of {len} training samples",
            held.len()
        );
        return Err(OptionError::new(key, message, "another fraction or data seed, or more data"));
    }
    data.validation = Some(data.train.select(&held));
    data.train.retain(&kept);
    Ok(())
}

/// Splits `len` positions at random into `count` of them and the others, both ascending.
fn held_out(len: usize, count: usize, mut stream: Stream) -> (Vec<u32>, Vec<u32>) {
    let mut order: Vec<u32> = (0..len as u32).collect();
    stream.shuffle(&mut order);
    let mut held = order.split_off(len - count);
    held.sort_unstable();
    order.sort_unstable();
    (held, order)
}

/// In order of their lengths, for batches of which each counts the same: they need little padding. Equal lengths keep
/// their order.
fn by_length(samples: &Samples) -> Vec<u32> {
    let mut order: Vec<u32> = (0..samples.len() as u32).collect();
    order.sort_by_key(|i| samples.steps(*i as usize));
    order
}

fn sorted(samples: &Samples) -> Samples {
    samples.select(&by_length(samples))
}

/// Indexes of samples, for each shard.
type PerShard = Vec<Vec<u32>>;

/// Deals the training samples to the shards of a plan. The second value says which test samples each has held out.
fn deal(
    plan: &Partitioning<'_>,
    data: &mut DataSet,
    seed: u64,
    tables: &dyn Tables,
) -> Result<(PerShard, PerShard), OptionError> {
    let (build, choice, options): (_, _, PartitionOptions) =
        taken::<dyn Partitioner, _>(plan.partition, tables)?;
    let partitioner =
        build(&choice, tables).map_err(|error| error.or_options(&common::<dyn Partitioner>()))?;
    let mut shards = if !Protection::of(plan.data).is_some_and(Protection::isolates_units) {
        partitioner.split(data.train.overview(), plan.shards - plan.drawn.len(), seed)?
    } else if plan.drawn.is_empty() {
        independent::split(partitioner.as_ref(), &mut data.train, plan.shards, seed)?
    } else {
        return Err(depends_on_others("", "attackers that have `samples: drawn`", "use `samples: dealt`"));
    };
    let (len, limit) = (data.train.len(), plan.shard_limit.map_or(usize::MAX, NonZeroUsize::get));
    // No more than are kept in the end: what is drawn is in order, so a limit would keep the first samples of all.
    let count = len.div_ceil(shards.len()).min(limit).max(1);
    for shard in plan.drawn {
        let stream = Stream::new(seed, "drawn samples", u64::from(*shard), 0);
        shards.insert(*shard as usize, held_out(len, count, stream).0);
    }
    if let Some(empty) = shards.iter().position(Vec::is_empty) {
        let message = format!("shard {empty} of {} holds no samples", shards.len());
        let hint = "use fewer workers, more data or another partitioner".to_owned();
        return Err(OptionError { hint, ..OptionError::new("", message, "") });
    }
    let mut held = Vec::new();
    if let Some(share) = options.test_share {
        if data.train.windows.is_some() {
            let message =
                "the windows of a log overlap, so one shard would train on the test rows of another";
            return Err(OptionError {
                hint: "use `dataset.test_fraction`".to_owned(),
                ..OptionError::new("test_share", message, "")
            });
        }
        let written = ["test", "test_rows", "test_fraction", "limit_test"]
            .into_iter()
            .filter(|key| plan.data.options.contains_key(*key));
        data.notes.extend(written.map(|key| match key {
            "test_rows" | "test_fraction" => format!(
                "the rows of `dataset.{key}` are unused: `partition.test_share` tests on samples of the nodes"
            ),
            _ => {
                format!("`dataset.{key}` has no effect: `partition.test_share` tests on samples of the nodes")
            }
        }));
        if !plan.drawn.is_empty() {
            let message = "attackers sample from the whole dataset (`samples: drawn`), so held-out samples would also be trained on";
            let hint = "remove it, or include the attackers in the partition (`samples: dealt`)".to_owned();
            return Err(OptionError { hint, ..OptionError::new("test_share", message, "") });
        }
        (data.test, held) = test_of(share_of("test_share", share)?, &mut shards, &data.train, seed)?;
        data.test.assign_blocks();
    } else if choice.name == "natural" {
        held = test_by_owner(data, &shards, plan.drawn);
    }
    if data.test.is_empty() {
        let hint = "`partition.test_share` holds out a fraction of every shard".to_owned();
        return Err(OptionError { hint, ..OptionError::new("", "there are no test samples", "") });
    }
    Ok((shards, held))
}

/// Gives each test sample to the shard that trains on its owner's samples. Owners are matched by name.
fn test_by_owner(data: &DataSet, shards: &[Vec<u32>], drawn: &BTreeSet<u32>) -> PerShard {
    let Some((train, test)) = data.train.owners().zip(data.test.owners()) else { return Vec::new() };
    let mut shard_of = vec![None; train.names.len()];
    for (samples, shard) in shards.iter().zip(0..).filter(|(_, shard)| !drawn.contains(shard)) {
        samples.iter().for_each(|sample| shard_of[train.of[*sample as usize] as usize] = Some(shard));
    }
    let by_name: BTreeMap<&String, Option<u32>> = train.names.iter().zip(shard_of).collect();
    let mut held = vec![Vec::new(); shards.len()];
    for (owner, sample) in test.of.iter().zip(0..) {
        if let Some(Some(shard)) = by_name.get(&test.names[*owner as usize]) {
            held[*shard as usize].push(sample);
        }
    }
    held
}

/// Takes a share of each shard away, at random: of n samples, the whole part of (1 - share) n stay to train on
/// (FedProx). What stays keeps its order. Returns the test samples, and which of them are whose.
fn test_of(
    share: f64,
    shards: &mut [Vec<u32>],
    train: &Samples,
    seed: u64,
) -> Result<(Samples, PerShard), OptionError> {
    let (mut test, mut whose) = (Vec::new(), Vec::new());
    for (i, shard) in shards.iter_mut().enumerate() {
        let kept = whole((1.0 - share) * shard.len() as f64);
        let stream = Stream::new(seed, "test share", i as u64, 0);
        let units = train.hold_out(shard, share, seed, "test share");
        let (held, kept) = units.unwrap_or_else(|| held_out(shard.len(), shard.len() - kept, stream));
        if kept.is_empty() {
            let message = format!("{share} leaves shard {i} none of its {} samples to train on", shard.len());
            let hint = "use a smaller fraction, fewer workers or more data".to_owned();
            return Err(OptionError { hint, ..OptionError::new("test_share", message, "") });
        }
        whose.push((test.len() as u32..(test.len() + held.len()) as u32).collect());
        test.extend(held.iter().map(|at| shard[*at as usize]));
        *shard = kept.iter().map(|at| shard[*at as usize]).collect();
    }
    Ok((train.select(&test), whose))
}

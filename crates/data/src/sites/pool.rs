//! All sites in one process, for simulation, replay and pushed data.

use super::layout::{assign, sites_in};
use super::{Federation, SiteReader, SiteRecord, Sites, at_site, name_of, refusal};
use crate::dataset::unit::Units;
use crate::dataset::{DataSet, Features, Labels, Samples, Windows};
use crate::source::Partitioned;
use hcddl_domain::OptionError;
use std::path::{Path, PathBuf};

/// Reads every site into one dataset, with a shard for each.
///
/// # Errors
/// [`OptionError`] whose key is `sites` or starts with `data`.
pub fn pool(sites: &Sites, reader: &SiteReader<'_>) -> Result<Partitioned, OptionError> {
    if let Some(federation) = &sites.recorded {
        return Ok(join(federation, find(sites.dir.as_deref(), federation, reader)?));
    }
    let dir = sites.dir.as_deref().ok_or_else(|| {
        let message = "with `deploy.data: local` the samples are on the hosts, not on this machine";
        refusal(
            "sites",
            message,
            "set `sites` to a folder with one subfolder per site, or use `hcddl deploy`",
        )
    })?;
    let folders = assign(dir, &sites.nodes).map_err(|error| error.below("sites"))?;
    let (federation, sets) = agree(&folders, reader).map_err(|error| error.below("data"))?;
    Ok(join(&federation, sets))
}

fn agree(folders: &[PathBuf], reader: &SiteReader<'_>) -> Result<(Federation, Vec<DataSet>), OptionError> {
    let (mut opened, mut summaries) = (Vec::new(), Vec::new());
    for (shard, folder) in folders.iter().enumerate() {
        let name = name_of(folder);
        let site = reader.open_as(folder, reader.recorded(shard)).map_err(|error| at_site(&name, error))?;
        summaries.extend(reader.needs_summaries().then(|| (name.clone(), reader.summarise(&*site))));
        opened.push((name, site));
    }
    let schema = reader.agree(&summaries)?;
    let (mut sets, mut descriptions) = (Vec::new(), Vec::new());
    for (name, site) in opened {
        let data = reader.load(&*site, &schema).map_err(|error| at_site(&name, error))?;
        descriptions.push(reader.describe(&name, &data, false));
        sets.push(data);
    }
    Ok((Federation::new(schema, descriptions)?, sets))
}

/// The samples of a deployed run's sites. They are found by content, since copies may have other names than on the hosts.
fn find(
    dir: Option<&Path>,
    federation: &Federation,
    reader: &SiteReader<'_>,
) -> Result<Vec<DataSet>, OptionError> {
    let hint = "pass --data-dir with an unchanged copy of each site's folder in it";
    let dir = dir.filter(|dir| dir.exists()).ok_or_else(|| {
        refusal("sites", "this needs the samples of the run, which stayed on the sites' hosts", hint)
    })?;
    let (mut sets, mut cause) = (Vec::new(), String::new());
    let folders = sites_in(dir).map_err(|error| error.below("sites"))?;
    for folder in folders.values() {
        match reader.open(folder).and_then(|site| reader.load(&*site, &federation.schema)) {
            Ok(data) => sets.push(data),
            Err(error) => cause = format!(" ({})", error.message),
        }
    }
    let take = |site: &SiteRecord| {
        // A log may have grown since.
        let as_it_was = |folder: &PathBuf| {
            let opened = reader.open_as(folder, Some(site.snapshot.as_ref()?)).ok()?;
            reader.load(&*opened, &federation.schema).ok().filter(|data| site.matches(data))
        };
        let found = sets.iter().position(|data| site.matches(data)).map(|at| sets.remove(at));
        found
            .or_else(|| folders.get(&site.name).into_iter().chain(folders.values()).find_map(as_it_was))
            .ok_or_else(|| {
                let (dir, name) = (dir.display(), &site.name);
                refusal(
                    "sites",
                    format!("no subfolder of `{dir}` holds the samples of the site `{name}`{cause}"),
                    hint,
                )
            })
    };
    federation.sites.iter().filter(|site| !site.is_absent()).map(take).collect()
}

fn join(federation: &Federation, sets: Vec<DataSet>) -> Partitioned {
    let sizes: Vec<u32> = federation.sites.iter().map(|site| site.train).collect();
    let shards = consecutive(sizes.iter().copied());
    let held = consecutive(federation.sites.iter().map(|site| site.test));
    let owners = (0..).zip(&sizes).flat_map(|(site, size)| std::iter::repeat_n(site, *size as usize));
    let empty = DataSet::clone(&federation.remote_sources().0);
    let (mut train, mut test, mut validation) = (Vec::new(), Vec::new(), Vec::new());
    let present = (0..).zip(&federation.sites).filter(|(_, site)| !site.is_absent());
    for (mut data, (site, _)) in sets.into_iter().zip(present) {
        if let Some(units) = data.validation.as_mut().map(Samples::ensure_units) {
            units.sites = vec![site; units.keys.len()];
        }
        data.windows_mut().for_each(|windows| windows.set_site(site));
        train.push(data.train);
        test.push(data.test);
        validation.extend(data.validation);
    }
    let validation = (!validation.is_empty()).then(|| concatenate(&empty, validation));
    let data =
        DataSet { train: concatenate(&empty, train), test: concatenate(&empty, test), validation, ..empty };
    Partitioned {
        data: federation.annotate(data, owners.collect()),
        shards,
        held,
        sizes: federation.sites.iter().map(SiteRecord::size).collect(),
    }
}

fn consecutive(sizes: impl Iterator<Item = u32>) -> Vec<Vec<u32>> {
    let ranges = sizes.scan(0, |end, size| {
        *end += size;
        Some((*end - size..*end).collect())
    });
    ranges.collect()
}

/// Each part is freed once it is copied, so the peak memory is one site more than the result.
fn concatenate(empty: &DataSet, parts: Vec<Samples>) -> Samples {
    let (mut features, mut labels) = (empty.train.features().clone(), empty.train.targets().clone());
    let (mut starts, mut blocks) = (vec![0], Vec::new());
    let mut units: Option<Units> = None;
    let has_blocks = parts.iter().any(|part| !part.blocks.is_empty());
    let values = parts.iter().filter(|part| part.windows.is_none()).map(Samples::len).sum::<usize>()
        * empty.shape.row_len();
    match &mut features {
        Features::Floats(all) => all.reserve_exact(values),
        Features::Bytes { pixels, .. } => pixels.reserve_exact(values),
        Features::Tokens(_) => {}
    }
    let mut windows: Option<Box<Windows>> = None;
    for mut part in parts {
        // Sites may store their images at different sizes.
        part.resize_now();
        blocks.extend((0..part.len()).filter(|_| has_blocks).map(|at| part.block(at).unwrap_or(at as u8)));
        if let Some(own) = &part.units {
            let all = units.get_or_insert_with(|| own.select(&[]));
            all.keys.extend(&own.keys);
            all.sites.extend(&own.sites);
        }
        match (&mut windows, part.windows.take()) {
            (Some(all), Some(own)) => all.append(*own),
            (all, own) => *all = own,
        }
        if empty.shape.sequence {
            let offset = starts[starts.len() - 1];
            starts.extend((0..part.len()).map(|sample| offset + part.place(sample).end as u32));
        }
        match (&mut features, part.features()) {
            (Features::Floats(all), Features::Floats(more)) => all.extend_from_slice(more),
            (Features::Tokens(all), Features::Tokens(more)) => all.extend_from_slice(more),
            (Features::Bytes { pixels: all, .. }, Features::Bytes { pixels, .. }) => {
                all.extend_from_slice(pixels)
            }
            _ => unreachable!("one schema gives one kind of features"),
        }
        match (&mut labels, part.targets()) {
            (Labels::Classes(all), Labels::Classes(more)) | (Labels::Tags(all), Labels::Tags(more)) => {
                all.extend_from_slice(more)
            }
            (Labels::Values { values: all, .. }, Labels::Values { values, .. }) => {
                all.extend_from_slice(values)
            }
            _ => unreachable!("one schema gives one kind of labels"),
        }
    }
    let mut all = match windows {
        Some(windows) => Samples::of_windows(*windows),
        None if empty.shape.sequence => Samples::sequences(features, labels, 1, starts),
        None => Samples::new(features, labels, empty.shape.row_len()),
    };
    (all.units, all.blocks) = (units, blocks);
    all
}

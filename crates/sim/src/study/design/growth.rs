//! Finds the runs that a study keeps when levels or seeds are added to it.
//!
//! Combinations are matched by what they run and not by their labels, so levels may also be renamed or reordered.

use super::Study;
use super::stage::Stage;
use crate::study::StudyError;
use crate::study::added::HARDWARE;
use crate::study::dir::{StudyJson, changed, file, read_json, replace};
use crate::study::{outline, renumber};
use hcddl_domain::digest::of_bytes;
use hcddl_plan::scenario::defaults::Revision;
use hcddl_runtime::record::provenance::{self, Provenance};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::path::Path;

pub const FILE: &str = "combinations.json";

/// The study's digest, in parts.
#[derive(Serialize, Deserialize)]
struct Digests {
    common: String,
    combinations: Vec<String>,
}

/// What a directory holds of a study that has since been edited.
struct Former {
    json: StudyJson,
    provenance: Provenance,
    /// Today's number of each of its combinations, unless tuning now chooses otherwise.
    combinations: Vec<Option<usize>>,
    warnings: Vec<String>,
}

fn seeds(json: &StudyJson) -> [&[u64]; 3] {
    [&json.seeds.data, &json.seeds.init, &json.seeds.interleaving]
}

fn hardware_seeds(json: &StudyJson) -> &[String] {
    json.axes.iter().find(|axis| axis.name == HARDWARE).map_or(&[], |axis| &axis.levels)
}

impl Former {
    fn number_in(&self, today: &StudyJson, mut run: u64) -> Option<u64> {
        let (mut number, mut stride) = (0, 1);
        for (then, now) in seeds(&self.json).into_iter().zip(seeds(today)).rev() {
            number += stride * run.checked_rem(then.len() as u64)?;
            run /= then.len() as u64;
            stride *= now.len() as u64;
        }
        Some(number + stride * (*self.combinations.get(run as usize)?)? as u64)
    }
}

impl Study<'_> {
    fn digests(&self) -> Digests {
        let common = json!([
            self.target_accuracy,
            self.keep,
            self.timing_only,
            self.trial,
            self.variant.hosts,
            self.tuned.is_empty(),
            self.outline.has_repeats
        ]);
        Digests {
            common: of_bytes(common.to_string().as_bytes()).to_string(),
            combinations: self.combinations.clone(),
        }
    }

    pub(super) fn record_digests(&self, dir: &Path) -> Result<(), StudyError> {
        replace(&dir.join(FILE), hcddl_files::json(&self.digests()).as_bytes())
    }

    /// `None` if the directory is empty, holds this very study, or is refused when it is opened.
    fn former(&self, dir: &Path) -> Result<Option<Former>, StudyError> {
        let is_search = self.trial.is_some() && self.tuned.is_empty();
        let json = dir.is_dir().then(|| read_json(dir)).transpose()?.flatten();
        let Some(json) = json.filter(|json| {
            json.digest != self.digest && json.name == self.name && json.shard.is_none() && !is_search
        }) else {
            return Ok(None);
        };
        // New runs beside those of a release before 0.5.0 would follow other rules.
        let provenance = Provenance::read(dir)?.filter(|own| own.revision() >= Revision::SIXTH);
        let digests =
            std::fs::read(dir.join(FILE)).ok().and_then(|text| serde_json::from_slice::<Digests>(&text).ok());
        let Some((provenance, digests)) = provenance.zip(digests) else { return Ok(None) };
        let today = StudyJson::of(self, None);
        let keeps_seeds = seeds(&today).iter().zip(seeds(&json)).all(|(now, then)| now.starts_with(then))
            && hardware_seeds(&today).starts_with(hardware_seeds(&json))
            && hardware_seeds(&today).is_empty() == hardware_seeds(&json).is_empty();
        let mut free: BTreeMap<&String, Vec<usize>> = BTreeMap::new();
        self.combinations
            .iter()
            .enumerate()
            .rev()
            .for_each(|(number, digest)| free.entry(digest).or_default().push(number));
        // The trials of a tuned study have shown that each of its settings is still there.
        let keeps_levels = matches!(self.variant.stage, Stage::Tuned(_))
            || digests.combinations.iter().all(|digest| free.contains_key(digest));
        if !keeps_seeds || !keeps_levels || digests.common != self.digests().common {
            return Err(changed(dir, &json.name));
        }
        let combinations =
            Vec::from_iter(digests.combinations.iter().map(|digest| free.get_mut(digest)?.pop()));
        let (name, mut warnings) = (dir.display().to_string(), Vec::new());
        for (then, now) in combinations.iter().enumerate().filter_map(|(then, now)| Some((then, (*now)?))) {
            provenance.check(&name, then, &self.inputs[now].fingerprints)?;
            warnings.extend(provenance.check_code(
                &name,
                then,
                &self.inputs[now].fingerprints,
                json.complete,
            )?);
        }
        warnings.dedup();
        Ok(Some(Former { json, provenance, combinations, warnings }))
    }

    /// Whether [`Study::grow`] would change the directory.
    #[doc(hidden)]
    pub fn extends(&self, dir: &Path) -> Result<bool, StudyError> {
        Ok(self.former(dir)?.is_some())
    }

    /// Turns the directory of a smaller study into an unfinished one of this study, and returns warnings.
    #[doc(hidden)]
    pub fn grow(&mut self, dir: &Path, copies: &[(&str, &str)]) -> Result<Vec<String>, StudyError> {
        let Some(mut former) = self.former(dir)? else { return Ok(Vec::new()) };
        let today = StudyJson::of(self, None);
        let numbers = Vec::from_iter((0..former.json.runs).map(|run| former.number_in(&today, run)));
        self.provenance = former.provenance.with_scenarios(self.inputs.clone());
        let mut files =
            BTreeMap::from_iter(copies.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())));
        files.insert(file::STUDY.to_owned(), hcddl_files::json(&today));
        files.insert(FILE.to_owned(), hcddl_files::json(&self.digests()));
        files.insert(outline::FILE.to_owned(), hcddl_files::json(&self.outline));
        files.insert(provenance::FILE.to_owned(), hcddl_files::json(&self.provenance));
        let replaced = numbers.iter().filter(|number| number.is_none()).count();
        let archive = renumber::renumber(dir, former.json, numbers, &files)?;
        if replaced > 0 && self.trial.is_none() {
            former.warnings.push(format!("tuning now chooses other levels for {replaced} runs, which are repeated; the former tables are in `{}`", archive.display()));
        }
        if self.provenance.revision() < Revision::CURRENT {
            let known = self.warnings.clone();
            self.restore_defaults(dir)?;
            former.warnings.extend(self.warnings.iter().filter(|text| !known.contains(text)).cloned());
        }
        Ok(former.warnings)
    }
}

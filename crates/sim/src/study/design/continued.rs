//! Continues a study with the defaults and data that it began with.

use super::{Cell, Pins, Registry, Study, StudyOptions, StudyWritten};
use crate::study::StudyError;
use crate::study::dir::{StudyDir, file, read_json, replace};
use crate::study::identity::{Contents, identity, identity_in_first_release};
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_plan::plan::Plan;
use hcddl_plan::release;
use hcddl_plan::scenario::Written;
use hcddl_plan::scenario::defaults::{Defaults, Revision, corrections};
use hcddl_plan::scenario::embedded::Hasher;
use hcddl_plan::scenario::file::DeployFile;
use hcddl_runtime::record::provenance::{self, Provenance};
use hcddl_yaml as yaml;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

/// The provenance of a study's directory of any release, for readers that lack the study's own files.
///
/// # Errors
/// As [`Provenance::read`].
pub fn provenance(dir: &Path) -> Result<Provenance, UserError> {
    Ok(Provenance::read(dir)?.unwrap_or_else(|| {
        // The second release added rewards to the curves.
        let curves = std::fs::read_to_string(dir.join(file::FINISHED)).unwrap_or_default();
        let is_first = curves.contains("\"curve\":[{") && !curves.contains("\"reward\":");
        Provenance::unrecorded(if is_first { Revision::FIRST } else { Revision::SECOND })
    }))
}

impl<'a> Study<'a> {
    /// [`Study::new`] and [`Study::continue_in`], with the pretrained models that `dir` records. A later stage of a search or a
    /// tuned study follows the rules of the release that began the one in `first_stage`.
    #[doc(hidden)]
    pub fn in_dir(
        mut written: StudyWritten,
        options: StudyOptions,
        registry: &'a Registry,
        dir: &Path,
        variant: super::Variant,
        first_stage: &Path,
    ) -> Result<Self, StudyError> {
        crate::study::renumber::recover(dir)?;
        let is_begun = dir.join(file::FINISHED).is_file();
        let origin =
            if is_begun { Some(provenance(dir)?) } else { Provenance::read(first_stage).ok().flatten() };
        let origin = origin.filter(|origin| origin.revision() < Revision::CURRENT);
        if let Some(origin) = &origin {
            // Its digest covers what the files were read as, which was the same in all releases up to 0.4.0.
            written.base.read_files_as(hcddl_domain::behaviour::Behaviour::of(
                origin.revision().max(Revision::FIFTH),
            ));
        }
        let mut study = Self::with_models(written, options, registry, Pins::read(dir)?, variant)?;
        if let Some(origin) = origin.filter(|_| !is_begun) {
            study.provenance = origin.of_next_stage();
            study.restore_defaults(dir)?;
        }
        study.continue_in(dir)?;
        Ok(study)
    }

    /// The `--set` options of the scenario without any level, with those that pin its model.
    #[doc(hidden)]
    #[must_use]
    pub fn base_sets(&self) -> Vec<String> {
        let mut sets = self.written.sets.clone();
        if let Ok(mut base) = self.written.base.with(|source, value| source.apply_sets(value, &sets)) {
            self.models.apply(&mut base);
            sets.extend(base.model_pin().iter().map(|(key, value)| format!("model.{key}={value}")));
        }
        sets
    }

    /// Adopts the defaults of the runs in `dir`, if it holds this study. Call it before [`StudyDir::open`].
    ///
    /// # Errors
    /// When the directory is damaged or from a newer release, the data have changed, or a new study has a setting
    /// that breaks privacy.
    pub fn continue_in(&mut self, dir: &Path) -> Result<(), StudyError> {
        self.adopt(dir)?;
        self.refusal.clone().map_or(Ok(()), |refusal| Err(refusal.into()))
    }

    /// The learner of a private scenario as 0.2.0 built it.
    pub(super) fn former_learner(&self, written: &Written, plan: &Plan) -> Option<Arc<dyn Learner>> {
        let mut written = plan.is_private().then(|| written.clone())?;
        let (plan, _) =
            Defaults::new(Revision::THIRD, Default::default()).resolve(&mut written, self.registry).ok()?;
        written.learner(&plan, self.registry).ok()
    }

    fn adopt(&mut self, dir: &Path) -> Result<(), StudyError> {
        let Some(json) = dir.is_dir().then(|| read_json(dir)).transpose()?.flatten() else { return Ok(()) };
        if self.variant.hosts.is_some() && json.digest != self.digest {
            // The digests of older releases know no hosts, and would pass simulated runs off as measured ones.
            return Ok(());
        }
        let digest = match provenance(dir)?.revision() <= Revision::FOURTH {
            true => self.digest_without_deploy_keys(dir)?,
            false => self.digest.clone(),
        };
        let revision = if json.digest == digest || json.digest == self.digest {
            Revision::SECOND
        } else if json.digest == self.digest_in_first_release()? {
            Revision::FIRST
        } else {
            // Another study, which opening the directory reports.
            return Ok(());
        };
        self.provenance = Provenance::read(dir)?.unwrap_or_else(|| Provenance::unrecorded(revision));
        self.restore_defaults(dir)?;
        self.digest = json.digest;
        for (index, inputs) in self.inputs.iter().enumerate() {
            self.provenance.check(&dir.display().to_string(), index, &inputs.fingerprints)?;
        }
        Ok(())
    }

    /// See [`Provenance::check_code`].
    #[doc(hidden)]
    pub fn check_code(&self, dir: &StudyDir) -> Result<Option<String>, UserError> {
        let (name, left) = (dir.path().display().to_string(), dir.pending().len());
        let all = self.inputs.iter().enumerate().filter(|_| left < dir.json.numbers().len());
        let warnings = all.filter_map(|(index, today)| {
            self.provenance.check_code(&name, index, &today.fingerprints, left == 0).transpose()
        });
        let warnings = warnings.collect::<Result<std::collections::BTreeSet<_>, _>>()?;
        Ok(warnings.into_iter().reduce(|all, next| all + "\n" + &next))
    }

    /// Writes the version, the defaults and the fingerprints of the data into the study's directory.
    ///
    /// # Errors
    /// A full disk.
    pub fn record(&self, dir: &StudyDir) -> Result<(), StudyError> {
        self.models.write(dir.path())?;
        self.outline.write(dir.path())?;
        self.record_digests(dir.path())?;
        let text = hcddl_files::json(&self.provenance.clone().running(self.inputs.clone()));
        replace(&dir.path().join(provenance::FILE), text.as_bytes())
    }

    /// The defaults that the study began with, if they have changed since.
    #[doc(hidden)]
    #[must_use]
    pub fn restored_defaults(&self, cell: &Cell<'_>) -> Option<&Defaults> {
        self.restored.get(cell.combination as usize)
    }

    /// The fingerprint of a run's samples. It is known only for the first seeds, with which the study was checked.
    #[doc(hidden)]
    #[must_use]
    pub fn data_fingerprint(&self, cell: &Cell<'_>) -> Option<&String> {
        let is_checked = (cell.seeds.data, cell.seeds.init) == (self.seeds.data.0[0], self.seeds.init.0[0]);
        self.inputs[cell.combination as usize].fingerprints.get("data").filter(|_| is_checked)
    }

    pub(super) fn restore_defaults(&mut self, dir: &Path) -> Result<(), UserError> {
        let (mut restored, mut corrected) = (Vec::new(), BTreeSet::new());
        for index in 0..self.inputs.len() {
            let cell = self.cell(index as u64 * self.runs_of_combination());
            let resolved =
                self.provenance.defaults(dir, index)?.resolve(&mut self.pinned(&cell)?, self.registry);
            let (plan, defaults) = resolved.map_err(|error| self.at(&cell, error))?;
            corrected.extend(corrections(self.provenance.revision(), &plan));
            restored.push(defaults);
        }
        if !restored.iter().all(Defaults::are_current) {
            self.restored = restored;
            self.check_combinations()?;
        }
        let (origin, own) = (self.provenance.origin(), release::describe());
        self.warnings.extend(corrected.into_iter().map(|correction| {
            format!("hcddl {origin} began this study; runs by hcddl {own} can differ by a correction: {correction}")
        }));
        Ok(())
    }

    /// Up to 0.3.0 a digest left out the section `deploy`, so the stored scenario must show whether that has changed.
    fn digest_without_deploy_keys(&self, dir: &Path) -> Result<String, StudyError> {
        let text = std::fs::read_to_string(dir.join(file::SCENARIO)).unwrap_or_default();
        let then = hcddl_plan::scenario::parse(file::SCENARIO, &text, &[]);
        let today = self.written.base.with(|source, value| source.apply_sets(value, &self.written.sets));
        // A scenario that is incomplete without its levels was stored without the `--set` options.
        if text != self.written.base_text
            && let (Ok(then), Ok(today)) = (then, today)
            && today.file.deploy.simulated() != then.file.deploy.simulated()
        {
            let problem = "holds runs from before `deploy.min_workers` or `deploy.noise` was changed; name another directory with --out";
            return Err(StudyError::dir(dir, problem));
        }
        let mut hasher = Hasher::default();
        let mut contents = Contents::default();
        for index in 0..self.inputs.len() as u64 {
            let mut written = self.unpinned(&self.cell(index * self.runs_of_combination()))?;
            written.file.deploy = DeployFile::default();
            written.fix_noise();
            self.hash(&mut hasher, index, &identity(&written, &mut contents));
        }
        Ok(self.digest_of(hasher))
    }

    fn digest_in_first_release(&self) -> Result<String, UserError> {
        let mut hasher = Hasher::default();
        for index in 0..self.inputs.len() as u64 {
            let cell = self.cell(index * self.runs_of_combination());
            let mut written = self.unpinned(&cell)?;
            // That release left the paths of data files as they were written.
            if let Some(data) = self.data_as_written(&cell) {
                written.file.data = data.into();
            }
            self.hash(&mut hasher, index, &identity_in_first_release(&written));
        }
        Ok(self.digest_of(hasher))
    }

    fn data_as_written(&self, cell: &Cell<'_>) -> Option<Value> {
        let mut scenario = self.written.base.value().clone();
        for set in &self.written.sets {
            yaml::set(&mut scenario, set).ok()?;
        }
        for (path, value) in cell.levels.iter().flat_map(|level| &level.sets) {
            yaml::put(&mut scenario, path, value.clone()).ok()?;
        }
        scenario.get("data").cloned()
    }
}

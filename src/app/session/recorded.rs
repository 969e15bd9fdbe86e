//! The session of an earlier run, with the defaults and data that it recorded.

use super::{Session, written};
use crate::app::{Context, Overrides};
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_plan::release;
use hcddl_plan::scenario::defaults;
use hcddl_plan::scenario::load::Base;
use hcddl_runtime::record::provenance::{self, Inputs, Provenance, fingerprints_with_code};
use hcddl_runtime::record::rundir::file;
use hcddl_runtime::record::{RecordError, RunDir};
use std::path::Path;
use std::sync::OnceLock;

/// The scenario of a run directory, resolved with the run's own defaults.
///
/// # Errors
/// When the directory is damaged or from a newer release, or `overrides` are wrong.
pub fn of_run<'a>(dir: &Path, overrides: &Overrides, cx: &'a Context<'a>) -> Result<Session<'a>, UserError> {
    if dir.join(file::FLOWER).is_file() {
        let message = "Flower's own code ran this training, so hcddl cannot rebuild its model or its state";
        let next_step =
            "to repeat the run, start the app again with this directory's plan.yml as the scenario";
        return Err(UserError::in_file(&dir.display().to_string(), message, next_step));
    }
    let provenance = Provenance::of_run(dir)?;
    let mut defaults = provenance.defaults(dir, 0)?;
    let base = Base::read(&dir.join(file::PLAN))?;
    if !overrides.sets.is_empty() {
        let unchanged = Overrides { sets: Vec::new(), ..overrides.clone() };
        defaults = defaults.resolve(&mut written(&base, &unchanged, cx)?, cx.registry)?.1;
    }
    let mut written = written(&base, overrides, cx)?;
    let (mut plan, _) = defaults.resolve(&mut written, cx.registry)?;
    if !overrides.sets.iter().any(|set| set.starts_with("data") || set.starts_with("sites")) {
        provenance.fix_rows(&mut plan);
    }
    Session { plan, written, provenance, surveyed: OnceLock::new(), cx }
        .with_recorded_sites(dir, overrides.data_dir.as_deref())
}

/// The base scenario of a study's directory, resolved with the defaults of the study's release.
///
/// # Errors
/// As [`of_run`].
pub fn of_study<'a>(dir: &Path, cx: &'a Context<'a>) -> Result<Session<'a>, UserError> {
    // The recorded values belong to the levels, not to the base.
    let provenance = hcddl_sim::study::provenance(dir)?.derived();
    let base = Base::read(&dir.join(hcddl_sim::study::dir::file::SCENARIO))?;
    let mut written = written(&base, &Overrides::default(), cx)?;
    let (plan, _) = provenance.defaults(dir, 0)?.resolve(&mut written, cx.registry)?;
    Ok(Session { plan, written, provenance, surveyed: OnceLock::new(), cx })
}

impl Session<'_> {
    /// Writes provenance.json and the survey of a run that begins or resumes.
    ///
    /// # Errors
    /// When it cannot be written.
    pub fn record(&self, dir: &RunDir, learner: Option<&dyn Learner>) -> Result<(), RecordError> {
        if let Some((name, bytes)) = self.surveyed.get() {
            dir.write(name, bytes)?;
        }
        let mut begun = self.provenance.clone();
        begun.warnings = self.first_warnings(learner);
        self.write(begun, dir, learner)
    }

    /// As [`Session::record`], for a new run that varies the recorded one.
    ///
    /// # Errors
    /// As [`Session::record`].
    pub fn record_variant(&self, dir: &RunDir, learner: &dyn Learner) -> Result<(), RecordError> {
        self.write(self.provenance.derived(), dir, Some(learner))
    }

    fn write(
        &self,
        begun: Provenance,
        dir: &RunDir,
        learner: Option<&dyn Learner>,
    ) -> Result<(), RecordError> {
        dir.write(provenance::FILE, &self.json(begun, learner))
    }

    /// The text of provenance.json for the hosts of a deployment.
    pub fn provenance_json(&self) -> String {
        // A warning may describe one site's data, which is not for the others.
        let mut begun = self.provenance.clone();
        begun.warnings.clear();
        self.json(begun, None)
    }

    fn json(&self, begun: Provenance, learner: Option<&dyn Learner>) -> String {
        let inputs = Inputs {
            fingerprints: fingerprints_with_code(&self.written, learner, self.cx.registry),
            defaults: defaults::resolved(&self.written, &self.plan, self.cx.registry),
        };
        hcddl_files::json(&begun.reading(learner).running(vec![inputs]))
    }

    /// Compares the data with those that the run began with.
    ///
    /// # Errors
    /// When they have changed.
    pub fn check_inputs(&self, learner: Option<&dyn Learner>) -> Result<(), UserError> {
        let (file, today) =
            (&self.written.source.file, fingerprints_with_code(&self.written, learner, self.cx.registry));
        self.provenance.check(file, 0, &today)?;
        self.provenance.check_code(file, 0, &today, false)?.iter().for_each(|warning| self.cx.warn(warning));
        Ok(())
    }

    /// Names both versions and the corrections between them, if another version made the run.
    pub fn version_notes(&self) -> Vec<(&'static str, String)> {
        let (mut origin, own) = (self.provenance.origin(), release::describe());
        for other in self.provenance.continued_by() {
            origin += &format!(" and continued by {}", other.escape_debug());
        }
        if origin == own {
            return Vec::new();
        }
        let mut notes = vec![("version", format!("the run was made by hcddl {origin}; this is hcddl {own}"))];
        for correction in defaults::corrections(self.provenance.revision(), &self.plan) {
            notes.push(("corrected since", correction.to_owned()));
        }
        notes
    }

    /// Sends [`Session::version_notes`] to the observer.
    pub fn explain_difference(&self) {
        self.version_notes().iter().for_each(|(topic, text)| self.cx.note(topic, text));
    }
}

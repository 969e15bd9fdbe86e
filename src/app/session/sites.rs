//! The session of a run whose samples stay at its sites.

use super::Session;
use crate::app::Context;
use hcddl_deploy::deploy::Deployment;
use hcddl_deploy::deploy::survey::{SitesRecord, UNVERIFIED};
use hcddl_domain::error::UserError;
use hcddl_learn::Learner;
use hcddl_learn::sites::Federation;
use std::path::Path;
use std::sync::{Arc, OnceLock};

impl<'a> Session<'a> {
    /// The context of the call that loaded it.
    pub fn context(&self) -> &'a Context<'a> {
        self.cx
    }

    /// Adds what the sites of a run agreed on. `copy` replaces a folder of sites that was deployed or has moved.
    pub(super) fn with_recorded_sites(mut self, run: &Path, copy: Option<&Path>) -> Result<Self, UserError> {
        let is_deployed = self.plan.reads_local_data() && run.join(Deployment::FILE).exists();
        let record = is_deployed.then(|| SitesRecord::read(run, &self.plan)).transpose()?;
        let read = |name: &str| Some((name.to_owned(), std::fs::read(run.join(name)).ok()?));
        self.surveyed =
            read(SitesRecord::FILE).or_else(|| read(UNVERIFIED)).map(OnceLock::from).unwrap_or_default();
        self.plan.evaluation.extension.has_late_sites =
            record.as_ref().is_some_and(|own| own.federation.has_late_sites());
        let Some(sites) = &mut self.plan.learning.sites else { return Ok(self) };
        sites.recorded = record.map(|record| Arc::new(record.federation));
        if copy.is_some() && (is_deployed || !sites.dir.as_deref().is_some_and(Path::exists)) {
            sites.dir = copy.and_then(|copy| std::path::absolute(copy).ok());
            self.written.file.sites.clone_from(&sites.dir);
        }
        Ok(self)
    }

    /// The learner of a server over these sites: it knows the model and all sizes, and has no samples.
    pub fn learner_of(&self, federation: &Federation) -> Result<Arc<dyn Learner>, UserError> {
        Ok(Arc::new(self.written.engine_of(federation.remote_sources(), &self.plan, self.cx.registry)?))
    }

    /// [`Session::learner_of`] the recorded sites, if this is a run with `deploy.data: local`.
    pub fn learner_without_samples(&self) -> Result<Option<Arc<dyn Learner>>, UserError> {
        let recorded = self.plan.learning.sites.as_ref().and_then(|sites| sites.recorded.as_ref());
        recorded.map(|federation| self.learner_of(federation)).transpose()
    }
}

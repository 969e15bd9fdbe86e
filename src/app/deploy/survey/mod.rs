//! Asks the hosts about data that stays on them, for `deploy check` and before a run.

pub(super) mod late;
mod replicas;
mod sites;

use super::target::Target;
use crate::app::Context;
use anyhow::Context as _;
use hcddl_deploy::deploy::controller::Fleet;
use hcddl_deploy::deploy::controller::check::Findings;
use hcddl_deploy::deploy::remote::RemoteError;
use hcddl_deploy::deploy::survey::{self, Request, Task};
use hcddl_plan::plan::Plan;
use serde::de::DeserializeOwned;
use std::io::Read;

/// Whether the hosts read a dataset from their own disks.
fn is_needed(plan: &Plan) -> bool {
    !plan.pushes_samples() && plan.learning.learner.is_none() && plan.learning.environment.is_none()
}

/// A survey of the hosts, and what it found.
pub(super) struct Survey<'a> {
    target: &'a Target<'a>,
    fleet: &'a Fleet,
    /// The path of hcddl on each host; `None` for a host that cannot run it.
    programs: &'a [Option<String>],
    /// With the preprocessing of a pretrained model.
    dataset: hcddl_learn::data::Request,
    /// By host.
    findings: Vec<Findings>,
    /// By host: what fails a check but does not stop a run.
    doubts: Vec<Option<String>>,
}

impl<'a> Survey<'a> {
    /// Asks the hosts. Only a mistake in the scenario is an error; the hosts' problems are findings.
    pub async fn run(
        target: &'a Target<'a>,
        fleet: &'a Fleet,
        programs: &'a [Option<String>],
    ) -> anyhow::Result<Self> {
        let (plan, hosts) = (&target.session.plan, target.hosts.len());
        let (findings, doubts) = (vec![Findings::default(); hosts], vec![None; hosts]);
        let dataset = target.session.dataset()?;
        let mut survey = Self { target, fleet, programs, dataset, findings, doubts };
        match &plan.deploy.settings.data_on_device {
            _ if !is_needed(plan) => {}
            Some(dir) => survey.compare_replicas(dir).await,
            None => survey.agree_on_schema().await?,
        }
        Ok(survey)
    }

    /// Gives each usable host its task, if it has one. A host that fails gets a finding instead of a reply.
    async fn ask<T: DeserializeOwned + Send + 'static>(
        &mut self,
        task: impl Fn(usize) -> Option<Task>,
    ) -> Vec<Option<T>> {
        let asked = self.fleet.each(|host, remote| {
            let request =
                task(host).map(|task| Request::new(&self.target.session.plan, self.dataset.clone(), task));
            let job = request.zip(self.programs[host].clone());
            async move {
                let Some((request, program)) = job else { return Ok(None) };
                request.ask(&remote, &program).await.map(Some)
            }
        });
        let mut replies = Vec::new();
        for (reply, findings) in asked.await.into_iter().zip(&mut self.findings) {
            if let Err(error) = &reply
                && let RemoteError::Failed { problem, .. } = &**error
            {
                findings.problems.push(problem.clone());
            }
            replies.push(reply.ok().flatten());
        }
        replies
    }

    /// Adds the findings to those of `deploy check`; returns whether the data lets a run start.
    pub fn add_to(self, all: &mut [Findings]) -> bool {
        let is_good = self.findings.iter().all(|findings| findings.problems.is_empty());
        for ((all, own), doubt) in all.iter_mut().zip(self.findings).zip(self.doubts) {
            all.facts.extend(own.facts);
            all.problems.extend(own.problems.into_iter().chain(doubt));
        }
        is_good
    }

    /// Reports the findings, and fails if a host has a problem.
    fn require(self, cx: &Context<'_>) -> anyhow::Result<()> {
        let mut problems = Vec::new();
        for ((host, findings), doubt) in self.target.hosts.iter().zip(self.findings).zip(self.doubts) {
            doubt.iter().for_each(|doubt| cx.warn(&format!("`{}`: {doubt}", host.name)));
            findings.facts.iter().for_each(|fact| cx.step("data", &format!("{}: {fact}", host.name)));
            problems.extend(findings.problems.iter().map(|problem| format!("`{}`: {problem}", host.name)));
        }
        anyhow::ensure!(problems.is_empty(), "{}", problems.join("\nerror: "));
        Ok(())
    }
}

/// Surveys the hosts of a run that is about to start.
pub(super) async fn before_run(
    target: &Target<'_>,
    fleet: &Fleet,
    programs: &[Option<String>],
) -> anyhow::Result<()> {
    Survey::run(target, fleet, programs).await?.require(target.session.context())
}

/// A host's reply to the controller's request.
pub fn answer(cx: &Context<'_>, input: impl Read) -> anyhow::Result<String> {
    let request = serde_json::from_reader(input).context("expected a controller's request on stdin")?;
    Ok(survey::answer(&request, cx.registry))
}

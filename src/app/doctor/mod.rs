//! Describes a machine for a bug report, and tests that it computes the expected bits.

mod facts;
mod self_test;
mod troubles;

pub use self_test::SelfTest;

use crate::app::deploy::programs::run_on_hosts;
use crate::app::deploy::{Connection, Hosts, Programs};
use crate::app::{Context, Error};
use hcddl_deploy::deploy::remote::Output;
use hcddl_domain::text::in_cell;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Options of [`doctor()`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct DoctorOptions {
    /// The hosts to examine, and the executables to push to them. Default: this process alone.
    pub hosts: Option<(Hosts, Programs)>,
    /// How the hosts are contacted.
    pub connection: Connection,
}

/// What [`doctor()`] found on one machine.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[non_exhaustive]
pub struct Diagnosis {
    /// The name in the inventory, or `localhost`.
    pub host: String,
    /// Whether there are no `problems`.
    pub ok: bool,
    /// The version and commit of hcddl; empty if it did not run.
    pub version: String,
    /// The system, the hardware and the settings, without secrets.
    pub facts: Map<String, Value>,
    /// The results of the self-test.
    pub tests: Vec<SelfTest>,
    /// Wrong digests, services that do not work, or why the machine could not be examined.
    pub problems: Vec<String>,
    /// Settings that can slow a run down or end it.
    #[serde(default)]
    pub warnings: Vec<String>,
}

/// Examines this machine or each host, like `hcddl doctor`.
///
/// ```
/// # use hcddl::app::{self, *};
/// # let registry = hcddl::Registry::default();
/// # let cx = Context::new(&registry);
/// let machines = app::doctor(&cx, &DoctorOptions::default())?;
/// assert!(machines[0].ok, "{:?}", machines[0].problems);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// The inventory is invalid. An unreachable host and a wrong digest are part of the result.
pub fn doctor(cx: &Context<'_>, options: &DoctorOptions) -> Result<Vec<Diagnosis>, Error> {
    cx.call(|| {
        let found = match &options.hosts {
            None => vec![("localhost".to_owned(), Ok(examine(cx)))],
            Some((hosts, programs)) => {
                let outputs = run_on_hosts(cx, hosts, programs, &options.connection, &["doctor", "--json"])?;
                outputs
                    .into_iter()
                    .map(|(host, output)| (host, output.and_then(|output| read(&output))))
                    .collect()
            }
        };
        cx.check_cancelled()?;
        let all = Vec::from_iter(found.into_iter().map(|(host, found)| conclude(host, found)));
        for own in &all {
            own.warnings
                .iter()
                .for_each(|warning| cx.warn(&format!("{}: {}", own.host, in_cell(warning, 400))));
        }
        Ok(all)
    })
}

fn conclude(host: String, found: anyhow::Result<Diagnosis>) -> Diagnosis {
    let found = found
        .unwrap_or_else(|error| Diagnosis { problems: vec![format!("{error:#}")], ..Diagnosis::default() });
    Diagnosis { host, ok: found.problems.is_empty(), ..found }
}

fn examine(cx: &Context<'_>) -> Diagnosis {
    let (problems, tests) = match self_test::run(cx) {
        Ok(tests) => (self_test::problems(&tests), tests),
        Err(error) => (vec![format!("the self-test cannot run: {error:#}")], Vec::new()),
    };
    // After the load, which a weak power supply needs in order to show.
    let (facts, warnings) = (facts::gather(), troubles::warnings());
    let problems = [problems, hcddl_deploy::deploy::agent::systemd::troubles()].concat();
    Diagnosis {
        version: env!("HCDDL_VERSION").to_owned(),
        facts,
        tests,
        problems,
        warnings,
        ..Diagnosis::default()
    }
}

/// A host's answer. Its digests are checked again, since another build may expect others.
fn read(output: &Output) -> anyhow::Result<Diagnosis> {
    let text = String::from_utf8_lossy(&output.stdout);
    // A login script may print before and after the answer.
    let parse = |(start, _)| {
        serde_json::Deserializer::from_str(&text[start..]).into_iter::<[Diagnosis; 1]>().next()?.ok()
    };
    let Some([mut found]) = text.match_indices('[').find_map(parse) else {
        let ending = output.code.map_or_else(|| "a signal".to_owned(), |code| format!("exit code {code}"));
        anyhow::bail!("the self-test ended with {ending} and no result: {}", in_cell(&output.stderr, 400));
    };
    if found.problems.is_empty() {
        found.problems = self_test::problems(&found.tests);
    }
    Ok(found)
}

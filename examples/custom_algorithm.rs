//! A whole algorithm in one file: SCAFFOLD's control variates with a buffer, so that no client waits.
//!
//! It has a rule, a client side, and values that travel both ways. `python/examples/custom_algorithm.py` gives the same weights.
//!
//! ```sh
//! cargo run --example custom_algorithm -- sim scenarios/straggler.yml --set 'tiers.global={policy: buffered_scaffold}'
//! ```

use hcddl::Registry;
use hcddl::domain::{Choice, NoOptions, OptionError, Row, Tables, options};
use hcddl::node::work::UpdateKind;
use hcddl::policy::algorithm::{
    Abilities, AlgorithmError, Client, ClientJob, Context, Decision, Event, RuleUpdate, Training, Value,
    Values, Weights,
};
use hcddl::policy::{Claims, Composition, Local, Policy, PolicyEvent, ServerView, Verdict};
use std::process::ExitCode;

const BUFFER: usize = 2;

#[derive(Default)]
struct BufferedScaffold {
    /// The mean of the clients' control variates, as the value `c`.
    control: Values,
}

/// The weights with this name, or zeros before there are any.
fn or_zeros(values: &Values, name: &str, like: &Weights) -> Weights {
    values.get(name).and_then(Value::weights).cloned().unwrap_or_else(|| like.map(|_| 0.0))
}

impl Policy for BufferedScaffold {
    fn abilities(&self) -> Option<Abilities> {
        let mut abilities = Abilities::default();
        abilities.rule = true;
        Some(abilities)
    }

    fn on(&mut self, _: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        if view.pending.len() < BUFFER {
            return Verdict::nothing().reply(view.free());
        }
        Verdict { fold: view.pending.keys().map(|id| (*id, 1.0)).collect(), ..Verdict::nothing() }
    }

    fn decide(&mut self, event: Event, server: &Context<'_>) -> Decision {
        let Event::Server(event) = event else { return Decision::default() };
        let mut decision = Decision::from(self.on(event, server.view));
        decision.extra =
            decision.verdict.replies.keys().map(|child| (*child, self.control.clone())).collect();
        decision
    }

    fn rule(
        &mut self,
        model: &Weights,
        updates: &[RuleUpdate],
        server: &Context<'_>,
    ) -> Result<Weights, AlgorithmError> {
        let clients = server.view.children.count() as f32;
        let (mut next, mut control) = (model.clone(), or_zeros(&self.control, "c", model));
        for update in updates {
            next = &next + &(&update.delta()? / clients);
            control = &control + &(&or_zeros(&update.extra(), "dc", model) / clients);
        }
        self.control.insert("c".to_owned(), Value::Weights(control));
        Ok(next)
    }

    fn save(&self) -> String {
        serde_json::json!(self.control.get("c").and_then(Value::weights).map(Weights::values)).to_string()
    }

    fn load(&mut self, state: &str) -> Result<(), serde_json::Error> {
        let control: Option<Vec<f32>> = serde_json::from_str(state)?;
        self.control = Values::from_iter(
            control.map(|values| ("c".to_owned(), Value::Weights(Weights::new(values, None)))),
        );
        Ok(())
    }

    /// The state refers to no running job, so all of it survives a restart.
    fn recall(&mut self, state: &str) -> Result<(), serde_json::Error> {
        self.load(state)
    }
}

#[derive(Debug)]
struct Corrected;

impl Client for Corrected {
    fn run(&self, job: &mut ClientJob<'_>) -> Result<Weights, AlgorithmError> {
        let before = or_zeros(&job.state, "c", &job.model);
        let shift = &or_zeros(&job.extra, "c", &job.model) - &before;
        let mut training = Training::default();
        training.shift = Some(shift.clone());
        let trained = job.train(&training)?;
        let control = &(&(&job.model - &trained) / (job.steps as f32 * job.lr)) - &shift;
        job.report.insert("dc".to_owned(), Value::Weights(&control - &before));
        job.state.insert("c".to_owned(), Value::Weights(control));
        Ok(trained)
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let NoOptions {} = choice.options()?;
    Ok(Composition {
        policy: Box::<BufferedScaffold>::default(),
        update: UpdateKind::Delta,
        // The rule takes the place of these two.
        fold: Choice::named("mean"),
        optimizer: Choice::named("sgd"),
        local: Local::of_client(Corrected),
        rounds: false,
        claims: Claims::default(),
    })
}

fn main() -> ExitCode {
    let mut registry = Registry::default();
    registry.policies.add(Row {
        name: "buffered_scaffold",
        summary: "control variates with a buffer of two updates",
        example: "{name: buffered_scaffold}",
        positional: &[],
        options: options::<NoOptions>,
        build,
    });
    hcddl::cli::main_with(&registry)
}

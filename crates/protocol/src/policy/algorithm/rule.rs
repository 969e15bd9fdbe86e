//! An algorithm as a [`Rule`], and the two policies that run one.

use super::schedule::{self, Step};
use super::{Abilities, AlgorithmError, Context, Decision, Event, Job, RuleUpdate, Update, Weights};
use crate::policy::{Claims, Composition, FromOptions, Local, Policy};
use hcddl_domain::{Choice, NodeId, OptionError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Computes a server's next model. [`Buffered`] and [`Rounds`] make a policy of it, and only [`Rule::next`] is required.
///
/// Its fields are its state, which checkpoints store, and its options, which a scenario can set. `Default` gives their first values.
#[allow(unused_variables, reason = "the names document the arguments")]
pub trait Rule: Default + Serialize + DeserializeOwned + Send + 'static {
    /// The default of [`Buffered`]'s `size` or of [`Rounds`]'s `clients`, if the algorithm has its own.
    const SIZE: Option<usize> = None;
    /// Whether [`Rule::select`] may leave a client without work for good. Tests then warn of that, and do not fail.
    const SELECTS_CLIENTS: bool = false;

    /// Returns the next model. The updates are ordered by sender, and there is at least one.
    ///
    /// # Errors
    /// Any error ends the run.
    fn next(
        &mut self,
        model: &Weights,
        updates: &[RuleUpdate],
        server: &Context<'_>,
    ) -> Result<Weights, AlgorithmError>;

    /// What this client gets with the model.
    fn job(&mut self, child: NodeId, server: &Context<'_>) -> Job {
        Job::default()
    }
    /// What workers do with a job; see [`Local::from_fn`]. It is asked before the run, so it sees only the options.
    fn client(&self) -> Local {
        Local::default()
    }
    /// An update's [`RuleUpdate::weight`], which the run also records.
    fn weight(&self, update: &Update) -> f32 {
        1.0
    }
    /// The idle clients that start now, in the place of those that the schedule has drawn.
    fn select(&mut self, drawn: Vec<NodeId>, server: &Context<'_>) -> Vec<NodeId> {
        drawn
    }
    /// Answers an event in the place of the schedule, or leaves it to the schedule with `None`.
    fn decide(&mut self, event: Event, server: &Context<'_>) -> Option<Decision> {
        None
    }
    /// See [`Policy::further_models`].
    fn further_models(&self) -> Vec<(String, Weights)> {
        Vec::new()
    }
    /// Changes what the run prepares for. For example, a rule that reads only deltas saves memory without `uses_start`.
    fn declare(&self, abilities: &mut Abilities) {}
    /// Checks the options before the run, usually with [`OptionError::check`].
    ///
    /// # Errors
    /// For an option that is out of range.
    fn check(&self) -> Result<(), OptionError> {
        Ok(())
    }
}

/// FedBuff's schedule: a client starts again at once, and every few updates make a commit.
///
/// | Option | Meaning | Default |
/// |---|---|---|
/// | `size` | the updates in a commit | half of the clients, and at most 10 |
/// | `concurrency` | the number of randomly drawn clients that train at once | all |
#[derive(Debug, Default)]
pub struct Buffered<R> {
    size: Option<usize>,
    concurrency: Option<usize>,
    state: State<R>,
}

/// FedAvg's schedule: a round ends when each of its clients has answered or is lost.
///
/// Its option `clients` is the number of randomly drawn clients in a round. By default all take part.
#[derive(Debug, Default)]
pub struct Rounds<R> {
    clients: Option<usize>,
    state: State<R>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct State<R> {
    rule: R,
    draws: u64,
}

impl<R: Rule> State<R> {
    /// The rule's options follow the schedule's.
    fn defaults(counts: &[&str]) -> Map<String, Value> {
        let own =
            counts.iter().zip([R::SIZE, None]).map(|(name, default)| ((*name).to_owned(), default.into()));
        own.chain(R::defaults()).collect()
    }

    /// Reads the schedule's counts, and leaves the other options to the rule.
    fn read<const N: usize>(
        choice: &Choice,
        names: [&str; N],
    ) -> Result<([Option<usize>; N], Self), OptionError> {
        let (mut rest, mut counts, fields) = (choice.clone(), [None; N], R::defaults());
        for (name, count) in names.into_iter().zip(&mut counts) {
            if fields.contains_key(name) {
                let message = format!("the rule's field `{name}` has the name of an option of its schedule");
                return Err(OptionError::new(
                    "",
                    message,
                    "another name; `Rule::SIZE` sets the schedule's default",
                ));
            }
            if let Some(value) = rest.options.shift_remove(name).filter(|value| !value.is_null()) {
                *count = value.as_u64().and_then(|count| count.try_into().ok());
                OptionError::check(*count > Some(0), name, value, "a whole number from 1")?;
            }
        }
        let rule = R::from_options(&rest)?;
        rule.check()?;
        Ok((counts, Self { rule, draws: 0 }))
    }

    fn decide(&mut self, step: Step, event: Event, server: &Context<'_>) -> Decision {
        let Self { rule, draws } = self;
        rule.decide(event, server).unwrap_or_else(|| match step {
            // The parent's model changes nothing that a schedule looks at.
            _ if event == Event::Parent && !Self::abilities(rule).decides_pushes => Decision::default(),
            Step::Wait => Decision::default(),
            Step::Aggregate => {
                Decision::aggregate(server.pending().map(|update| (update.id, rule.weight(&update))))
            }
            Step::Start(count) => {
                let clients = rule.select(schedule::sample(server.view, count, draws), server);
                Decision::default().assign(clients.into_iter().map(|child| (child, rule.job(child, server))))
            }
        })
    }

    fn abilities(rule: &R) -> Abilities {
        let mut abilities = Abilities {
            uses_start: true,
            hears_parent: true,
            has_further_models: true,
            ..Abilities::default()
        };
        rule.declare(&mut abilities);
        Abilities { rule: true, ..abilities }
    }
}

/// The methods of [`Policy`] that both schedules leave to their rule.
macro_rules! runs_its_rule {
    (rounds: $rounds:literal) => {
        crate::serde_state!(state);

        fn rule(
            &mut self,
            model: &Weights,
            updates: &[RuleUpdate],
            server: &Context<'_>,
        ) -> Result<Weights, AlgorithmError> {
            self.state.rule.next(model, updates, server)
        }

        fn abilities(&self) -> Option<Abilities> {
            Some(State::abilities(&self.state.rule))
        }

        fn further_models(&self) -> Vec<(String, Weights)> {
            self.state.rule.further_models()
        }

        fn into_composition(self) -> Composition {
            let claims = Claims { impatient: R::SELECTS_CLIENTS, ..Claims::default() };
            let (update, local) = (hcddl_domain::work::UpdateKind::Delta, self.state.rule.client());
            Composition { update, local, claims, rounds: $rounds, ..Composition::of(self) }
        }
    };
}

impl<R: Rule> Policy for Buffered<R> {
    runs_its_rule!(rounds: false);

    fn decide(&mut self, event: Event, server: &Context<'_>) -> Decision {
        let size = self.size.or(R::SIZE).unwrap_or_else(|| schedule::default_size(server.view));
        self.state.decide(schedule::buffered(server.view, size, self.concurrency), event, server)
    }

    fn counts(&self) -> Vec<(&'static str, usize)> {
        Vec::from_iter(self.concurrency.map(|count| ("concurrency", count)))
    }
}

impl<R: Rule> Policy for Rounds<R> {
    runs_its_rule!(rounds: true);

    fn decide(&mut self, event: Event, server: &Context<'_>) -> Decision {
        self.state.decide(schedule::rounds(server.view, self.clients.or(R::SIZE)), event, server)
    }

    fn counts(&self) -> Vec<(&'static str, usize)> {
        Vec::from_iter(self.clients.map(|count| ("clients", count)))
    }

    fn updates(&self, children: usize) -> usize {
        self.clients.or(R::SIZE).unwrap_or(children).min(children)
    }
}

impl<R: Rule> FromOptions for Buffered<R> {
    const POSITIONAL: &[&str] = &["size"];

    fn defaults() -> Map<String, Value> {
        State::<R>::defaults(&["size", "concurrency"])
    }

    fn from_options(choice: &Choice) -> Result<Self, OptionError> {
        let ([size, concurrency], state) = State::read(choice, ["size", "concurrency"])?;
        Ok(Self { size, concurrency, state })
    }
}

impl<R: Rule> FromOptions for Rounds<R> {
    const POSITIONAL: &[&str] = &["clients"];

    fn defaults() -> Map<String, Value> {
        State::<R>::defaults(&["clients"])
    }

    fn from_options(choice: &Choice) -> Result<Self, OptionError> {
        let ([clients], state) = State::read(choice, ["clients"])?;
        Ok(Self { clients, state })
    }
}

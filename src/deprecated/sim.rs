//! `hcddl::sim` with its deprecated names.

pub use hcddl_plan::measure::{account, metrics};
pub use hcddl_runtime::run::RunError as SimError;
pub use hcddl_sim::sim::*;

#[deprecated(since = "0.2.0", note = "use `hcddl::measure::outcome`")]
pub mod outcome {
    pub use hcddl_plan::measure::outcome::*;

    pub type SimOptions = hcddl_plan::measure::outcome::SimOptions;
    pub type Summary = hcddl_plan::measure::outcome::Summary;
}

#[deprecated(since = "0.2.0", note = "use `hcddl::run::rules::director`")]
pub mod director {
    pub use hcddl_runtime::run::rules::director::Director;
    pub use hcddl_runtime::run::rules::{Beginning, Sending};

    // `rules::Fate` is another type: a director answers with `Decided`.
    pub type Fate = hcddl_runtime::run::rules::director::Decided;
    pub type Player = hcddl_runtime::run::rules::director::ScheduleDirector;
}

#[deprecated(since = "0.2.0", note = "use `hcddl::sim::Imposed`")]
pub mod guide {
    pub use hcddl_runtime::run::rules::recorded::Recorded;
    pub use hcddl_sim::sim::order_gate::{Kept, Order};

    /// The event order and the durations that a simulation takes from a recorded run.
    #[derive(Clone, Debug, Default)]
    pub struct Guide {
        pub order: Option<Order>,
        pub recorded: Option<std::sync::Arc<Recorded>>,
    }
}

#[deprecated(since = "0.2.0", note = "use `hcddl::sim::run_imposed`")]
pub mod lead {
    use super::checkpoint::Checkpoint;
    use super::guide::{Guide, Kept, Recorded};
    use super::outcome::{Observer, SimOptions};
    use super::{Ended, Imposed, Parts, RunResult, SimError, Start, run_imposed};
    use hcddl_domain::NodeId;
    use hcddl_learn::Learner;
    use hcddl_plan::Registry;
    use hcddl_plan::plan::Plan;
    use std::sync::Arc;
    use std::sync::atomic::AtomicBool;

    /// Where a guided simulation stopped.
    pub enum Led {
        Ended(Box<RunResult>),
        Reached(Box<Checkpoint>),
    }

    /// Simulates from the start, following a recorded run.
    pub fn lead(
        plan: &Plan,
        registry: &Registry,
        learner: &Arc<dyn Learner>,
        options: &SimOptions,
        observer: &mut dyn Observer,
        interrupt: Arc<AtomicBool>,
        guide: Guide,
    ) -> Result<(Led, Kept), SimError> {
        let parts = Parts { plan, registry, learner, options, observer, director: None, interrupt };
        let imposed = Imposed { order: guide.order, durations: guide.recorded, streams: true };
        Ok(match run_imposed(parts, Start::New, imposed)? {
            (Ended::Result(result), kept) => (Led::Ended(Box::new((*result).into())), kept),
            (Ended::Reached(checkpoint), kept) => (Led::Reached(checkpoint), kept),
        })
    }

    /// Continues from a checkpoint that `lead` reached.
    #[allow(clippy::too_many_arguments)]
    pub fn go_on(
        plan: &Plan,
        registry: &Registry,
        learner: &Arc<dyn Learner>,
        options: &SimOptions,
        observer: &mut dyn Observer,
        interrupt: Arc<AtomicBool>,
        from: Checkpoint,
        recorded: Option<Arc<Recorded>>,
        changed: &[NodeId],
    ) -> Result<RunResult, SimError> {
        let parts = Parts { plan, registry, learner, options, observer, director: None, interrupt };
        let start = Start::Elsewhere { from: Box::new(from), changed: changed.to_vec() };
        match run_imposed(parts, start, Imposed { order: None, durations: recorded, streams: true })?.0 {
            Ended::Result(result) => Ok((*result).into()),
            Ended::Reached(_) => unreachable!("only an imposed order stops a run at an event"),
        }
    }
}

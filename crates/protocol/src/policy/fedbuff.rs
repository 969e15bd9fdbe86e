//! FedBuff: x+ = x + eta_g (1/K) sum s(tau_i) Delta_i over a buffer of K deltas, s = (1 + tau)^-1/2; clients
//! restart at once (Nguyen et al., Federated Learning with Buffered Asynchronous Aggregation,
//! arXiv 2106.06639).

use super::asynchronous::Weighting;
use super::{
    Claims, Composition, Local, Policy, PolicyEvent, PolicyRow, ServerView, Verdict, choice, state_is_self,
};
use hcddl_domain::work::UpdateKind;
use hcddl_domain::{Choice, NodeId, OptionError, Row, Tables, options};
use serde::{Deserialize, Serialize};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "fedbuff",
        summary: "asynchronous; commits the staleness-weighted mean of every K deltas (FedBuff)",
        example: "{name: fedbuff, k: 10, exponent: 0.5, concurrency: null}",
        positional: &["k"],
        options: options::<Options>,
        build,
    },
    trials: &["fedbuff(3)", "fedbuff(1)", "{name: fedbuff, k: 2, concurrency: 2}"],
};

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Updates in the buffer at a commit.
    k: usize,
    /// Exponent of the staleness weight; 0 for none.
    exponent: f64,
    /// Number of randomly chosen clients that train concurrently. Default: all.
    concurrency: Option<usize>,
}

impl Default for Options {
    fn default() -> Self {
        Self { k: 10, exponent: 0.5, concurrency: None }
    }
}

fn build(options: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let Options { k, exponent, concurrency } = options.options()?;
    if k == 0 {
        return Err(OptionError::new("k", "a buffer of 0 updates commits nothing", "1 or more"));
    }
    if !(exponent >= 0.0 && exponent.is_finite()) {
        return Err(OptionError::new(
            "exponent",
            format!("{exponent} would prefer stale updates"),
            "0 or more",
        ));
    }
    if concurrency == Some(0) {
        return Err(OptionError::new("concurrency", "no client would train", "1 or more"));
    }
    Ok(Composition {
        policy: Box::new(FedBuff { k, exponent, concurrency, draws: 0 }),
        update: UpdateKind::Delta,
        fold: choice("mean", None),
        optimizer: choice("sgd", Some(("lr", 1.0))),
        local: Local::default(),
        rounds: false,
        claims: Claims { sequential: k == 1, repeats: true, gathers: k > 1, ..Claims::default() },
    })
}

#[derive(Debug, Serialize, Deserialize)]
struct FedBuff {
    k: usize,
    exponent: f64,
    concurrency: Option<usize>,
    /// Random draws so far; names the stream.
    draws: u64,
}

impl FedBuff {
    /// Who starts next: with a concurrency cap random free children, else those that ask.
    fn next(&mut self, asking: &[NodeId], view: &ServerView<'_>) -> Vec<NodeId> {
        let Some(cap) = self.concurrency else {
            return asking.to_vec();
        };
        let free = view.children.free_count();
        let wanted = cap.saturating_sub(view.children.busy_count()).min(free);
        // Places among the free, ascending. A draw counts only those that are left.
        let mut chosen: Vec<usize> = Vec::with_capacity(wanted);
        for taken in 0..wanted {
            let drawn = view.stream("fedbuff", self.draws).below((free - taken) as u64) as usize;
            self.draws += 1;
            let before = chosen.iter().zip(drawn..).take_while(|(taken, place)| *taken <= place).count();
            chosen.insert(before, drawn + before);
        }
        chosen.into_iter().filter_map(|place| view.children.nth_free(place)).collect()
    }

    fn fold(&self, view: &ServerView<'_>) -> Verdict {
        // The fold takes the mean, whichever it is.
        let weighting = Weighting::Polynomial { alpha: 1.0, a: self.exponent };
        let fold = view.pending.iter().take(self.k).map(|(id, u)| (*id, weighting.of(view.staleness(u))));
        Verdict { fold: fold.collect(), ..Verdict::nothing() }
    }
}

impl Policy for FedBuff {
    super::reads_only_view!();

    fn weight_formula(&self) -> String {
        format!("(1 + staleness)^-{}", self.exponent)
    }

    fn counts(&self) -> Vec<(&'static str, usize)> {
        self.concurrency.map(|cap| ("concurrency", cap)).into_iter().collect()
    }

    fn updates(&self, _: usize) -> usize {
        self.k
    }

    fn on(&mut self, event: PolicyEvent, view: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Start => {
                let free: Vec<NodeId> = view.free().collect();
                Verdict::nothing().reply(self.next(&free, view))
            }
            // The update that fills the buffer is answered after the commit, with the new model.
            PolicyEvent::Update(_) if view.pending.len() >= self.k => self.fold(view),
            PolicyEvent::Update(id) => {
                let from = view.pending[&id].from;
                Verdict::nothing().reply(self.next(&[from], view))
            }
            PolicyEvent::Folded => {
                let last: Vec<NodeId> = view.contributors.last().copied().into_iter().collect();
                Verdict::nothing().reply(self.next(&last, view))
            }
            PolicyEvent::Joined(child) => Verdict::nothing().reply(self.next(&[child], view)),
            PolicyEvent::Lost(_) => Verdict::nothing().reply(self.next(&[], view)),
            PolicyEvent::Timer => Verdict::nothing(),
        }
    }

    state_is_self!();
}

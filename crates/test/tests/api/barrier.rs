use hcddl_test::Sim;
use hcddl_test::policy::{Policy, PolicyEvent, ServerView, StateError, Verdict};

#[derive(Default)]
pub struct Barrier;

impl Policy for Barrier {
    fn on(&mut self, event: PolicyEvent, server: &ServerView<'_>) -> Verdict {
        match event {
            PolicyEvent::Start | PolicyEvent::Folded => Verdict::nothing().reply(server.free()),
            // The bug: the slowest client's update is assumed to arrive last.
            PolicyEvent::Update(id) if Some(server.pending[&id].from) == server.living().last() => {
                Verdict { fold: server.pending.keys().map(|id| (*id, 1.0)).collect(), ..Verdict::nothing() }
            }
            _ => Verdict::nothing(),
        }
    }

    fn save(&self) -> String {
        String::new()
    }

    fn load(&mut self, _: &str) -> Result<(), StateError> {
        Ok(())
    }
}

pub fn sim() -> Sim {
    Sim::yaml("{topology: flat(3), model: softmax, training: {rounds: 5}}")
        .set("devices", "{workers: fixed(20ms), slowdown: {worker3: 2}}")
        .latency("lan", "uniform(1ms, 15ms)")
        .policy::<Barrier>()
        .expect("no update is stale", |summary| summary.staleness.max == 0)
}

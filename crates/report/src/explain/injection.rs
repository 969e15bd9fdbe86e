//! An injection as a sentence.

use hcddl_cluster::inject::{Amount, Change, Direction, Injection, Place};
use hcddl_domain::{NodeId, Stream, Time};
use hcddl_learn::data::readers::listed;
use hcddl_plan::plan::Plan;

fn amount(amount: &Amount) -> String {
    let Amount::Drawn { distribution, .. } = amount else { return "a recorded time".to_owned() };
    let mut stream = Stream::new(0, "explanation", 0, 0);
    match distribution.mean() {
        Some(mean) if (0..64).all(|_| distribution.sample(&mut stream) == mean) => mean.to_string(),
        Some(mean) => format!("on average {mean}"),
        None => "a random time".to_owned(),
    }
}

pub(super) fn of(plan: &Plan, injection: &Injection) -> String {
    let names = |nodes: &[NodeId]| {
        listed(&Vec::from_iter(nodes.iter().map(|node| plan.nodes[node.index()].name.as_str())), 5)
    };
    let is_compute = matches!(injection.change, Change::SlowDown(_));
    let subject = match &injection.place {
        Place::Nodes(nodes) if is_compute => format!("The jobs of {}", names(nodes)),
        _ if is_compute => "The jobs of all clients".to_owned(),
        Place::All => "All messages".to_owned(),
        Place::Lan => "Messages to and from clients".to_owned(),
        Place::Wan => "Messages between servers".to_owned(),
        Place::Nodes(nodes) => format!("Messages to and from {}", names(nodes)),
        Place::Link(a, b) => format!("Messages between {} and {}", names(&[*a]), names(&[*b])),
    };
    let effect = match &injection.change {
        Change::Add(own) => format!("take {} longer", amount(own)),
        Change::Replace(own) => format!("have a latency of {}", amount(own)),
        Change::Scale(factor) => format!("have {factor} times their latency"),
        Change::SlowDown(factor) => format!("take {factor} times as long"),
    };
    let limits = [
        injection
            .direction
            .map(|way| format!(" on the way {}", if way == Direction::Up { "up" } else { "down" })),
        (injection.from > Time::ZERO).then(|| format!(" from {}", injection.from)),
        (injection.until < Time::MAX).then(|| format!(" until {}", injection.until)),
        injection.bursts.as_ref().map(|_| ", in bursts".to_owned()),
    ];
    format!("{subject} {effect}{}.", String::from_iter(limits.into_iter().flatten()))
}

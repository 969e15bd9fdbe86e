//! How concurrent transfers share rates, as a scenario names it.

use super::{Bottleneck, Congestion, Contention, Resolution, TcpSettings};
use crate::domain::units::{Bytes, Duration};
use crate::domain::{Build, NoOptions, OptionError, Pluggable, Row, Span, Table, options};
use serde::Deserialize;

/// Makes one from its options.
pub type BuildContention = Build<Contention>;

impl Pluggable for Contention {
    type Build = BuildContention;
    const KIND: &'static str = "contention";
    const LIST: &'static str = "contentions";
}

#[derive(Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct FairShare {
    /// Standard deviation of the logarithm of a transfer's weight, from 0 (all alike) to 3.
    unfairness: f64,
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Tcp {
    /// What the queue of each line holds: as many bytes as pass in this time, a duration. What comes to a full queue is
    /// lost and sent again.
    queue: Duration,
    /// Bytes that pass at once when a line has been idle, as shapers with a token bucket let them (`tbf`); 0 for none.
    burst: Bytes,
    /// Where lines are narrow: `card`, at the machines' own network cards, in front of which Linux keeps the queue of each
    /// connection short; `line`, behind them (routers, DSL, shapers), where whole windows wait.
    bottleneck: Bottleneck,
    /// What controls congestion at the senders: `cubic`, the usual one, or `bbr`; `hcddl deploy check` tells which one hosts
    /// have.
    congestion: Congestion,
    /// What is followed through the queues: parts of `windows`, or `packets`, which has fewer estimates and takes time
    /// for each byte that is sent; with `cubic` only.
    resolution: Resolution,
    /// How much of each link's mean latency passes in the programs at its two ends, a duration. Kernels acknowledge without
    /// them, so a round trip of TCP is shorter than two latencies by twice as much. `hcddl profile` measures it.
    host_delay: Duration,
}

impl Default for Tcp {
    fn default() -> Self {
        let TcpSettings { queue, burst, bottleneck, congestion, resolution, host_delay } =
            TcpSettings::default();
        let (queue, host_delay) = (Duration(queue), Duration(host_delay));
        Self { queue, burst: Bytes(burst), bottleneck, congestion, resolution, host_delay }
    }
}

/// All ways to share rates.
#[must_use]
pub fn table() -> Table<BuildContention> {
    let row = |name, summary, example, build| {
        let options = options::<NoOptions>;
        Row { name, summary, example, positional: &[], options, build }
    };
    let fair_share = Row {
        name: "fair_share",
        summary: "all share alike at each moment, as a fluid",
        example: "{name: fair_share, unfairness: 0.0}",
        positional: &["unfairness"],
        options: options::<FairShare>,
        build: (|choice, _| {
            let FairShare { unfairness } = choice.options()?;
            OptionError::check((0.0..=3.0).contains(&unfairness), "unfairness", unfairness, "0 to 3")?;
            Ok(Contention::FairShare { unfairness })
        }) as BuildContention,
    };
    let tcp = Row {
        name: "tcp",
        summary: "queues, and windows of TCP that are kept between messages",
        example: "{name: tcp, queue: 300ms, burst: 0B, bottleneck: card, congestion: cubic, resolution: windows, host_delay: 0ns}",
        positional: &["queue"],
        options: options::<Tcp>,
        build: (|choice, _| {
            let Tcp { queue, burst, bottleneck, congestion, resolution, host_delay } = choice.options()?;
            let allowed = "more than 0, up to 60s";
            let fits = queue.0 > Span::ZERO && queue.0 <= Span::from_millis(60_000);
            OptionError::check(fits, "queue", queue, allowed)?;
            if (resolution, congestion) == (Resolution::Packets, Congestion::Bbr) {
                let allowed = "`resolution: windows`, or `congestion: cubic`";
                return Err(OptionError::new(
                    "resolution",
                    "`packets` does not model BBR".to_owned(),
                    allowed,
                ));
            }
            Ok(Contention::Tcp(TcpSettings {
                queue: queue.0,
                burst: burst.0,
                bottleneck,
                congestion,
                resolution,
                host_delay: host_delay.0,
            }))
        }) as BuildContention,
    };
    let fifo: BuildContention = |choice, _| {
        let NoOptions {} = choice.options()?;
        Ok(Contention::Fifo)
    };
    let none: BuildContention = |choice, _| {
        let NoOptions {} = choice.options()?;
        Ok(Contention::None)
    };
    Table::new::<Contention>(vec![
        tcp,
        fair_share,
        row("fifo", "one after the other", "{name: fifo}", fifo),
        row("none", "transfers do not disturb each other", "{name: none}", none),
    ])
}

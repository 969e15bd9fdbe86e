//! How concurrent transfers share rates, as a scenario names it.

use super::{Bottleneck, Congestion, Contention, Resolution, TcpSettings};
use hcddl_domain::units::{Bytes, Duration};
use hcddl_domain::{Build, NoOptions, OptionError, Pluggable, Row, Span, Table, options};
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
    /// Standard deviation of the logarithm of a transfer's weight, from 0 (fair sharing) to 3.
    unfairness: f64,
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Tcp {
    /// Queue capacity of each link, as the time needed to drain it, a duration. Packets that reach a full queue are dropped and
    /// retransmitted.
    queue: Duration,
    /// Token bucket size (as in `tbf`): the bytes that an idle link passes at once; 0 for none.
    burst: Bytes,
    /// Where the bottleneck is: `nic`, at the host's NIC, where Linux keeps each connection's queue short; or `line`, on the
    /// access link (router, DSL, shaper), where whole TCP windows queue.
    bottleneck: Bottleneck,
    /// TCP congestion control: `cubic` or `bbr`. `hcddl deploy check` reports which one your hosts use.
    congestion: Congestion,
    /// Granularity of the TCP model: `windows` or `packets`. `packets` approximates less, takes longer the more bytes are sent,
    /// and needs `cubic`.
    resolution: Resolution,
    /// The part of each link's mean latency that is spent in the applications at its ends, a duration. TCP acknowledgements
    /// skip it, so a round trip takes 2 x (latency - host_delay). `hcddl profile` measures it.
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
        summary: "concurrent transfers share bandwidth fairly (fluid model)",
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
        summary: "models queues and TCP congestion windows, which persist between messages",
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
        row("fifo", "transfers use a link one at a time", "{name: fifo}", fifo),
        row("none", "transfers do not compete for bandwidth", "{name: none}", none),
    ])
}

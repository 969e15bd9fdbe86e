//! Where a run is stored on each host, and where its nodes are reached.

use super::addresses::{Interface, Network};
use super::{Fleet, Probe, each};
use crate::deploy::inventory::Host;
use crate::deploy::placement::Address;
use crate::deploy::remote::{Login, Remote, quote};

/// File systems that other machines may mount too, by the beginning of their name in `stat -f`.
const NETWORK_FILESYSTEMS: [&str; 13] = [
    "nfs", "cifs", "smb", "fuse", "ceph", "lustre", "gpfs", "afs", "k-afs", "fhgfs", "panfs", "v9fs",
    "vboxsf",
];
const LOOKUPS_AT_ONCE: usize = 32;

/// The directory and the addresses of a host.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Location {
    /// The directory of runs, programs and data.
    pub base: String,
    pub address: Address,
    /// The host's probe, with free space, write access and lock as they are at `base`.
    pub probe: Probe,
    /// Equal for hosts that are known to see each other's files.
    pub volume: Option<String>,
    /// Why `base` is not the usual one.
    pub remark: Option<String>,
}

impl Location {
    /// The location of a host about which nothing more is known.
    #[must_use]
    pub fn of(host: &Host, probe: &Probe) -> Self {
        Survey::default().location(host, probe, Network::new(host, probe, Vec::new()).address(&[]), false)
    }
}

/// Locates all hosts of a run. Those that cannot be asked get the defaults.
pub async fn locate(fleet: &Fleet, probes: &[Probe]) -> Vec<Location> {
    let surveys = fleet.each(|index, remote| {
        let host = fleet.hosts[index].clone();
        async move { Ok(Survey::of(&remote, &host).await) }
    });
    let surveys: Vec<Survey> = surveys.await.into_iter().map(Result::unwrap_or_default).collect();
    decide(&fleet.hosts, probes, &surveys).await
}

/// Locates a host that is added to a run.
pub async fn locate_one(remote: &Remote, host: &Host, probe: &Probe) -> Location {
    let survey = Survey::of(remote, host).await;
    decide(std::slice::from_ref(host), std::slice::from_ref(probe), &[survey]).await.remove(0)
}

/// The addresses of hosts that are not contacted.
pub async fn locate_offline(hosts: &[Host]) -> Vec<Address> {
    let (probes, surveys) = (vec![Probe::default(); hosts.len()], vec![Survey::default(); hosts.len()]);
    // A name may be an alias that only SSH knows.
    let hosts: Vec<Host> =
        hosts.iter().map(|host| Host { address: Some(Login::of(host).address), ..host.clone() }).collect();
    decide(&hosts, &probes, &surveys).await.into_iter().map(|location| location.address).collect()
}

async fn decide(hosts: &[Host], probes: &[Probe], surveys: &[Survey]) -> Vec<Location> {
    let networks = hosts.iter().zip(probes).zip(surveys).map(|((host, probe), survey)| {
        let network = Network::new(host, probe, survey.all("address").filter_map(Interface::parse).collect());
        if survey.is_joined { network.observed() } else { network }.resolved()
    });
    let networks = each(networks.collect(), LOOKUPS_AT_ONCE).await;
    let volumes: Vec<&str> = surveys.iter().filter_map(|survey| survey.get("volume")).collect();
    let locate = |(index, survey): (usize, &Survey)| {
        let (volume, filesystem) = (survey.get("volume"), survey.get("filesystem").unwrap_or_default());
        let is_shared = NETWORK_FILESYSTEMS.iter().any(|name| filesystem.starts_with(name))
            || volumes.iter().filter(|other| Some(**other) == volume).count() > 1;
        survey.location(&hosts[index], &probes[index], networks[index].address(&networks), is_shared)
    };
    surveys.iter().enumerate().map(locate).collect()
}

/// The output of `location.sh`.
#[derive(Clone, Debug, Default)]
struct Survey {
    text: String,
    is_joined: bool,
}

impl Survey {
    async fn of(remote: &Remote, host: &Host) -> Self {
        // A registered device may refuse scripts, and `--local` keeps its files in the run directory.
        if remote.is_joined() || *host == Host::here() {
            return Self { text: String::new(), is_joined: remote.is_joined() };
        }
        let script = format!(
            "name={} pushes={}\n{}",
            quote(&host.name),
            host.program.is_none(),
            include_str!("location.sh")
        );
        // A broken connection is reported by the next step.
        let output = remote.must("inspect the host", &script, b"").await.unwrap_or_default();
        Self { text: String::from_utf8_lossy(&output).into_owned(), is_joined: false }
    }

    fn all(&self, key: &'static str) -> impl Iterator<Item = &str> {
        self.text.lines().filter_map(move |line| line.strip_prefix(key)?.strip_prefix('='))
    }

    fn get(&self, key: &'static str) -> Option<&str> {
        self.all(key).find(|value| !value.is_empty())
    }

    fn location(&self, host: &Host, probe: &Probe, address: Address, is_shared: bool) -> Location {
        let usual = format!("{}/.hcddl", probe.home.trim_end_matches('/'));
        let Some(root) = self.get("base") else {
            let remark = "home, /var/tmp and /tmp are all read-only or noexec; install hcddl there and set `hcddl_program`";
            let remark = (!self.text.is_empty()).then(|| remark.to_owned());
            return Location { base: usual, address, probe: probe.clone(), volume: None, remark };
        };
        let base = if is_shared { format!("{root}/hosts/{}", host.name) } else { root.to_owned() };
        let why = if root == usual { "shared" } else { "read-only or noexec" };
        let probe = Probe {
            free_bytes: self.get("free").and_then(|text| text.parse::<u64>().ok()?.checked_mul(1024)),
            holder: self.get(if is_shared { "shared_holder" } else { "holder" }).map(str::to_owned),
            read_only: false,
            ..probe.clone()
        };
        let remark = (base != usual).then(|| format!("its home is {why}, so it uses `{base}`"));
        let volume = self.get("volume").map(|volume| format!("{volume}:{root}"));
        Location { base, address, probe, volume, remark }
    }
}

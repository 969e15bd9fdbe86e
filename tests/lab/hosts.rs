//! Several hosts on this machine, for tests.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Condvar, LazyLock, Mutex};

/// Labs that were made so far: each has names and a network of its own.
static LABS: AtomicU32 = AtomicU32::new(0);

/// The program without what debuggers read, which is most of it: every host of every lab gets a copy.
pub static PROGRAM: LazyLock<PathBuf> = LazyLock::new(|| {
    let whole = Path::new(env!("CARGO_BIN_EXE_hcddl"));
    let stripped = whole.with_file_name("hcddl-stripped");
    let made = Command::new("strip").arg("-o").arg(&stripped).arg(whole).status();
    if made.is_ok_and(|status| status.success()) { stripped } else { whole.to_owned() }
});

/// Hosts of all labs that a core carries at once. With 13 a start took over a minute, and nodes waited for the processor
/// behind dozens of others, while their neighbours count two seconds of silence as a loss.
const HOSTS_PER_CORE: u32 = 5;

/// The share of this machine that a lab has: so many hosts.
struct Room(u32);

static HOSTS: Mutex<u32> = Mutex::new(0);
static FREED: Condvar = Condvar::new();

impl Room {
    /// Waits for room. A lab that is too large for the machine runs alone.
    fn take(hosts: u32) -> Self {
        let most =
            HOSTS_PER_CORE * std::thread::available_parallelism().map_or(1, |cores| cores.get() as u32);
        *FREED.wait_while(HOSTS.lock().unwrap(), |up| *up > 0 && *up + hosts > most).unwrap() += hosts;
        Self(hosts)
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        *HOSTS.lock().unwrap() -= self.0;
        FREED.notify_all();
    }
}

pub struct Lab {
    number: u32,
    dir: PathBuf,
    /// The controller's files, which no host sees.
    pub work: tempfile::TempDir,
    /// What counts as installed on every host.
    pub shared: tempfile::TempDir,
    _room: Room,
}

fn script() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/lab/lab.sh")
}

/// Why there can be no lab here.
fn missing() -> Option<&'static str> {
    let works = |program: &str, arguments: &[&str]| {
        Command::new(program).args(arguments).output().is_ok_and(|output| output.status.success())
    };
    if !rustix::process::geteuid().is_root() {
        return Some("it needs root");
    }
    if !Path::new("/usr/sbin/sshd").exists() {
        return Some("there is no /usr/sbin/sshd: apt-get install openssh-server");
    }
    if !works("nft", &["--version"]) {
        return Some("there is no nft: apt-get install nftables");
    }
    let name = format!("hl{}-probe{}", std::process::id(), LABS.fetch_add(1, Ordering::Relaxed));
    let namespaces = works("ip", &["netns", "add", &name]) && works("ip", &["netns", "del", &name]);
    if namespaces {
        None
    } else {
        Some("network namespaces cannot be made here: apt-get install iproute2, and root")
    }
}

impl Lab {
    pub fn up(hosts: u32) -> Self {
        if let Some(why) = missing() {
            panic!("no lab of several hosts: {why}");
        }
        let number = LABS.fetch_add(1, Ordering::Relaxed);
        let dir = std::env::temp_dir().join(format!("hcddl-lab-{}-{number}", std::process::id()));
        let lab = Self {
            number,
            dir,
            work: tempfile::tempdir().unwrap(),
            shared: tempfile::tempdir().unwrap(),
            _room: Room::take(hosts),
        };
        let scenario = "name: lab\ntopology: {name: tree, fanout: [1, 1]}\nmodel: softmax\ntraining: {rounds: 6}\n\
                        tiers: {global: {policy: fedavg}, local: {policy: fedasync}}\ndeploy: {lease: 2s}\n";
        fs::write(lab.work.path().join("scenario.yml"), scenario).unwrap();
        fs::copy(script().with_file_name("node.sh"), lab.node()).unwrap();
        lab.rounds(6);
        // The hosts' user reads the stand-in.
        lab.shell("chmod", &["-R", "a+rX", lab.shared.path().to_str().unwrap()]);
        lab.lab(&["up", &hosts.to_string()]);
        lab
    }

    pub fn node(&self) -> PathBuf {
        self.shared.path().join("node.sh")
    }

    /// The first three numbers of its addresses.
    pub fn net(&self) -> String {
        format!("10.78.{}", self.number % 256)
    }

    pub fn rounds(&self, rounds: u32) {
        fs::write(self.shared.path().join("rounds"), rounds.to_string()).unwrap();
    }

    pub fn shell(&self, program: &str, arguments: &[&str]) -> String {
        let output = Command::new(program).args(arguments).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{program} {arguments:?}: {said}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub fn script(&self) -> Command {
        let mut command = Command::new(script());
        let prefix = format!("hl{}x{}", std::process::id(), self.number);
        command
            .env("LAB_DIR", &self.dir)
            .env("LAB_PREFIX", prefix)
            .env("LAB_NET", self.net())
            .env("LAB_PRIVATE", self.work.path());
        command
    }

    pub fn lab(&self, arguments: &[&str]) -> String {
        let output = self.script().args(arguments).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "lab.sh {arguments:?}: {said}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// `hcddl deploy` where the controller is.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = self.script();
        command.arg("ctl").arg(&*PROGRAM).arg("deploy").args(arguments);
        command.current_dir(self.work.path()).env("HOME", self.work.path());
        command
    }

    pub fn deploy(&self, arguments: &[&str]) -> (i32, String, String) {
        let Output { status, stdout, stderr } = self.command(arguments).output().unwrap();
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
        (status.code().unwrap_or(-1), text(stdout), text(stderr))
    }

    pub fn inventory(&self) -> String {
        self.dir.join("inventory.ini").display().to_string()
    }

    /// Appends to the inventory.
    pub fn add_to_inventory(&self, lines: &str) {
        fs::write(self.inventory(), fs::read_to_string(self.inventory()).unwrap() + lines).unwrap();
    }

    /// Installs the program for all hosts, which saves pushing it.
    pub fn install(&self) {
        let path = self.shared.path().join("hcddl");
        fs::copy(&*PROGRAM, &path).unwrap();
        self.add_to_inventory(&format!("[all:vars]\nhcddl_program={}\n", path.display()));
    }

    pub fn run<'a>(&self, more: &[&'a str]) -> Vec<String> {
        let fixed =
            ["run", "scenario.yml", "-i", &self.inventory(), "--node-program", self.node().to_str().unwrap()]
                .map(str::to_owned);
        fixed.into_iter().chain(more.iter().map(|word: &&'a str| (*word).to_owned())).collect()
    }

    pub fn deploy_run(&self, more: &[&str]) -> (i32, String, String) {
        let arguments = self.run(more);
        self.deploy(&arguments.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// Processes of the hosts' user, and what is left of runs, on a host.
    pub fn left_on(&self, host: &str) -> String {
        let script = "ls -A /home/pi/.hcddl/runs 2>/dev/null; cat /home/pi/.hcddl/lock 2>/dev/null; \
                      ps -u pi -o args= | grep -v '^sshd:'; true";
        self.lab(&["exec", host, "sh", "-c", script])
    }

    /// A directory as a host sees it, with its own mounts; `None` while the host has no power.
    pub fn path_on(&self, host: &str, path: &str) -> Option<PathBuf> {
        let init = fs::read_to_string(self.dir.join("hosts").join(host).join("init.pid")).ok()?;
        Some(format!("/proc/{}/root{path}", init.trim()).into())
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        let _ = self.script().arg("down").output();
    }
}

//! Devices that register: late ones, resumed runs, tokens of their own, and devices that run only their own program.

use super::site::{Background, Site};
use crate::sites::{table, write};
use hcddl::deploy::inventory::Host;
use hcddl::deploy::join::{Desk, Token};
use hcddl::deploy::remote::{Archive, Remote};
use std::time::Duration;

struct Fleet {
    site: Site,
    address: String,
}

impl Fleet {
    fn new(deploy: &str) -> Self {
        let ports = hcddl::transport::free_ports(2).unwrap();
        let site = Site::new(&format!("port: {}, {deploy}", ports[1]));
        site.expect(0, "deploy token tokens --device pi1 --device pi2");
        Self { site, address: format!("127.0.0.1:{}", ports[0]) }
    }

    fn device(&self, home: &str, token_and_more: &str) -> Background {
        self.site.spawn(
            home,
            &format!("node --join {} --own-program --token tokens/{token_and_more}", self.address),
        )
    }

    fn deploy(&self, more: &str) -> String {
        format!("deploy s.yml --out run --join {} --token tokens/controller.token {more}", self.address)
    }

    fn reach(&self, device: &str, node: &str, incarnation: u64, commits: u64) -> u64 {
        self.site.reach(&format!("{device}/.hcddl/restricted"), node, incarnation, commits)
    }
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_late_device_takes_a_vacant_place_and_the_run_is_resumed() {
    let fleet = Fleet::new("min_workers: 1, start_timeout: 3s");
    let mut controller = fleet.site.spawn("controller", &fleet.deploy(""));
    let _first = [fleet.device("pi1", "pi1.token"), fleet.device("pi2", "pi2.token")];
    controller.says("continuing with 1 of 2 workers");
    fleet.reach("pi1", "global", 0, 2);
    let _late = fleet.device("pi3", "device.token --name pi3");
    controller.says("`pi3` takes the place of worker2");
    fleet.reach("pi3", "worker2", 0, 2);
    assert!(fleet.site.expect(0, "deploy fetch run").contains("model of version"));
    controller.interrupt();

    let mut controller = fleet.site.spawn("controller", "deploy --resume run");
    controller.says("3 running");
    fleet.reach("pi3", "worker2", 1, 2);
    // The nodes outlive a controller that is killed.
    drop(controller);
    let mut controller = fleet.site.spawn("controller", "deploy --resume run");
    controller.says("3 running");
    controller.interrupt();
    fleet.site.replays("run");
    assert!(
        !fleet.site.path("pi1/.hcddl/bin").exists() && !fleet.site.path("pi1/.hcddl/restricted/bin").exists()
    );
}

#[test]
#[ignore = "gate: a real deployment"]
fn devices_train_on_their_own_folders_and_resume_only_on_the_same_data() {
    let fleet = Fleet::new("data: local, placement: {global: pi1, worker1: pi1, worker2: pi2}");
    let fill = |site: &str, kinds| write(&fleet.site.path(site).join("rows.csv"), table(40, kinds, "long"));
    fill("east", ["cat", "dog"]);
    fill("west", ["dog", "fox"]);
    let _devices =
        [fleet.device("pi1", "pi1.token --data-dir east"), fleet.device("pi2", "pi2.token --data-dir west")];
    let start = fleet.deploy(r#"--devices 2 --set data={"name":"table","label":"kind"}"#);
    let mut controller = fleet.site.spawn("controller", &start);
    controller.says("site `west` has 32 training");
    controller.says("3 running");
    fleet.reach("pi1", "global", 0, 2);
    controller.interrupt();

    fill("west", ["fox", "dog"]);
    let mut controller = fleet.site.spawn("controller", "deploy --resume run");
    controller.says("data has changed");
    fleet.reach("pi1", "worker1", 1, 0);
    controller.interrupt();
}

#[test]
#[ignore = "gate: a real deployment"]
fn devices_fine_tune_a_pushed_model_and_resume() {
    let fleet = Fleet::new("data: local, placement: {global: pi1, worker1: pi1, worker2: pi2}");
    crate::finetune::write_model(&fleet.site.path("base"), hcddl_pretrained::Family::Llama);
    for (site, animal) in [("east", "cat"), ("west", "fox")] {
        write(&fleet.site.path(site).join("notes.txt"), crate::finetune::notes(animal));
    }
    let _devices =
        [fleet.device("pi1", "pi1.token --data-dir east"), fleet.device("pi2", "pi2.token --data-dir west")];
    let start = fleet
        .deploy(r#"--devices 2 --set model=pretrained(base) --set data={"name":"documents","length":8}"#);
    let mut commits = 0;
    for (line, incarnation) in [(start.as_str(), 0), ("deploy --resume run", 1)] {
        let mut controller = fleet.site.spawn("controller", line);
        controller.says("3 running");
        commits = fleet.reach("pi1", "global", incarnation, commits + 2);
        controller.interrupt();
    }
    assert!(fleet.site.expect(0, "replay run --data-dir .").contains("have the digests"));
}

#[test]
fn revoked_tokens_are_refused() {
    let fleet = Fleet::new("");
    let mut controller = fleet.site.spawn("controller", &fleet.deploy(""));
    controller.says("for 3 devices");
    let mut registered = fleet.device("pi1", "pi1.token -v");
    registered.says("registered with");
    fleet.device("other", "device.token --name pi2").says("needs its own token");
    std::fs::copy(fleet.site.path("tokens/pi2.token"), fleet.site.path("tokens/old.token")).unwrap();
    fleet.site.expect(0, "deploy token tokens --revoke pi1 --revoke device --revoke pi2 --device pi2");
    fleet.device("pi2", "old.token").says("was revoked");
    fleet.device("other", "device.token --name pi3").says("was revoked");
    registered.says("was revoked");
    assert!(fleet.site.expect(2, "deploy token tokens --revoke pi9").contains("pi1, pi2, device"));
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_restricted_device_refuses_runs_that_break_its_terms() {
    for (terms, run, why) in [
        ("", "--node-program /bin/true", "no other programs"),
        ("", "--set deploy.autostart=cron", "installs no services"),
        ("--data-dir tokens", "", "trains only on its --data-dir"),
    ] {
        let fleet = Fleet::new("placement: {global: pi1, worker1: pi1, worker2: pi1}");
        let _device = fleet.device("pi1", &format!("pi1.token {terms}"));
        let said = fleet.site.expect(1, &fleet.deploy(&format!("--devices 1 {run}")));
        assert!(said.contains(why), "{said}");
    }
}

#[tokio::test]
async fn a_restricted_device_takes_no_scripts_programs_or_paths() {
    let fleet = Fleet::new("");
    let token = Token::read(&fleet.site.path("tokens/controller.token"), "controller").unwrap();
    let desk = Desk::open(fleet.address.parse().unwrap(), &token.identity()).await.unwrap();
    let _device = fleet.device("pi3", "device.token --name pi3");
    let remote = Remote::joined(&Host::default(), desk.wait(1, Duration::from_secs(300)).await.remove(0));
    let archive = |fill: fn(&mut Archive)| {
        let mut archive = Archive::default();
        fill(&mut archive);
        archive.finish()
    };
    let install = r#"{"Install": {"run": "r"}}"#;
    for (request, input, why) in [
        ("touch ~/ran", Vec::new(), "runs no scripts"),
        (r#"{"Act": {"run": "../r", "action": "Start"}}"#, Vec::new(), "\"../r\" is not"),
        (install, archive(|files| files.file("model.py", b"")), "\"model.py\" is not"),
        (install, archive(|files| files.link("data/a.bin", "../elsewhere")), "\"../elsewhere\" is not"),
    ] {
        let error = remote.must("try", request, &input).await.unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
    assert_eq!(std::fs::read_dir(fleet.site.path("pi3")).unwrap().count(), 0);
}

#[test]
fn restricted_devices_train_on_their_own_folders() {
    let fleet = Fleet::new("data: local");
    let scenario =
        std::fs::read_to_string(fleet.site.path("s.yml")).unwrap().replace("rounds: 5000", "rounds: 3");
    let table = "{name: table, train: rows.csv, test: rows.csv, label: y}";
    std::fs::write(fleet.site.path("s.yml"), scenario.replace("blobs", table)).unwrap();
    for folder in ["north", "south"] {
        let rows: Vec<String> = (0..40).map(|i| format!("{i}.5,{}", i / 20)).collect();
        std::fs::create_dir(fleet.site.path(folder)).unwrap();
        std::fs::write(fleet.site.path(folder).join("rows.csv"), format!("x,y\n{}\n", rows.join("\n")))
            .unwrap();
    }
    let _devices = [
        fleet.device("pi1", "pi1.token"),
        fleet.device("pi2", "pi2.token --data-dir north"),
        fleet.device("pi3", "device.token --name pi3 --data-dir south"),
    ];
    let elsewhere =
        fleet.site.command("home", &fleet.deploy("--set data.train=../north/rows.csv")).output().unwrap();
    assert!(
        !elsewhere.status.success() && String::from_utf8_lossy(&elsewhere.stderr).contains("../north"),
        "{elsewhere:?}"
    );
    let said = fleet.site.expect(0, &fleet.deploy(""));
    assert!(said.contains("program pushed to 0, 0 data files pushed"), "{said}");
}

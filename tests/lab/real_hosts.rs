//! Hosts as people have them: behind jump hosts, on several networks, with odd shells and homes.

use super::hosts::{Lab, PROGRAM};
use std::path::Path;
use std::process::Stdio;

pub fn flat_lab(hosts: u32) -> Lab {
    let lab = Lab::up(hosts);
    let rest = "data: digits\nmodel: softmax\ntraining: {rounds: 3}\ntiers: {global: {policy: fedavg}}\n";
    lab.write("s.yml", &format!("topology: flat({})\n{rest}", hosts - 1));
    lab
}

/// Returns the output of the check.
fn check_and_train(lab: &Lab, workers: u32, out: &str) -> String {
    let checked = lab.hcddl(&["deploy", "check", "s.yml", "-i", &lab.inventory()]);
    lab.hcddl(&["deploy", "s.yml", "-i", &lab.inventory(), "--out", out]);
    assert_eq!(lab.summary(out, "commits"), 3);
    assert!(lab.summary(out, "client_fits").as_u64() >= Some(u64::from(3 * workers)));
    checked
}

/// Makes h1 the jump host of a group.
fn jump(lab: &Lab, group: &str) {
    let (inventory, net) = (lab.inventory(), lab.net());
    let dir = Path::new(&inventory).parent().unwrap().display();
    let gate = format!("Host gate\n HostName {net}.11\n User pi\n IdentityFile {dir}/key\n");
    lab.write(
        "config",
        &format!("UserKnownHostsFile {dir}/known_hosts\nKexAlgorithms curve25519-sha256\n{gate}"),
    );
    lab.add_to_inventory(&format!("[{group}:vars]\nansible_ssh_args=-F config -o ProxyJump=gate\n"));
}

#[test]
#[ignore = "needs root: network namespaces, sshd, nft and tcsh"]
fn odd_shells_and_homes_take_part() {
    let lab = flat_lab(3);
    for (host, kind) in [("h1", "chatty"), ("h2", "shared"), ("h2", "tcsh"), ("h3", "noexec")] {
        lab.lab(&["make", host, kind]);
    }
    lab.install();
    lab.add_to_inventory("[pool]\nh3 hcddl_program=\n");
    let checked = check_and_train(&lab, 2, "it's a run!");
    assert!(checked.contains("/.hcddl/hosts/h2") && checked.contains("/var/tmp/hcddl-4000"), "{checked}");
    assert_eq!(lab.lab(&["exec", "h3", "ls", "-A", "/var/tmp/hcddl-4000/runs"]), "");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn a_server_on_two_networks_is_also_the_jump_host() {
    let lab = flat_lab(3);
    lab.install();
    lab.lab(&["link", "h1", "h3"]);
    lab.lab(&["isolate", "h3"]);
    lab.add_to_inventory("[inner]\nh3 ansible_host=10.79.0.3\n");
    jump(&lab, "inner");
    check_and_train(&lab, 2, "run");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn connections_that_a_jump_host_drops_are_retried() {
    let lab = flat_lab(3);
    lab.install();
    jump(&lab, "pool");
    let config = Path::new(&lab.inventory()).with_file_name("hosts/h1/sshd_config");
    let tighten = format!("echo MaxStartups 1 >>{} && kill -HUP $(cat /run/sshd.pid)", config.display());
    lab.lab(&["exec", "h1", "sh", "-c", &tighten]);
    let log = || std::fs::read_to_string(config.with_file_name("sshd.log")).unwrap();
    assert!(crate::common::eventually(|| log().matches("listening on 0.0.0.0").count() == 2));
    // Too long for the path of a socket.
    let tmp = lab.work.path().join("t".repeat(100));
    std::fs::create_dir(&tmp).unwrap();
    let output =
        lab.command(&["check", "s.yml", "-i", &lab.inventory()]).env("TMPDIR", tmp).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn training_runs_over_link_local_addresses_or_a_second_card() {
    let lab = flat_lab(2);
    lab.install();
    lab.lab(&["link", "h1", "h2"]);
    lab.lab(&["make", "h1", "link-local"]);
    lab.lab(&["make", "h2", "link-local"]);
    lab.add_to_inventory("[pool]\nh1 ansible_host=fe80::1%eth0\nh2 ansible_host=fe80::2%eth0\n");
    check_and_train(&lab, 1, "link-local");
    lab.lab(&["partition", "h1", "h2"]);
    lab.add_to_inventory("h1 hcddl_address=10.79.0.1\n");
    check_and_train(&lab, 1, "second");
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn check_and_run_name_host_and_cause() {
    let lab = flat_lab(2);
    lab.install();
    let fails = |arguments: &[&str], parts: &[&str]| {
        let (code, said, notes) = lab.deploy(&[arguments, &["s.yml", "-i", &lab.inventory()]].concat());
        let said = said + &notes;
        assert!(code == 1 && parts.iter().all(|part| said.contains(part)), "{arguments:?}: {code} {said}");
    };
    fails(&["check", "--set", "deploy.port=22"], &["FAIL h1", "cannot listen"]);
    fails(&["check", "--set", "data=mnist", "--set", "deploy.data=/nowhere"], &["FAIL h2", "/nowhere"]);
    let no_udp =
        "table inet udp_wall { chain in { type filter hook input priority 0; udp dport 7700 drop; }; }";
    lab.lab(&["exec", "h1", "nft", no_udp]);
    let lossy = "tiers.global={policy: sync, compression: {up: {name: dgt, share: 0.2, block: 64}}}";
    fails(&["check", "--set", lossy], &["FAIL h2", "over UDP"]);
    lab.lab(&["make", "h1", "firewalled"]);
    fails(&["check"], &["ok   h1", "FAIL h2", "cannot reach `global` on `h1`"]);
    let cause = ["first commit", "`worker1` on `h2`"];
    fails(&["run", "--set", "deploy.start_timeout=2s"], &cause);
    fails(&["run", "--set", "deploy.start_timeout=2s", "--detach"], &cause);
    let shrink = "echo 'MemAvailable: 2000 kB' >/run/meminfo && mount --bind /run/meminfo /proc/meminfo";
    lab.lab(&["exec", "h2", "sh", "-c", shrink]);
    fails(&["check"], &["FAIL h2", "of memory, and 2 MB are free"]);
    assert!(crate::common::eventually(|| lab.left_on("h1").is_empty() && lab.left_on("h2").is_empty()));
}

#[test]
#[ignore = "needs root and Python: network namespaces, zeroconf"]
fn devices_find_their_controller_by_mdns() {
    let lab = flat_lab(2);
    let responder = "import sys, zeroconf as z\n\
        info = z.ServiceInfo('_ssh._tcp.local.', 'a._ssh._tcp.local.', 22, server='hub.local.', parsed_addresses=sys.argv[1:])\n\
        z.Zeroconf(sys.argv[1:]).register_service(info)\n\
        sys.stdin.read()";
    let python = crate::python::interpreter(Path::new(env!("CARGO_MANIFEST_DIR")));
    let mut command = lab.script();
    command.arg("ctl").arg(python).args(["-c", responder, &format!("{}.254", lab.net())]);
    let mut responder = command.stdin(Stdio::piped()).spawn().unwrap();
    lab.hcddl(&["deploy", "token", "tokens"]);
    let devices = ["h1", "h2"].map(|host| {
        let mut command = lab.script();
        command.args(["exec", host]).arg(&*PROGRAM).args(["node", "--join", "hub.local:7600", "--token"]);
        lab.put(host, "token", std::fs::read(lab.work.path().join("tokens/device.token")).unwrap());
        command.arg("/home/pi/token").env("HOME", "/home/pi").spawn().unwrap()
    });
    let join = ["--join", "0.0.0.0:7600", "--token", "tokens/controller.token", "--patience", "2min"];
    lab.hcddl(&[&["deploy", "s.yml", "--out", "run"], &join[..]].concat());
    assert_eq!(lab.summary("run", "commits"), 3);
    responder.wait().unwrap();
    drop(lab);
    for mut device in devices {
        device.wait().unwrap();
    }
}

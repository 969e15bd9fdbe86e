//! The files of `hcddl deploy render`, used as their instructions say.

use super::hosts::{Lab, PROGRAM};
use super::real_hosts::flat_lab;
use crate::common::eventually;
use std::fs;
use std::path::Path;

fn render(lab: &Lab, target: &str, out: &str, seed: &str) {
    lab.hcddl(&[
        "deploy",
        "render",
        "s.yml",
        "-i",
        &lab.inventory(),
        "--target",
        target,
        "--out",
        out,
        "--seed",
        seed,
    ]);
}

fn play(lab: &Lab, out: &str) -> (bool, String) {
    let python = crate::python::interpreter(Path::new(env!("CARGO_MANIFEST_DIR")));
    let mut command = lab.script();
    command.arg("ctl").arg(python.with_file_name("ansible-playbook")).args(["-i", &lab.inventory()]);
    command.arg(format!("{out}/playbook.yml"));
    // The other run finds its program by the hosts' architecture.
    command.args((out == "1").then(|| format!("-eprogram={}", PROGRAM.display())));
    command.current_dir(lab.work.path()).env("HOME", lab.work.path()).envs([
        ("LC_ALL", "C.UTF-8"),
        ("ANSIBLE_PIPELINING", "1"),
        ("ANSIBLE_SSH_TRANSFER_METHOD", "piped"),
        ("ANSIBLE_SSH_ARGS", "-o ControlMaster=auto -o ControlPersist=20s"),
        ("ANSIBLE_PYTHON_INTERPRETER", "/usr/bin/python3"),
    ]);
    let output = command.output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
#[ignore = "needs root and Python: network namespaces, sshd, ansible-core"]
fn each_rendered_playbook_trains_its_own_run() {
    let lab = flat_lab(2);
    let models = ["1", "2"].map(|run| {
        render(&lab, "ansible", run, run);
        let (succeeded, said) = play(&lab, run);
        assert!(succeeded, "{said}");
        let status = || lab.deploy(&["status", run]).1;
        assert!(eventually(|| status().contains("2 finished")), "{}", status());
        lab.hcddl(&["deploy", "fetch", run]);
        assert!(lab.hcddl(&["replay", run]).contains("3 commits have the digests"));
        fs::read(lab.work.path().join(run).join("model.safetensors")).unwrap()
    });
    assert_ne!(models[0], models[1]);
    let (succeeded, said) = play(&lab, "1");
    assert!(!succeeded && said.contains("\"stderr\": \"this run is over"), "{said}");
    lab.hcddl(&["deploy", "clean", "1"]);
    assert_eq!(lab.lab(&["exec", "h1", "ls", "/home/pi/.hcddl-site/h1/runs"]).lines().count(), 1);
}

#[test]
#[ignore = "needs root: network namespaces, sshd and nft"]
fn units_run_as_the_ssh_user_who_fetches_the_results() {
    let lab = flat_lab(2);
    lab.install();
    render(&lab, "systemd", "site", "1");
    let site = lab.work.path().join("site");
    lab.shell("cp", &["-r", site.join("bundles").to_str().unwrap(), lab.shared.path().to_str().unwrap()]);
    let nodes = [("h1", "global"), ("h2", "worker1")].map(|(host, node)| {
        let unit = fs::read_to_string(site.join(format!("systemd/{host}/hcddl-{node}.service"))).unwrap();
        let value = |key| unit.lines().find_map(|line| line.strip_prefix(key)).unwrap();
        let (user, start) = (value("User="), value("ExecStart="));
        assert_eq!(user, "pi");
        let script = format!(
            "mount -t tmpfs tmpfs /opt && mkdir -p /opt/hcddl/runs && cp -r {}/bundles/{host} {} && chown -R pi /opt/hcddl \
             && exec setpriv --reuid {user} {start}",
            lab.shared.path().display(),
            start.split(' ').nth(2).unwrap()
        );
        lab.script().args(["exec", host, "sh", "-c", &script]).spawn().unwrap()
    });
    assert_eq!(nodes.map(|mut node| node.wait().unwrap().success()), [true; 2]);
    lab.hcddl(&["deploy", "fetch", "site"]);
    assert_eq!(lab.summary("site", "commits"), 3);

    render(&lab, "compose", "other", "1");
    let compose = fs::read_to_string(lab.work.path().join("other/compose/h2.yml")).unwrap();
    let service = &hcddl_yaml::parse(&compose).unwrap().value["services"]["worker1"];
    let record = hcddl::deploy::controller::Record::read(&lab.work.path().join("other")).unwrap();
    assert_eq!(service["volumes"][0], format!("{}:/run-dir", record.hosts[1].run_dir(&record.run)));
    assert_eq!(service["command"][3], "worker1");
}

use super::*;
use serde_json::Value;

#[test]
fn this_machine_passes_and_reveals_no_secret() {
    let dir = tempfile::tempdir().unwrap();
    let command = "HF_TOKEN=hush https_proxy=me:hush@proxy HCDDL_DATA=~/sets $0 doctor";
    let said = run(
        dir.path(),
        command,
        0,
        &["ok    localhost", "HF_TOKEN", "https_proxy", "~/sets", "steps/s", std::env::consts::ARCH],
    );
    assert!(!said.contains("hush") && !said.contains(dir.path().to_str().unwrap()), "{said}");
}

#[test]
fn each_host_gets_its_own_verdict() {
    let dir = tempfile::tempdir().unwrap();
    let mut inventory = String::new();
    for (host, script) in [
        ("good", "echo '[motd]'; cat \"$HOME/report\""),
        ("wrong", "sed 's/\"weight_digest\": \"/&0/' \"$HOME/report\""),
        ("crashed", "echo Illegal instruction >&2; exit 132"),
    ] {
        let (path, program) = (dir.path().join(host), env!("CARGO_BIN_EXE_hcddl"));
        fs::write(
            path.with_extension("txt"),
            format!("#!/bin/sh\n[ \"$1\" = doctor ] || exec '{program}' \"$@\"\n{script}\n"),
        )
        .unwrap();
        run(dir.path(), &format!("install {host}.txt {host}"), 0, &[]);
        inventory += &format!("{host} ansible_connection=local hcddl_program={}\n", path.display());
    }
    fs::write(dir.path().join("hosts.ini"), inventory).unwrap();
    let parts = ["has the weight digest 0", "exit code 132 and no result: Illegal instruction"];
    let said = run(dir.path(), "$0 doctor --json >report && $0 doctor -i hosts.ini --json", 1, &parts);
    let hosts: Vec<Value> = serde_json::from_str(&said).unwrap();
    assert!(hosts.len() == 3 && hosts.iter().all(|host| host["ok"] == (host["host"] == "good")), "{said}");
    run(dir.path(), "$0 doctor -i hosts.ini --limit good", 0, &["ok    good"]);
}

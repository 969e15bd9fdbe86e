//! `--autostart` for a hub and its sites. The test takes systemd's part, and runs what the units name.

use super::site::{Background, Site};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

fn enabled_unit(site: &Site, home: &str) -> Option<String> {
    let mut units = fs::read_dir(site.path(home).join(".config/systemd/user/default.target.wants")).unwrap();
    units.next().map(|unit| fs::read_to_string(unit.unwrap().path()).unwrap())
}

fn boot(site: &Site, home: &str) -> Background {
    let unit = enabled_unit(site, home).unwrap();
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap();
    let mut shell = Command::new("/bin/sh");
    site.start(home, shell.args(["-c", &format!("exec {command}")]).env_clear().env("HOME", site.path(home)))
}

#[test]
#[ignore = "gate: a real deployment"]
fn units_alone_finish_a_run_whose_hub_was_killed() {
    let ports = hcddl::transport::free_ports(2).unwrap();
    let site = Site::new(&format!("port: {}", ports[1]));
    fs::create_dir(site.path("bin")).unwrap();
    for (name, script) in [("bin/systemctl", "true"), ("bin/loginctl", "echo Linger=yes")] {
        fs::write(site.path(name), format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(site.path(name), fs::Permissions::from_mode(0o755)).unwrap();
    }
    site.expect(0, "deploy token tokens");
    let join = format!("--autostart --join 127.0.0.1:{}", ports[0]);
    let _devices = ["pi1", "pi2", "pi3"].map(|name| {
        site.spawn(name, &format!("node {join} --own-program --token tokens/device.token --name {name}"))
            .exits(0);
        boot(&site, name)
    });
    site.expect(
        0,
        &format!("deploy s.yml {join} --token tokens/controller.token --out run --set training.rounds=40"),
    );

    let hub = boot(&site, "home");
    site.reach("pi1/.hcddl/restricted", "global", 0, 2);
    drop(hub);
    boot(&site, "home").exits(0);
    let summary: serde_json::Value =
        serde_json::from_slice(&fs::read(site.path("run/summary.json")).unwrap()).unwrap();
    assert_eq!(summary["commits"], 40);
    assert_eq!(enabled_unit(&site, "home"), None);

    assert!(enabled_unit(&site, "pi1").is_some());
    site.spawn("pi1", "node --remove-autostart").exits(0);
    assert_eq!(enabled_unit(&site, "pi1"), None);
}

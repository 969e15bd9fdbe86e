//! The systemd units of a release start today's program. The test takes systemd's part, and runs what the units name.

use super::{Restored, SINCE_0_4};
use crate::common::end_of;
use std::fs;
use std::process::{Child, Command, Stdio};

/// A unit's command, which ends with the test.
struct Started(Child);

impl Drop for Started {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Starts the one unit of a home, with `address` in the place of the hub's stored one.
fn start(services: &Restored, home: &str, address: &str) -> Started {
    let home = services.folder.path().join(home);
    let unit = fs::read_dir(home.join(".config/systemd/user")).unwrap().next().unwrap().unwrap().path();
    services.relocate(std::slice::from_ref(&unit));
    let unit = fs::read_to_string(unit).unwrap();
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).unwrap();
    let script = command.split('"').nth(1).unwrap();
    services.relocate(&[script.into()]);
    let text = fs::read_to_string(script).unwrap();
    let stored = text.split('\'').find(|word| word.starts_with("127.0.0.1:")).unwrap();
    fs::write(script, text.replace(stored, address)).unwrap();
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!("exec {command}")]).env_clear().env("HOME", home);
    Started(shell.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
}

#[test]
fn the_units_of_a_hub_and_its_devices_finish_their_run() {
    for release in SINCE_0_4 {
        let services = Restored::project(release, "services");
        std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_hcddl"), services.folder.path().join("hcddl"))
            .unwrap();
        let ports = hcddl::transport::free_ports(2).unwrap();
        let scenario = services.folder.path().join("scenario.yml");
        let written = fs::read_to_string(&scenario).unwrap();
        fs::write(scenario, format!("{written}deploy: {{port: {}}}\n", ports[1])).unwrap();
        let address = format!("127.0.0.1:{}", ports[0]);

        let _devices = ["pi1", "pi2", "pi3"].map(|home| start(&services, home, &address));
        let mut hub = start(&services, "", &address);

        assert!(end_of(&mut hub.0).unwrap().success(), "{release}");
        assert_eq!(services.json("summary.json")["commits"], 5, "{release}");
    }
}

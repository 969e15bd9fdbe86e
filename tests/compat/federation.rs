//! A stopped federation goes on with its tokens, and its sites remember the privacy that they spent.

use super::deployed::with_free_ports;
use super::projects::WITH_FEDERATION;
use super::{Restored, json};
use std::fs;
use std::process::{Child, Command, Stdio};

const SITES: [&str; 2] = ["east", "west"];

/// A site's command, which ends with the test.
struct Joined(Child);

impl Drop for Joined {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

fn join(federation: &Restored, site: &str, address: &str) -> Joined {
    let home = federation.folder.path().join(site);
    let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
    command.args(["node", "--join", address, "--data-dir", "data", "--policy", "site.yml"]);
    command.arg(format!("--token=../tokens/{site}.token")).current_dir(&home).env("HOME", &home);
    Joined(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap())
}

#[test]
fn a_stopped_federation_ends_with_the_ledgers_of_its_own_release() {
    for release in WITH_FEDERATION {
        let federation = Restored::project(release, "federation");
        let folder = federation.folder.path();
        let address = format!("127.0.0.1:{}", hcddl::transport::free_ports(1).unwrap()[0]);
        federation.relocate(&["deploy.json", "roster.json"].map(|name| federation.dir.join(name)));
        super::runs::edit(&federation.dir.join("roster.json"), |roster| {
            roster["endpoint"][0] = address.as_str().into();
        });
        with_free_ports(&federation);
        let journal = || fs::read_to_string(folder.join("east/.hcddl/site/sent.csv")).unwrap();
        let before = journal();

        let _sites = SITES.map(|site| join(&federation, site, &address));
        federation.succeeds(&["deploy", "--resume", "run"]);

        let expected = json(folder.join("resumed/summary.json"));
        let summary = federation.json("summary.json");
        for key in ["/reason", "/commits", "/metrics/epsilon"] {
            assert_eq!(summary.pointer(key).unwrap(), expected.pointer(key).unwrap(), "{key} of {release}");
        }
        for site in SITES {
            let expected = json(folder.join(format!("resumed/{site}.json")));
            let ledger = json(folder.join(site).join(".hcddl/site/ledger.json"));
            assert_eq!(ledger["runs"].as_array().unwrap().len(), 2, "{site}: {ledger}");
            for key in ["epsilon", "runs"] {
                assert_eq!(ledger[key], expected[key], "{key} at {site} of {release}");
            }
        }
        assert!(journal().strip_prefix(&before).unwrap().contains(",update,"));
    }
}

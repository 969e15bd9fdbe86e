//! What this user's service manager and logind say and do.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::process::Command;

/// Returns the command's output.
pub(super) fn systemctl(words: &[&str]) -> io::Result<String> {
    let problem = match Command::new("systemctl").arg("--user").args(words).output() {
        Ok(output) if output.status.success() => {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    Err(io::Error::other(format!(
        "`systemctl --user {}` failed: {problem}; log in as this user, not through `su` or `sudo`",
        words.join(" ")
    )))
}

fn output_of(program: &str, words: &[&str]) -> String {
    Command::new(program)
        .args(words)
        .output()
        .map(|output| String::from_utf8_lossy(&output.stdout).into_owned())
        .unwrap_or_default()
}

pub(super) fn properties(text: &str) -> BTreeMap<&str, &str> {
    text.lines().filter_map(|line| line.split_once('=')).collect()
}

/// `None` also where a read-only system mounts a new one at each boot.
pub(super) fn machine_id() -> Option<String> {
    let [file, folder] =
        ["/etc/machine-id", "/etc"].map(|path| std::fs::metadata(path).ok().map(|own| own.dev()));
    let id = std::fs::read_to_string("/etc/machine-id").ok().filter(|_| file == folder)?;
    Some(id.trim().to_owned()).filter(|id| id.len() == 32)
}

/// Why a service is not working, if systemd knows.
pub(super) fn trouble(unit: &str) -> Option<String> {
    let said = systemctl(&[
        "show",
        unit,
        "--property=SubState,MainPID,NRestarts,ConditionResult,ConditionTimestampMonotonic",
    ])
    .ok()?;
    let own = properties(&said);
    // Until its back-off is over, the service is still its script.
    let is_waiting = std::fs::read_to_string(format!("/proc/{}/comm", own.get("MainPID")?))
        .is_ok_and(|name| name == "sh\n");
    let what = match *own.get("SubState")? {
        "failed" => "has failed, and is not started again",
        "auto-restart" => "keeps failing",
        "running" if is_waiting && own.get("NRestarts")? != &"0" => "keeps failing",
        "dead" if own.get("ConditionResult")? == &"no" && own.get("ConditionTimestampMonotonic")? != &"0" => {
            return Some(format!(
                "the service {unit} was installed for another host name or machine, and does not start; repeat its command with --autostart"
            ));
        }
        _ => return None,
    };
    Some(format!("the service {unit} {what}; `journalctl --user-unit {unit}` says why"))
}

/// The last lines of a service's log.
pub(super) fn journal(unit: &str) -> String {
    output_of("journalctl", &["--user-unit", unit, "--lines=5", "--output=cat", "--quiet"])
}

/// Of all of this user's services that hcddl has installed.
#[must_use]
pub fn troubles() -> Vec<String> {
    let units = systemctl(&["list-unit-files", "--no-legend", "hcddl-*.service"]).unwrap_or_default();
    units.lines().filter_map(|line| trouble(line.split_whitespace().next()?)).collect()
}

/// Says so if logind ends this process and its children with their login session.
#[must_use]
pub fn logout_warning() -> Option<String> {
    std::env::var_os("XDG_SESSION_ID")?;
    let (settings, user) = (output_of("loginctl", &["show-session"]), output_of("id", &["-un"]));
    kills(&properties(&settings), user.trim()).then(|| {
        "a detached run will not outlive the logout; add this user to `KillExcludeUsers=` in /etc/systemd/logind.conf".to_owned()
    })
}

/// The rules of logind.conf(5).
fn kills(settings: &BTreeMap<&str, &str>, user: &str) -> bool {
    let lists = |key: &str| {
        settings.get(key).filter(|list| !list.is_empty()).map(|list| list.split(' ').any(|name| name == user))
    };
    !lists("KillExcludeUsers").unwrap_or(user == "root")
        && lists("KillOnlyUsers").unwrap_or(settings.get("KillUserProcesses") == Some(&"yes"))
}

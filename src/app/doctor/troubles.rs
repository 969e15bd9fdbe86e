//! What usually goes wrong on a Raspberry Pi without a word.

use hcddl_deploy::deploy::agent::systemd;
use std::process::Command;

/// Settings that slow a run down or end it, each with its remedy.
pub(super) fn warnings() -> Vec<String> {
    let interfaces = iw(&["dev"]).unwrap_or_default();
    let names = interfaces.lines().filter_map(|line| line.trim().strip_prefix("Interface "));
    let saving = names.filter(|name| {
        iw(&["dev", name, "get", "power_save"]).is_some_and(|said| said.trim().ends_with(": on"))
    });
    let advice = |name: &str| {
        format!(
            "Wi-Fi power saving is on for {name}, which can add 100 ms to a message; run `sudo iw dev {name} set power_save off`"
        )
    };
    saving.map(advice).chain(systemd::logout_warning()).collect()
}

/// An SSH session of an ordinary user lacks `/usr/sbin` in its path.
fn iw(arguments: &[&str]) -> Option<String> {
    let output = ["iw", "/usr/sbin/iw"]
        .iter()
        .find_map(|program| Command::new(program).args(arguments).output().ok())?;
    String::from_utf8(output.stdout).ok()
}

//! `deploy.autostart`: a systemd user service or a crontab entry that starts a run's supervisor at boot.

use crate::deploy::remote::{quote, sha256};
use hcddl_files::atomic;
use hcddl_plan::plan::Autostart;
use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// What both kinds of entry run. It exists in the run's directory as long as an entry may.
const SCRIPT: &str = "boot.sh";

/// Installs the entry for the run in `dir`, an absolute path.
///
/// # Errors
/// The host has no cron, or starts no user services at boot.
pub fn install(kind: Autostart, dir: &Path) -> io::Result<()> {
    let script = dir.join(SCRIPT).display().to_string();
    // Cron and systemd each give these a meaning of their own, also within quotes.
    if script.contains(['%', '$', '\\', '"', '\'', '\n']) {
        return Err(io::Error::other(format!(
            "the path {script:?} must not contain quotes, `%`, `$` or `\\`"
        )));
    }
    if kind == Autostart::Cron {
        let mut table = without_entry(&read_crontab()?, dir);
        table.extend(format!("@reboot /bin/sh '{script}' # {}\n", entry_name(dir)).bytes());
        write_script(dir)?;
        return write_crontab(&table);
    }
    check_lingering()?;
    write_script(dir)?;
    let [link, unit] = unit_paths(dir)?;
    link.parent().map_or(Ok(()), fs::create_dir_all)?;
    atomic::replace(&unit, unit_text(&script).as_bytes())?;
    remove_if_there(&link)?;
    std::os::unix::fs::symlink(unit, link)
}

/// Removes the entry of the run in `dir`, if it has one.
///
/// # Errors
/// The crontab or the unit cannot be changed.
pub fn remove(kind: Autostart, dir: &Path) -> io::Result<()> {
    if !dir.join(SCRIPT).exists() {
        return Ok(());
    }
    if kind == Autostart::Cron {
        write_crontab(&without_entry(&read_crontab()?, dir))?;
    } else {
        unit_paths(dir)?.iter().try_for_each(|path| remove_if_there(path))?;
    }
    remove_if_there(&dir.join(SCRIPT))
}

fn entry_name(dir: &Path) -> String {
    format!("hcddl-{}", &sha256(dir.as_os_str().as_encoded_bytes())[..12])
}

/// Nothing sets the environment at boot, so the script repeats what the nodes depend on.
fn write_script(dir: &Path) -> io::Result<()> {
    let is_kept =
        |name: &str| name.starts_with("HCDDL_") || ["PATH", "PYTHONPATH", "LD_LIBRARY_PATH"].contains(&name);
    let variables = std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_kept));
    let exports: Vec<String> = variables
        .map(|(name, value)| {
            format!("export {}\n", quote(&format!("{}={}", name.display(), value.display())))
        })
        .collect();
    let [program, run, log] = [hcddl_files::program()?, dir.to_owned(), dir.join(super::LOG)]
        .map(|path| quote(&path.to_string_lossy()));
    let text = format!("{}exec {program} agent --boot {run} >>{log} 2>&1\n", exports.concat());
    atomic::replace(&dir.join(SCRIPT), text.as_bytes())
}

fn read_crontab() -> io::Result<Vec<u8>> {
    let output = Command::new("crontab").arg("-l").env("LC_ALL", "C").output().map_err(|error| {
        io::Error::other(format!("cannot run `crontab`: {error}; install cron, or use `systemd`"))
    })?;
    let said = String::from_utf8_lossy(&output.stderr);
    // Taking any other failure for an empty table would erase the user's entries.
    if output.status.success() || said.contains("no crontab") || said.contains("No such file") {
        return Ok(output.stdout);
    }
    Err(io::Error::other(format!("`crontab -l` failed: {}", said.trim())))
}

fn without_entry(table: &[u8], dir: &Path) -> Vec<u8> {
    let name = entry_name(dir);
    let lines =
        table.split_inclusive(|byte| *byte == b'\n').map(|line| line.strip_suffix(b"\n").unwrap_or(line));
    lines.filter(|line| !line.ends_with(name.as_bytes())).flat_map(|line| [line, b"\n"].concat()).collect()
}

fn write_crontab(table: &[u8]) -> io::Result<()> {
    let mut child = Command::new("crontab")
        .arg("-")
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()?;
    let written = child.stdin.take().expect("piped").write_all(table);
    let output = child.wait_with_output()?;
    if output.status.success() {
        return written;
    }
    Err(io::Error::other(format!("`crontab` failed: {}", String::from_utf8_lossy(&output.stderr).trim())))
}

fn check_lingering() -> io::Result<()> {
    let user = rustix::process::getuid().as_raw().to_string();
    let output = Command::new("loginctl").args(["show-user", &user, "--property=Linger"]).output();
    if output.is_ok_and(|output| output.stdout.starts_with(b"Linger=yes")) {
        return Ok(());
    }
    Err(io::Error::other(
        "systemd does not start this user's services at boot; run `sudo loginctl enable-linger $USER` there, or use `cron`",
    ))
}

/// The link that enables the unit, and the unit.
fn unit_paths(dir: &Path) -> io::Result<[PathBuf; 2]> {
    let home = std::env::var_os("HOME").ok_or_else(|| io::Error::other("HOME is not set"))?;
    let (units, name) = (Path::new(&home).join(".config/systemd/user"), entry_name(dir) + ".service");
    Ok([units.join("default.target.wants").join(&name), units.join(name)])
}

/// `ConditionHost` is for homes that several hosts share. Without `OOMPolicy`, one killed node would end them all.
fn unit_text(script: &str) -> String {
    format!(
        "[Unit]\nDescription=hcddl supervisor\nConditionHost={}\n\n\
         [Service]\nExecStart=/bin/sh \"{script}\"\nKillMode=mixed\nOOMPolicy=continue\nRestart=on-abnormal\n\n\
         [Install]\nWantedBy=default.target\n",
        rustix::system::uname().nodename().to_string_lossy()
    )
}

fn remove_if_there(path: &Path) -> io::Result<()> {
    fs::remove_file(path)
        .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

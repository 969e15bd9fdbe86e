//! `deploy.autostart`: a systemd user service or a crontab entry that starts a run's supervisor at boot. `--autostart`
//! does the same for a site or a controller.

use super::systemd::{self, systemctl};
use crate::deploy::remote::{quote, sha256};
use crate::deploy::site::home;
use hcddl_files::atomic;
use hcddl_plan::plan::Autostart;
use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// What both kinds of entry run. It exists in the run's directory as long as an entry may.
const SCRIPT: &str = "boot.sh";
/// Makes a service's command check what it needs, and end.
const TRIAL: &str = "HCDDL_SERVICE_TRIAL";
/// A service that systemd cannot execute has failed by then.
const FIRST_LOOK: std::time::Duration = std::time::Duration::from_secs(1);

/// Installs the entry for the run in `dir`, an absolute path.
///
/// # Errors
/// The host has no cron, or starts no user services at boot.
pub fn install(kind: Autostart, dir: &Path) -> io::Result<()> {
    let [program, run, log] = [hcddl_files::program()?, dir.to_owned(), dir.join(super::LOG)]
        .map(|path| quote(&path.to_string_lossy()));
    let command = format!("exec {program} agent --boot {run} >>{log} 2>&1");
    install_entry(kind, dir, &command, "supervisor")
}

/// A command of the user that systemd keeps running, also after a reboot.
pub struct Service {
    role: &'static str,
    dir: PathBuf,
}

impl Service {
    /// A user has one, as there is one journal.
    #[must_use]
    pub fn of_device() -> Self {
        Self { role: "device", dir: home().join("autostart/device") }
    }

    /// The controller of the run in this local directory.
    #[must_use]
    pub fn of_run(run: &Path) -> Self {
        let run = fs::canonicalize(run).or_else(|_| std::path::absolute(run)).unwrap_or_default();
        Self { role: "controller", dir: home().join("autostart").join(entry_name(&run)) }
    }

    #[must_use]
    pub fn name(&self) -> String {
        entry_name(&self.dir)
    }

    #[must_use]
    pub fn is_installed(&self) -> bool {
        self.dir.join(SCRIPT).exists()
    }

    /// Whether this process only tries a service's environment.
    #[must_use]
    pub fn is_trial() -> bool {
        std::env::var_os(TRIAL).is_some()
    }

    /// Tries the command, and then writes, enables and starts the unit. The command runs in the current directory.
    pub fn install(&self, words: &[String]) -> io::Result<()> {
        let folder = quote(&std::env::current_dir()?.to_string_lossy());
        let command = Vec::from_iter(words.iter().map(|word| quote(word))).join(" ");
        let (command, name) = (format!("cd {folder} && exec {command}"), self.name());
        check_lingering()?;
        try_command(&command)?;
        fs::create_dir_all(&self.dir)?;
        install_entry(Autostart::Systemd, &self.dir, &command, self.role)?;
        let started =
            systemctl(&["daemon-reload"]).and_then(|_| systemctl(&["restart", &name])).and_then(|_| {
                std::thread::sleep(FIRST_LOOK);
                systemd::trouble(&name).map_or(Ok(()), |trouble| {
                    Err(io::Error::other(format!("{trouble}\n{}", systemd::journal(&name))))
                })
            });
        started.inspect_err(|_| _ = self.remove())
    }

    /// Removes the unit. Its process goes on.
    pub fn disable(&self) -> io::Result<()> {
        remove(Autostart::Systemd, &self.dir)?;
        let _ = fs::remove_dir(&self.dir);
        Ok(())
    }

    /// Stops and removes the unit.
    pub fn remove(&self) -> io::Result<()> {
        let stopped = systemctl(&["stop", &self.name()]);
        self.disable()?;
        stopped.and_then(|_| systemctl(&["daemon-reload"])).map(drop)
    }
}

/// Runs it with the variables that systemd and the script will give it, and none of this terminal's.
fn try_command(command: &str) -> io::Result<()> {
    let manager = systemctl(&["show-environment"])?;
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", command]).env_clear().envs(std::env::var_os("HOME").map(|home| ("HOME", home)));
    let output = shell.envs(systemd::properties(&manager)).envs(kept_variables()).env(TRIAL, "1").output()?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    let said = said.split_once("error: ").map_or(&*said, |(_, error)| error).trim();
    Err(io::Error::other(format!("nothing was installed, because the command fails as a service: {said}")))
}

fn install_entry(kind: Autostart, dir: &Path, command: &str, role: &str) -> io::Result<()> {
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
        write_script(dir, command)?;
        return write_crontab(&table);
    }
    check_lingering()?;
    // The pause grows by 5 s with each restart, up to a minute. `RestartSteps` would need systemd 254.
    let restarts =
        format!("systemctl --user show {} --property=NRestarts --value 2>/dev/null", entry_name(dir));
    write_script(
        dir,
        &format!("n=$({restarts})\nsleep $((n < 2 ? 0 : n < 12 ? 5 * (n - 1) : 55))\n{command}"),
    )?;
    let [link, unit] = unit_paths(dir)?;
    link.parent().map_or(Ok(()), fs::create_dir_all)?;
    atomic::replace(&unit, unit_text(&script, role).as_bytes())?;
    remove_if_there(&link)?;
    std::os::unix::fs::symlink(unit, &link)?;
    link.parent().map_or(Ok(()), atomic::sync_folder)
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

/// Nothing sets the environment at boot, so the script repeats what the nodes depend on. An SSH agent ends with its login.
fn kept_variables() -> impl Iterator<Item = (std::ffi::OsString, std::ffi::OsString)> {
    let is_kept = |name: &str| {
        let names = "PATH PYTHONPATH LD_LIBRARY_PATH HTTP_PROXY HTTPS_PROXY ALL_PROXY NO_PROXY HF_HOME HF_ENDPOINT XDG_CACHE_HOME RUST_LOG";
        ["HCDDL_", "HF_HUB_", "SSL_CERT_", "ANSIBLE_"].iter().any(|prefix| name.starts_with(prefix))
            && !name.contains("PASS")
            || names.split(' ').any(|known| known.eq_ignore_ascii_case(name))
    };
    std::env::vars_os().filter(move |(name, _)| name.to_str().is_some_and(is_kept))
}

fn write_script(dir: &Path, command: &str) -> io::Result<()> {
    let exports: Vec<String> = kept_variables()
        .map(|(name, value)| {
            format!("export {}\n", quote(&format!("{}={}", name.display(), value.display())))
        })
        .collect();
    // A proxy's address may hold a password.
    atomic::replace_private(&dir.join(SCRIPT), format!("{}{command}\n", exports.concat()).as_bytes())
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
        "systemd does not start this user's services at boot; run `sudo loginctl enable-linger $USER` on that machine",
    ))
}

/// The link that enables the unit, and the unit.
fn unit_paths(dir: &Path) -> io::Result<[PathBuf; 2]> {
    let home = std::env::var_os("HOME").ok_or_else(|| io::Error::other("HOME is not set"))?;
    let (units, name) = (Path::new(&home).join(".config/systemd/user"), entry_name(dir) + ".service");
    Ok([units.join("default.target.wants").join(&name), units.join(name)])
}

/// `ConditionHost` is for homes that several hosts share. Without `OOMPolicy`, one killed node would end them all.
fn unit_text(script: &str, role: &str) -> String {
    format!(
        "[Unit]\nDescription=hcddl {role}\n{}ConditionPathExists={script}\nStartLimitIntervalSec=0\n\n\
         [Service]\nExecStart=/bin/sh \"{script}\"\nKillMode=mixed\nOOMPolicy=continue\nRestart=on-failure\nRestartSec=5\nSuccessExitStatus=130\n\n\
         [Install]\nWantedBy=default.target\n",
        systemd::machine_id().map(|id| format!("ConditionHost={id}\n")).unwrap_or_default()
    )
}

fn remove_if_there(path: &Path) -> io::Result<()> {
    fs::remove_file(path)
        .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

//! What Ansible falls back on where an inventory is silent: its environment variables, then `ansible.cfg`.

use super::raw::{Place, Var, Vars};
use hcddl_domain::error::UserError;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Inventory variable, `section.key` and environment variable. Of two entries for one variable the later one wins.
const SETTINGS: [(&str, &str, &str); 9] = [
    ("inventory", "defaults.inventory", "ANSIBLE_INVENTORY"),
    ("ansible_user", "defaults.remote_user", "ANSIBLE_REMOTE_USER"),
    ("ansible_port", "defaults.remote_port", "ANSIBLE_REMOTE_PORT"),
    ("ansible_private_key_file", "defaults.private_key_file", "ANSIBLE_PRIVATE_KEY_FILE"),
    ("ansible_host_key_checking", "defaults.host_key_checking", "ANSIBLE_HOST_KEY_CHECKING"),
    ("ansible_host_key_checking", "ssh_connection.host_key_checking", "ANSIBLE_SSH_HOST_KEY_CHECKING"),
    ("ansible_ssh_args", "ssh_connection.ssh_args", "ANSIBLE_SSH_ARGS"),
    ("ansible_ssh_common_args", "ssh_connection.ssh_common_args", "ANSIBLE_SSH_COMMON_ARGS"),
    ("ansible_ssh_extra_args", "ssh_connection.ssh_extra_args", "ANSIBLE_SSH_EXTRA_ARGS"),
];

/// Connection settings for hosts whose inventory does not set them.
#[derive(Clone, Debug, Default)]
pub struct AnsibleConfig(pub(super) Vars);

impl AnsibleConfig {
    /// Reads the environment and the configuration file that Ansible would read in the current directory.
    ///
    /// # Errors
    /// The file is unreadable or malformed.
    pub fn load(warnings: &mut Vec<String>) -> Result<Self, UserError> {
        let mut config = Self::default();
        if let Some(path) = find(warnings) {
            let entries = read(&path)?;
            for (variable, key, _) in SETTINGS {
                let Some(entry) = entries.get(key) else { continue };
                let mut text = super::words::unquote(&entry.text()).to_owned();
                if matches!(variable, "inventory" | "ansible_private_key_file") && !text.is_empty() {
                    let folder = path.parent().unwrap_or(Path::new(""));
                    text = folder.join(expand_home(&text)).display().to_string();
                }
                config.0.insert(variable.to_owned(), Var::new(text, &entry.place));
            }
        }
        for (variable, _, name) in SETTINGS {
            config.set(variable, name, std::env::var(name).ok());
        }
        Ok(config)
    }

    /// Applies `-u` and `--private-key`, which outrank the configuration but not the inventory.
    #[must_use]
    pub fn with_flags(mut self, user: Option<&str>, key: Option<&Path>) -> Self {
        self.set("ansible_user", "--user", user.map(str::to_owned));
        self.set("ansible_private_key_file", "--private-key", key.map(|key| key.display().to_string()));
        self
    }

    /// The configured default inventory.
    #[must_use]
    pub fn inventory(&self) -> Option<PathBuf> {
        self.0.get("inventory").map(|var| expand_home(&var.text()))
    }

    fn set(&mut self, variable: &str, source: &str, value: Option<String>) {
        let place = Place { file: source.to_owned(), line: None };
        self.0.extend(value.map(|value| (variable.to_owned(), Var::new(value, &place))));
    }
}

fn find(warnings: &mut Vec<String>) -> Option<PathBuf> {
    let named = std::env::var("ANSIBLE_CONFIG").ok().map(|path| expand_home(&path));
    let named = named.map(|path| if path.is_dir() { path.join("ansible.cfg") } else { path });
    if let Some(path) = named.filter(|path| path.is_file()) {
        return Some(path);
    }
    if Path::new("ansible.cfg").is_file() {
        // Another user could have put it there, and a ProxyCommand in it would run as us.
        if std::fs::metadata(".").is_ok_and(|here| here.permissions().mode() & 0o002 == 0) {
            return Some("ansible.cfg".into());
        }
        warnings.push(
            "`ansible.cfg` is ignored, as by Ansible, because its directory is world-writable".to_owned(),
        );
    }
    ["~/.ansible.cfg", "/etc/ansible/ansible.cfg"].map(expand_home).into_iter().find(|path| path.is_file())
}

/// The entries by `section.key`, in the syntax of Python's `configparser`.
fn read(path: &Path) -> Result<Vars, UserError> {
    let file = path.display().to_string();
    let text = super::read_text(path).map_err(|problem| UserError::in_file(&file, problem, ""))?;
    let (mut entries, mut section) = (Vars::new(), "");
    let (mut last_key, mut last_indent) = (String::new(), 0);
    for (number, whole) in text.lines().enumerate() {
        let place = Place { file: file.clone(), line: Some(number + 1) };
        let comment = [" ;", "\t;"].into_iter().filter_map(|mark| whole.find(mark)).min();
        let line = whole[..comment.unwrap_or(whole.len())].trim();
        let indent = whole.len() - whole.trim_start().len();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some(continued) = entries.get_mut(&last_key).filter(|_| indent > last_indent) {
            continued.value = format!("{}\n{line}", continued.text()).into();
        } else if let Some((name, _)) = line.strip_prefix('[').and_then(|rest| rest.rsplit_once(']')) {
            section = name;
            last_key.clear();
        } else if let Some((key, value)) = line.split_once(['=', ':']).filter(|_| !section.is_empty()) {
            (last_key, last_indent) = (format!("{section}.{}", key.trim().to_lowercase()), indent);
            entries.insert(last_key.clone(), Var::new(value.trim(), &place));
        } else {
            let message = format!("expected `key = value` below a section, found `{}`", line.escape_debug());
            return Err(place.error("", message, "", "correct the line, or begin it with `#`"));
        }
    }
    Ok(entries)
}

/// Expands a leading `~` or `$HOME`.
pub(super) fn expand_home(path: &str) -> PathBuf {
    let rest = ["~/", "$HOME/", "${HOME}/"].into_iter().find_map(|home| path.strip_prefix(home));
    match (rest, std::env::var_os("HOME")) {
        (Some(rest), Some(home)) => PathBuf::from(home).join(rest),
        _ => PathBuf::from(path),
    }
}

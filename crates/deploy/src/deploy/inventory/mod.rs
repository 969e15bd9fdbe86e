//! Inventories: which devices there are and how SSH reaches them, in Ansible's formats (INI, YAML, and the JSON of
//! `ansible-inventory --list`), with `group_vars` and `host_vars` beside the file.
//!
//! Order and precedence are Ansible's: a group's own hosts come before those of its children; a variable of a host
//! outranks those of its groups, a deeper group a shallower one, of two equally deep ones the later by name.

mod address;
mod config;
mod connection;
mod ini;
mod json;
mod pattern;
mod range;
mod raw;
mod resolve;
mod sources;
mod ssh_args;
mod template;
mod vars_dirs;
mod words;
mod yaml;

pub use address::is_host_name;
#[doc(hidden)]
pub use config::AnsibleConfig;
use hcddl_domain::error::UserError;
use hcddl_domain::table::nearest;
use hcddl_domain::text;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// A device and how to reach it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Host {
    /// Its name in the inventory.
    pub name: String,
    /// `ansible_host`: where SSH connects to, when that is not the name.
    pub address: Option<String>,
    /// `ansible_user`; else SSH decides.
    pub user: Option<String>,
    /// `ansible_port`, or the port behind the name; else SSH decides.
    pub port: Option<u16>,
    /// `ansible_ssh_private_key_file`; else SSH decides.
    pub key: Option<PathBuf>,
    /// `ansible_ssh_args`, `ansible_ssh_common_args` and `ansible_ssh_extra_args`, as words.
    pub ssh_args: Vec<String>,
    /// `hcddl_address`: where the other devices reach it, when that is another address than SSH's.
    pub reached_at: Option<String>,
    /// `hcddl_program`: the program there, which is then not pushed: that of an environment of Python, say.
    #[serde(default)]
    pub program: Option<String>,
    /// `ansible_connection: local`: this machine, without SSH.
    pub local: bool,
}

impl Host {
    /// Where SSH connects to.
    #[must_use]
    pub fn destination(&self) -> &str {
        self.address.as_deref().unwrap_or(&self.name)
    }

    /// Equal for several names of one machine. Behind different jump hosts, one address means different machines.
    pub(crate) fn route(&self) -> (&str, Option<u16>, Option<String>) {
        let proxy = |name| ssh_args::value(&self.ssh_args, 'J', name);
        (self.destination(), self.port, proxy("proxyjump").or_else(|| proxy("proxycommand")))
    }

    /// This machine.
    #[must_use]
    pub fn here() -> Self {
        Self { name: "localhost".to_owned(), local: true, ..Self::default() }
    }
}

/// The formats of inventories.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Ansible's INI.
    Ini,
    /// Ansible's YAML.
    Yaml,
    /// The output of `ansible-inventory --list`.
    Json,
}

/// An inventory, with every variable resolved.
#[derive(Clone, Debug, Default)]
pub struct Inventory {
    /// The file as the user named it.
    pub file: String,
    /// All hosts.
    pub hosts: Vec<Host>,
    /// Hosts of each group and of the groups below it, in order; `all` among them.
    pub groups: BTreeMap<String, Vec<usize>>,
    /// What the user should know, each a sentence.
    pub warnings: Vec<String>,
}

impl Inventory {
    /// Reads a file (its format by ending and content unless `format` says it), a directory, or a list of names: `pi1,pi2,`.
    ///
    /// # Errors
    /// [`UserError`] with file, line and next step.
    pub fn load(path: &Path, format: Option<Format>) -> Result<Self, UserError> {
        Self::evaluate(sources::load(path, format)?)
    }

    /// Reads text, without `group_vars` and `host_vars`.
    ///
    /// # Errors
    /// As [`Inventory::load`].
    pub fn parse(file: &str, text: &str, format: Format) -> Result<Self, UserError> {
        Self::evaluate(sources::parse(file, text, format)?)
    }

    fn evaluate(variables: resolve::Variables) -> Result<Self, UserError> {
        let outline = Self::outline(&variables);
        let Pool { hosts, warnings, .. } =
            Pool::evaluate(variables, 0..outline.hosts.len(), &AnsibleConfig::default())?;
        Ok(Self { hosts, warnings, ..outline })
    }

    /// Names and groups only.
    fn outline(variables: &resolve::Variables) -> Self {
        let hosts =
            variables.names.iter().map(|name| Host { name: name.clone(), ..Host::default() }).collect();
        Self { file: variables.file.clone(), hosts, groups: variables.groups.clone(), warnings: Vec::new() }
    }

    /// The devices to use, in order: those of `group`, else of the group `pool` if there is one, else all; of these
    /// the ones that `limit` leaves, which is a host pattern of Ansible.
    ///
    /// # Errors
    /// [`UserError`] for an unknown group, a limit that matches nothing, and an empty pool.
    pub fn pool(&self, group: Option<&str>, limit: Option<&str>) -> Result<Vec<Host>, UserError> {
        Ok(self.choose(group, limit)?.into_iter().map(|host| self.hosts[host].clone()).collect())
    }

    fn choose(&self, group: Option<&str>, limit: Option<&str>) -> Result<Vec<usize>, UserError> {
        let named = group.unwrap_or(if self.groups.contains_key("pool") { "pool" } else { "all" });
        let Some(members) = self.groups.get(named) else {
            return Err(self.unknown("--group", "group", named, self.groups.keys().map(String::as_str)));
        };
        let mut chosen = members.clone();
        self.limit(&mut chosen, limit.unwrap_or_default())?;
        if chosen.is_empty() {
            let message = match limit {
                Some(limit) => format!("`--limit {limit}` leaves no host of the group `{named}`"),
                None => format!("the group `{named}` has no hosts"),
            };
            return Err(UserError::in_file(
                &self.file,
                message,
                "write one host on each line below `[pool]`",
            ));
        }
        Ok(chosen)
    }

    fn unknown<'a>(
        &self,
        option: &str,
        what: &str,
        name: &str,
        names: impl Iterator<Item = &'a str> + Clone,
    ) -> UserError {
        let shown: Vec<&str> = names.clone().take(12).collect();
        UserError {
            file: self.file.clone(),
            path: option.to_owned(),
            message: format!("there is no {what} `{name}`"),
            allowed: shown.join(", "),
            next_step: nearest(name, names)
                .map_or_else(String::new, |near| format!("did you mean `{near}`?")),
            ..UserError::default()
        }
    }
}

/// The selected hosts of an inventory. The variables of the other hosts are not evaluated.
#[derive(Debug)]
#[doc(hidden)]
#[non_exhaustive]
pub struct Pool {
    pub file: String,
    pub hosts: Vec<Host>,
    /// `hcddl_data` by host name.
    pub data_dirs: BTreeMap<String, String>,
    pub warnings: Vec<String>,
}

impl Pool {
    /// Hosts from another source than an inventory.
    #[must_use]
    pub fn new(source: String, hosts: Vec<Host>) -> Self {
        Self { file: source, hosts, data_dirs: BTreeMap::new(), warnings: Vec::new() }
    }

    /// Combines [`Inventory::load`] and [`Inventory::pool`], with defaults from `config`.
    pub fn load(
        path: &Path,
        format: Option<Format>,
        (group, limit): (Option<&str>, Option<&str>),
        config: &AnsibleConfig,
    ) -> Result<Self, UserError> {
        let variables = sources::load(path, format)?;
        let outline = Inventory::outline(&variables);
        let chosen = outline.choose(group, limit)?;
        let mut pool = Self::evaluate(variables, chosen.iter().copied(), config)?;
        // A pattern that only excludes asks for no host.
        if group.is_none() && limit.is_some_and(|limit| !limit.starts_with(['!', '&'])) {
            let outside = outline.choose(Some("all"), limit)?.into_iter().find(|host| !chosen.contains(host));
            pool.warnings.extend(outside.map(|host| {
                format!("--limit also matches hosts outside the group `pool`, such as `{}`; `--group all` includes them", outline.hosts[host].name)
            }));
        }
        Ok(pool)
    }

    fn evaluate(
        variables: resolve::Variables,
        chosen: impl IntoIterator<Item = usize>,
        config: &AnsibleConfig,
    ) -> Result<Self, UserError> {
        let variables = &Arc::new(variables);
        let mut pool =
            Self { warnings: variables.warnings.clone(), ..Self::new(variables.file.clone(), Vec::new()) };
        for host in chosen {
            let reader = connection::Reader { variables, config, host };
            pool.hosts.push(reader.host(&mut pool.warnings)?);
            pool.data_dirs.extend(reader.data_dir()?.map(|dir| (variables.names[host].clone(), dir)));
        }
        Ok(pool)
    }
}

/// The text of a file of a size that somebody may have written, without a byte order mark.
///
/// # Errors
/// What is wrong with the file, to be put behind its name.
fn read_text(path: &Path) -> Result<String, String> {
    const BYTES_MAX: u64 = 64 << 20;
    let mut bytes = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes));
    read.map_err(|error| format!("cannot be read: {error}"))?;
    if bytes.len() as u64 > BYTES_MAX {
        return Err(format!("has more than {BYTES_MAX} bytes"));
    }
    text::decode(bytes)
}

/// What is odd about where the devices of a pool are reached, each a sentence.
#[must_use]
pub fn doubtful_addresses(pool: &[Host]) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut at: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for host in pool.iter().filter(|host| !host.local) {
        at.entry(host.route()).or_default().push(&host.name);
    }
    for ((address, ..), names) in at.iter().filter(|(_, names)| names.len() > 1) {
        let more = if names.len() > 4 { format!(" and {} more", names.len() - 4) } else { String::new() };
        let names = names[..names.len().min(4)].join(", ");
        warnings.push(format!(
            "{names}{more} have the same address `{address}`: they are one machine, whose cores and network their nodes \
             share"
        ));
    }
    let reached = |host: &Host| host.reached_at.clone().unwrap_or_default();
    let to_itself = pool.iter().find(|host| !host.local && address::is_loopback(&reached(host)));
    if let Some(host) = to_itself.filter(|_| pool.len() > 1) {
        warnings.push(format!(
            "`{}` has the loopback address `{}`, which other devices cannot reach; set \
             `hcddl_address=ADDRESS` to a reachable address",
            host.name,
            reached(host)
        ));
    }
    warnings
}

#[cfg(test)]
mod tests;

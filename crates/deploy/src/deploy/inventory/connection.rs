//! From a host's variables to its connection, by the rules of Ansible's `ssh` plugin.

use super::address::{address, is_user_name, split_user};
use super::config::{AnsibleConfig, expand_home};
use super::raw::{EXPORT_STEP, Place, shortened};
use super::resolve::Variables;
use super::{Host, ssh_args, template, words};
use hcddl_domain::error::UserError;
use std::sync::Arc;

/// Reads the settings of one host.
pub(super) struct Reader<'a> {
    pub variables: &'a Arc<Variables>,
    pub config: &'a AnsibleConfig,
    pub host: usize,
}

/// An evaluated variable.
struct Setting<'a> {
    key: &'a str,
    text: String,
    place: &'a Place,
}

impl Setting<'_> {
    fn error(&self, problem: String) -> UserError {
        self.place.error(self.key, problem, "", "")
    }

    fn expected(&self, what: &str, allowed: &str) -> UserError {
        let message = format!("expected {what}, found `{}`", self.text.escape_debug());
        let next = if self.text.contains('#') { "put the comment on a line of its own" } else { "" };
        self.place.error(self.key, message, allowed, next)
    }
}

impl<'a> Reader<'a> {
    pub fn host(&self, warnings: &mut Vec<String>) -> Result<Host, UserError> {
        let name = &self.variables.names[self.host];
        self.warn_of_unused(warnings);
        // ssh keeps the first value of an option. Ansible passes `ssh_args`, then user and port, then the other arguments.
        let first = self.arguments("ansible_ssh_args")?;
        let common = self.arguments("ansible_ssh_common_args")?;
        let all =
            [first.clone(), self.host_key_arguments()?, common, self.arguments("ansible_ssh_extra_args")?]
                .concat();
        let user = |words: &[String]| ssh_args::value(words, 'l', "user");
        let port = |words: &[String]| ssh_args::value(words, 'p', "port")?.parse::<u16>().ok();
        let (login, destination) = self.destination(name)?;
        let key = self.get(&["ansible_ssh_private_key_file", "ansible_private_key_file"])?;
        let reached_at = self.get(&["hcddl_address"])?;
        Ok(Host {
            name: name.clone(),
            address: destination,
            user: user(&first).or(self.user()?).or(user(&all)).or(login),
            port: port(&first).or(self.port()?).or(port(&all)),
            // Later commands on the run may start in another directory.
            key: key.and_then(|key| std::path::absolute(expand_home(&key.text)).ok()),
            ssh_args: all,
            reached_at: reached_at
                .map(|at| address(&at.text).map_err(|problem| at.error(problem)))
                .transpose()?,
            program: self.program()?,
            local: self.is_local()?,
        })
    }

    /// The first of several names of a setting that is defined, at whatever level of the inventory.
    fn get(&self, keys: &[&'a str]) -> Result<Option<Setting<'a>>, UserError> {
        let (variables, config) = (self.variables, self.config);
        let written = keys.iter().filter_map(|key| Some((*key, variables.get(self.host, key)?)));
        let configured = keys.iter().filter_map(|key| Some((*key, config.0.get(*key)?)));
        let Some((key, var)) = written.chain(configured).find(|(_, var)| !var.value.is_null()) else {
            return Ok(None);
        };
        let text = template::render(variables, self.host, &var.value).map_err(|error| {
            let cause = error.detail().map_or_else(|| error.kind().to_string(), str::to_owned);
            let value = shortened(var.text().lines().next().unwrap_or_default());
            let message = format!("cannot evaluate `{value}` for `{}`: {cause}", variables.names[self.host]);
            var.place.error(key, message, "", EXPORT_STEP)
        })?;
        Ok((!text.is_empty()).then_some(Setting { key, text, place: &var.place }))
    }

    /// The user of `user@host`, and the address unless it is the host's name.
    fn destination(&self, name: &str) -> Result<(Option<String>, Option<String>), UserError> {
        let Some(setting) = self.get(&["ansible_ssh_host", "ansible_host"])? else {
            let (user, host) = split_user(name);
            return Ok((user.map(str::to_owned), user.map(|_| host.to_owned())));
        };
        let (user, host) = split_user(&setting.text);
        Ok((user.map(str::to_owned), Some(address(host).map_err(|problem| setting.error(problem))?)))
    }

    fn user(&self) -> Result<Option<String>, UserError> {
        match self.get(&["ansible_ssh_user", "ansible_user"])? {
            Some(user) if !is_user_name(&user.text) => {
                Err(user.expected("a user name", "a name that does not begin with a dash"))
            }
            user => Ok(user.map(|user| user.text)),
        }
    }

    fn port(&self) -> Result<Option<u16>, UserError> {
        let Some(port) = self.get(&["ansible_ssh_port", "ansible_port"])? else { return Ok(None) };
        let number = port.text.trim().parse::<u16>().ok().filter(|port| *port > 0);
        number.map(Some).ok_or_else(|| port.expected("a port", "1 to 65535"))
    }

    fn arguments(&self, key: &'a str) -> Result<Vec<String>, UserError> {
        let Some(setting) = self.get(&[key])? else { return Ok(Vec::new()) };
        let words = words::split_arguments(&setting.text).map_err(|problem| setting.error(problem))?;
        ssh_args::parse(&words).map_err(|problem| setting.error(problem.to_string()))?;
        Ok(words)
    }

    fn host_key_arguments(&self) -> Result<Vec<String>, UserError> {
        let Some(setting) = self.get(&["ansible_ssh_host_key_checking", "ansible_host_key_checking"])? else {
            return Ok(Vec::new());
        };
        let is_checked =
            template::boolean(&setting.text).ok_or_else(|| setting.expected("a boolean", "true, false"))?;
        Ok(if is_checked { Vec::new() } else { vec!["-o".to_owned(), "StrictHostKeyChecking=no".to_owned()] })
    }

    pub fn data_dir(&self) -> Result<Option<String>, UserError> {
        Ok(self.get(&["hcddl_data"])?.map(|dir| dir.text))
    }

    fn program(&self) -> Result<Option<String>, UserError> {
        match self.get(&["hcddl_program"])? {
            Some(path) if !path.text.starts_with('/') || path.text.contains(char::is_control) => {
                Err(path.expected("the path of a program on the host", "an absolute path"))
            }
            path => Ok(path.map(|path| path.text)),
        }
    }

    fn is_local(&self) -> Result<bool, UserError> {
        let Some(Setting { key, text, place }) = self.get(&["ansible_connection"])? else { return Ok(false) };
        match text.trim_start_matches("ansible.builtin.") {
            "local" => Ok(true),
            "ssh" | "smart" | "openssh" | "paramiko" | "paramiko_ssh" => Ok(false),
            _ => Err(place.error(key, format!("devices cannot be reached by `{text}`"), "ssh, local", "")),
        }
    }

    fn warn_of_unused(&self, warnings: &mut Vec<String>) {
        let name = &self.variables.names[self.host];
        let has = |key: &&str| self.variables.get(self.host, key).is_some();
        if ["ansible_password", "ansible_ssh_pass", "ansible_ssh_password"].iter().any(has) {
            warnings
                .push(format!("the password of `{name}` is not used; SSH needs a key: `ssh-copy-id {name}`"));
        }
        let unused = [
            "ansible_ssh_executable",
            "ansible_private_key",
            "ansible_ssh_private_key",
            "ansible_ssh_timeout",
        ];
        warnings.extend(unused.into_iter().filter(has).map(|key| format!("`{key}` of `{name}` is not used")));
    }
}

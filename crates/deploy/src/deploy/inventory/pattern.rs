//! Ansible's host patterns, as `--limit` takes them.

use super::Inventory;
use hcddl_domain::error::UserError;
use regex::Regex;

/// Commas and colons separate terms, except within brackets.
fn terms(text: &str) -> Vec<&str> {
    let mut depth = 0;
    let ends_term = move |c: char| {
        depth += i32::from("[({".contains(c)) - i32::from("])}".contains(c));
        depth == 0 && ",:\n".contains(c)
    };
    text.split(ends_term).map(str::trim).filter(|term| !term.is_empty()).collect()
}

/// `[2]`, `[-1]`, `[1:3]` or `[1:]` of some hosts. Unlike in Python, a range includes its end.
fn subscript(hosts: &[usize], text: &str) -> Option<Vec<usize>> {
    let (first, last) = match text.split_once(':') {
        Some((first, "")) => (first.parse().ok()?, usize::MAX),
        Some((first, last)) => (first.parse().ok()?, last.parse().ok()?),
        None => {
            let index: isize = text.parse().ok()?;
            let index = usize::try_from(index).ok().or(hosts.len().checked_add_signed(index))?;
            (index, index)
        }
    };
    Some(hosts.iter().copied().take(last.saturating_add(1)).skip(first).collect())
}

pub(super) fn glob(pattern: &str) -> Option<glob::Pattern> {
    // In a path, `**` would stand for folders.
    let mut signs = Vec::from_iter(pattern.chars());
    signs.dedup_by(|a, b| (*a, *b) == ('*', '*'));
    glob::Pattern::new(&String::from_iter(signs)).ok()
}

impl Inventory {
    /// Keeps the hosts that match a plain term and every term with `&`, but no term with `!`.
    pub(super) fn limit(&self, hosts: &mut Vec<usize>, limit: &str) -> Result<(), UserError> {
        let mut text = String::new();
        for term in terms(limit) {
            let read = |path: &str| {
                super::read_text(path.as_ref()).map_err(|problem| {
                    UserError::in_file(path, problem, "--limit @FILE takes a host on each line")
                })
            };
            text += &(term.strip_prefix('@').map_or(Ok(term.to_owned()), read)? + "\n");
        }
        let mut wanted: Option<Vec<usize>> = None;
        for term in terms(&text) {
            let found = self.matches(term.trim_start_matches(['!', '&']))?;
            if term.starts_with(['!', '&']) {
                hosts.retain(|host| found.contains(host) == term.starts_with('&'));
            } else {
                wanted.get_or_insert_default().extend(found);
            }
        }
        hosts.retain(|host| wanted.as_ref().is_none_or(|wanted| wanted.contains(host)));
        Ok(())
    }

    fn matches(&self, pattern: &str) -> Result<Vec<usize>, UserError> {
        let found = match pattern.strip_prefix('~') {
            Some(expression) => {
                let invalid = |_| {
                    UserError::in_file(
                        "--limit",
                        format!("`{expression}` is no regular expression"),
                        "correct it, or leave `~` out",
                    )
                };
                let expression = Regex::new(&format!("^(?:{expression})")).map_err(invalid)?;
                self.named(|name| expression.is_match(name))
            }
            None => self
                .subscripted(pattern)
                .or_else(|| self.in_range(pattern))
                .unwrap_or_else(|| self.like(pattern)),
        };
        if found.is_empty() {
            let names = self
                .hosts
                .iter()
                .map(|host| host.name.as_str())
                .chain(self.groups.keys().map(String::as_str));
            return Err(self.unknown("--limit", "host or group", pattern, names));
        }
        Ok(found)
    }

    fn subscripted(&self, pattern: &str) -> Option<Vec<usize>> {
        let (base, index) = pattern.strip_suffix(']')?.rsplit_once('[')?;
        subscript(&Some(self.like(base)).filter(|hosts| !hosts.is_empty())?, index)
    }

    /// Where there is no group `pi`, `pi[5:7]` can only mean what it means in an inventory.
    fn in_range(&self, pattern: &str) -> Option<Vec<usize>> {
        let names = super::range::hosts(Some(pattern).filter(|pattern| pattern.contains(':'))?).ok()?.0;
        Some(self.named(|name| names.iter().any(|own| own == name)))
    }

    fn like(&self, pattern: &str) -> Vec<usize> {
        glob(pattern).map(|pattern| self.named(|name| pattern.matches(name))).unwrap_or_default()
    }

    /// The members of matching groups and the matching hosts, each once.
    fn named(&self, matches: impl Fn(&str) -> bool) -> Vec<usize> {
        let members = self
            .groups
            .iter()
            .filter(|(name, _)| matches(name))
            .flat_map(|(_, members)| members.iter().copied());
        let mut seen = std::collections::BTreeSet::new();
        members
            .chain((0..self.hosts.len()).filter(|host| matches(&self.hosts[*host].name)))
            .filter(|host| seen.insert(*host))
            .collect()
    }
}

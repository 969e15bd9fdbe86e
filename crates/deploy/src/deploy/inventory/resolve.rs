//! From what is written to hosts with their variables.

use super::address::is_inventory_name;
use super::raw::{Group, Raw, Var};
use super::vars_dirs::Layers;
use hcddl_domain::error::UserError;
use std::collections::{BTreeMap, BTreeSet};

/// Hosts and groups that may be met on the way from every group to what is below it.
const STEPS_MAX: usize = 4_000_000;

/// The hosts of an inventory, their groups, and their variables before evaluation.
#[derive(Debug)]
pub(super) struct Variables {
    pub file: String,
    pub names: Vec<String>,
    pub groups: BTreeMap<String, Vec<usize>>,
    pub warnings: Vec<String>,
    raw: Raw,
    layers: Layers,
    /// The groups of each host, from the highest precedence to the lowest.
    groups_of: Vec<Vec<usize>>,
}

impl Variables {
    /// # Errors
    /// A group contains itself, or a host has an invalid name.
    pub fn new(file: &str, mut raw: Raw, layers: Layers) -> Result<Self, UserError> {
        let all = under_all(&mut raw);
        let depths = depths(&raw, all)?;
        let members = members(file, &raw)?;
        let priorities: Vec<i64> = raw.groups.iter().map(priority).collect::<Result<_, _>>()?;
        // As `ansible.inventory.helpers.sort_groups`.
        let mut order: Vec<usize> = (0..raw.groups.len()).collect();
        order.sort_by_key(|&group| (depths[group], priorities[group], &raw.groups[group].name));
        let mut groups_of = vec![Vec::new(); raw.hosts.len()];
        for &group in order.iter().rev() {
            members[group].iter().for_each(|&host| groups_of[host].push(group));
        }
        let names: Vec<String> = raw.hosts.iter().map(|host| host.name.clone()).collect();
        if let Some(name) = names.iter().find(|name| !is_inventory_name(name)) {
            let message = format!("expected a host name, found `{}`", name.escape_debug());
            let next = "use letters, digits, `.`, `_` and `-`, and do not start with a dash";
            return Err(UserError::in_file(file, message, next));
        }
        let groups = raw.groups.iter().map(|group| group.name.clone()).zip(members).collect();
        let mut warnings = std::mem::take(&mut raw.warnings);
        warnings.extend(misspellings(&raw, &layers));
        Ok(Self { file: file.to_owned(), names, groups, warnings, raw, layers, groups_of })
    }

    /// Looks in `host_vars`, the host's entry, `group_vars` and the groups' entries, in this order.
    pub fn get(&self, host: usize, key: &str) -> Option<&Var> {
        let groups = self.groups_of[host].iter().map(|&group| &self.raw.groups[group]);
        let own = self.layers.hosts.get(&self.names[host]).into_iter().chain([&self.raw.hosts[host].vars]);
        let files = groups.clone().filter_map(|group| self.layers.groups.get(&group.name));
        own.chain(files).chain(groups.map(|group| &group.vars)).find_map(|vars| vars.get(key))
    }
}

/// Warnings about variables that are meant for a connection, but have no effect because of their case.
fn misspellings(raw: &Raw, layers: &Layers) -> BTreeSet<String> {
    let written = raw.hosts.iter().map(|host| &host.vars).chain(raw.groups.iter().map(|group| &group.vars));
    let all = written.chain(layers.hosts.values()).chain(layers.groups.values()).flatten();
    let warning = |(key, var): (&String, &Var)| {
        let lower = key.to_lowercase();
        let is_meant = lower.starts_with("ansible_") || lower.starts_with("hcddl_");
        (is_meant && lower != *key)
            .then(|| var.place.error(key, "has no effect", "", format!("write `{lower}`")).to_string())
    };
    all.filter_map(warning).collect()
}

fn priority(group: &Group) -> Result<i64, UserError> {
    let Some(var) = group.vars.get("ansible_group_priority") else { return Ok(1) };
    var.text().trim().parse().map_err(|_| {
        let message = format!("expected a whole number, found `{}`", var.text());
        var.place.error("ansible_group_priority", message, "such as 10", "")
    })
}

/// Puts `ungrouped` and every group without a parent below `all`, as Ansible does; the index of `all`.
fn under_all(raw: &mut Raw) -> usize {
    let place = super::raw::Place::default();
    let ungrouped = raw.group("ungrouped", &place);
    let all = raw.group("all", &place);
    let mut has_parent = vec![false; raw.groups.len()];
    for group in &raw.groups {
        group.children.iter().for_each(|(child, _)| has_parent[*child] = true);
    }
    let written = std::mem::take(&mut raw.groups[all].children);
    let orphans = (0..raw.groups.len()).filter(|&group| group != all && group != ungrouped);
    let orphans: Vec<usize> = orphans.filter(|&group| !has_parent[group]).collect();
    let mut children = vec![(ungrouped, place.clone())];
    children.extend(written);
    children.extend(orphans.into_iter().map(|group| (group, place.clone())));
    raw.groups[all].children = children;
    let named = raw.groups.iter().filter(|group| !matches!(group.name.as_str(), "all" | "ungrouped"));
    let grouped: BTreeSet<usize> = named.flat_map(|group| group.hosts.iter().copied()).collect();
    raw.groups[ungrouped].hosts.retain(|host| !grouped.contains(host));
    let alone: Vec<usize> = (0..raw.hosts.len()).filter(|host| !grouped.contains(host)).collect();
    raw.join(ungrouped, &alone);
    all
}

/// The longest way from `all` to each group.
fn depths(raw: &Raw, all: usize) -> Result<Vec<usize>, UserError> {
    let mut depths = vec![0; raw.groups.len()];
    let mut parents_left = vec![0_usize; raw.groups.len()];
    let edges = || raw.groups.iter().flat_map(|group| &group.children);
    edges().for_each(|(child, _)| parents_left[*child] += 1);
    let mut ready: Vec<usize> = (0..raw.groups.len()).filter(|&group| parents_left[group] == 0).collect();
    let mut at = 0;
    while let Some(&group) = ready.get(at) {
        at += 1;
        for &(child, _) in &raw.groups[group].children {
            depths[child] = depths[child].max(depths[group] + 1);
            parents_left[child] -= 1;
            if parents_left[child] == 0 {
                ready.push(child);
            }
        }
    }
    depths[all] = 0;
    match parents_left.iter().position(|&parents| parents > 0) {
        None => Ok(depths),
        Some(group) => Err(in_itself(raw, group, &parents_left)),
    }
}

/// The error of a group that contains itself; `group` is one, or is below one.
fn in_itself(raw: &Raw, mut group: usize, parents_left: &[usize]) -> UserError {
    let mut above = vec![None; raw.groups.len()];
    let rest = raw.groups.iter().enumerate().filter(|(parent, _)| parents_left[*parent] > 0);
    for (parent, below) in rest {
        below.children.iter().for_each(|(child, place)| above[*child] = Some((parent, place)));
    }
    // Whoever goes up long enough is within the circle.
    for _ in 0..raw.groups.len() {
        group = above[group].map_or(group, |(parent, _)| parent);
    }
    let message = format!("the group `{}` contains itself", raw.groups[group].name);
    let place = above[group].map(|(_, place)| place.clone()).unwrap_or_default();
    place.error("", message, "", "take it out of its own children")
}

/// For each group its own hosts, then those of its children, then those of theirs; each once.
fn members(file: &str, raw: &Raw) -> Result<Vec<Vec<usize>>, UserError> {
    let mut steps = 0;
    let mut all = Vec::with_capacity(raw.groups.len());
    for group in 0..raw.groups.len() {
        let (mut hosts, mut groups) = (Vec::new(), vec![group]);
        let mut seen: BTreeSet<usize> = BTreeSet::from([group]);
        let mut known: BTreeSet<usize> = BTreeSet::new();
        let mut at = 0;
        while let Some(&now) = groups.get(at) {
            let Group { hosts: own, children, .. } = &raw.groups[now];
            steps += 1 + own.len() + children.len();
            if steps > STEPS_MAX {
                let message = "its groups contain each other too often: hosts and groups, each counted once for every \
                               group above it, are more than ";
                let next = "flatten the groups";
                return Err(UserError::in_file(file, format!("{message}{STEPS_MAX}"), next));
            }
            hosts.extend(own.iter().copied().filter(|host| known.insert(*host)));
            groups.extend(children.iter().map(|(child, _)| *child).filter(|child| seen.insert(*child)));
            at += 1;
        }
        all.push(hosts);
    }
    Ok(all)
}

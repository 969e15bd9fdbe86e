//! A study's settings as methods under conditions.

use crate::figure::Key;
use crate::read::Study;
use crate::read::study::short_names;
use hcddl_sim::study::outline::Outline;

/// The combinations of some of the axes, the first axis slowest.
pub(super) struct Groups {
    pub labels: Vec<String>,
    pub of_setting: Vec<usize>,
}

/// A name speaks for itself, a number or a switch does not.
pub(super) fn is_name(level: &str) -> bool {
    level.starts_with(char::is_alphabetic) && !["true", "false", "none", "null"].contains(&level)
}

impl Groups {
    pub fn by(study: &Study, outline: &Outline, has_axis: impl Fn(&String) -> bool) -> Self {
        let axes = &study.head.axes;
        let names = short_names(axes);
        let own: Vec<usize> = (0..axes.len()).filter(|axis| has_axis(&axes[*axis].name)).collect();
        let label = |axis: usize, level: usize| {
            let level = &axes[axis].levels[level];
            if is_name(level) && outline.compared.contains(&axes[axis].name) {
                level.clone()
            } else {
                format!("{} {level}", names[axis])
            }
        };
        let mut groups = Self { labels: Vec::new(), of_setting: Vec::new() };
        for setting in &study.settings {
            let group =
                own.iter().fold(0, |group, axis| group * axes[*axis].levels.len() + setting.levels[*axis]);
            if group == groups.labels.len() {
                let joint = if own.iter().all(|axis| outline.compared.contains(&axes[*axis].name)) {
                    " + "
                } else {
                    ", "
                };
                groups.labels.push(
                    own.iter()
                        .map(|axis| label(*axis, setting.levels[*axis]))
                        .collect::<Vec<_>>()
                        .join(joint),
                );
            }
            groups.of_setting.push(group);
        }
        groups
    }

    pub fn settings(&self, group: usize) -> impl Iterator<Item = usize> {
        (0..self.of_setting.len()).filter(move |setting| self.of_setting[*setting] == group)
    }
}

pub(super) struct Layout {
    pub methods: Groups,
    pub conditions: Groups,
}

impl Layout {
    pub fn of(study: &Study, outline: &Outline) -> Self {
        Self {
            methods: Groups::by(study, outline, |axis| outline.compared.contains(axis)),
            conditions: Groups::by(study, outline, |axis| !outline.compared.contains(axis)),
        }
    }
}

pub(super) fn keys(labels: &[String]) -> Vec<Key> {
    let named = labels.iter().take(super::COLOURS).enumerate().filter(|(_, label)| !label.is_empty());
    named.map(|(series, label)| Key { series, label: label.clone() }).collect()
}

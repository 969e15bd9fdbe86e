//! Random scenarios and their single changes, drawn from `settings.yml`.

use hcddl::domain::Stream;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Catalogue {
    pub scenarios: u64,
    pub base: String,
    pub retries: Vec<Vec<String>>,
    pub shapes: Vec<Shape>,
    pub groups: BTreeMap<String, BTreeMap<String, Vec<String>>>,
    pub not_drawn: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Shape {
    pub sets: Vec<String>,
    always: Vec<String>,
    tiers: Vec<String>,
    groups: Vec<String>,
    node: Option<String>,
    other: Option<String>,
    drawn: Option<usize>,
    /// What the audit's features call this kind of shape.
    pub tags: Vec<String>,
}

/// A written key, with the values that it could have.
#[derive(Clone)]
pub struct Setting {
    pub key: String,
    templates: Vec<String>,
    template: usize,
    options: u64,
}

/// Settings of a scenario besides those that its shape always writes.
const DRAWN: usize = 5;

/// The seeds in an environment variable such as `100..200`, or else the first `full` in a full sweep and `quick` otherwise.
pub fn seeds(variable: &str, quick: u64, full: u64) -> std::ops::Range<u64> {
    std::env::var(variable).map_or(0..hcddl_domain::sweep::size(quick, full), |range| {
        let (start, end) = range.split_once("..").expect("a range such as 0..100");
        start.parse().unwrap()..end.parse().unwrap()
    })
}

/// Each `<a|b|..>` of the template takes the next digit of `options`, in the base of its number of values.
pub fn choose(template: &str, mut options: u64) -> String {
    let parts = template.split(['<', '>']).map(|part| {
        let values: Vec<&str> = part.split('|').collect();
        let digit = options % values.len() as u64;
        options /= values.len() as u64;
        values[digit as usize]
    });
    parts.collect()
}

#[test]
fn a_template_gives_each_combination_of_its_values() {
    let all: Vec<String> = (0..6).map(|options| choose("<a|b|c>-<x|y>", options)).collect();
    assert_eq!(all, ["a-x", "b-x", "c-x", "a-y", "b-y", "c-y"]);
}

impl Shape {
    pub fn fill(&self, text: &str) -> String {
        text.replace("NODE", self.node.as_deref().unwrap_or("worker1"))
            .replace("OTHER", self.other.as_deref().unwrap_or("global"))
    }

    /// How many of the first drawn settings it cannot do without.
    pub fn required(&self) -> usize {
        self.always.len()
    }

    /// The tier whose clients are workers.
    pub fn lowest_tier(&self) -> Option<&str> {
        self.tiers.last().map(String::as_str)
    }
}

impl Catalogue {
    pub fn draw(&self, shape: &Shape, stream: &mut Stream) -> Vec<Setting> {
        let fill = |text: &String| shape.fill(text);
        let (mut written, mut optional) = (Vec::new(), Vec::new());
        for (group, settings) in &self.groups {
            for (key, templates) in settings {
                let keys: Vec<String> = match key.contains("TIER") {
                    true => shape.tiers.iter().map(|tier| key.replace("TIER", tier)).collect(),
                    false => vec![fill(key)],
                };
                for key in keys {
                    let list = match shape.always.contains(&key) {
                        true => &mut written,
                        false if shape.groups.contains(group) => &mut optional,
                        false => continue,
                    };
                    let (template, options) = (stream.below(templates.len() as u64) as usize, stream.word());
                    list.push(Setting {
                        key,
                        templates: templates.iter().map(fill).collect(),
                        template,
                        options,
                    });
                }
            }
        }
        stream.shuffle(&mut optional);
        written.extend(optional.into_iter().take(shape.drawn.unwrap_or(DRAWN)));
        written
    }
}

impl Setting {
    /// As after `--set`.
    pub fn assignment(&self) -> String {
        format!("{}={}", self.key, choose(&self.templates[self.template], self.options))
    }

    /// A change of each option, and one to another value, each with the path that changes.
    pub fn changes(&self, stream: &mut Stream) -> Vec<(String, Self)> {
        let template = &self.templates[self.template];
        let mut changes = Vec::new();
        for (index, (end, _)) in template.match_indices(": <").enumerate() {
            let option = template[..end].rsplit([' ', '{']).next().unwrap();
            let changed = Self { options: self.options ^ (1 << index), ..self.clone() };
            changes.push((format!("{}.{option}", self.key), changed));
        }
        let count = self.templates.len();
        if count > 1 {
            let template = (self.template + 1 + stream.below(count as u64 - 1) as usize) % count;
            changes.push((self.key.clone(), Self { template, ..self.clone() }));
        }
        changes
    }
}

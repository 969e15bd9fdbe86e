//! Draws the audit's scenarios.

use super::{Case, data, logs};
use crate::settings::catalogue::{Catalogue, Setting, Shape, choose};
use hcddl::domain::Stream;
use serde::Deserialize;
use std::collections::BTreeMap;

/// The share of scenarios with a key from `settings.yml`, which is drawn blindly and may be refused.
const EXPERT_SHARE: f64 = 0.3;

/// `audit.yml` explains the fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Audit {
    pub scenarios: u64,
    pub quick: u64,
    pub minimums: BTreeMap<String, u64>,
    deployed: u64,
    base: String,
    shapes: Vec<Shape>,
    pub features: Vec<Group>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Group {
    chance: f64,
    pub of: BTreeMap<String, Feature>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Feature {
    sets: Vec<String>,
    input: Option<String>,
    weight: Option<usize>,
    #[serde(default)]
    excludes: Vec<String>,
}

impl Feature {
    fn fits(&self, shape: &Shape, drawn: &[&str], is_deployed: bool) -> bool {
        let has = |name: &str| drawn.contains(&name) || shape.tags.iter().any(|tag| tag == name);
        let text = self.sets.concat();
        // Only a simulation injects faults.
        let can_run = !is_deployed || !text.contains("faults");
        can_run
            && (shape.lowest_tier().is_some() || !text.contains("TIER"))
            && !self.excludes.iter().any(|names| {
                names.split(" + ").all(|name| name.strip_prefix("no ").map_or(has(name), |name| !has(name)))
            })
    }
}

impl Audit {
    pub fn draw(&self, catalogue: &Catalogue, seed: u64) -> Case<'_> {
        let mut stream = Stream::new(seed, "audit", 0, 0);
        let shape = &self.shapes[seed as usize % self.shapes.len()];
        let mut sets = vec![format!("seed={seed}")];
        sets.extend(shape.sets.iter().map(|set| choose(set, stream.word())));
        let count = shape.required() + usize::from(stream.uniform() < EXPERT_SHARE);
        // A stream of their own, so that a new key in settings.yml leaves the features as they are.
        let settings = catalogue.draw(shape, &mut Stream::new(seed, "audit", 1, 0));
        sets.extend(settings.iter().take(count).map(Setting::assignment));
        let is_deployed = seed.is_multiple_of(self.deployed);
        let mut features = Vec::new();
        let mut input = "";
        for Group { chance, of } in &self.features {
            let fitting = of.iter().filter(|(_, feature)| feature.fits(shape, &features, is_deployed));
            let weighted: Vec<_> =
                fitting.flat_map(|entry| vec![entry; entry.1.weight.unwrap_or(1)]).collect();
            if stream.uniform() < *chance && !weighted.is_empty() {
                let (name, feature) = weighted[stream.below(weighted.len() as u64) as usize];
                let fill =
                    |set: &String| shape.fill(set).replace("TIER", shape.lowest_tier().unwrap_or_default());
                sets.extend(feature.sets.iter().map(|set| choose(&fill(set), stream.word())));
                features.push(name.as_str());
                input = feature.input.as_deref().unwrap_or(input);
            }
        }
        features.extend(shape.tags.iter().map(String::as_str));
        let is_deployed = is_deployed || std::env::var_os("AUDIT_DEPLOY_ALL").is_some();
        let case = Case { features, input, is_deployed, ..self.case(seed, sets, &mut stream) };
        if input == logs::INPUT {
            logs::write_all(case.folder.path(), &mut stream);
        }
        case
    }

    pub fn case(&self, seed: u64, sets: Vec<String>, stream: &mut Stream) -> Case<'_> {
        let folder = tempfile::tempdir().unwrap();
        data::write_all(folder.path(), stream);
        std::fs::write(folder.path().join("scenario.yml"), &self.base).unwrap();
        Case { seed, sets, features: Vec::new(), input: "", is_deployed: false, folder }
    }
}

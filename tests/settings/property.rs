//! In random valid scenarios, every change of a written key has an effect or is reported.
//!
//! `SETTINGS_SEEDS=1000..2000` runs other scenarios, or repeats one.

use super::catalogue::{Catalogue, Setting, Shape, seeds};
use super::effects::{Change, Judge, Verdict, assert_acceptable, matches, overlaps};
use super::read;
use hcddl::domain::Stream;
use hcddl::node::Reason;
use hcddl::scenario::keys_markdown;
use std::collections::BTreeMap;

fn assignments(shape: &Shape, settings: &[Setting]) -> Vec<String> {
    shape.sets.iter().cloned().chain(settings.iter().map(Setting::assignment)).collect()
}

/// Draws a valid scenario and judges each of its changes.
fn scenario(judge: &Judge, seed: u64) -> Vec<Verdict<'_>> {
    let mut stream = Stream::new(seed, "settings", 0, 0);
    let shape = &judge.catalogue.shapes[seed as usize % judge.catalogue.shapes.len()];
    let valid = (0..200).find_map(|_| {
        let settings = judge.catalogue.draw(shape, &mut stream);
        let run = judge.run(&assignments(shape, &settings)).ok()?;
        (!matches!(run.reason, Reason::Interrupted | Reason::Failed(_))).then_some((settings, run))
    });
    let (settings, before) = valid.unwrap_or_else(|| panic!("seed {seed}: no valid scenario"));
    let mut verdicts = Vec::new();
    for (index, setting) in settings.iter().enumerate() {
        for (path, new) in setting.changes(&mut stream) {
            let mut changed = settings.clone();
            changed[index] = new;
            let change =
                Change { path, before: assignments(shape, &settings), after: assignments(shape, &changed) };
            verdicts.push(judge.judge(&change, &before).map_err(|fault| {
                let new = changed[index].assignment();
                format!("{} {fault}: seed {seed} sets {new} in {}", change.path, change.before.join("; "))
            }));
        }
    }
    verdicts
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_change_has_an_effect_or_is_reported() {
    let judge = Judge::new();
    let count = judge.catalogue.scenarios;
    assert_acceptable(seeds("SETTINGS_SEEDS", count / 10, count).flat_map(|seed| scenario(&judge, seed)));
}

#[test]
fn every_key_is_drawn_or_listed() {
    let catalogue: Catalogue = read("settings.yml");
    let drawn = catalogue.groups.values().flat_map(BTreeMap::keys);
    let drawn: Vec<String> = drawn.map(|key| key.replace("TIER", "NAME").replace("NODE", "NAME")).collect();
    let page = keys_markdown();
    let mut keys: Vec<&str> =
        page.lines().filter_map(|line| line.strip_prefix("| `")?.split('`').next()).collect();
    assert!(keys.len() > 100);
    keys.retain(|key| !drawn.iter().any(|drawn| overlaps(drawn, key)));
    keys.retain(|key| !catalogue.not_drawn.keys().any(|patterns| matches(patterns, key)));
    assert!(keys.is_empty(), "add to settings.yml: {keys:?}");
}

use super::*;
use crate::scenario::{Written, parse, resolve, schema};
use hcddl_domain::error::UserError;
use serde_json::json;

fn read(text: &str, sets: &[&str]) -> Result<Written, UserError> {
    let sets: Vec<String> = sets.iter().map(ToString::to_string).collect();
    parse("s.yml", &format!("topology: flat(7)\nmodel: softmax\n{text}\n"), &sets)
}

fn digest(text: &str, sets: &[&str]) -> String {
    read(text, sets).unwrap().digest()
}

#[test]
fn an_alias_gives_the_digest_of_the_stored_name() {
    for (alias, stored) in [
        ("dataset={name: digits, normalize: none}", "data={name: digits, normalise: none}"),
        ("training.optimizer={learning_rate: 1, momentum: 0}", "training.optimizer={lr: 1, momentum: 0}"),
        ("training.privacy.noise_multiplier=2", "training.privacy.noise=2"),
        ("training.split=vertical", "training.split=columns"),
        ("network.lan.bandwidth=100Mb/s", "network.lan.rate=100mbit"),
        ("network.bandwidths.rows=[[1Gbps]]", "network.rates.rows=[[1gbit]]"),
        (
            "tiers.a.aggregator={name: multi_krum, f: 2, m: 3}",
            "tiers.a.fold={name: krum, liars: 2, chosen: 3}",
        ),
        ("tiers.a.aggregator={name: multi_krum}", "tiers.a.fold={name: krum, chosen: auto}"),
        ("peers.algorithm=robust(multi_krum(2),0.10)", "peers.algorithm=robust(krum(2, auto),0.10)"),
        (
            "traces=[{where: all, link: nic, bandwidth: 'random_walk(1Mbps, 11Mbps)'}]",
            "traces=[{where: all, line: card, rate: 'random_walk(1mbit, 11mbit)'}]",
        ),
    ] {
        assert_eq!(digest("", &[alias]), digest("", &[stored]), "{alias}");
    }
}

#[test]
fn an_override_may_use_another_spelling_than_the_file() {
    let file = |key, option, f| format!("tiers: {{global: {{{key}: {{name: krum, {option}: {f}, m: 2}}}}}}");
    let spellings = [("fold", "liars"), ("aggregator", "f"), ("fold", "num_byzantine")];
    for (key, option) in spellings {
        for set in spellings.map(|(key, option)| format!("tiers.global.{key}.{option}=2")) {
            assert_eq!(digest(&file(key, option, 1), &[&set]), digest(&file("fold", "liars", 2), &[]));
        }
    }
}

#[test]
fn errors_use_the_line_and_spelling_that_were_written() {
    for (text, sets, expected) in [
        (
            "training:\n  batch_size: 1\n  batch: 2",
            &[][..],
            "s.yml:5: training.batch: `batch_size` and `batch`",
        ),
        ("training:\n  batch_size: 0", &[], "s.yml:4: training.batch_size: "),
        ("training: {batch: 1}", &["training.batch_size=x"], "=x: training.batch_size: "),
        ("training: {batch_size: 1}", &["training.batch=x"], "=x: training.batch: "),
        ("tiers:\n global:\n  aggregator:\n   name: krum\n   m: 0", &[], ":7: tiers.global.aggregator.m: "),
        ("", &["tiers.global.fold={name: median, f: 1}"], "`f`"),
        ("", &["tiers.global.agregator=mean"], "did you mean `aggregator`?"),
        ("", &["tiers.global.aggregator=multikrum"], "did you mean `multi_krum`?"),
        ("batch: 8", &[], "did you mean `training.batch_size`"),
    ] {
        let error =
            read(text, sets).and_then(|written| resolve(&written, &Registry::default())).err().unwrap();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
fn names_that_users_chose_are_kept() {
    let text = "tiers: {aggregator: {policy: {name: mine, learning_rate: 1}}}";
    let file = read(text, &["tiers.aggregator.strategy.lr=2"]).unwrap().file;
    assert_eq!(json!(file.tiers["aggregator"].policy), json!({"name": "mine", "learning_rate": 1, "lr": 2}));
}

#[test]
fn a_registered_component_wins_over_an_alias() {
    let mut registry = Registry::default();
    let trimmed_mean = *registry.folds.get("trimmed_mean").unwrap();
    registry.folds.add(Row { name: "multi_krum", ..trimmed_mean });
    for own in [json!({"name": "multi_krum", "trim": 0.2}), json!("bucketing(2, multi_krum(0.3))")] {
        let mut written = read("", &[&format!("tiers.global.aggregator={own}")]).unwrap();
        assert!(resolve(&written, &Registry::default()).is_err());
        resolve(&written, &registry).unwrap();
        written.keep_custom_names(&registry);
        assert_eq!(json!(written.file.tiers["global"].fold), own);
    }
}

/// A key that is missing from the table would leave the aliases below it untranslated.
#[test]
fn the_table_agrees_with_the_schema() {
    let schema = schema(&Registry::default());
    let mut maps = vec![(ROOT, &schema)];
    for (name, definition) in schema["$defs"].as_object().unwrap() {
        match name.strip_prefix("choice-of-") {
            Some(kind) => {
                maps.extend(definition["anyOf"].as_array().unwrap().iter().map(|form| (kind, form)))
            }
            None => maps.push((name, definition)),
        }
    }
    for key in KEYS {
        let has = |map: &Value| map["properties"].get(key.names.standard).is_some();
        assert!(maps.iter().any(|(scope, map)| *scope == key.scope && has(map)), "{key:?}");
    }
    let renamed = KEYS.iter().filter(|key| key.names.aliases().next().is_some()).map(|key| key.scope);
    let scopes: Vec<&str> = renamed.chain(COMPONENTS.iter().map(|(kind, _)| *kind)).collect();
    for (scope, map) in maps {
        for (name, property) in map["properties"].as_object().into_iter().flatten() {
            let (names, shape) =
                Shape::Section(KEYS.iter().find(|key| key.scope == scope).map_or("", |key| key.scope))
                    .child(name);
            let text = property.to_string().replace("choice-of-", "");
            let leads_to_aliases = scopes.iter().any(|inner| text.contains(&format!("$defs/{inner}\"")));
            assert!(!leads_to_aliases || shape != Shape::Plain, "{scope}.{name}");
            // The schema cannot require a key that has several spellings.
            let is_required = map["required"].as_array().is_some_and(|all| all.contains(&json!(name)));
            assert!(
                !is_required || names.is_none_or(|names| names.aliases().next().is_none()),
                "{scope}.{name}"
            );
        }
    }
}

#[test]
fn bits_and_bytes_are_never_confused() {
    let bytes = |unit: &str| format!("8{unit}").parse::<hcddl_domain::units::Rate>().ok().map(|rate| rate.0);
    assert_eq!(["Mbps", "Mb/s", " Mbit/s"].map(bytes), [Some(1e6); 3]);
    assert_eq!(["MBps", "MB/s"].map(bytes), [Some(8e6); 2]);
    assert_eq!(["MBPS", "mb/s"].map(bytes), [None; 2]);
}

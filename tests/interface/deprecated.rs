//! The deprecated functions of release ee39709 that are wrappers, not re-exports.

#![allow(deprecated)]

use crate::common::{direct, inline};
use hcddl::domain::table::Choice;
use hcddl::learn::model::Init;
use hcddl::net::latency::{latency, latency_from_value};
use hcddl::scenario::compat::is_older_config;
use hcddl::sim::guide::Guide;
use hcddl::sim::lead::{Led, lead};
use hcddl::sim::outcome::Silent;
use serde_json::json;
use std::sync::Arc;

#[test]
fn components_are_built_without_a_registry() {
    let named = latency(&Choice::from_value(&json!("constant(5ms)")).unwrap()).unwrap();
    assert_eq!(format!("{named:?}"), format!("{:?}", latency_from_value(&json!("5ms")).unwrap()));
    assert!(hcddl::device::device(&Choice::named("pi-4b")).is_ok());
    assert!(hcddl::device::device(&Choice::named("abacus")).is_err());
    let link = hcddl::net::profile::table().names()[0];
    assert!(hcddl::net::profile::link_profile(&Choice::named(link)).is_ok());
    assert_eq!(Init::from_value(&json!({"normal": 0.5})).unwrap(), Init::Normal(0.5));
}

#[test]
fn only_the_original_format_is_an_older_config() {
    assert!(is_older_config(&json!({"arch": "simple"})));
    assert!(!is_older_config(&json!({"arch": "simple", "topology": "flat(2)"})));
    assert!(!is_older_config(&json!({"problem_configs": {}})));
}

#[test]
fn a_sheet_becomes_csv_text() {
    assert_eq!(hcddl::report::sheet::Sheet::new("run").float("loss", [0.5]).to_csv(), "loss\n0.5\n");
}

#[test]
fn an_empty_guide_trains_the_same_model() {
    let case = inline("{topology: flat(2), model: softmax, training: {rounds: 3}}");
    let led = lead(
        &case.plan,
        &case.registry,
        &case.learner,
        &direct(),
        &mut Silent,
        Arc::default(),
        Guide::default(),
    );
    let (Led::Ended(result), _) = led.unwrap() else { panic!("the run stopped early") };
    assert_eq!(result.summary.weight_digest, case.run().summary.weight_digest);
}

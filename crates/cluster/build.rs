//! Turns the table of built-in devices into constants (`src/device/shipped.rs`): to parse it took half of a small scenario's check.

use serde_json::Value;
use std::path::Path;

const TABLE: &str = "src/device/efficiency.json";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed={TABLE}");
    let table: Value = serde_json::from_slice(&std::fs::read(TABLE)?)?;
    // Numbers and lists of them are written in Rust as in JSON.
    let kinds = table["kinds"].as_object().into_iter().flatten().map(|(kind, grid)| {
        let name: String = kind.split('_').map(|word| word[..1].to_uppercase() + &word[1..]).collect();
        let axes = each(&grid["axes"], |axis| format!("&{axis},"));
        format!("(Kind::{name}, &[{axes}], &{}),", grid["efficiency"])
    });
    let kinds: String = kinds.collect();
    let reach = each(&table["reach"], |point| format!("({}, {}),", point[0], point[1]));
    let (cache, context) = (&table["cache"], &table["context"]);
    let code =
        format!("Constants {{ kinds: &[{kinds}], reach: &[{reach}], cache: {cache}, context: {context} }}");
    Ok(std::fs::write(Path::new(&std::env::var("OUT_DIR")?).join("efficiency.rs"), code)?)
}

fn each(list: &Value, write: impl Fn(&Value) -> String) -> String {
    list.as_array().into_iter().flatten().map(write).collect()
}

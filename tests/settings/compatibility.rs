//! Generates `docs/compatibility.md` by checking the declarations of every built-in component against each feature.

use super::{plan, read};
use hcddl::registry::Registry;
use hcddl::scenario::aliases::{ComponentAliases, stored_path};
use serde::Deserialize;

const MARKER: &str =
    "<!-- Generated from here on: UPDATE_DOCS=1 cargo test --test all settings::compatibility -->\n";

/// A table of `tables.yml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Table {
    title: String,
    kind: String,
    key: String,
    /// A component is checked in the first of these scenarios that accepts it.
    bases: Vec<String>,
    columns: Vec<(String, String)>,
}

/// `yes`, or `no` with the number of the unmet need, which is added to `needs`.
fn cell(sets: &str, [key, column]: [&str; 2], registry: &Registry, needs: &mut Vec<String>) -> String {
    let Err(error) = plan(sets, registry) else { return "yes".to_owned() };
    let declared = error.message.split_once(" needs ").and_then(|(_, rest)| rest.split_once(", but "));
    let need = match declared.filter(|_| error.next_step == "change one of the two settings") {
        Some((need, _)) => {
            let label = error.message.split(" needs ").next().unwrap();
            let needer = match label.strip_prefix('`').and_then(|rest| rest.split([':', '`']).next()) {
                Some(path) if stored_path(path) == stored_path(key) => "The component of this row".to_owned(),
                Some(path) => format!("`{path}`"),
                None => format!("The setting \"{column}\""),
            };
            format!("{needer} needs {need}. Allowed: {}.", error.allowed)
        }
        None => format!("With the options of `hcddl list`, {}. Allowed: {}.", error.message, error.allowed),
    };
    if !needs.contains(&need) {
        needs.push(need.clone());
    }
    format!("no ({})", needs.iter().position(|other| *other == need).unwrap() + 1)
}

fn render(table: &Table, registry: &Registry, needs: &mut Vec<String>) -> String {
    let components = registry.outlines().into_iter().find(|all| all.list == table.kind).unwrap();
    // Components with the same cells share a line.
    let mut lines: Vec<(Vec<String>, Vec<String>)> = Vec::new();
    for row in components.rows() {
        let mut bases = table.bases.iter().map(|base| format!("{base}; {}={}", table.key, row.example));
        let base = bases.find(|base| plan(base, registry).is_ok()).expect(row.name);
        let cells: Vec<String> = table
            .columns
            .iter()
            .map(|(head, sets)| cell(&format!("{base}; {sets}"), [&table.key, head], registry, needs))
            .collect();
        let name = format!("`{}`", ComponentAliases::of(&components, row).standard(row.name));
        match lines.iter_mut().find(|(_, other)| *other == cells) {
            Some((names, _)) => names.push(name),
            None => lines.push((vec![name], cells)),
        }
    }
    let heads: Vec<&str> = table.columns.iter().map(|(head, _)| head.as_str()).collect();
    let mut text = format!(
        "\n## {}\n\n| Name | {} |\n|---|{}\n",
        table.title,
        heads.join(" | "),
        "---|".repeat(heads.len())
    );
    for (names, cells) in lines {
        text += &format!("| {} | {} |\n", names.join(", "), cells.join(" | "));
    }
    text
}

#[test]
fn the_manual_shows_what_is_declared() {
    let path = crate::common::file("docs/compatibility.md");
    let stored = std::fs::read_to_string(&path).unwrap();
    let mut page = stored.split_once(MARKER).expect("the marker").0.to_owned() + MARKER;
    let (registry, mut needs) = (Registry::default(), Vec::new());
    for table in read::<Vec<Table>>("tables.yml") {
        page += &render(&table, &registry, &mut needs);
    }
    page += "\n## Reasons\n\n";
    for (index, need) in needs.iter().enumerate() {
        page += &format!("{}. {need}\n", index + 1);
    }
    if std::env::var_os("UPDATE_DOCS").is_some() {
        std::fs::write(&path, &page).unwrap();
    }
    assert!(
        std::fs::read_to_string(&path).unwrap() == page,
        "docs/compatibility.md is out of date: {MARKER}"
    );
}

//! `hcddl list [KIND|NAME]`

use super::{Ending, Usage, output};
use clap::Args;
use hcddl_domain::option_names;
use hcddl_domain::table::nearest;
use hcddl_domain::{Row, Table};
use hcddl_learn::environment::ENVIRONMENT_OPTIONS;
use hcddl_learn::split::{DATA_OPTIONS, PARTITION_OPTIONS};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::aliases::{ComponentAliases, standard_kind};
use hcddl_plan::scenario::schema::keys::{self, Key};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Kind of component, such as policies, aggregators or datasets, or a component to explain, such as fedprox [default: all]
    #[arg(value_name = "KIND|NAME")]
    table: Option<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub fn execute(args: &ListArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let all = registry.outlines();
    let chosen: Vec<&Table<()>> = match &args.table {
        None => all.iter().collect(),
        Some(name) => match (find(&all, name), named(&all, name)) {
            (Err(_), rows) if !rows.is_empty() => {
                let json = || {
                    format!(
                        "{:#}\n",
                        rows.iter().map(|(table, row)| row_json(table, row)).collect::<serde_json::Value>()
                    )
                };
                output::result(&if args.json {
                    json()
                } else {
                    rows.iter().map(|(table, row)| explain(table, row)).collect::<Vec<_>>().join("\n")
                })?;
                return Ok(Ending::Done);
            }
            (table, _) => vec![table?],
        },
    };
    output::result(&if args.json { as_json(&chosen) } else { as_text(&chosen) })?;
    Ok(Ending::Done)
}

/// The table of this name, in the singular or the plural.
fn find<'a>(all: &'a [Table<()>], name: &str) -> Result<&'a Table<()>, Usage> {
    let matches = |kind: &str| {
        kind == name
            || kind.strip_suffix('s') == Some(name)
            || kind.strip_suffix("ies").is_some_and(|stem| name == format!("{stem}y"))
    };
    all.iter().find(|table| matches(table.list) || matches(standard_kind(table.list))).ok_or_else(|| {
        let names: Vec<&str> = all.iter().map(|table| standard_kind(table.list)).collect();
        let hint = nearest(name, names.iter().copied().chain(all.iter().flat_map(Table::names)))
            .map_or(String::new(), |near| format!("; did you mean `{near}`?"));
        Usage(format!(
            "unknown kind of component `{name}`; allowed: {}, or a component's name{hint}",
            names.join(", ")
        ))
    })
}

/// The components of this name in any spelling. Several kinds may have one, as with `adam`.
fn named<'a>(all: &'a [Table<()>], name: &str) -> Vec<(&'a Table<()>, &'a Row<()>)> {
    let rows = all.iter().flat_map(|table| table.rows().iter().map(move |row| (table, row)));
    rows.filter(|(table, row)| {
        let aliases = ComponentAliases::of(table, row);
        aliases.standard(row.name) == aliases.standard(name)
    })
    .collect()
}

/// A component's own options and those of its kind, under their standard names.
fn details(table: &Table<()>, row: &Row<()>) -> [Vec<Key>; 2] {
    let aliases = ComponentAliases::of(table, row);
    [Some(row.options), table.common].map(|options| {
        options
            .into_iter()
            .flat_map(keys::of_options)
            .map(|key| Key { path: aliases.standard(&key.path), ..key })
            .collect()
    })
}

fn explain(table: &Table<()>, row: &Row<()>) -> String {
    let aliases = ComponentAliases::of(table, row);
    let (name, example) = (aliases.standard(row.name), aliases.standard(row.example));
    let mut text = format!("{name} ({}): {}\n\nExample: {example}\n", standard_kind(table.list), row.summary);
    if !row.positional.is_empty() {
        let _ = writeln!(text, "Short form: {name}({})", aliases.standard(&row.positional.join(", ")));
    }
    for Key { path, kind, default, meaning } in details(table, row).concat() {
        let default = if default.starts_with('`') { format!("default {default}") } else { default };
        let head: Vec<String> = [path, kind, default].into_iter().filter(|part| !part.is_empty()).collect();
        let _ = writeln!(text, "\n  {}\n      {meaning}", head.join(", "));
    }
    text
}

fn as_text(tables: &[&Table<()>]) -> String {
    let mut text = String::new();
    for (i, table) in tables.iter().enumerate() {
        let _ = writeln!(text, "{}{}", if i == 0 { "" } else { "\n" }, standard_kind(table.list));
        text.push_str(&components(table));
        let common = match table.list {
            "data" => DATA_OPTIONS,
            "partitions" => PARTITION_OPTIONS,
            "environments" => ENVIRONMENT_OPTIONS,
            _ => continue,
        };
        let _ = writeln!(text, "  common options: {common}");
    }
    text
}

/// The components of one kind under their standard names, followed by the aliases.
fn components(table: &Table<()>) -> String {
    let rows: Vec<_> = table.rows().iter().map(|row| (row, ComponentAliases::of(table, row))).collect();
    let width = rows.iter().map(|(row, aliases)| aliases.standard(row.name).len()).max().unwrap_or(0);
    let mut text = String::new();
    for (row, aliases) in &rows {
        let (name, example) = (aliases.standard(row.name), aliases.standard(row.example));
        let _ = writeln!(text, "  {name:width$}  {}\n  {:width$}  {example}", row.summary, "");
        let mut others = option_names(row.options);
        others.retain(|option| !row.example.contains(&format!("{option}:")));
        if !others.is_empty() {
            let _ = writeln!(text, "  {:width$}  more options: {}", "", aliases.standard(&others.join(", ")));
        }
    }
    let pairs: BTreeSet<_> = rows.iter().flat_map(|(_, aliases)| aliases.pairs()).collect();
    if !pairs.is_empty() {
        let pairs: Vec<String> = pairs.iter().map(|(alias, name)| format!("{alias} for {name}")).collect();
        let _ = writeln!(text, "  aliases: {}", pairs.join(", "));
    }
    text
}

fn row_json(table: &Table<()>, row: &Row<()>) -> serde_json::Value {
    let [own, common] = details(table, row);
    let Row { name, summary, example, .. } = row;
    let (options, aliases) = (option_names(row.options), ComponentAliases::of(table, row));
    let standard = json!({
        "kind": standard_kind(table.list),
        "name": aliases.standard(name),
        "example": aliases.standard(example),
        "options": options.iter().map(|option| aliases.standard(option)).collect::<Vec<_>>(),
    });
    json!({
        "name": name, "summary": summary, "example": example, "options": options,
        "details": own, "common_details": common, "standard": standard, "aliases": aliases.pairs().collect::<BTreeMap<_, _>>(),
    })
}

/// Scripts read this, so names keep their stored spelling, with the standard one beside it.
fn as_json(tables: &[&Table<()>]) -> String {
    let tables: serde_json::Map<String, serde_json::Value> = tables
        .iter()
        .map(|table| {
            let rows = table.rows().iter().map(|row| row_json(table, row));
            (table.list.to_owned(), rows.collect())
        })
        .collect();
    format!("{:#}\n", serde_json::Value::Object(tables))
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::{NoOptions, Pluggable, options};

    struct Policies;
    struct Models;

    impl Pluggable for Policies {
        type Build = ();
        const KIND: &'static str = "policy";
        const LIST: &'static str = "policies";
    }

    impl Pluggable for Models {
        type Build = ();
        const KIND: &'static str = "model";
        const LIST: &'static str = "models";
    }

    fn two() -> [Table<()>; 2] {
        let row = |name, summary, example| {
            let options = options::<NoOptions>;
            Row { name, summary, example, positional: &[], options, build: () }
        };
        let models = vec![row("softmax", "One layer", "softmax"), row("mlp", "Two", "mlp(8)")];
        [Table::new::<Policies>(vec![row("sync", "Rounds", "{name: sync}")]), Table::new::<Models>(models)]
    }

    #[test]
    fn a_table_is_found_in_singular_and_plural() {
        let all = two();
        for name in ["policies", "policy"] {
            assert_eq!(find(&all, name).unwrap().list, "policies");
        }
        assert_eq!(find(&all, "model").unwrap().list, "models");
        let error = find(&all, "modles").err().unwrap().to_string();
        assert_eq!(
            error,
            "unknown kind of component `modles`; allowed: policies, models, or a component's name; did you mean `models`?"
        );
    }

    #[test]
    fn the_whole_text() {
        let all = two();
        let text = as_text(&all.iter().collect::<Vec<_>>());
        let lines = [
            "policies",
            "  sync  Rounds",
            "        {name: sync}",
            "",
            "models",
            "  softmax  One layer",
            "           softmax",
            "  mlp      Two",
            "           mlp(8)",
            "",
        ];
        assert_eq!(text, lines.join("\n"));
    }
}

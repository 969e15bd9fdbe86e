//! `hcddl list [KIND]`

use super::{Ending, Usage, output};
use clap::Args;
use hcddl_domain::option_names;
use hcddl_domain::table::nearest;
use hcddl_domain::{Row, Table};
use hcddl_learn::environment::ENVIRONMENT_OPTIONS;
use hcddl_learn::split::{DATA_OPTIONS, PARTITION_OPTIONS};
use hcddl_plan::registry::Registry;
use hcddl_plan::scenario::aliases::{ComponentAliases, standard_kind};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

#[derive(Debug, Args)]
pub struct ListArgs {
    /// Kind of component, such as policies, aggregators or datasets [default: all]
    #[arg(value_name = "KIND")]
    table: Option<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub fn execute(args: &ListArgs, registry: &Registry) -> anyhow::Result<Ending> {
    let all = registry.outlines();
    let chosen: Vec<&Table<()>> = match &args.table {
        None => all.iter().collect(),
        Some(name) => vec![find(&all, name)?],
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
        let hint = nearest(name, names.iter().copied())
            .map_or(String::new(), |near| format!("; did you mean `{near}`?"));
        Usage(format!("unknown kind of component `{name}`; allowed: {}{hint}", names.join(", ")))
    })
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

/// Scripts read this, so names keep their stored spelling, with the standard one beside it.
fn as_json(tables: &[&Table<()>]) -> String {
    let tables: serde_json::Map<String, serde_json::Value> = tables
        .iter()
        .map(|table| {
            let rows = table.rows().iter().map(|row| {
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
                    "standard": standard, "aliases": aliases.pairs().collect::<BTreeMap<_, _>>(),
                })
            });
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
            "unknown kind of component `modles`; allowed: policies, models; did you mean `models`?"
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

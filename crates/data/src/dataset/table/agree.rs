//! Derives one schema from the summaries of one or more tables.

use super::error::{Result, TableError, listed, quoted};
use super::explain::{self, Decision};
use super::merged::{Merged, Site};
use super::options::{ColumnSettings, Scalar, TableOptions, texts};
use super::schema::{Kind, TableSchema, Target};
use super::summary::{Content, Summary};
use super::vocabulary::Lookup;
use crate::dataset::DataSet;
use serde::{Deserialize, Serialize};

/// A schema, and how it was reached.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Agreement {
    /// The preprocessing that every site applies.
    pub schema: TableSchema,
    /// What became of each file and column.
    pub decisions: Vec<Decision>,
    /// The decisions that the user should check.
    pub warnings: Vec<String>,
}

/// What the scenario says about a column.
#[derive(Clone)]
enum Role {
    Feature(Option<ColumnSettings>),
    Output,
    Unused(&'static str),
}

/// Merges the summaries of named sites by column name, in the order given. A schema in `options` needs no summary.
///
/// # Errors
/// [`TableError`] with the site, file and column that do not match.
pub fn agree(sites: &[(&str, &Summary)], options: &TableOptions) -> Result<Agreement> {
    let columns = |summary: &Summary| Lookup::new(summary.columns.iter().map(|column| &column.name));
    let sites: Vec<Site<'_>> =
        sites.iter().map(|&(name, summary)| Site { name, summary, columns: columns(summary) }).collect();
    let mut schema = options.schema.clone().unwrap_or_default();
    (schema.reading, schema.classes) = (options.reading(), options.listed_classes());
    schema.reading.unnamed_columns =
        sites.first().filter(|site| !site.summary.has_names).map(|site| site.summary.columns.len());
    let file = |site: &Site<'_>| Decision {
        subject: format!("file {site}"),
        text: site.summary.description.clone(),
    };
    let mut agreement =
        Agreement { schema, decisions: sites.iter().map(file).collect(), warnings: Vec::new() };
    match options.schema {
        Some(_) => agreement.complete(options)?,
        None => agreement.derive(&sites, options)?,
    }
    agreement.schema.validate(if options.schema.is_some() { "schema" } else { "" })?;
    Ok(agreement)
}

/// The role of each column, and the positions of the outputs.
fn roles(columns: &[Merged<'_>], options: &TableOptions) -> Result<(Vec<Role>, Vec<usize>)> {
    let names: Vec<String> = columns.iter().map(|column| column.name.to_owned()).collect();
    let (lookup, mut roles) = (Lookup::new(&names), vec![Role::Feature(None); names.len()]);
    let mut assign = |key: &str, name: &str, role: Role| {
        let unknown = || {
            TableError::new(
                key,
                format!("there is no column {}", quoted(name)),
                format!("choose from {}", listed(&names, 40)),
            )
        };
        let at = lookup.column(name).ok_or_else(unknown)?;
        match std::mem::replace(&mut roles[at], role) {
            Role::Feature(None) => Ok(at),
            _ => {
                let hint = "name it in only one of `label`, `target`, `owner`, `group`, `skip` and `columns`";
                Err(TableError::new(key, format!("the column {} is named twice", quoted(name)), hint))
            }
        }
    };
    let outputs =
        options.outputs().iter().map(|name| assign("", name, Role::Output)).collect::<Result<_>>()?;
    if let Some(owner) = &options.owner {
        assign("owner", &owner.text(), Role::Unused("the owner of each row"))?;
    }
    let owner = options.owner.as_ref().map(Scalar::text);
    if let Some(group) =
        options.group.as_ref().map(Scalar::text).filter(|group| Some(group) != owner.as_ref())
    {
        assign("group", &group, Role::Unused("the group of each row"))?;
    }
    for name in texts(options.skip.as_ref()) {
        assign("skip", &name, Role::Unused("left out: listed under `skip`"))?;
    }
    for (name, column) in &options.columns {
        assign("columns", name, Role::Feature(Some(column.settings())))?;
    }
    Ok((roles, outputs))
}

impl Agreement {
    /// A dataset with this schema and no samples, for processes that hold none.
    #[must_use]
    pub fn empty_set(&self) -> DataSet {
        DataSet { notes: self.warnings.clone(), ..self.schema.empty_set() }
            .with_table(self.schema.clone(), self.decisions.clone())
    }

    /// Fills in what a written schema leaves to the other options.
    fn complete(&mut self, options: &TableOptions) -> Result<()> {
        let schema = &mut self.schema;
        if schema.outputs().next().is_none() {
            schema.label = options.label.as_ref().map(Scalar::text);
            schema.targets = texts(options.target.as_ref())
                .into_iter()
                .map(|name| Target { name, mean: 0.0, std: 1.0 })
                .collect();
        }
        if !schema.outputs().eq(&options.outputs()) {
            return Err(TableError::new(
                "schema",
                "the schema has other outputs than `label` or `target`",
                "use the same columns in both",
            ));
        }
        let skipped = texts(options.skip.as_ref());
        for feature in &mut schema.features {
            if skipped.contains(&feature.name) {
                return Err(TableError::new(
                    "skip",
                    format!("the schema uses the column {}", quoted(&feature.name)),
                    "remove it from one of them",
                ));
            }
            feature.day_first =
                feature.day_first.or(options.day_first.filter(|_| feature.kind == Kind::Date));
            self.decisions.push(Decision::column(&feature.name, explain::feature(feature, 0)));
        }
        self.decisions.extend(schema.targets.iter().map(explain::target));
        self.decisions.push(Decision {
            subject: "other columns".to_owned(),
            text: "left out: not in `schema`".to_owned(),
        });
        Ok(())
    }

    fn derive(&mut self, sites: &[Site<'_>], options: &TableOptions) -> Result<()> {
        let columns = Merged::all(sites);
        let (roles, outputs) = roles(&columns, options)?;
        let min_count = sites.iter().map(|site| site.summary.min_count).max().unwrap_or(1);
        for at in outputs {
            columns[at].require_everywhere()?;
            match options.label {
                Some(_) => self.add_label(&columns[at], min_count)?,
                None => self.add_target(&columns[at], options),
            }
        }
        for (column, role) in columns.iter().zip(roles) {
            let text = match role {
                Role::Output => continue,
                Role::Unused(text) => text.to_owned(),
                Role::Feature(settings) => self.add_feature(column, settings.as_ref(), options, min_count)?,
            };
            self.decisions.push(Decision::column(column.name, text));
        }
        if min_count > 1 {
            let text = format!(
                "categories, classes and means of fewer than {min_count} rows of a file (`min_count`)"
            );
            self.decisions.push(Decision { subject: "withheld".to_owned(), text });
        }
        if self.schema.features.is_empty() {
            let message =
                "no column is left as a feature: all are skipped, constant, identifiers or free text";
            return Err(TableError::new("", message, "keep a column by setting its type under `columns`"));
        }
        Ok(())
    }

    fn add_label(&mut self, column: &Merged<'_>, min_count: u64) -> Result<()> {
        let (levels, name) = (column.levels(), quoted(column.name));
        let mut merged = String::new();
        if self.schema.classes.is_empty() {
            if levels.len() < 2 {
                let rows = if min_count > 1 {
                    format!(" with {min_count} or more rows at a site")
                } else {
                    String::new()
                };
                let message = format!("the column {name} has fewer than two classes{rows}");
                return Err(TableError::new("label", message, "name another column, or list the `classes`"));
            }
            self.schema.classes = levels.iter().map(|level| level.spellings[0].clone()).collect();
            let single: Vec<&String> =
                levels.iter().filter(|level| level.rows == 1).map(|level| &level.spellings[0]).collect();
            if !single.is_empty() {
                self.warnings.push(format!("classes of {name} have only one training row: {}; correct typing errors with `relabel`, or use `target` for regression", listed(&single, 5)));
            }
            let respelled = levels.iter().filter(|level| level.spellings.len() > 1);
            merged.extend(respelled.map(|level| format!("; {} count as one", listed(&level.spellings, 4))));
        }
        self.schema.label = Some(column.name.to_owned());
        self.decisions.push(Decision::column(
            column.name,
            format!("the label, {} classes{merged}", self.schema.classes.len()),
        ));
        Ok(())
    }

    fn add_target(&mut self, column: &Merged<'_>, options: &TableOptions) {
        let moments = column.moments();
        let (mean, std) =
            if options.standardise == Some(false) { (0.0, 1.0) } else { (moments.mean, moments.scale()) };
        let target = Target { name: column.name.to_owned(), mean, std };
        self.decisions.push(explain::target(&target));
        self.schema.targets.push(target);
    }

    /// Returns the decision in words.
    fn add_feature(
        &mut self,
        column: &Merged<'_>,
        settings: Option<&ColumnSettings>,
        options: &TableOptions,
        min_count: u64,
    ) -> Result<String> {
        let name = quoted(column.name);
        let reason = match column.content()? {
            Content::Values(kind) if settings.is_some() || !column.is_constant(kind) => {
                column.require_everywhere()?;
                let feature = column.feature(kind, settings, options, &mut self.warnings);
                let text = explain::feature(&feature, column.missing());
                self.schema.features.push(feature);
                return Ok(text);
            }
            _ if settings.is_some() => {
                return Err(TableError::new(
                    "columns",
                    format!("the type of the column {name} cannot be inferred"),
                    "set its `type`",
                ));
            }
            Content::Empty => return Ok("left out: it is empty".to_owned()),
            Content::Values(_) if min_count <= 1 => return Ok("left out: it is constant".to_owned()),
            Content::Values(_) => "it is constant, or its values are too rare to reveal",
            Content::Identifier => "it looks like an identifier or free text",
            Content::Mixed => "it mixes numbers or dates with text",
        };
        self.warnings.push(format!("the column {name} is left out: {reason}; `skip` confirms that, and a type under `columns` keeps it"));
        Ok(format!("left out: {reason}"))
    }
}

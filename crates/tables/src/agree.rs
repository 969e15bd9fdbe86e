//! Derives one schema from the summaries of one or more tables.

mod classes;
mod disagreement;
pub(crate) mod explain;
mod inherited;
pub(crate) mod merged;

use super::cell::names::is_birth_name;
use super::cell::vocabulary::Lookup;
use super::error::{Result, TableError, listed, quoted};
use super::options::{ColumnSettings, Scalar, TableOptions, texts};
use super::schema::encoding::Encoding;
use super::schema::{Feature, Kind, TableSchema, Target};
use super::survey::summary::{Content, Summary};
use crate::agree::classes::Classes;
use crate::agree::inherited::Inherited;
use crate::log::agree::AgreeOnLog;
use explain::Decision;
pub use hcddl_data::dataset::table::Agreement;
use hcddl_domain::behaviour::Legacy;
use merged::{Merged, Site};

/// What the scenario says about a column.
#[derive(Clone)]
enum Role {
    Feature(Option<ColumnSettings>),
    Output,
    Time,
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
    let columns = Merged::all(&sites, !options.needs.behaviour.has(Legacy::InexactCells));
    match options.schema {
        Some(_) => agreement.complete(options)?,
        None => agreement.derive(&sites, &columns, options)?,
    }
    if !options.needs.behaviour.has(Legacy::InexactCells) && !options.isolates_rows {
        agreement.schema.record_notations(&columns);
        let mut layouts = sites.iter().map(|site| match &site.summary.log {
            Some(log) => log.columns.clone(),
            None => site.summary.columns.iter().map(|column| column.name.clone()).collect(),
        });
        agreement.schema.reading.columns =
            layouts.next().filter(|first| layouts.all(|other| other == *first)).unwrap_or_default();
        agreement.schema.reading.columns.retain(|name| Some(name) != options.roles.site_column.as_ref());
    }
    if agreement.schema.site_feature().is_some_and(|feature| feature.categories.len() < sites.len()) {
        let text = "some sites have no level of their own under `dataset.site_column`: their folders have the same name, or too few rows";
        agreement.warnings.push(text.to_owned());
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
    if let Some(owner) = options.roles.owner.as_ref().filter(|_| !options.reads_owner()) {
        assign("owner", &owner.text(), Role::Unused("the owner of each row"))?;
    }
    let owner = options.roles.owner.as_ref().map(Scalar::text);
    let skipped = texts(options.roles.skip.as_ref());
    if let Some(group) = options
        .roles
        .group
        .as_ref()
        .map(Scalar::text)
        .filter(|group| Some(group) != owner.as_ref() && !skipped.contains(group))
    {
        assign("group", &group, Role::Unused("the group of each row"))?;
    }
    for name in skipped {
        assign("skip", &name, Role::Unused("left out: listed under `skip`"))?;
    }
    for (name, column) in &options.agree.columns {
        assign("columns", name, Role::Feature(Some(column.settings())))?;
    }
    let implied = [
        (texts(options.roles.time.as_ref()), Role::Time),
        (texts(options.log.forecast.as_ref()), Role::Feature(Some(ColumnSettings::default()))),
        (
            options.roles.label.iter().map(Scalar::text).collect(),
            Role::Unused("the known anomalies, for evaluation only"),
        ),
    ];
    for (names, role) in implied {
        for at in names.iter().filter_map(|name| lookup.column(name)) {
            if matches!(roles[at], Role::Feature(None)) {
                roles[at] = role.clone();
            }
        }
    }
    Ok((roles, outputs))
}

/// Lets a model read new files as its training files were written.
trait RecordNotations {
    fn record_notations(&mut self, columns: &[Merged<'_>]);
}

impl RecordNotations for TableSchema {
    fn record_notations(&mut self, columns: &[Merged<'_>]) {
        let lookup = Lookup::new(&columns.iter().map(|column| column.name.to_owned()).collect::<Vec<_>>());
        let find = |name: &str| Some(&columns[lookup.find(name)?]);
        for feature in self.features.iter_mut().filter(|feature| feature.kind == Kind::Date) {
            let Some(column) = find(&feature.name) else { continue };
            feature.day_first = feature.day_first.or(column.shared(|column| column.day_first));
            if let Some(zone) = column.parts.iter().find_map(|(_, column)| column.zone) {
                self.reading.zones.entry(feature.name.clone()).or_insert(zone);
            }
        }
        let numeric =
            self.features.iter().filter(|feature| feature.kind == Kind::Numeric).map(|feature| &feature.name);
        for name in numeric.chain(self.targets.iter().map(|target| &target.name)) {
            self.reading.decimals.extend(
                find(name).and_then(|column| Some((name.clone(), column.shared(|column| column.decimal)?))),
            );
        }
    }
}

/// The steps from the summaries to a schema.
trait Agree {
    /// Fills in what a written schema leaves to the other options.
    fn complete(&mut self, options: &TableOptions) -> Result<()>;

    fn derive(&mut self, sites: &[Site<'_>], columns: &[Merged<'_>], options: &TableOptions) -> Result<()>;

    /// Other rows, or another seed, draw test rows that the initial model may have been trained on.
    fn record_split(&mut self, sites: &[Site<'_>], options: &TableOptions);

    fn add_label(&mut self, column: &Merged<'_>, options: &TableOptions, min_count: u64) -> Result<()>;

    fn add_target(&mut self, column: &Merged<'_>, options: &TableOptions);

    /// Returns the decision in words.
    fn keep(
        &mut self,
        column: &Merged<'_>,
        options: &TableOptions,
        encoded: (Feature, Encoding),
    ) -> Result<String>;

    /// Likewise.
    fn add_feature(
        &mut self,
        column: &Merged<'_>,
        settings: Option<&ColumnSettings>,
        options: &TableOptions,
        min_count: u64,
    ) -> Result<String>;
}

impl Agree for Agreement {
    fn complete(&mut self, options: &TableOptions) -> Result<()> {
        let schema = &mut self.schema;
        if schema.outputs().next().is_none() {
            schema.label = options.roles.label.as_ref().map(Scalar::text);
            schema.targets = texts(options.roles.target.as_ref())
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
        let skipped = texts(options.roles.skip.as_ref());
        for feature in &mut schema.features {
            if skipped.contains(&feature.name) {
                return Err(TableError::new(
                    "skip",
                    format!("the schema uses the column {}", quoted(&feature.name)),
                    "remove it from one of them",
                ));
            }
            feature.day_first =
                feature.day_first.or(options.read.day_first.filter(|_| feature.kind == Kind::Date));
        }
        let explained = |feature: &Feature| {
            Decision::column(&feature.name, explain::feature(feature, schema.encoding(feature), 0))
        };
        self.decisions.extend(schema.features.iter().map(explained));
        for (key, _) in [("bins", options.agree.bins), ("words", options.agree.words)]
            .iter()
            .filter(|(_, count)| count.is_some())
        {
            self.warnings.push(format!(
                "`dataset.{key}` has no effect on a written schema; write them under `schema.encodings`"
            ));
        }
        schema.arrange_classes(options, &[])?;
        self.decisions.extend(schema.targets.iter().map(explain::target));
        self.decisions.push(Decision {
            subject: "other columns".to_owned(),
            text: "left out: not in `schema`".to_owned(),
        });
        Ok(())
    }

    fn derive(&mut self, sites: &[Site<'_>], columns: &[Merged<'_>], options: &TableOptions) -> Result<()> {
        let (roles, outputs) = roles(columns, options)?;
        self.record_split(sites, options);
        let min_count = sites.iter().map(|site| site.summary.min_count).max().unwrap_or(1);
        for at in outputs {
            columns[at].require_everywhere()?;
            match options.roles.label {
                Some(_) => self.add_label(&columns[at], options, min_count)?,
                None => self.add_target(&columns[at], options),
            }
        }
        for (column, role) in columns.iter().zip(roles) {
            let text = match role {
                Role::Output => continue,
                Role::Time if column.content()? == Content::Values(Kind::Date) => {
                    self.add_feature(column, None, options, min_count)?
                }
                Role::Time => "the time of each row".to_owned(),
                Role::Unused(text) => text.to_owned(),
                Role::Feature(settings) => self.add_feature(column, settings.as_ref(), options, min_count)?,
            };
            self.decisions.push(Decision::column(column.name, text));
        }
        if min_count > 1 {
            let text = format!(
                "categories, classes and means of fewer than {min_count} {} of a file (`min_count`)",
                options.counted()
            );
            self.decisions.push(Decision { subject: "withheld".to_owned(), text });
        }
        if self.schema.features.is_empty() && options.counts_people() {
            let message =
                format!("no column is left as a feature: none differs among {min_count} groups of one file");
            return Err(TableError::new(
                "min_count",
                message,
                "lower `min_count`, remove `group`, or write the `schema`",
            ));
        }
        if self.schema.features.is_empty() {
            let message =
                "no column is left as a feature: all are skipped, constant, identifiers or free text";
            return Err(TableError::new("", message, "keep a column by setting its type under `columns`"));
        }
        self.add_windows(sites, options)
    }

    fn record_split(&mut self, sites: &[Site<'_>], options: &TableOptions) {
        let counts = |site: &Site<'_>| {
            let means: Vec<f32> =
                site.summary.columns.iter().map(|column| column.moments.mean as f32).collect();
            format!("{} {means:?}", site.summary.train_rows)
        };
        let drawn: String = sites.iter().filter(|site| site.summary.is_split_at_random).map(counts).collect();
        let split = (!drawn.is_empty()).then(|| hcddl_domain::digest::of_bytes(drawn.as_bytes()).to_string());
        if split.is_some() && options.needs.inherited.is_some() && split != self.schema.reading.random_split {
            let text = "the test rows are drawn anew, so the score is too high if the initial model was trained on some of them; \
                        a `test` file, `time` or `group` keeps them apart";
            self.warnings.push(text.to_owned());
        }
        self.schema.reading.random_split = split;
    }

    fn add_label(&mut self, column: &Merged<'_>, options: &TableOptions, min_count: u64) -> Result<()> {
        let (levels, name) = (column.levels(), quoted(column.name));
        let mut merged = String::new();
        if self.schema.classes.is_empty() {
            self.schema.classes =
                options.needs.classes(levels.iter().map(|level| level.spellings[0].clone()).collect());
            self.warnings
                .extend(column.other_spellings("if sites name one class differently, map it with `relabel`"));
            if self.schema.classes.len() < 2 {
                let rows = if min_count > 1 {
                    format!(" with {min_count} or more {} at a site (`min_count`)", options.counted())
                } else {
                    String::new()
                };
                let message = format!("the column {name} has fewer than two classes{rows}");
                return Err(TableError::new("label", message, "name another column, or list the `classes`"));
            }
            let single: Vec<&String> =
                levels.iter().filter(|level| level.rows == 1).map(|level| &level.spellings[0]).collect();
            if !single.is_empty() {
                self.warnings.push(format!("classes of {name} have only one training row: {}; correct typing errors with `relabel`, or use `target` for regression", listed(&single, 5)));
            }
            let respelled = levels.iter().filter(|level| level.spellings.len() > 1);
            merged.extend(respelled.map(|level| format!("; {} count as one", listed(&level.spellings, 4))));
        }
        self.schema.arrange_classes(options, &levels)?;
        self.schema.label = Some(column.name.to_owned());
        self.decisions.push(Decision::column(
            column.name,
            format!("the label, {} classes{merged}", self.schema.classes.len()),
        ));
        Ok(())
    }

    fn add_target(&mut self, column: &Merged<'_>, options: &TableOptions) {
        let moments = column.moments();
        let (mean, std) = if options.agree.standardise == Some(false) {
            (0.0, 1.0)
        } else {
            (moments.mean, moments.scale())
        };
        let known = options
            .needs
            .inherited
            .iter()
            .flat_map(|schema| &schema.targets)
            .find(|target| target.name == column.name);
        let target = known.cloned().unwrap_or(Target { name: column.name.to_owned(), mean, std });
        self.warnings.extend(column.other_units());
        self.decisions.push(explain::target(&target));
        self.schema.targets.push(target);
    }

    fn keep(
        &mut self,
        column: &Merged<'_>,
        options: &TableOptions,
        (feature, encoding): (Feature, Encoding),
    ) -> Result<String> {
        column.require_everywhere()?;
        self.warnings.extend(
            column.other_units().filter(|_| feature.kind == Kind::Numeric && !options.scales_sites()),
        );
        if feature.kind == Kind::Categorical && column.parts.iter().any(|(_, own)| own.levels.len() > 1) {
            self.warnings
                .extend(column.other_spellings(
                    "if sites code one category differently, write it alike in their files",
                ));
        }
        if options.is_log() {
            return Ok(self.add_channel(feature, options));
        }
        if encoding.trend == Some(false) && is_birth_name(column.name) {
            self.warnings.push(format!("{} tells the model no age, because dates give only cycles; set `trend: true` for it under `columns`", quoted(column.name)));
        }
        let text = explain::feature(&feature, &encoding, column.missing());
        self.schema.push(feature, encoding);
        Ok(text)
    }

    fn add_feature(
        &mut self,
        column: &Merged<'_>,
        settings: Option<&ColumnSettings>,
        options: &TableOptions,
        min_count: u64,
    ) -> Result<String> {
        let name = quoted(column.name);
        if let Some(inherited) = options.needs.feature(column, settings) {
            if settings.is_some_and(|settings| settings.contradict(&inherited.0, &inherited.1)) {
                let message =
                    format!("the model that training starts from reads the column {name} otherwise");
                return Err(TableError::new(
                    "columns",
                    message,
                    "remove the column's settings, or start from a new model",
                ));
            }
            return self.keep(column, options, inherited);
        }
        let content = column.content()?;
        let is_text = matches!(content, Content::Identifier | Content::Mixed) && column.is_prose();
        if let Some(words) =
            settings.and_then(|settings| settings.words).or(options.agree.words.filter(|_| is_text))
        {
            let mut encoding = Encoding::default();
            encoding.words = words;
            return self.keep(
                column,
                options,
                (Feature::new(column.name.to_owned(), Kind::Categorical), encoding),
            );
        }
        if content == Content::Identifier && !is_text && !options.needs.behaviour.has(Legacy::InexactCells) {
            self.schema.reading.identifiers.push(column.name.to_owned());
        }
        let reason = match content {
            Content::Values(kind) if settings.is_some() || !column.is_constant(kind, options.is_log()) => {
                let derived = column.feature(kind, settings, options, &mut self.warnings);
                return self.keep(column, options, derived);
            }
            _ if settings.is_some() => {
                return Err(TableError::new(
                    "columns",
                    format!("the type of the column {name} cannot be inferred"),
                    "set its `type`",
                ));
            }
            Content::Empty => return Ok("left out: it is empty".to_owned()),
            Content::Values(_) if min_count <= 1 && !options.log.anomalies => {
                return Ok("left out: it is constant".to_owned());
            }
            Content::Values(_) => "it is constant, or its values are too rare to reveal",
            Content::Identifier => "it looks like an identifier or free text",
            Content::Mixed => "it mixes numbers or dates with text",
        };
        self.warnings.push(format!("the column {name} is left out: {reason}; `skip` confirms that, and a type under `columns` keeps it"));
        Ok(format!("left out: {reason}"))
    }
}

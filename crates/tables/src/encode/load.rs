//! The second pass over a table: writes each row straight into the matrix of its split.

use super::value::assumed_decimal;
use super::{Encoder, Quoting, scaled};
use crate::cell::vocabulary::{Counter, Lookup};
use crate::error::{Result, TableError, Tally, listed, quoted};
use crate::schema::TableSchema;
use crate::survey::outputs::Outputs;
use crate::survey::{Part, Split, TableData};
use hcddl_data::dataset::account::{Account, Reason, Unit};
use hcddl_data::dataset::{DataSet, Owners, Samples};
use hcddl_data::disclosure::Gate;
use hcddl_data::memory;

#[derive(Default)]
struct Rows {
    features: Vec<f32>,
    classes: Vec<u16>,
    targets: Vec<f32>,
    owners: Vec<u32>,
    units: Vec<u64>,
    times: Vec<f64>,
}

impl Rows {
    fn into_samples(self, schema: &TableSchema, owners: &Counter, is_public: bool) -> Samples {
        let mut samples = schema.samples(self.features, self.classes, self.targets).with_keys(self.units);
        samples.units.iter_mut().for_each(|units| units.are_public = is_public);
        samples.times = self.times;
        if self.owners.is_empty() {
            samples
        } else {
            samples.owned_by(Owners { of: self.owners, names: owners.names() })
        }
    }
}

struct Loader<'a> {
    schema: &'a TableSchema,
    quoting: Quoting,
    train: Rows,
    test: Rows,
    owners: Counter,
    account: Account,
}

impl TableData {
    /// Encodes the training and test rows. The dataset's notes quote no cell.
    ///
    /// # Errors
    /// [`TableError`] if a file does not match the schema or does not fit in memory.
    pub fn load(&self, schema: &TableSchema) -> Result<DataSet> {
        self.load_through(schema, &Gate::default())
    }

    pub(crate) fn load_through(&self, schema: &TableSchema, gate: &Gate) -> Result<DataSet> {
        self.load_quoting(
            schema,
            if gate.min_count() > 1 { Quoting::BelowFloor } else { Quoting::Nothing },
            gate,
        )
    }

    pub(crate) fn load_quoting(
        &self,
        schema: &TableSchema,
        quoting: Quoting,
        gate: &Gate,
    ) -> Result<DataSet> {
        schema.validate("schema")?;
        if schema.label.is_some() != (self.options.roles.label.is_some() && !self.options.log.anomalies)
            || schema.windowing.is_some() != self.options.is_log()
            || schema.outputs().count() != self.parts[0].outputs.len()
        {
            return Err(TableError::new(
                "schema",
                "the schema has other outputs than `label` or `target`",
                "use the same columns in both",
            ));
        }
        let data = match schema.windowing() {
            Some(how) => self.load_windows(schema, how, quoting, gate)?,
            None => self.load_rows(schema, quoting, gate)?,
        };
        Ok(data.with_table(schema.clone(), Vec::new()).with_snapshots(vec![self.snapshot()]))
    }

    fn load_rows(&self, schema: &TableSchema, quoting: Quoting, gate: &Gate) -> Result<DataSet> {
        let (train, test, width) = (self.rows(Split::Train), self.rows(Split::Test), schema.width() as u64);
        let what = format!(
            "the {} rows of {} with {width} inputs each",
            train + test,
            quoted(&self.parts[0].file.name())
        );
        memory::ensure((train + test).saturating_mul(4 * width), &what)?;
        let reserve = |rows: u64| {
            memory::with_room(rows * width, &what).map(|features| Rows { features, ..Rows::default() })
        };
        let mut loader = Loader {
            schema,
            quoting,
            train: reserve(train)?,
            test: reserve(test)?,
            owners: Counter::default(),
            account: self.account(schema),
        };
        let mut notes = self.parts.iter().map(|part| loader.read(part)).collect::<Result<Vec<_>>>()?.concat();
        notes.extend(self.doubts(schema, gate));
        let [train, test] = [loader.train, loader.test]
            .map(|rows| rows.into_samples(schema, &loader.owners, !self.options.isolates_rows));
        loader.account.count(Unit::Rows, 0, (train.len() + test.len()) as u64);
        Ok(DataSet { notes, names: schema.names(), ..DataSet::new(schema.shape(), train, test) }
            .with_account(Some(loader.account)))
    }
}

impl Loader<'_> {
    /// Returns the file's warnings.
    fn read(&mut self, part: &Part) -> Result<Vec<String>> {
        let (schema, file) = (self.schema, &part.file);
        let changed =
            || TableError::file(&file.path, "changed while it was read", "try again with a copy of it");
        let mut outputs = Outputs::new(file, part.outputs.clone(), &schema.reading, &schema.classes);
        let (mut encoder, classes) = (Encoder::new(schema, file)?, Lookup::new(&schema.classes));
        let (mut splits, mut respelled, mut buffer) = (part.splits.iter(), Tally::default(), String::new());
        let (mut units, mut times) = (part.units.iter(), part.times.iter());
        let irregular = file.rows(|record| {
            let Some(split) = *splits.next().ok_or_else(changed)? else { return Ok(()) };
            let to = if split == Split::Train { &mut self.train } else { &mut self.test };
            to.units.extend(units.next());
            to.times.extend(times.next());
            encoder.push(record, &mut to.features);
            if schema.label.is_some() {
                let label = outputs.label(record).ok_or_else(changed)?;
                let class = classes
                    .find(label)
                    .ok_or_else(|| unknown_label(part, schema, split, record.row).quoting(quoted(label)))?;
                if schema.classes[class] != label {
                    respelled.add(record.row, label);
                }
                to.classes.push(class as u16);
            }
            for (number, target) in schema.targets.iter().enumerate() {
                to.targets.push(scaled(
                    outputs.target(record, number)?.ok_or_else(changed)?,
                    target.mean,
                    target.std,
                ));
            }
            to.owners.extend(part.owner.map(|at| self.owners.add(record.cell(at).key(&mut buffer)) as u32));
            Ok(())
        })?;
        if splits.next().is_some() {
            return Err(changed());
        }
        file.enter_lines(&mut self.account, &irregular);
        file.leave_out(&mut self.account, &part.unlabelled, Reason::known("without a label or target"));
        file.leave_out(&mut self.account, &part.untimed, Reason::known("without a time"));
        let unlabelled = part
            .unlabelled
            .rows()
            .map(|rows| format!("rows without a value in {} are left out ({rows})", part.output_name()));
        let respelled = self.quoting.place(&respelled).map(|place| {
            format!("labels that differ from a class only in spelling count as that class ({place}); `relabel` confirms that, and `classes` keeps them apart")
        });
        let decimals = outputs
            .notations
            .iter()
            .zip(&schema.targets)
            .filter_map(|(notation, target)| assumed_decimal(*notation, &target.name));
        let untimed = part.untimed.rows().map(|rows| format!("lines without a time are skipped ({rows})"));
        let own = unlabelled
            .into_iter()
            .chain(untimed)
            .chain(respelled)
            .chain(decimals)
            .map(|text| file.about(&text));
        Ok(file.warnings(&irregular).into_iter().chain(own).chain(encoder.finish(self.quoting)?).collect())
    }
}

pub(crate) fn unknown_label(part: &Part, schema: &TableSchema, split: Split, row: u64) -> TableError {
    let why = match split {
        Split::Train => "is not listed, or has fewer than `min_count` rows or groups",
        Split::Test => "is in the test rows, but not among the training classes",
    };
    let message = format!("has a label in row {row}, column {}, that {why}", part.output_name());
    let hint = format!(
        "list it under `classes` with {}, map it with `relabel`, or drop its rows with `missing`",
        listed(&schema.classes, 10)
    );
    TableError::file(&part.file.path, message, hint)
}

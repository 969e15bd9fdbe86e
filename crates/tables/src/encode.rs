//! Turns rows into a model's inputs. Training and prediction share this code.

mod account;
pub(crate) mod apply;
pub(crate) mod load;
mod value;
pub(crate) mod words;

use super::cell::suffix::Suffix;
use super::cell::vocabulary::{Lookup, is_digits};
use super::cell::{Cell, Missing, Record};
use super::error::{Result, Tally, quoted};
use super::log::Layout;
use super::read::file::TableFile;
use super::schema::encoding::Encoding;
pub(super) use super::schema::scaled;
use super::schema::{Feature, Kind, TableSchema};
use hcddl_domain::math;
use value::ValueReader;

/// A scaled value beyond this is far from the training rows.
const FAR: f64 = 10.0;

/// Whether warnings may quote cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quoting {
    Cells,
    Nothing,
    /// Not even the rows of rare categories, whose number is below a floor.
    BelowFloor,
}

impl Quoting {
    /// The rows of a tally in words, if there are any.
    pub fn place(self, tally: &Tally) -> Option<String> {
        let rows = tally.rows()?;
        Some(if self == Self::Cells { format!("{} in {rows}", quoted(&tally.example)) } else { rows })
    }
}

pub(crate) struct Encoder<'a> {
    file: &'a TableFile,
    columns: Vec<Column<'a>>,
    missing: Missing,
    buffer: Vec<f32>,
}

struct Column<'a> {
    feature: &'a Feature,
    encoding: &'a Encoding,
    at: usize,
    reader: ValueReader<'a>,
    categories: Lookup,
    ramps: Vec<[f64; 3]>,
    usual: [f64; 2],
    buffer: String,
    unknown: Tally,
    /// The rows that name no site, if this is the site column. Training had none to learn from.
    without_site: Option<Tally>,
    /// The input of each category that a row does not name.
    absent: f32,
    padded: Tally,
    far: Tally,
    /// The rows in which a counter reads 0; `None` for another column.
    dropouts: Option<Tally>,
    suffix: Suffix,
}

/// The values that draw no warning in prediction.
fn usual(feature: &Feature, encoding: &Encoding) -> [f64; 2] {
    let Feature { mean, std, .. } = *feature;
    match encoding.bins[..] {
        [low, .., high] => [low - 2.0 * (high - low), high + 2.0 * (high - low)],
        _ if (mean, std) == (0.0, 1.0) || encoding.trend == Some(false) => [f64::MIN, f64::MAX],
        _ if encoding.is_binary == Some(true) => [-2.0, 3.0],
        _ => [mean - FAR * std, mean + FAR * std],
    }
}

impl<'a> Encoder<'a> {
    pub fn new(schema: &'a TableSchema, file: &'a TableFile) -> Result<Self> {
        let column = |feature: &'a Feature| {
            let (at, encoding) = (file.require(&feature.name)?, schema.encoding(feature));
            let is_counter = schema.reading.counters.contains(&feature.name);
            let is_site = schema.reading.site_column.as_ref() == Some(&feature.name);
            Ok(Column {
                feature,
                encoding,
                at,
                reader: ValueReader::new(schema, feature, file, at),
                categories: Lookup::new(&feature.categories),
                ramps: encoding.ramps().collect(),
                // Unusual values are what a detector is for.
                usual: if is_counter || schema.windowing().is_some_and(|how| how.layout == Layout::Summary) {
                    [f64::MIN, f64::MAX]
                } else {
                    usual(feature, encoding)
                },
                buffer: String::new(),
                unknown: Tally::default(),
                without_site: is_site.then(Tally::default),
                absent: if is_site && file.lacks_site { 1.0 / feature.categories.len() as f32 } else { 0.0 },
                padded: Tally::default(),
                far: Tally::default(),
                dropouts: is_counter.then(Tally::default),
                suffix: Suffix::default(),
            })
        };
        let columns = schema.features.iter().map(column).collect::<Result<_>>()?;
        Ok(Self { file, columns, missing: Missing::new(&schema.reading.missing), buffer: Vec::new() })
    }

    /// Appends the inputs of a row.
    pub fn push(&mut self, record: &Record, to: &mut Vec<f32>) {
        for column in &mut self.columns {
            let cell = record.cell(column.at);
            match (column.feature.kind, column.encoding.words) {
                (Kind::Categorical, 0) => _ = column.push_category(cell, record.row, &self.missing, to),
                (Kind::Categorical, inputs) => words::push(&cell.to_string(), inputs, to),
                _ => _ = column.push_value(cell, record.row, &self.missing, to),
            }
        }
    }

    /// The channels of a log's row, and which of them it has a reading for.
    pub fn read(&mut self, record: &Record, values: &mut [f32], are_present: &mut [bool]) {
        self.buffer.clear();
        for column in &mut self.columns {
            let (cell, start) = (record.cell(column.at), self.buffer.len());
            let is_category =
                matches!(cell, Cell::Text(text) if column.feature.categories.iter().any(|own| own == text));
            let cell = if is_category || self.file.is_lossy { cell } else { column.suffix.strip(cell) };
            let is_present = match column.feature.kind {
                Kind::Categorical => column.push_category(cell, record.row, &self.missing, &mut self.buffer),
                _ => column.push_value(cell, record.row, &self.missing, &mut self.buffer),
            };
            are_present[start..self.buffer.len()].fill(is_present);
        }
        values.copy_from_slice(&self.buffer);
    }

    /// Refuses the rows so far if the file and the model disagree on what one of them means.
    pub fn check(&self) -> Result<()> {
        self.columns.iter().try_for_each(|column| column.reader.check())
    }

    /// Warns about the cells that could not be read, and refuses a column that mostly consists of them.
    pub fn finish(&self, quoting: Quoting) -> Result<Vec<String>> {
        self.check()?;
        let mut warnings = Vec::new();
        for Column { feature, encoding, reader, unknown, without_site, padded, far, dropouts, .. } in
            &self.columns
        {
            let name = quoted(&feature.name);
            warnings.extend(quoting.place(unknown).map(|place| {
                let place =
                    if quoting == Quoting::BelowFloor { String::new() } else { format!(" ({place})") };
                format!("the column {name} has rare or unknown categories{place}; they set no input")
            }));
            warnings.extend(without_site.as_ref().and_then(Tally::rows).map(|rows| {
                if self.file.lacks_site {
                    let level = if encoding.embedded { "no site's own level" } else { "the mean level of all sites" };
                    let sites = crate::error::listed(&feature.categories, 40);
                    return format!("the rows name no site, so they get {level}; add a column {name}, or --site with one of {sites}");
                }
                format!(
                    "the column {name} names no site in {rows}; fill it in, or distrust these predictions"
                )
            }));
            warnings.extend(dropouts.as_ref().and_then(Tally::rows).map(|rows| {
                format!("the column {name} is a running total, so its zeros count as missing ({rows}); `counters: []` keeps them")
            }));
            warnings.extend(quoting.place(padded).map(|place| {
                format!("the column {name} has codes that differ from a category in leading zeros ({place}); they count as that category")
            }));
            warnings.extend(quoting.place(far).filter(|_| self.file.is_input).map(|place| {
                format!("the column {name} has values far outside those of training ({place}); check their unit, and distrust these predictions")
            }));
            if feature.kind != Kind::Categorical {
                warnings.extend(reader.finish(quoting).map_err(|error| self.file.located(error))?);
            }
        }
        Ok(warnings.iter().map(|text| self.file.about(text)).collect())
    }
}

impl Column<'_> {
    /// Returns whether the cell has a value.
    fn push_category(&mut self, cell: Cell<'_>, row: u64, missing: &Missing, to: &mut Vec<f32>) -> bool {
        let (key, categories) = (cell.key(&mut self.buffer), &self.feature.categories);
        let is_missing = missing.has_key(key) && !categories.iter().any(|category| category == key);
        let category = if is_missing { None } else { self.categories.find(key) };
        match category {
            None if !is_missing => self.unknown.add(row, key),
            None => self.without_site.iter_mut().for_each(|tally| tally.add(row, key)),
            Some(at) if categories[at].len() != key.len() && is_digits(key) && is_digits(&categories[at]) => {
                self.padded.add(row, key)
            }
            _ => {}
        }
        if self.encoding.embedded {
            to.push(category.map_or(0.0, |at| (at + 1) as f32));
        } else {
            let start = to.len();
            to.resize(start + categories.len(), self.absent);
            category.into_iter().for_each(|at| to[start + at] = 1.0);
        }
        to.extend(self.feature.indicator.then_some(f32::from(is_missing)));
        !is_missing
    }

    #[inline]
    fn push_value(&mut self, cell: Cell<'_>, row: u64, missing: &Missing, to: &mut Vec<f32>) -> bool {
        let Feature { mean, std, fill, indicator, ref periods, .. } = *self.feature;
        let mut read = self.reader.read(cell, row, missing);
        if let Some(dropouts) = &mut self.dropouts
            && read.take_if(|value| *value == 0.0).is_some()
        {
            dropouts.add(row, "");
        }
        if read.is_some_and(|value| value < self.usual[0] || value > self.usual[1]) {
            self.far.add(row, cell);
        }
        let value = read.or(fill).unwrap_or(mean);
        let score = if self.encoding.trend == Some(false) { 0.0 } else { scaled(value, mean, std) };
        to.push(self.encoding.clip.map_or(score, |clip| {
            // D. Holzmüller, L. Grinsztajn, I. Steinwart: Better by default (RealMLP), 2024.
            let relative = f64::from(score) / clip;
            (f64::from(score) / (1.0 + relative * relative).sqrt()) as f32
        }));
        for period in periods {
            let angle = std::f64::consts::TAU * value / period;
            to.extend([math::sin(angle) as f32, math::cos(angle) as f32]);
        }
        if indicator {
            to.push(f32::from(read.is_none()));
        }
        // Y. Gorishniy, I. Rubachev, A. Babenko: On embeddings for numerical features in tabular deep learning, 2022.
        for [low, width, centre] in &self.ramps {
            to.push((Encoding::BIN_SCALE * (((value - low) / width).clamp(0.0, 1.0) - centre)) as f32);
        }
        read.is_some()
    }
}

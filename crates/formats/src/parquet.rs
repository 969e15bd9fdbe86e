//! Parquet, in batches of each column. The library's row interface would allocate a name for every cell.

use hcddl_tables::formats::{
    Cell, DAY_SECONDS, Record, Result, Source, TableError, Visit, VisitObject, listed,
};
use parquet::basic::{ConvertedType, LogicalType, TimeUnit};
use parquet::column::reader::{ColumnReader, ColumnReaderImpl};
use parquet::data_type::DataType;
use parquet::errors::ParquetError;
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::record::{Field, Row};
use parquet::schema::types::ColumnDescriptor;
use serde_json::{Map, Value};
use std::fs::File;
use std::path::{Path, PathBuf};

const BATCH_ROWS: usize = 1024;

#[derive(Debug)]
pub(super) struct Parquet {
    path: PathBuf,
    columns: Vec<Column>,
    /// Columns of lists and maps.
    repeated: Vec<String>,
}

#[derive(Debug)]
struct Column {
    at: usize,
    name: String,
    meaning: Meaning,
    is_utc: bool,
    keeps_digits: bool,
    /// The definition level of a cell that is not null.
    present: i16,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Meaning {
    Plain,
    Unsigned,
    Half,
    /// An integer to divide by this.
    Scaled(f64),
    /// A date with so many ticks a day.
    Date(f64),
}

impl Meaning {
    fn of(column: &ColumnDescriptor) -> Self {
        let ticks = |unit: &TimeUnit| match unit {
            TimeUnit::MILLIS => DAY_SECONDS * 1e3,
            TimeUnit::MICROS => DAY_SECONDS * 1e6,
            TimeUnit::NANOS => DAY_SECONDS * 1e9,
        };
        match (column.logical_type_ref(), column.converted_type()) {
            (Some(LogicalType::Timestamp(time)), _) => Self::Date(ticks(&time.unit)),
            (Some(LogicalType::Time(time)), _) => Self::Scaled(ticks(&time.unit)),
            (Some(LogicalType::Float16), _) => Self::Half,
            (_, ConvertedType::TIMESTAMP_MILLIS) => Self::Date(ticks(&TimeUnit::MILLIS)),
            (_, ConvertedType::TIMESTAMP_MICROS) => Self::Date(ticks(&TimeUnit::MICROS)),
            (_, ConvertedType::DATE) => Self::Date(1.0),
            (_, ConvertedType::DECIMAL) => {
                Self::Scaled(hcddl_domain::math::pow(10.0, column.type_scale().into()))
            }
            (_, ConvertedType::UINT_32 | ConvertedType::UINT_64) => Self::Unsigned,
            _ => Self::Plain,
        }
    }

    fn integer(self, signed: i64, unsigned: u64) -> Cell<'static> {
        match self {
            Self::Unsigned => Cell::Number(unsigned as f64),
            Self::Scaled(divisor) => Cell::Number(signed as f64 / divisor),
            Self::Date(ticks) => Cell::Date(signed as f64 / ticks),
            Self::Plain | Self::Half => Cell::Number(signed as f64),
        }
    }

    fn bytes(self, bytes: &[u8]) -> Cell<'_> {
        match (self, bytes) {
            (Self::Half, [low, high]) => Cell::Number(half::f16::from_le_bytes([*low, *high]).to_f64()),
            (Self::Scaled(divisor), [first, rest @ ..]) => {
                let value =
                    rest.iter().fold(f64::from(*first as i8), |value, byte| value * 256.0 + f64::from(*byte));
                Cell::Number(value / divisor)
            }
            _ => std::str::from_utf8(bytes).map_or(Cell::Empty, Cell::Text),
        }
    }
}

impl Column {
    /// Replaces `to` by the column's next cells.
    fn read(&self, reader: &mut ColumnReader, to: &mut Record) -> Result<(), ParquetError> {
        let meaning = self.meaning;
        match reader {
            ColumnReader::BoolColumnReader(reader) => self.batch(reader, to, |v| Cell::of_bool(*v)),
            ColumnReader::Int32ColumnReader(reader) => {
                self.batch(reader, to, |v| meaning.integer((*v).into(), (*v as u32).into()))
            }
            ColumnReader::Int64ColumnReader(reader)
                if self.keeps_digits && matches!(meaning, Meaning::Plain | Meaning::Unsigned) =>
            {
                self.each(reader, to, |v, to| {
                    to.push_integer(if meaning == Meaning::Plain { (*v).into() } else { (*v as u64).into() })
                })
            }
            ColumnReader::Int64ColumnReader(reader) => {
                self.batch(reader, to, |v| meaning.integer(*v, *v as u64))
            }
            ColumnReader::Int96ColumnReader(reader) => {
                self.batch(reader, to, |v| Cell::Date(v.to_millis() as f64 / (DAY_SECONDS * 1e3)))
            }
            ColumnReader::FloatColumnReader(reader) => self.batch(reader, to, |v| Cell::Number((*v).into())),
            ColumnReader::DoubleColumnReader(reader) => self.batch(reader, to, |v| Cell::Number(*v)),
            ColumnReader::ByteArrayColumnReader(reader) => {
                self.batch(reader, to, |v| meaning.bytes(v.data()))
            }
            ColumnReader::FixedLenByteArrayColumnReader(reader) => {
                self.batch(reader, to, |v| meaning.bytes(v.data()))
            }
        }
    }

    fn batch<T: DataType>(
        &self,
        reader: &mut ColumnReaderImpl<T>,
        to: &mut Record,
        cell: impl Fn(&T::T) -> Cell<'_>,
    ) -> Result<(), ParquetError> {
        self.each(reader, to, |value, to| to.push(cell(value)))
    }

    fn each<T: DataType>(
        &self,
        reader: &mut ColumnReaderImpl<T>,
        to: &mut Record,
        push: impl Fn(&T::T, &mut Record),
    ) -> Result<(), ParquetError> {
        let (mut levels, mut values) = (Vec::new(), Vec::new());
        let (rows, ..) = reader.read_records(BATCH_ROWS, Some(&mut levels), None, &mut values)?;
        let mut values = values.iter();
        to.start(0);
        for row in 0..rows {
            let is_null = levels.get(row).is_some_and(|level| *level < self.present);
            match if is_null { None } else { values.next() } {
                Some(value) => push(value, to),
                None => to.push(Cell::Empty),
            }
        }
        Ok(())
    }
}

fn reader(path: &Path) -> Result<SerializedFileReader<File>> {
    let file = File::open(path).map_err(|error| TableError::io(path, &error))?;
    SerializedFileReader::new(file).map_err(|error| TableError::damaged(path, "Parquet", error))
}

impl Parquet {
    pub fn open(path: &Path, has_inexact_cells: bool) -> Result<Self> {
        let (mut columns, mut repeated, file) = (Vec::new(), Vec::new(), reader(path)?);
        let metadata = file.metadata().file_metadata();
        let durations = crate::durations::ticks(metadata).filter(|_| !has_inexact_cells).unwrap_or_default();
        for (at, column) in metadata.schema_descr().columns().iter().enumerate() {
            let name = column.path().string();
            match column.max_rep_level() {
                0 => columns.push(Column {
                    at,
                    // Durations are days, as in spreadsheets.
                    meaning: durations.get(&name).map_or(Meaning::of(column), |ticks| Meaning::Scaled(ticks * DAY_SECONDS)),
                    name,
                    is_utc: matches!(column.logical_type_ref(), Some(LogicalType::Timestamp(time)) if time.is_adjusted_to_u_t_c),
                    keeps_digits: !has_inexact_cells,
                    present: column.max_def_level(),
                }),
                _ => repeated.push(name),
            }
        }
        Ok(Self { path: path.to_owned(), columns, repeated })
    }
}

/// Leaves out nulls: Parquet gives every record the fields that any of them has.
fn object(row: &Row) -> Map<String, Value> {
    let present = row.get_column_iter().filter(|(_, field)| **field != Field::Null);
    present.map(|(name, field)| (name.clone(), value(field))).collect()
}

fn value(field: &Field) -> Value {
    match field {
        Field::Str(text) => text.as_str().into(),
        Field::Bytes(bytes) => bytes.as_utf8().ok().into(),
        Field::Group(row) => object(row).into(),
        Field::ListInternal(list) => list.elements().iter().map(value).collect(),
        Field::MapInternal(map) => map
            .entries()
            .iter()
            .map(|(key, field)| {
                (value(key).as_str().map_or_else(|| key.to_string(), str::to_owned), value(field))
            })
            .collect(),
        other => other.to_string().parse().unwrap_or_else(|_| other.to_string().into()),
    }
}

impl Source for Parquet {
    fn objects(&self, _: &[&str], visit: VisitObject<'_>) -> Result<usize> {
        let (damaged, file) =
            (|error| TableError::damaged(&self.path, "Parquet", error), reader(&self.path)?);
        let rows = file.get_row_iter(None).map_err(damaged)?;
        rows.zip(1..).try_for_each(|(row, number)| visit(number, Ok(object(&row.map_err(damaged)?))))?;
        Ok(0)
    }

    fn scan(&self, visit: Visit<'_>) -> Result<()> {
        let damaged = |error: ParquetError| TableError::damaged(&self.path, "Parquet", error);
        let file = reader(&self.path)?;
        let (mut record, mut batches) = (Record::default(), vec![Record::default(); self.columns.len()]);
        for group in 0..file.num_row_groups() {
            let group = file.get_row_group(group).map_err(damaged)?;
            let readers = self.columns.iter().map(|column| group.get_column_reader(column.at));
            let mut readers: Vec<_> = readers.collect::<Result<_, _>>().map_err(damaged)?;
            loop {
                for ((column, reader), batch) in self.columns.iter().zip(&mut readers).zip(&mut batches) {
                    column.read(reader, batch).map_err(damaged)?;
                }
                let Some(rows @ 1..) = batches.first().map(|batch| batch.text.len()) else { break };
                for row in 0..rows {
                    record.start(record.row + 1);
                    batches.iter().for_each(|batch| record.push(batch.cell(row)));
                    if !visit(&record)? {
                        return Ok(());
                    }
                }
            }
        }
        Ok(())
    }

    fn describe(&self) -> String {
        "Parquet".to_owned()
    }

    fn names(&self) -> Option<Vec<String>> {
        Some(self.columns.iter().map(|column| column.name.clone()).collect())
    }

    fn is_utc(&self, column: usize) -> bool {
        self.columns[column].is_utc
    }

    fn warning(&self) -> Option<String> {
        let names = listed(&self.repeated, 5);
        (!self.repeated.is_empty())
            .then(|| format!("columns of lists are left out ({names}); store one column per element"))
    }
}

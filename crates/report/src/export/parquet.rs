//! Tables as Parquet: one row group of optional columns, without compression.

use super::super::sheet::{Sheet, Values};
use parquet::basic::{LogicalType, Repetition, Type as PhysicalType};
use parquet::data_type::{ByteArrayType, DataType, DoubleType, Int64Type};
use parquet::errors::Result;
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::types::Type;
use std::sync::Arc;

/// Rows converted at a time, to avoid a second copy of a long column.
const BATCH_ROWS: usize = 4096;

/// A table as the bytes of a file.
///
/// # Panics
/// If its columns differ in length.
#[must_use]
pub fn file(sheet: &Sheet) -> Vec<u8> {
    encode(sheet).expect("the columns of a sheet have equal lengths")
}

fn encode(sheet: &Sheet) -> Result<Vec<u8>> {
    let fields = sheet.columns.iter().map(|(name, values)| field(name, values).map(Arc::new));
    let schema = Type::group_type_builder("table").with_fields(fields.collect::<Result<_>>()?).build()?;
    // The library is built unoptimised, so it does as little per value as possible.
    let properties = WriterProperties::builder()
        .set_dictionary_enabled(false)
        .set_statistics_enabled(EnabledStatistics::None)
        .build();
    let mut writer = SerializedFileWriter::new(Vec::new(), Arc::new(schema), Arc::new(properties))?;
    let mut group = writer.next_row_group()?;
    for (_, values) in &sheet.columns {
        let column = group.next_column()?.expect("the schema has a field for each column");
        match values {
            Values::Float(values) => write::<DoubleType, _>(column, values, |value| *value)?,
            Values::Whole(values) => write::<Int64Type, _>(column, values, |value| *value)?,
            Values::Text(values) => write::<ByteArrayType, _>(column, values, |text| text.as_str().into())?,
        }
    }
    group.close()?;
    writer.into_inner()
}

fn field(name: &str, values: &Values) -> Result<Type> {
    let (physical, logical) = match values {
        Values::Float(_) => (PhysicalType::DOUBLE, None),
        Values::Whole(_) => (PhysicalType::INT64, None),
        Values::Text(_) => (PhysicalType::BYTE_ARRAY, Some(LogicalType::String)),
    };
    Type::primitive_type_builder(name, physical)
        .with_repetition(Repetition::OPTIONAL)
        .with_logical_type(logical)
        .build()
}

fn write<D: DataType, V>(
    mut column: SerializedColumnWriter<'_>,
    values: &[Option<V>],
    convert: impl Fn(&V) -> D::T,
) -> Result<()> {
    for batch in values.chunks(BATCH_ROWS) {
        let levels: Vec<i16> = batch.iter().map(|value| i16::from(value.is_some())).collect();
        let present: Vec<D::T> = batch.iter().flatten().map(&convert).collect();
        column.typed::<D>().write_batch(&present, Some(&levels), None)?;
    }
    column.close()
}

#[cfg(test)]
mod tests {
    use super::*;
    use parquet::file::reader::{FileReader, SerializedFileReader};

    #[test]
    fn values_and_gaps_are_read_back() {
        let sheet = Sheet {
            name: "t".to_owned(),
            columns: vec![
                ("a".to_owned(), Values::Whole(vec![Some(1), None, Some(-3)])),
                ("b".to_owned(), Values::Text(vec![Some("x".to_owned()), Some("yz".to_owned()), None])),
            ],
        };
        let reader = SerializedFileReader::new(bytes::Bytes::from(file(&sheet))).unwrap();
        let rows: Vec<String> =
            reader.get_row_iter(None).unwrap().map(|row| row.unwrap().to_string()).collect();
        assert_eq!(rows, [r#"{a: 1, b: "x"}"#, r#"{a: null, b: "yz"}"#, "{a: -3, b: null}"]);
    }
}

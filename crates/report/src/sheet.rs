//! Numbers behind figures and tables, as CSV and Parquet.

use super::read::csv::Csv;
use hcddl_runtime::record::cell::escape;
use std::io::{self, Write};

/// Columns of names and digests, which stay text even if they look like numbers.
const TEXT_COLUMNS: [&str; 9] =
    ["node", "contributors", "host", "from", "to", "through", "predictions", "trace_digest", "weight_digest"];

/// Values of a column; `None` where there is none.
#[derive(Clone, Debug, PartialEq)]
pub enum Values {
    /// Any numbers.
    Float(Vec<Option<f64>>),
    /// Whole numbers.
    Whole(Vec<Option<i64>>),
    /// Words.
    Text(Vec<Option<String>>),
}

/// A named table with typed columns of equal length.
#[derive(Clone, Debug, PartialEq)]
pub struct Sheet {
    /// Name of its files.
    pub name: String,
    /// Name and values of each column.
    pub columns: Vec<(String, Values)>,
}

impl Sheet {
    /// An empty one.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), columns: Vec::new() }
    }

    /// With a column of numbers; those that are not finite are left out.
    #[must_use]
    pub fn float(mut self, name: &str, values: impl IntoIterator<Item = f64>) -> Self {
        let values = values.into_iter().map(|value| value.is_finite().then_some(value)).collect();
        self.columns.push((name.to_owned(), Values::Float(values)));
        self
    }

    /// With a column of words.
    #[must_use]
    pub fn text(mut self, name: &str, values: impl IntoIterator<Item = String>) -> Self {
        self.columns.push((name.to_owned(), Values::Text(values.into_iter().map(Some).collect())));
        self
    }

    /// The columns of a CSV file, each of the narrowest type that holds its fields.
    #[must_use]
    pub fn of_csv(name: &str, csv: &Csv) -> Self {
        Self::of_csv_with_labels(name, csv, &[])
    }

    /// As [`Sheet::of_csv`], but the columns named in `labels` stay text.
    #[must_use]
    pub fn of_csv_with_labels(name: &str, csv: &Csv, labels: &[&str]) -> Self {
        let columns = (0..csv.header.len()).map(|column| {
            let fields: Vec<Option<&str>> =
                csv.texts(column).map(|field| Some(field).filter(|field| !field.is_empty())).collect();
            let name = csv.header[column].as_str();
            let is_text = labels.contains(&name) || TEXT_COLUMNS.contains(&name);
            (name.to_owned(), if is_text { texts(&fields) } else { typed(&fields) })
        });
        Self { name: name.to_owned(), columns: columns.collect() }
    }

    /// Number of rows.
    #[must_use]
    pub fn rows(&self) -> usize {
        self.columns.first().map_or(0, |(_, values)| values.len())
    }

    /// Writes it as CSV.
    ///
    /// # Errors
    /// Those of the writer.
    pub fn write_csv(&self, to: impl Write) -> io::Result<()> {
        let mut to = csv::Writer::from_writer(to);
        to.write_record(self.columns.iter().map(|(name, _)| escape(name).into_owned()))?;
        for row in 0..self.rows() {
            to.write_record(self.columns.iter().map(|(_, values)| values.field(row)))?;
        }
        to.flush()
    }

    /// The sheet as CSV text.
    #[deprecated(since = "0.2.0", note = "use `write_csv`")]
    #[must_use]
    pub fn to_csv(&self) -> String {
        let mut bytes = Vec::new();
        self.write_csv(&mut bytes).expect("writing to memory cannot fail");
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

impl Values {
    /// How many.
    #[must_use]
    pub fn len(&self) -> usize {
        match self {
            Self::Float(values) => values.len(),
            Self::Whole(values) => values.len(),
            Self::Text(values) => values.len(),
        }
    }

    /// Whether there are none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn field(&self, row: usize) -> String {
        match self {
            Self::Float(values) => values[row].map_or(String::new(), |value| value.to_string()),
            Self::Whole(values) => values[row].map_or(String::new(), |value| value.to_string()),
            Self::Text(values) => escape(values[row].as_deref().unwrap_or_default()).into_owned(),
        }
    }
}

fn typed(fields: &[Option<&str>]) -> Values {
    let all = |parses: fn(&str) -> bool| fields.iter().flatten().all(|field| parses(field));
    if all(|field| field.parse::<i64>().is_ok()) {
        Values::Whole(fields.iter().map(|field| field.and_then(|text| text.parse().ok())).collect())
    } else if all(|field| field.parse::<f64>().is_ok()) {
        Values::Float(fields.iter().map(|field| field.and_then(|text| text.parse().ok())).collect())
    } else {
        texts(fields)
    }
}

fn texts(fields: &[Option<&str>]) -> Values {
    Values::Text(fields.iter().map(|field| field.map(str::to_owned)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sheet_as_csv() {
        let sheet = Sheet::new("x")
            .text("setting", ["latency 1ms, sync".to_owned(), "a \"b\"".to_owned()])
            .float("median_s", [1.5, f64::INFINITY]);
        let mut csv = Vec::new();
        sheet.write_csv(&mut csv).unwrap();
        assert_eq!(
            String::from_utf8(csv).unwrap(),
            "setting,median_s\n\"latency 1ms, sync\",1.5\n\"a \"\"b\"\"\",\n"
        );
    }

    #[test]
    fn columns_of_a_file_have_the_narrowest_type() {
        assert_eq!(typed(&[Some("1"), None]), Values::Whole(vec![Some(1), None]));
        assert_eq!(typed(&[Some("1"), Some("0.5")]), Values::Float(vec![Some(1.0), Some(0.5)]));
        assert_eq!(
            typed(&[Some("1"), Some("1;2")]),
            Values::Text(vec![Some("1".into()), Some("1;2".into())])
        );
    }
}

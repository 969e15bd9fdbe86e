//! Summaries, and the schema that several of them give.

use super::*;
use hcddl::learn::data::table::{TableData, TableOptions, TableSchema, agree};
use tempfile::NamedTempFile;

fn options() -> TableOptions {
    TableOptions::from_choice(&choice(json!({"test_fraction": 0}))).unwrap()
}

fn open(text: &str) -> (TableData, NamedTempFile) {
    let (file, mut options) = (NamedTempFile::new().unwrap(), options());
    std::fs::write(&file, text).unwrap();
    options.train = file.path().to_owned();
    (TableData::open(&options, 1).unwrap(), file)
}

fn agreed(north: &str, south: &str) -> Result<TableSchema, String> {
    let [north, south] = [north, south].map(|text| open(text).0.summary(1));
    agree(&[("north", &north), ("south", &south)], &options())
        .map(|agreement| agreement.schema)
        .map_err(|error| error.to_string())
}

#[test]
fn sites_agree_on_the_schema_of_their_pooled_rows() {
    let pooled = "a,b,y\n1,yes,cat\n3,no,dog\n5,maybe,dog\n11,no,fox\n";
    let pooled = load(pooled, None, json!({"test_fraction": 0}), 1).unwrap();
    let schema = agreed("a,b,y\n1,yes,cat\n3,no,dog\n", "y;B;a\ndog;maybe;5\nfox;no;11\n").unwrap();
    // Only the pooled file has one order of columns.
    let mut expected = json!(pooled.table_schema());
    expected["reading"].as_object_mut().unwrap().shift_remove("columns").unwrap();
    assert_eq!(json!(schema), expected);
    assert_eq!(serde_json::from_value::<TableSchema>(json!(schema)).unwrap(), schema);
}

#[test]
fn a_mismatch_names_site_and_column() {
    let north = "a,y\n1,p\n3,q\n";
    mentions(&agreed(north, "c,y\n1,p\n3,q\n").unwrap_err(), &["site `south` has no column `a`"]);
    mentions(
        &agreed(north, "a,y\nlow,p\nhigh,q\n").unwrap_err(),
        &["`a`", "numeric", "categorical", "`south`"],
    );
}

#[test]
fn one_row_shows_in_no_summary_note_or_redacted_error() {
    let common = rows("a,zero,sparse,b,y", 40, |at| format!("{},0,,k{},{}", at % 7, at % 3, at % 2));
    let summary = |row: &str| {
        let mut summary = open(&format!("{common}{row}")).0.summary(5);
        summary.file.clear();
        summary
    };
    let marked = summary("SECRET,77,88,SECRET,SECRET");
    assert_eq!(marked, summary("other,11,22,other,other"));
    let schema = agree(&[("north", &marked)], &options()).unwrap().schema;
    let notes = open(&format!("{common}SECRET,0,,SECRET,1")).0.load(&schema).unwrap().notes.concat();
    assert!(notes.contains("row 42") && !notes.contains("SECRET"), "{notes}");
    let error = open(&format!("{common}1,0,,k1,SECRET")).0.load(&schema).unwrap_err();
    assert!(error.to_string().contains("SECRET") && !format!("{:?}", error.redacted()).contains("SECRET"));
}

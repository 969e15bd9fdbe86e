//! The ways in which a table is saved.

use super::*;
use std::io::Write;

const PLAIN: &str = "a,b,y\n1200.5,é,no\n-0.25,z,yes\n3,z,no\n";

#[test]
fn every_notation_gives_the_same_samples() {
    let texts = [
        PLAIN,
        "a,b,y\n1200.5,é\0,no\n0.25-,z,yes\n3,z,no\nTotal,3,3\n",
        "\u{feff}a;b;y\r\n1.200,5;é;no\r\n-0,25;z;yes\r\n3;z;no\r\n;;\r\n",
        "Report, May\n\na\tb\ty\n1 200.5\té\tno\n−0.25\tz\tyes\n3\tz\tno\nSource: us",
        "Report,,\na,b,Y \n\"$1,200.50\", \"é\",no\n(0.25),z,yes\n300%,z,no\n,,\nTotal,,\n",
        "sep=|\ra|b|y\r1200.5|é|no\r-.25|z|yes\ra|b|y\r3e0|z|no",
        "     a b   y\n1200.5 é  no\n -0.25 z yes\n     3 z  no\n",
        ",a,b,y,\n7,1200.5,é,no,\n2,-0.25,z,yes,\n4,3,z,no,\n",
        "a,b,y\n\"1\",1200.5,é,no\n\"2\",-0.25,z,yes\n\"3\",3,z,no\n",
        r#"// exported
{"a":1200.5,"b":"é","y":"no"} {"y":"yes","b":"z","a":-0.25} {"a":"3","b":"z","y":"no","c":NaN,"d":-Infinity}"#,
    ];
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(PLAIN.as_bytes()).unwrap();
    let encoded = [
        gzip.finish().unwrap(),
        format!("\u{feff}{PLAIN}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
        PLAIN.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        PLAIN.chars().map(|c| c as u8).collect(),
    ];
    for bytes in texts.map(|text| text.as_bytes().to_vec()).into_iter().chain(encoded) {
        let text = String::from_utf8_lossy(&bytes);
        let data = raw(&bytes, json!({})).expect(&text);
        assert_eq!(floats(&data.train), [1200.5, 0.0, 1.0, -0.25, 1.0, 0.0, 3.0, 1.0, 0.0], "{text}");
        assert_eq!(data.train.classes().unwrap(), [0, 1, 0], "{text}");
        assert_eq!(data.table_schema().unwrap().features[1].categories, ["z", "é"], "{text}");
    }
}

#[test]
fn what_cannot_be_read_is_named() {
    for (text, options, part) in [
        ("a,y\r\n1,p\r\n\r\n2,5,q\r\n3,p\r\n", json!({}), "3 cells in row 4"),
        ("y,a\np,1\nq,\"2\np,3\n", json!({}), "quote in row 3"),
        ("a,a,y\n1,2,p\n", json!({}), "same name: `a`"),
        ("a,y\n", json!({}), "no data rows"),
        ("a,b\n1,2\n", json!({}), "its columns are `a`, `b`"),
        ("1,2\n3,4\n", json!({}), "numbered 0 to 1"),
        ("ARROW1", json!({}), "Feather"),
        (r#"{"a":[1,2],"y":[0,1]}"#, json!({}), "one object for each row"),
        (PLAIN, json!({"skip": "c"}), "no column `c`"),
        (PLAIN, json!({"target": "y"}), "row 2, column `y`: `no`"),
        (PLAIN, json!({"columns": {"b": "numeric"}}), "numeric column `b`"),
        (PLAIN, json!({"columns": {"a": {"std": 0}}}), "`std` above 0"),
    ] {
        mentions(&raw(text, options).unwrap_err(), &[part]);
    }
}

#[test]
fn an_ambiguous_decimal_mark_is_named_and_can_be_set() {
    let text = "a;y\n1,250;p\n2,500;q\n";
    let assumed = raw(text, json!({})).unwrap();
    assert_eq!(floats(&assumed.train), [1.25, 2.5]);
    mentions(&assumed.notes.concat(), &["ambiguous", "`decimal`"]);
    let chosen = raw(text, json!({"decimal": "."})).unwrap();
    assert_eq!(
        (floats(&chosen.train), chosen.notes.concat().contains("ambiguous")),
        (&[1250.0, 2500.0][..], false)
    );
}

#[test]
fn dates_become_days() {
    let read = |first: &str, second: &str, day_first: Option<bool>| {
        let options = json!({"day_first": day_first, "columns": {"d": {"mean": 0, "std": 1, "periods": []}}});
        let data = raw(format!("d;y\n{first};p\n{second};q\n"), options).unwrap();
        (floats(&data.train).to_vec(), data.notes.concat().contains("day and month are ambiguous"))
    };
    for (first, second) in [
        ("1970-02-01", "1970-01-13T14:00:00+02:00"),
        ("01.02.1970", "13.01.1970 12:00"),
        ("2/1/70", "1/13/70 12:00 PM"),
        ("Feb 1, 1970", "13-Jan-1970 12:00:00.000"),
    ] {
        assert_eq!(read(first, second, None), (vec![31.0, 12.5], false), "{first}");
    }
    assert_eq!(read("01/02/1970", "01/03/1970", None), (vec![31.0, 59.0], true));
    assert_eq!(read("01/02/1970", "01/03/1970", Some(false)), (vec![1.0, 2.0], false));
}

#[test]
fn the_last_row_can_settle_the_order_of_day_and_month() {
    let text = rows("d,y", 10_100, |at| format!("01/02/2024,{}", at % 2)) + "01/13/2024,1\n";
    assert_eq!(raw(text, json!({})).unwrap().table_schema().unwrap().features[0].day_first, Some(false));
}

#[test]
fn a_schema_reads_new_files_with_or_without_labels() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let encode = |data: &DataSet, text: &str| {
        std::fs::write(&file, text).unwrap();
        data.table_schema().unwrap().encode(file.path()).unwrap()
    };
    let named =
        encode(&raw(PLAIN, json!({"separator": ","})).unwrap(), "y;B;extra;a\nyes;Z;1;2,5\n;new;1;4\n");
    assert_eq!(
        (named.features, named.classes),
        (vec![2.5, 1.0, 0.0, 4.0, 0.0, 0.0], Some(vec![Some(1), None]))
    );
    mentions(&named.warnings.concat(), &["`new` in row 3"]);
    let numbered = encode(&raw("p,1,2\nq,3,4\n", json!({"label": 0})).unwrap(), "5,6\n");
    assert_eq!((numbered.features, numbered.classes), (vec![5.0, 6.0], None));
}

//! Types, imputation, scaling, labels and the test split.

use super::*;
use hcddl::learn::data::Labels;
use hcddl::learn::data::table::Kind;

#[test]
fn test_rows_are_imputed_and_scaled_by_the_training_rows() {
    let (train, test) =
        ("a,b,t\n1,yes,10\n5,no,30\nNA,yes,10\n-9,yes,30\n7,no,\n", "t,b,a\n50,?,9\n20,FALSE,\n");
    let data = load(train, Some(test), json!({"target": "t", "missing": -9}), 1).unwrap();
    assert_eq!(floats(&data.test), [3.0, 0.0, 0.75, 0.0, 1.0, 0.0]);
    assert!(matches!(data.test.targets(), Labels::Values { values, .. } if values == &[3.0, 0.0]));
    mentions(&data.notes.concat(), &["without a value in `t` are left out (row 6)"]);
}

#[test]
fn identifiers_are_left_out_unless_the_scenario_keeps_them() {
    let text = rows("n,PatientId,name,same,lipid,rooms,y", 60, |at| {
        let lipid = if at == 7 { "<5".to_owned() } else { (at * 37 % 101).to_string() };
        format!("{at},{},p{at},1,{lipid},{},{}", at * 53 % 97, ["1", "2", "3+"][at % 3], at % 2)
    });
    let kinds = |data: &DataSet| -> Vec<(String, Kind)> {
        data.table_schema()
            .unwrap()
            .features
            .iter()
            .map(|feature| (feature.name.clone(), feature.kind))
            .collect()
    };
    let inferred = raw(&text, json!({})).unwrap();
    assert_eq!(kinds(&inferred), [("lipid".into(), Kind::Numeric), ("rooms".into(), Kind::Categorical)]);
    mentions(&inferred.notes.concat(), &["`n` is left out", "`PatientId` is", "`name` is", "`<5` in row 9"]);
    let chosen =
        raw(&text, json!({"columns": {"n": "numeric", "lipid": "categorical"}, "skip": ["rooms"]})).unwrap();
    assert_eq!(kinds(&chosen), [("n".into(), Kind::Numeric), ("lipid".into(), Kind::Categorical)]);
}

#[test]
fn ambiguous_labels_are_named() {
    let train = "a,y\n1,cat\n2,Cat\n4,cat\n3,dog\n9,dog\n";
    let merged = load(train, Some("a,y\n1,dog.\n"), json!({}), 1).unwrap();
    assert_eq!(merged.names.classes, ["cat", "dog"]);
    mentions(&merged.notes.concat(), &["`Cat` in row 3", "`dog.` in row 2"]);
    let apart = raw(train, json!({"classes": ["dog", "Cat", "cat"]})).unwrap();
    assert_eq!(apart.train.classes().unwrap(), [2, 1, 2, 0, 0]);
    let with_fox = |options| load(train, Some("a,y\n1,fox\n"), options, 1);
    mentions(&with_fox(json!({})).unwrap_err(), &["row 2", "in the test rows", "`fox`"]);
    assert_eq!(with_fox(json!({"relabel": {"fox": "dog"}})).unwrap().test.classes().unwrap(), [1]);
    mentions(&raw(rows("a,y", 30, |at| format!("1,{at}.5")), json!({})).unwrap_err(), &["`target`"]);
}

#[test]
fn a_seeded_fifth_of_each_class_is_held_out() {
    let text = rows("a,y", 111, |at| format!("{at}.5,{}", usize::from(at >= 100) + usize::from(at >= 110)));
    let [first, again, other] = [1, 1, 2].map(|seed| load(&text, None, json!({}), seed).unwrap());
    assert_eq!(first.test.classes().unwrap(), [vec![0; 20], vec![1; 2]].concat());
    assert_eq!(first.fingerprint(), again.fingerprint());
    assert_ne!(first.fingerprint(), other.fingerprint());
    assert!(floats(&first.train).iter().sum::<f32>().abs() < 1e-4, "test rows entered the mean");
    assert_eq!(
        load(text.replacen(",0\n", ",00\n", 3), None, json!({}), 1).unwrap().fingerprint(),
        first.fingerprint()
    );
    let last = load("a,y\n1,p\n3,q\n9,p\n", None, json!({"test_rows": 1}), 1).unwrap();
    assert_eq!(floats(&last.test), [7.0]);
}

#[test]
fn a_written_schema_replaces_inference() {
    let features = json!([{"name": "b", "type": "categorical", "categories": [2, 1]}, {"name": "a", "mean": 1, "std": 2, "fill": 0}]);
    let options = json!({"test_fraction": 0, "schema": {"features": features, "classes": [1, 0]}});
    let data = load("a,b,c,y\n5,1.0,7,0\n,2,8,0\n", None, options, 1).unwrap();
    assert_eq!(floats(&data.train), [0.0, 1.0, 2.0, 1.0, 0.0, -0.5]);
    assert_eq!(data.train.classes().unwrap(), [1, 1]);
}

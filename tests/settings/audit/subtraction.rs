//! A few people have something in common. No sum or difference of the figures that their site sends gives their number.

use crate::deploy::site::Site;
use crate::sites::write;
use hcddl::Registry;
use hcddl::transport::free_ports;
use hcddl_data::dataset::Request;
use hcddl_data::disclosure::Gate;
use hcddl_data::limits::Limits;
use hcddl_data::sites::SiteReader;
use hcddl_domain::Choice;
use hcddl_domain::behaviour::{Behaviour, Revision};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const FLOOR: u64 = 10;
/// A column, and the cell that the few have there.
const PLANTED: [(usize, &str); 8] =
    [(0, ""), (1, "1"), (2, "2"), (3, "yes"), (4, "oncology"), (4, ""), (5, "rare"), (5, "")];

fn table((column, cell): (usize, &str), few: usize) -> String {
    // Rows without a label come on top of the others, whose number the site must send.
    let rows = 200 + if (column, cell) == (5, "") { few } else { 0 };
    let row = |at: usize| {
        let age = (20 + at * 7 % 60).to_string();
        let mut cells =
            [&*age, "0", ["0", "1"][at % 2], "no", ["east", "west"][at % 2], ["ill", "well"][at / 2 % 2]];
        if at >= rows - few {
            cells[column] = cell;
        }
        cells.join(",") + "\n"
    };
    "age,flag,stage,smokes,ward,state\n".to_owned() + &String::from_iter((0..rows).map(row))
}

/// By their places: the numbers, those within texts, and the sums of each list of counts.
fn figures(value: &Value, place: &str, all: &mut BTreeMap<String, f64>) {
    let parts: Vec<(String, Value)> = match value {
        Value::Number(number) => return all.extend([(place.to_owned(), number.as_f64().unwrap())]),
        Value::String(text) => {
            let numbers = text.split([' ', '(', ')']).filter_map(|word| word.parse::<u64>().ok());
            numbers.zip(0..).map(|(number, at)| (at.to_string(), number.into())).collect()
        }
        Value::Array(items) => {
            items.iter().zip(0..).map(|(item, at)| (at.to_string(), item.clone())).collect()
        }
        Value::Object(fields) => fields.clone().into_iter().collect(),
        _ => return,
    };
    all.insert(
        format!("{place}/sum"),
        parts.iter().filter_map(|(_, part)| part.as_f64().or(part[1].as_f64())).sum(),
    );
    if let [Some(count), Some(mean), Some(squares)] =
        ["count", "mean", "squares"].map(|key| value[key].as_f64())
    {
        all.insert(format!("{place}/ones"), count * mean);
        all.insert(format!("{place}/twos"), (squares + count * mean * (mean - 1.0)) / 2.0);
    }
    parts.iter().for_each(|(key, part)| figures(part, &format!("{place}/{key}"), all));
}

/// The summary and the description of a site. Without rules, it keeps the counts of 0.4.0.
fn sent(rows: &str, has_rules: bool) -> BTreeMap<String, f64> {
    let (folder, registry) = (tempfile::tempdir().unwrap(), Registry::default());
    write(&folder.path().join("rows.csv"), rows);
    let options = json!({"name": "table", "label": "state", "classes": ["ill", "well", "rare"], "bins": 4, "test_fraction": 0, "min_count": FLOOR});
    let mut request = Request::new(&Choice::from_value(&options).unwrap());
    request.needs.behaviour = Behaviour::of(Revision::FIFTH);
    let limits =
        Limits { columns: None, gate: Gate::default().at_least(FLOOR), group: None, allows_layout: false };
    let reader = SiteReader::new(&request, 1, None, &registry)
        .unwrap()
        .redacting()
        .within(has_rules.then_some(limits));
    let site = reader.open(folder.path()).unwrap();
    let summaries = [("clinic".to_owned(), reader.summarise(&*site))];
    let mut description =
        reader.describe("clinic", &reader.load(&*site, &reader.agree(&summaries).unwrap()).unwrap(), false);
    // The host keeps it.
    description.record.snapshot = None;
    let mut all = BTreeMap::new();
    figures(&json!([summaries[0].1, description]), "", &mut all);
    all
}

/// Two figures whose sum or difference follows the number of the few, up to a constant such as the number of rows.
fn recovery(planted: (usize, &str), has_rules: bool) -> Option<String> {
    let runs = [2, 3, 5, 9].map(|few| (few as f64, sent(&table(planted, few), has_rules)));
    let series =
        |place: &String| runs.iter().map(|(_, own)| own.get(place).copied()).collect::<Option<Vec<f64>>>();
    let all = Vec::from_iter(runs[0].1.keys().filter_map(|place| Some((place, series(place)?))));
    let mut pairs = all.iter().flat_map(|a| all.iter().map(move |b| (a, b)));
    let found = pairs.find(|((_, a), (_, b))| {
        [(1.0, 1.0), (1.0, -1.0), (-1.0, -1.0)].into_iter().any(|(x, y)| {
            let rest = |run: usize| x * a[run] + y * b[run] - runs[run].0;
            (1..runs.len()).all(|run| (rest(run) - rest(0)).abs() < 1e-6)
        })
    });
    found.map(|(a, b)| format!("{a:?} and {b:?}"))
}

#[test]
fn no_small_count_follows_from_the_survey_of_a_site() {
    for planted in PLANTED {
        assert!(recovery(planted, false).is_some(), "{planted:?}");
        assert_eq!(recovery(planted, true), None, "{planted:?}");
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn scores_count_no_rare_class_and_no_loss_leaves_without_metrics() {
    for rules in ["min_count: 10", "metrics: []"] {
        let (room, has_metrics) = (Site::new(""), rules.contains("min_count"));
        write(&room.path("policy.yml"), rules);
        let mut scenario = json!({
            "topology": "flat(2)", "model": "softmax", "training": {"rounds": 2}, "deploy": {"data": "local", "threads": 1},
            "dataset": {"name": "table", "label": "state"},
        });
        scenario["evaluation"]["metrics"] =
            if has_metrics { json!(["f1", "train_loss"]) } else { json!(["train_loss"]) };
        write(&room.path("s.yml"), scenario.to_string());
        room.expect(0, "deploy token tokens");
        let join = format!("--join 127.0.0.1:{}", free_ports(1).unwrap()[0]);
        let _devices = [("east", 15), ("west", 70)].map(|(name, rare)| {
            write(&room.path(&format!("{name}/data/rows.csv")), table((5, "rare"), rare));
            room.spawn(name, &format!("node {join} --token tokens/device.token --name {name} --data-dir {name}/data --policy policy.yml"))
        });
        let port = free_ports(4).unwrap()[0];
        let said = room.expect(0, &format!("deploy s.yml --out run {join} --token tokens/controller.token --devices 2 --set=deploy.port={port}"));
        assert_eq!(said.contains("their rule `min_count`: east\n"), has_metrics, "{said}");
        let metrics = std::fs::read_to_string(room.path("run/metrics.csv")).unwrap();
        let mut losses = hcddl_files::columns::read(&metrics, ["train_loss"]);
        assert_eq!(losses.any(|[loss]| loss.parse().is_ok_and(f64::is_finite)), has_metrics, "{metrics}");
    }
}

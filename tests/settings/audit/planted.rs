//! One person has values that nobody else has, in many rows. Under a policy they show nowhere outside their site, and what the
//! sites agree on is the same whatever these values are.

use crate::deploy::site::Site;
use crate::sites::write;
use hcddl::domain::{Stream, sweep};
use hcddl::transport::free_ports;
use hcddl_files::columns;
use serde_json::{Value, json};
use std::fs;
use std::process::Command;

const FLOOR: u64 = 8;
const NAME: &str = "Zq7planted";
/// An extreme among everybody's values. It moves their mean, but must not become a quantile.
const OUTLIER: &str = "4321.5";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Data {
    Table,
    /// Without a group, and with a single reading.
    Log,
    LogOfPeople,
    Text,
}

/// The rows of so many people. The first has the planted values, if there is a `secret`.
fn rows(data: Data, people: usize, secret: Option<u32>) -> String {
    let mut stream = Stream::new(people as u64, "planted", 0, 0);
    let mut text =
        if data == Data::Text { "" } else { "ts,person,ward,pulse,glucose,dose,state\n" }.to_owned();
    for row in 0..people * 20 {
        let person = row / 20;
        let own = secret.filter(|_| if data == Data::Log { row == 0 } else { person == 0 });
        let state = ["well", "ill"][person % 2];
        let ward = own.map_or(format!("ward{}", person / 2 % 2), |secret| format!("{NAME}{secret}"));
        let pulse = own.map_or(format!("{:.2}", 60.0 + 30.0 * stream.uniform()), |_| OUTLIER.to_owned());
        let cells = match (own, secret) {
            (Some(secret), _) => format!("{secret}.25,{}", secret as usize + row),
            (None, Some(_)) => ",0".to_owned(),
            (None, None) => format!("{:.1},{}", 90.0 + 20.0 * stream.uniform(), row % 7),
        };
        text += &match data {
            Data::Text => format!(
                "{}\n",
                json!({"text": format!("the cat sees {ward}"), "label": ward, "person": person})
            ),
            _ => format!("{},p{person},{ward},{pulse},{cells},{state}\n", 1_743_465_600 + 300 * row),
        };
    }
    text
}

fn scenario(data: Data, variant: usize) -> Value {
    let mut scenario = json!({
        "topology": "flat(2)", "model": "softmax", "training": {"rounds": 2, "batch_size": 4, "local": {"steps": 1}},
        "deploy": {"data": "local", "threads": 1},
        "dataset": {"name": "table", "train": "train.csv", "test": "test.csv", "label": "state", "skip": ["ts"], "bins": 64},
    });
    if data == Data::Text {
        scenario["model"] = json!({"name": "pretrained", "from": "base"});
        scenario["dataset"] =
            json!({"name": "documents", "train": "train.jsonl", "test": "test.jsonl", "label": "label"});
    } else if data != Data::Table {
        scenario["model"] = "mahalanobis".into();
        scenario["dataset"] = json!({"name": "table", "train": "train.csv", "test": "test.csv", "time": "ts", "anomalies": true, "window": 15, "skip": ["person", "state"]});
    }
    match variant {
        0 => scenario["tiers"] = json!({"global": {"policy": "fedavg"}}),
        1 => scenario["topology"] = "ring(2)".into(),
        _ => scenario["evaluation"] = json!({"baselines": true}),
    }
    scenario
}

fn check(data: Data, variant: usize) {
    let room = Site::new("");
    let mut scenario = scenario(data, variant);
    let mut policy = json!({"min_count": FLOOR});
    if data != Data::Log {
        let naming = if variant == 0 { &mut scenario["dataset"] } else { &mut policy };
        naming["group"] = "person".into();
    }
    write(&room.path("policy.yml"), policy.to_string());
    crate::finetune::write_model(&room.path("hub/base"), hcddl_pretrained::Family::Bert);
    let file = |site: &str, split: &str| {
        room.path(&format!("{site}/data/{split}.{}", if data == Data::Text { "jsonl" } else { "csv" }))
    };
    write(&file("west", "train"), rows(data, 24, None));
    write(&file("west", "test"), rows(data, 2 * FLOOR as usize, None));
    write(&file("east", "test"), rows(data, 1, Some(1)));
    room.expect(0, "deploy token tokens");
    let join = format!("--join 127.0.0.1:{}", free_ports(1).unwrap()[0]);
    let _devices = ["east", "west"].map(|name| {
        room.spawn(name, &format!("node {join} --token tokens/device.token --name {name} --data-dir {name}/data --policy policy.yml"))
    });
    let deploy = |code: i32, out: &str, scenario: &Value| {
        write(&room.path("hub/s.yml"), scenario.to_string());
        let port = free_ports(4).unwrap()[0];
        let line = format!(
            "deploy hub/s.yml --out hub/{out} {join} --token tokens/controller.token --devices 2 --set=deploy.port={port}"
        );
        let said = room.expect(code, &line);
        write(&room.path(&format!("hub/{out}.txt")), &said);
        said
    };
    if data == Data::Text {
        write(&file("east", "train"), rows(data, 20, Some(1)));
        assert!(deploy(1, "classes", &scenario).contains("too rare for any site to reveal"));
        scenario["dataset"]["label"] = Value::Null;
        crate::finetune::write_model(&room.path("hub/base"), hcddl_pretrained::Family::Llama);
    }
    let schemas = [187, 923].map(|secret| {
        write(&file("east", "train"), rows(data, 20, Some(secret)));
        let said = deploy(0, &secret.to_string(), &scenario);
        let read = |name: &str| -> Value {
            fs::read_to_string(room.path(&format!("hub/{secret}/{name}"))).unwrap().parse().unwrap()
        };
        (read("sites.json")["schema"].clone(), read("summary.json"), said)
    });
    let outside = ["hub", "home", "west", "west.txt"].map(|name| room.path(name));
    let found = Command::new("grep")
        .args(["-raioE", &format!(r"{NAME}|\b4321\.5\b")])
        .args(outside)
        .output()
        .unwrap();
    assert_eq!(
        found.status.code(),
        Some(1),
        "{data:?} {variant}: {}",
        String::from_utf8_lossy(&found.stdout)
    );
    assert!(schemas[0].0 == schemas[1].0, "{data:?} {variant}: the schema depends on one person");
    let (_, summary, said) = &schemas[0];
    let [east, west] = [0, 1].map(|site| &summary["evaluation"]["sites"][site]);
    assert!(east["test_samples"].as_u64() > Some(5) && west["metrics"]["loss"].is_number(), "{east} {west}");
    assert_eq!(json!([east["metrics"], east["alone"], east["confusion_matrix"]]), json!([{}, {}, []]));
    assert!(said.contains("their rule `min_count`: east"), "{said}");
    assert_eq!(
        said.contains("ignores the column `glucose` at `east`"),
        matches!(data, Data::Log | Data::LogOfPeople),
        "{said}"
    );
    let metrics = fs::read_to_string(room.path("hub/187/metrics.csv")).unwrap();
    assert!(
        columns::read(&metrics, ["train_loss"]).all(|[loss]| !loss.parse::<f64>().is_ok_and(f64::is_finite)),
        "{metrics}"
    );
    let log = fs::read_to_string(room.path("east/.hcddl/site/statistics.csv")).unwrap();
    assert!(log.contains(",loss,a_training_job,0,1,") && log.contains(",scores,test_samples,0,1,"), "{log}");
    assert!(
        columns::read(&log, ["least_support"])
            .flat_map(|[cell]| cell.parse::<u64>())
            .all(|support| support >= FLOOR)
    );
}

/// Each variant deploys twice.
fn check_variants(data: Data, quick: usize) {
    sweep::size(quick..quick + 1, 0..3).for_each(|variant| check(data, variant));
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_person_in_a_table_stays_at_the_site() {
    check_variants(Data::Table, 1);
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_reading_in_a_log_stays_at_the_site() {
    check_variants(Data::Log, 0);
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_person_in_a_log_stays_at_the_site() {
    check_variants(Data::LogOfPeople, 2);
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_person_in_text_stays_at_the_site() {
    check_variants(Data::Text, 0);
}

#[test]
fn an_owner_previews_what_would_leave() {
    let room = Site::new("");
    write(&room.path("data/train.csv"), rows(Data::Table, 20, Some(187)));
    write(&room.path("data/test.csv"), rows(Data::Table, 3, None));
    write(&room.path("s.yml"), scenario(Data::Table, 0).to_string());
    write(&room.path("policy.yml"), "group: person\ncolumns: [ward, Pulse, dose, state]");
    let preview = "node --preview s.yml --data-dir data --policy policy.yml";
    let said = room.expect(0, preview);
    for line in [
        r#"categories of ward: [["ward0",180],["ward1",220]]; support 9 or more; 1 withheld"#,
        "`Pulse`, which matches no column",
        "scores of test samples: 1 withheld",
        "model updates from at most dose, state, ward: without secure aggregation",
    ] {
        assert!(said.contains(line), "{said}");
    }
    assert!(!said.contains(NAME) && !room.path("home/.hcddl").exists());
    write(&room.path("policy.yml"), "group: patient");
    assert!(room.expect(2, preview).contains("rule `group`: its file has no column `patient`"));
    let mut peers = scenario(Data::Table, 1);
    peers["evaluation"] = json!({"metrics": ["backdoor"]});
    write(&room.path("s.yml"), peers.to_string());
    let said = room.expect(2, preview);
    assert!(said.contains("rule `min_count`: a peer cannot count"), "{said}");
}

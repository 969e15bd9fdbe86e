//! Other systems' configurations, latency matrices and traces, in the forms in which users have them.

use hcddl::scenario::compat::{self, Became, Given};
use hcddl::scenario::{self, Written};
use serde_json::{Value, json};
use std::fs;

/// The scenario, which must resolve, its notes, and the keys that were left out.
fn import(file: &str, text: &str) -> (Value, String, Vec<String>) {
    let (source, value) = compat::read(file, text).unwrap();
    let import = compat::import(vec![Given { source, value }]).unwrap();
    let meant = &import.meant[0];
    let written = scenario::parse("made.yml", &import.yaml(meant), &[]).unwrap();
    scenario::resolve(&written, &hcddl::Registry::default())
        .unwrap_or_else(|error| panic!("{text}: {error}"));
    let unknown = import.settings.iter().filter(|setting| setting.became == Became::Unknown);
    (meant.scenario.clone(), meant.notes.join("\n"), unknown.map(|setting| setting.key.clone()).collect())
}

const FEDML: &str =
    "train_args: {comm_round: 2, dataset: cifar10, client_num_in_total: 20, client_num_per_round: 10}\n";

#[test]
fn fedml_keeps_attacks_defences_privacy_and_adamw() {
    let attack = |rest: &str| format!("attack_args: {{enable_attack: true, attack_type: {rest}}}");
    let defence = |rest: &str| format!("defense_args: {{enable_defense: true, defense_type: {rest}}}");
    let privacy = |rest: &str| {
        format!("dp_args: {{enable_dp: true, epsilon: 0.5, delta: 0.1, dp_solution_type: {rest}}}")
    };
    let flips = "label_flipping, original_class_list: [3, 2], target_class_list: [9, 1], ratio_of_poisoned_client: 0.4";
    let fold = "/tiers/global/fold";
    for (section, pointer, expected) in [
        (
            attack("byzantine, attack_mode: flip, byzantine_client_num: 2"),
            "/attacks/0",
            json!({"attack": "sign_flip", "by": 0.2}),
        ),
        (
            attack(flips),
            "/attacks/1",
            json!({"attack": {"name": "label_flip", "from": 2, "to": 1}, "by": 0.2}),
        ),
        (attack("model_replacement"), "/attacks/0/attack/boost", json!(10)),
        (
            defence("multikrum, byzantine_client_num: 2, krum_param_m: 3"),
            fold,
            json!({"name": "krum", "liars": 2, "chosen": 3}),
        ),
        (defence("slsgd, trim_param_b: 1, alpha: 0.9"), fold, json!({"name": "trimmed_mean", "trim": 0.1})),
        (defence("geo_median, batch_num: 5"), "/tiers/global/fold/size", json!(2)),
        (defence("cclip, tau: 3, bucket_size: 9"), "/tiers/global/fold/then/radius", json!(3.0)),
        (defence("norm_diff_clipping, norm_bound: 2"), "/tiers/global/max_norm", json!(2.0)),
        (defence("krum").replace("true", "false"), fold, Value::Null),
        (privacy("ldp, sensitivity: 2"), "/training/privacy/clip", json!(2.0)),
        (privacy("dp_clip, noise_multiplier: 3"), "/tiers/global/fold/noise", json!(3.0)),
        ("more: {client_optimizer: AdamW}".to_owned(), "/training/optimizer/name", json!("adamw")),
    ] {
        let (scenario, _, unknown) = import("fedml_config.yaml", &format!("{FEDML}{section}"));
        assert_eq!(
            (scenario.pointer(pointer).unwrap_or(&Value::Null), unknown),
            (&expected, vec![]),
            "{section}"
        );
    }
    // sqrt(2 ln(1.25 / 0.1)) / 0.5
    let (scenario, notes, _) = import("fedml_config.yaml", &format!("{FEDML}{}", privacy("cdp")));
    assert!((scenario["tiers"]["global"]["fold"]["noise"].as_f64().unwrap() - 4.495).abs() < 1e-3);
    assert!(notes.contains("`sensitivity` is not given") && notes.contains("`batch_size 10`"), "{notes}");
    let unsupported = format!("{FEDML}{}", defence("wbc"));
    assert_eq!(import("fedml_config.yaml", &unsupported).2, ["defense_args.defense_type"]);
    assert!(scenario::parse("fedml_config.yaml", &unsupported, &[]).unwrap_err().message.contains("`wbc`"));
}

#[test]
fn geomx_keeps_its_methods() {
    for (command, pointer, expected) in [
        ("python cnn.py -ep 2 -bs 100", "/training/rounds", json!(300)),
        ("python cnn_fp16.py", "/tiers/global/compression/down", json!("fp16")),
        ("python cnn_bsc.py -bcr 0.1", "/tiers/global/compression/up/fraction", json!(0.1)),
        (
            "MXNET_KVSTORE_SIZE_LOWER_BOUND=99 python cnn_mpq.py",
            "/tiers/global/compression/up/bound",
            json!(99),
        ),
        ("python cnn.py --mixed-sync\npython cnn.py -ds 0", "/tiers/global/policy", json!("async")),
        ("python cnn.py --dcasgd", "/tiers/global/policy", json!("dc_asgd")),
        ("MXNET_KVSTORE_USE_HFA=1 python cnn_hfa.py", "/tiers/local/uplink/push", json!("every(10)")),
        ("ENABLE_DGT=2 python cnn.py", "/tiers/global/compression/up/rest", json!("background")),
        ("ENABLE_INTRA_TS=1 python own.py", "/tiers/local/traffic", json!("overlay")),
        ("ENABLE_P3=1 python cnn.py", "/training/overlap", json!(true)),
    ] {
        let (scenario, notes, unknown) = import("run.sh", &format!("export DMLC_NUM_WORKER=2\n{command}\n"));
        assert_eq!((scenario.pointer(pointer), unknown), (Some(&expected), vec![]), "{command}");
        assert!(notes.contains("assuming 4 workers in 2 parties"), "{notes}");
    }
}

#[test]
fn flower_finds_nested_settings_and_states_its_guesses() {
    let text = "[tool.ruff]\nfix = true\n[tool.flwr.app.config]\nrun.num_rounds = 7\nlora.alpha = 16\nserver.lr = 2\n";
    let (scenario, notes, unknown) = import("pyproject.toml", text);
    assert_eq!((&scenario["training"]["rounds"], &scenario["partition"]), (&json!(7), &json!("iid")));
    assert_eq!(unknown, ["tool.flwr.app.config.lora.alpha", "tool.flwr.app.config.server.lr"]);
    assert!(notes.contains("`num-supernodes = 10`") && notes.contains("`learning-rate = 0.1`"), "{notes}");
}

/// A scenario with this section, beside a file `f.csv`.
fn load(section: &str, csv: &str) -> Written {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("s.yml");
    fs::write(&path, format!("topology: flat(2)\nmodel: softmax\n{section}")).unwrap();
    fs::write(folder.path().join("f.csv"), csv).unwrap();
    scenario::load::load(&path, &[]).unwrap_or_else(|error| panic!("{csv}: {error}"))
}

#[test]
fn triangles_and_numbered_headers_give_the_full_matrix() {
    for csv in [
        "0,1,2\n0,10,20\n10,0,5\n20,5,0",
        "0,1,2\n0.1,10,20\n10,0.1,5\n20,5,0.1",
        ",0,1,2\n0,0,10,20\n1,10,0,5\n2,20,5,0",
        ",0,1,2\n0,,10,20\n1,,,5\n2,,,",
        "id;7;3;9\n7;0;10;20\n3;10;0;5\n9;20;5;0",
        "  0 1 2\n0 0 10 20\n1 10 0 5\n2 20 5 0",
        ",10,20\n10,,5\n20,5,",
        "0,10,20\n0,0,5\n0,0,0",
        "0,,\n10,0,\n20,5,0",
        "0\n10,0\n20,5,0",
        "0\n10;0\n20;5;0",
        "0,10,20\n0,5\n0",
        ",a,b,c\na,0,NA,NA\nb,10,0,NA\nc,20,5,0",
        ",a,b,c\na\nb,10\nc,20,5",
    ] {
        let written = load("network: {latencies: {csv: f.csv, unit: ms, round_trip: false}}", csv);
        let rows = written.file.network.latencies.unwrap().rows;
        assert_eq!(rows.len(), 3, "{csv}");
        for (i, j, latency) in [(0, 1, "10ms"), (0, 2, "20ms"), (1, 2, "5ms")] {
            assert!(rows[i][j] == latency && rows[j][i] == latency, "{csv}: {rows:?}");
        }
    }
}

/// Stored studies and schedules are recognised by the digest.
#[test]
fn a_trace_stays_text_and_has_the_digest_of_its_records() {
    for (section, records) in [
        ("traces: [{where: worker1, TRACE}]", "[{at: 0s, latency: 4ms}, {at: 1s, latency: 5ms}]"),
        ("injections: [{where: all, add: {name: trace, repeat: true, TRACE}}]", "[[0ns, 4ms], [1s, 5ms]]"),
    ] {
        let file = load(&section.replace("TRACE", "csv: f.csv"), "time_s,rtt_ms\n0,8\n1,10\n");
        let inline = load(&section.replace("TRACE", &format!("records: {records}")), "");
        assert_eq!(file.digest(), inline.digest());
        assert!(!json!(file.file).to_string().contains("4ms"));
        let injections = |written| {
            format!("{:?}", scenario::resolve(written, &hcddl::Registry::default()).unwrap().injections)
        };
        assert_eq!(injections(&file), injections(&inline));
    }
}

use super::{Farms, PRIVATE, SCHEMA};
use std::fs;

#[test]
#[ignore = "gate: a real deployment"]
fn local_and_pushed_sites_have_the_results_of_their_simulation() {
    let peers = ["--set=topology=complete(2)", "--set=tiers={}"];
    for (farms, sets) in [
        (Farms::new(), &["--set=dataset.validation=0.2"][..]),
        (Farms::new(), &["--set=deploy.data=push"][..]),
        (
            Farms::new(),
            &[
                "--set=dataset={name: table, target: mass}",
                "--set=model=linear",
                "--set=training.optimizer.learning_rate=0.05",
            ][..],
        ),
        (Farms::new(), &peers[..]),
        (Farms::with_images(), &[][..]),
    ] {
        let simulated = farms.train("sim", "sim", sets);
        let deployed = farms.train("deploy", "run", &[sets, &["--local"]].concat());
        assert_eq!(deployed["weight_digest"], simulated["weight_digest"], "{sets:?}");
        assert_eq!(deployed["evaluation"]["samples"].as_u64().unwrap(), simulated["evaluation"]["samples"]);
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn replay_needs_a_copy_of_every_site() {
    let farms = Farms::new();
    farms.train("deploy", "run", &["--local"]);
    farms.run(&["replay", "run"], true, &["have the digests of the run"]);
    fs::rename(farms.path("farms"), farms.path("copy")).unwrap();
    farms.run(&["replay", "run"], false, &["stayed on the sites' hosts", "--data-dir"]);
    farms.run(&["report", "run"], true, &[]);
    farms.run(&["profile", "run"], true, &["time per round"]);
    fs::rename(farms.path("copy/east"), farms.path("copy/zurich")).unwrap();
    farms.run(&["replay", "run", "--data-dir", "copy"], true, &["have the digests of the run"]);
    farms.edit("copy/west/train.csv", |text| text.replacen("30.0", "31.0", 1));
    farms.run(&["replay", "run", "--data-dir", "copy"], false, &["the site `west`"]);
}

#[test]
#[ignore = "gate: a real deployment"]
fn check_names_the_site_file_and_column_of_a_mismatch() {
    let check = ["deploy", "check", "s.yml", "--local"];
    Farms::new().run(&check, true, &["site `west` has 40 training and 8 test samples"]);
    for file in ["train.csv", "test.csv"] {
        let farms = Farms::new();
        farms.edit(&format!("farms/west/{file}"), |text| text.replace("mass", "weight"));
        farms.run(&check, false, &["west", file, "`mass`"]);
        farms.run(&[&check[..], &[SCHEMA]].concat(), false, &["west", file, "`mass`"]);
    }
}

#[test]
fn messages_from_a_site_quote_no_cell() {
    let faults: [fn(String) -> String; 4] = [
        |text| text + "5.1,20.1,short,SECRET\n",
        |text| text + &"5.1,20.1,short,cat,SECRET,SECRET\n".repeat(2),
        |text| text.replace("mass,tail,coat,kind", "5.1,20.1,SECRET,cat"),
        |text| text.replace("mass,tail,coat,kind", "SECRET1,SECRET2,SECRET3,cat"),
    ];
    for fault in faults {
        let farms = Farms::new();
        farms.edit("farms/east/train.csv", fault);
        let said = farms.run(&["deploy", "s.yml", "--local"], false, &["east", "train.csv"]);
        assert!(!said.contains("SECRET"), "{said}");
    }
}

#[test]
fn private_sites_reveal_only_their_sizes() {
    let farms = Farms::new();
    farms.train("deploy", "run", &["--local", PRIVATE, SCHEMA]);
    let record = farms.json("run/sites.json");
    assert_eq!(record["sites"][0]["train"], 60);
    assert!(record["sites"][0]["fingerprint"].is_null() && !record.to_string().contains("short"), "{record}");
    assert!(farms.path("run/nodes/worker1/ledger.json").exists());
    assert!(!farms.path("run/nodes/worker1/data.txt").exists());
    assert!(record["sites"][0]["snapshot"].is_null(), "{record}");
}

#[test]
fn a_table_may_grow_during_a_deployment_with_and_without_privacy() {
    for more in [&["--local"][..], &["--local", PRIVATE, SCHEMA]] {
        let farms = Farms::new();
        let mut log =
            std::fs::OpenOptions::new().append(true).open(farms.path("farms/east/train.csv")).unwrap();
        let summary = std::thread::scope(|scope| {
            let run = scope.spawn(|| farms.train("deploy", "run", more));
            while !run.is_finished() {
                std::io::Write::write_all(&mut log, b"5.1,20.1,short,cat\n").unwrap();
                std::thread::sleep(std::time::Duration::from_millis(5));
            }
            run.join().unwrap()
        });
        assert_eq!(summary["evaluation"]["sites"].as_array().unwrap().len(), 2);
    }
}

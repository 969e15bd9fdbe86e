//! Sites that are listed or not, late, or lost.

use super::clinics::{Clinics, ENDLESS, PRIVATE};
use crate::sites::write;
use serde_json::Value;
use std::fs;

const QUORUM: &str = "--out run --set topology=flat --set deploy.members=[west,east] --set deploy.min_workers=1 --set deploy.start_timeout=2s";

fn read(clinics: &Clinics, name: &str) -> String {
    fs::read_to_string(clinics.site.path(name)).unwrap()
}

fn summary(clinics: &Clinics, run: &str) -> Value {
    read(clinics, &format!("{run}/summary.json")).parse().unwrap()
}

fn copy_sites(clinics: &Clinics) {
    for name in ["east", "west"] {
        write(
            &clinics.site.path(&format!("copies/{name}/rows.csv")),
            read(clinics, &format!("{name}/data/rows.csv")),
        );
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_site_without_a_place_hears_why_and_gets_one_in_the_next_run() {
    let clinics = Clinics::new("{}");
    let [mut east, mut west] = clinics.join_both();
    let site = &clinics.site;
    let said =
        site.expect(0, &clinics.line("run", "--devices 2 --set topology=flat --set deploy.members=[west]"));
    assert!(said.contains("the site `east` is left out"), "{said}");
    east.says("not in `deploy.members`");
    assert_eq!([clinics.updates("east"), clinics.updates("west")], [0, 3]);
    site.expect(0, &clinics.line("run", "--devices 2 --set topology=flat(1) --out run"));
    west.says("has places for 1");
    site.expect(0, &clinics.line("run", "--devices 2 --from run").replace("s.yml", ""));
    assert_eq!([clinics.updates("east"), clinics.updates("west")], [6, 6]);
    for (members, text) in
        [("a,a", "twice"), ("a,b,c", "left for `c`"), ("a/b", "device names"), ("", "one name")]
    {
        assert!(
            site.expect(2, &clinics.line("run", &format!("--set deploy.members=[{members}]"))).contains(text)
        );
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_late_member_counts_by_its_size() {
    let clinics = Clinics::new("{}");
    let site = &clinics.site;
    // Its rows say that all are ill, so the model's fixed point shows their weight. The schema is written, as it is agreed without it.
    write(
        &site.path("east/data/rows.csv"),
        format!(
            "name,pulse,ward,state\n{}",
            (0..300).map(|i| format!("n{i},1,w0,ill\n")).collect::<String>()
        ),
    );
    write(
        &site.path("west/data/rows.csv"),
        format!(
            "name,pulse,ward,state\n{}",
            (0..60).map(|i| format!("n{i},1,w0,well\n")).collect::<String>()
        ),
    );
    let schema = PRIVATE.split_whitespace().last().unwrap();
    let _west = clinics.join("west", "--own-program");
    site.expect(
        0,
        &clinics.line(
            "run",
            &format!("{QUORUM} {ENDLESS} --detach --set {schema} --set training.optimizer.lr=1"),
        ),
    );
    clinics.trains("west");
    let _east = clinics.join("east", "--own-program");
    (0..3).for_each(|_| clinics.trains("east"));
    site.expect(0, "deploy stop run");
    let controller = site.spawn("controller", "deploy --resume run");
    (0..3).for_each(|_| clinics.trains("east"));
    controller.interrupt();
    let east = &summary(&clinics, "run")["evaluation"]["sites"][0];
    let probability = hcddl_domain::math::exp(-east["metrics"]["loss"].as_f64().unwrap());
    assert!((probability - 5.0 / 6.0).abs() < 0.01 && east["train_samples"] == 240, "{east}");
    copy_sites(&clinics);
    site.replays("run --data-dir copies");
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_private_run_succeeds_without_a_member_that_never_comes() {
    let clinics = Clinics::new("allow_seeded_noise: true");
    let _west = clinics.join("west", "--policy policy.yml");
    let said = clinics
        .site
        .expect(0, &clinics.line("run", &format!("{QUORUM} {PRIVATE} --set deploy.noise=seeded")));
    assert!(said.contains("or in 2 s") && said.contains("`east`"), "{said}");
    assert!(summary(&clinics, "run")["metrics"]["epsilon"].as_f64() > Some(0.0));
    copy_sites(&clinics);
    clinics.site.replays("run --data-dir copies");
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_member_that_cannot_join_late_hears_why() {
    let clinics = Clinics::new("{}");
    let _west = clinics.join("west", "--own-program");
    let sets = "--set model=mlp --set training.split=1 --set tiers={}";
    let mut controller =
        clinics.site.spawn("controller", &clinics.line("run", &format!("{QUORUM} {ENDLESS} {sets}")));
    controller.says("hosts ready");
    clinics.join("east", "--own-program").says("split learning needs every site's size");
    controller.says("`east` cannot join");
    controller.interrupt();
}

#[test]
#[ignore = "slow: run .ci/full sweeps"]
fn a_run_that_kept_its_quorum_succeeds() {
    for sets in ["", "--set topology=ring(2) --set tiers={} --set peers.algorithm=d_psgd"] {
        let clinics = Clinics::new("{}");
        let [mut east, _west] = clinics.join_both();
        let sets =
            format!("--out run --devices 2 --set deploy.min_workers=1 --set training.rounds=150 {sets}");
        let controller = clinics.site.spawn("controller", &clinics.line("run", &sets));
        east.says(": update");
        drop(east);
        controller.exits(0);
        assert!(clinics.site.run_dir("west/.hcddl/site").unwrap().join("model.safetensors").exists());
    }
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_controller_stops_waiting_for_a_server_that_stays_away() {
    let clinics = Clinics::new("{}");
    let [east, _west] = clinics.join_both();
    let port = hcddl::transport::free_ports(1).unwrap()[0];
    let sets = format!(
        "--devices 2 {ENDLESS} --set deploy.max_pause=2s --set deploy.placement={{\"global\":\"east\",\"worker1\":\"east\"}} --set deploy.port={port}"
    );
    let mut controller = clinics.site.spawn("controller", &clinics.line("run", &sets));
    clinics.trains("west");
    drop(east);
    controller.says("--resume");
    controller.exits(1);
}

/// `east` has a thousand times the values of `west`, and comes late. Returns the clinics after the run.
fn with_other_units(dataset: &str) -> Clinics {
    let clinics = Clinics::new("{}");
    for (name, unit) in [("east", 1000), ("west", 1)] {
        let row = |i: usize| {
            format!("2026-01-01 {:02}:{:02}:00,{},{}\n", i / 60, i % 60, (50 + i * 7 % 31) * unit, i % 2)
        };
        write(
            &clinics.site.path(&format!("{name}/data/rows.csv")),
            format!("at,weight,state\n{}", (0..900).map(row).collect::<String>()),
        );
    }
    write(
        &clinics.site.path("s.yml"),
        read(&clinics, "s.yml").replace("label: state", dataset).replace("softmax", "mlp"),
    );
    let _west = clinics.join("west", "--own-program");
    let controller = clinics.site.spawn(
        "controller",
        &clinics.line("run", &format!("{QUORUM} {ENDLESS} --set training.optimizer.lr=1e-6")),
    );
    clinics.trains("west");
    let _east = clinics.join("east", "--own-program");
    clinics.trains("east");
    controller.interrupt();
    clinics
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_late_table_is_compared_with_the_others() {
    let said = read(&with_other_units("label: state, skip: [at]"), "controller.txt");
    assert!(said.contains("unit"), "{said}");
}

#[test]
#[ignore = "gate: a real deployment"]
fn a_late_log_gets_the_scale_that_it_would_have_had() {
    let clinics = with_other_units("time: at, forecast: weight, horizon: 1, scaling: site");
    let scale = |run: &str| {
        let model = fs::read(clinics.site.path(run).join("model.safetensors")).unwrap();
        let description = hcddl_learn::saved::description(&model).unwrap().unwrap();
        let scales = &description.signature.log().unwrap().1.scales;
        assert_eq!(scales[0].site, "east");
        scales[0].std[0] / scales[1].std[0]
    };
    assert!((scale("run") - 1000.0).abs() < 1.0, "{}", scale("run"));
}

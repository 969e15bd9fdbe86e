use super::{Farms, PRIVATE, SCHEMA, write};
use crate::common::scenario;
use hcddl::domain::NodeId;
use std::fs;

fn sizes_and_classes(farms: &Farms) -> ([usize; 2], String) {
    let learner = scenario(&farms.path("s.yml"), &[]).learner;
    ([1, 2].map(|node| learner.shard_len(NodeId(node))), learner.names().classes.join(" "))
}

#[test]
fn each_site_trains_on_all_its_samples_with_common_classes() {
    for (farms, sizes) in [(Farms::new(), [60, 40]), (Farms::with_images(), [16, 16])] {
        write(&farms.path("train.csv"), "a file beside the scenario is no site's");
        write(&farms.path("farms/__MACOSX/east/._train.csv"), "");
        assert_eq!(sizes_and_classes(&farms), (sizes, "cat dog fox".to_owned()));
        assert_eq!(farms.train("sim", "run", &[])["accuracy"], 1.0);
    }
}

#[test]
fn a_node_takes_the_folder_with_its_name() {
    let farms = Farms::new();
    fs::rename(farms.path("farms/west"), farms.path("farms/worker1")).unwrap();
    assert_eq!(sizes_and_classes(&farms).0, [40, 60]);
}

#[test]
fn columns_are_matched_by_name() {
    let farms = Farms::new();
    let before = farms.train("sim", "before", &[]);
    let reversed = |line: &str| line.rsplit(',').collect::<Vec<_>>().join(";") + "\r\n";
    farms.edit("farms/west/train.csv", |text| text.lines().map(reversed).collect());
    assert_eq!(farms.train("sim", "after", &[])["weight_digest"], before["weight_digest"]);
    farms.edit("farms/west/train.csv", |text| text.replace("mass", "weight"));
    farms.run(&["check", "s.yml"], false, &["west", "train.csv", "`mass`"]);
}

#[test]
fn what_cannot_work_at_sites_is_refused() {
    let farms = Farms::new();
    for (set, expected) in [
        ("--set=topology=flat(3)", "2 sites (east, west) for 3"),
        ("--set=sites=absent", "absent`"),
        ("--set=sites=farms/east", "no subfolders"),
        ("--set=sites=null", "the samples are on the hosts"),
        ("--set=dataset.name=csv", "use `table`"),
        ("--set=dataset.train=../east/train.csv", "outside the site's folder"),
        ("--set=deploy.data=/srv/data", "`hcddl_data`"),
        (PRIVATE, "needs a written schema"),
    ] {
        farms.run(&["sim", "s.yml", set], false, &[expected]);
    }
    farms.run(
        &["check", "s.yml", PRIVATE, SCHEMA, "--set=partition=iid"],
        true,
        &["`partition` has no effect"],
    );
}

#[test]
fn images_of_another_size_or_a_rare_class_are_named() {
    let farms = Farms::with_images();
    farms.images("west/owl", 0, 2, 2);
    farms.run(&["check", "s.yml"], false, &["site `west`", "`owl`", "`classes`"]);
    let classes = "--set=dataset.classes=[cat, dog, fox, owl]";
    farms.run(&["check", "s.yml", classes], true, &["3 owl"]);
    ["east/cat", "east/dog"].iter().for_each(|folder| farms.images(folder, 0, 10, 3));
    farms.run(&["check", "s.yml", classes], false, &["site `west`", "`east`", "`resize`"]);
}

#[test]
fn a_run_replays_from_moved_sites_but_not_from_changed_ones() {
    let farms = Farms::new();
    farms.train("sim", "run", &[]);
    fs::rename(farms.path("farms"), farms.path("moved")).unwrap();
    farms.run(&["replay", "run", "--data-dir", "moved"], true, &["the digest of the run"]);
    farms.edit("moved/east/train.csv", |text| text.replacen("5.0", "6.0", 1));
    farms.run(&["replay", "run", "--data-dir", "moved"], false, &["have changed"]);
}

#[test]
fn a_class_is_the_same_in_every_unicode_form() {
    let farms = Farms::new();
    for (site, name) in [("east", "b\u{e4}r"), ("west", "ba\u{308}r")] {
        for file in ["train", "test"] {
            farms.edit(&format!("farms/{site}/{file}.csv"), |text| text.replace("dog", name));
        }
    }
    assert_eq!(sizes_and_classes(&farms).1, "b\u{e4}r cat fox");
}

#[test]
fn a_table_that_no_site_reads_draws_a_warning() {
    let farms = Farms::new();
    farms.edit("s.yml", |text| text.replace("train: train.csv, test: test.csv, ", ""));
    fs::copy(farms.path("farms/west/train.csv"), farms.path("farms/west/june.csv")).unwrap();
    let said =
        farms.run(&["check", "s.yml"], true, &["site `west`: the folder has tables that are not read (1)"]);
    assert!(!said.contains("site `east`: the folder"), "{said}");
}

#[test]
fn a_non_breaking_space_makes_no_second_class_of_images() {
    let farms = Farms::with_images();
    farms.images("east/barn owl", 0, 10, 2);
    farms.images("west/barn\u{a0}owl", 0, 10, 2);
    farms.run(&["check", "s.yml"], false, &[r"barn\u{a0}owl", "merge the folders"]);
}

//! `init` splits dependent rows so that labels which are unrelated to the inputs score no better than chance.

use crate::sites::{Farms, write};
use hcddl::domain::Stream;

/// Each block of rows has its own level in four sensors, and one label from a coin.
fn blocks(first_cell: impl Fn(usize, usize) -> String) -> Vec<String> {
    let (mut stream, mut rows) = (Stream::new(1, "blocks", 0, 0), Vec::new());
    for block in 0..200 {
        let (levels, label) = ([(); 4].map(|()| stream.normal()), ["ok", "fault"][stream.below(2) as usize]);
        for row in 0..15 {
            let sensors = levels.map(|level| format!("{:.3}", level + 0.02 * stream.normal())).join(",");
            rows.push(format!("{}{sensors},{label}\n", first_cell(block, row)));
        }
    }
    rows
}

fn reports_chance(first_column: &str, rows: &[String], key: &str) {
    let farms = Farms::new();
    write(&farms.path("rows.csv"), format!("{first_column}a,b,c,d,state\n{}", rows.concat()));
    farms.run(&["init", "--data=rows.csv", "--label=state"], true, &[&format!("`dataset.{key}`")]);
    farms.run(&["sim", "scenario.yml", "--out=run"], true, &[]);
    // About 40 independent blocks are held out. A random split of rows scores nearly 1.
    let auroc = farms.json("run/summary.json")["metrics"]["auroc"].as_f64().unwrap();
    assert!((auroc - 0.5).abs() < 0.25, "{auroc}");
}

#[test]
fn a_log_with_times_reports_chance() {
    let rows =
        blocks(|block, row| format!("2024-03-{:02} {:02}:{:02}:00,", 1 + block / 24, block % 24, 4 * row));
    reports_chance("at,", &rows, "time");
}

#[test]
fn a_log_without_times_reports_chance() {
    reports_chance("", &blocks(|_, _| String::new()), "ordered");
}

#[test]
fn scattered_visits_of_subjects_report_chance() {
    let (mut rows, mut stream) = (blocks(|block, _| format!("P{block:03},")), Stream::new(1, "order", 0, 0));
    rows.sort_by_cached_key(|_| stream.word());
    reports_chance("patient,", &rows, "group");
}

#[test]
fn a_log_with_few_episodes_gets_a_longer_test_period() {
    let farms = Farms::new();
    write(
        &farms.path("rows.csv"),
        format!("a,b,c,d,state\n{}", blocks(|_, _| String::new())[..600].concat()),
    );
    farms.run(
        &["init", "-", "--data=rows.csv", "--label=state"],
        true,
        &["changes too rarely", "test_fraction: 0."],
    );
}

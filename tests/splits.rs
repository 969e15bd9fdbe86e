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
#[ignore = "gate: takes many seconds"]
fn a_log_with_times_reports_chance() {
    let rows =
        blocks(|block, row| format!("2024-03-{:02} {:02}:{:02}:00,", 1 + block / 24, block % 24, 4 * row));
    reports_chance("at,", &rows, "time");
}

#[test]
#[ignore = "gate: takes many seconds"]
fn a_log_without_times_reports_chance_with_the_flag_that_init_names() {
    let (farms, flag) = (Farms::new(), "--data-option ordered=true");
    write(&farms.path("rows.csv"), format!("a,b,c,d,state\n{}", blocks(|_, _| String::new()).concat()));
    farms.run(&["init", "-", "--data=rows.csv", "--label=state"], true, &[flag]);
    farms.run(&["init", "--data=rows.csv", "--label=state", &flag.replace(' ', "=")], true, &[]);
    farms.run(&["sim", "scenario.yml", "--out=run"], true, &[]);
    let auroc = farms.json("run/summary.json")["metrics"]["auroc"].as_f64().unwrap();
    assert!((auroc - 0.5).abs() < 0.25, "{auroc}");
}

#[test]
#[ignore = "gate: takes many seconds"]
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
        &["init", "-", "--data=rows.csv", "--label=state", "--data-option=ordered=true"],
        true,
        &["changes too rarely", "test_fraction: 0."],
    );
}

#[test]
#[ignore = "gate: takes many seconds"]
fn replicates_in_a_file_sorted_by_class_are_warned_of() {
    let (farms, mut rows) = (Farms::new(), blocks(|_, _| String::new()));
    rows.sort_by_key(|row| row.ends_with("ok\n"));
    write(&farms.path("rows.csv"), format!("a,b,c,d,state\n{}", rows.concat()));
    farms.run(&["init", "--data=rows.csv", "--label=state"], true, &["repeated measurements", "--group"]);
}

/// Sorted by town and area. Each town has its own level of prices, and one house in so many is far dearer.
fn houses(outliers: usize) -> Farms {
    let (farms, mut stream) = (Farms::new(), Stream::new(1, "houses", 0, 0));
    let house = |at: usize| {
        let (town, area) = (at / 200, (at % 200) as f64 / 2.0);
        let price = area
            + 100.0 * town as f64
            + 10.0 * stream.normal()
            + 700.0 * f64::from(at % outliers == outliers - 1);
        format!("t{town},{area},{:.1},{price:.1}\n", area / 10.0 + stream.normal())
    };
    write(
        &farms.path("rows.csv"),
        "town,area,rooms,price\n".to_owned() + &String::from_iter((0..600).map(house)),
    );
    farms
}

#[test]
fn a_sorted_table_is_no_log_and_its_sites_keep_their_levels() {
    let farms = houses(usize::MAX);
    farms.run(&["init", "--data=rows.csv", "--target=price", "--site=town"], true, &["split at random"]);
    farms.run(&["sim", "scenario.yml", "--out=run"], true, &[]);
    assert!(farms.json("run/summary.json")["metrics"]["r2"].as_f64().unwrap() > 0.9);
    farms.run(
        &["sim", "scenario.yml", "--out=blind", "--set=dataset.columns={}"],
        true,
        &["no better than a constant"],
    );
}

#[test]
fn outliers_leave_the_interval_of_a_good_regression_above_zero() {
    let farms = houses(150);
    farms.run(&["init", "--data=rows.csv", "--test=rows.csv", "--target=price"], true, &[]);
    farms.run(&["sim", "scenario.yml", "--out=run"], true, &[]);
    // With 8 outliers for 4, which a bootstrap draws one time in 20, R² is about 0.53.
    let low = farms.json("run/summary.json")["evaluation"]["intervals"]["r2"][0].as_f64().unwrap();
    assert!((0.35..0.6).contains(&low), "{low}");
}

#[test]
#[ignore = "gate: takes many seconds"]
fn sites_with_enough_rows_of_their_own_are_promised_no_gain() {
    let (farms, mut stream) = (Farms::new(), Stream::new(1, "gain", 0, 0));
    for file in ["east/train", "east/test", "west/train", "west/test"] {
        let row = |_| {
            let x = [(); 6].map(|()| stream.normal());
            format!("{},{}\n", x.map(|x| format!("{x:.3}")).join(","), x[0] > 1.5 * stream.normal())
        };
        write(
            &farms.path(&format!("own/{file}.csv")),
            "a,b,c,d,e,f,y\n".to_owned() + &String::from_iter((0..700).map(row)),
        );
    }
    farms.run(&["init", "--data=own", "--label=y"], true, &[]);
    farms.run(
        &["sim", "scenario.yml", "--out=run", "--set=evaluation.baselines=true"],
        true,
        &["at 0 of 2 sites"],
    );
}

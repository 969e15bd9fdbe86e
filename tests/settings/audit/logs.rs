//! Models of sensor logs: no prediction reads a later row, a stream equals a file, and the printed scores are those of `predict`.

use super::Case;
use super::data::NEW_SAMPLES;
use crate::sites::write;
use anyhow::{Result, ensure};
use hcddl::Registry;
use hcddl::app::{self, Context, PredictOptions, SimulatedRun};
use hcddl::domain::Stream;
use hcddl::measure::outcome::Summary;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

pub const INPUT: &str = "log/new.csv";

fn rows(minutes: Range<u32>, offset: f64, stream: &mut Stream) -> String {
    let mut text = "ts,temp,fan,open\n".to_owned();
    for minute in minutes {
        let (open, fan) = (minute / 5 % 3 == 0, ["on", "off"][stream.below(2) as usize]);
        text += &format!(
            "{},{:.3},{fan},{}\n",
            1_700_000_040 + 60 * minute,
            offset - 3.0 * f64::from(open) + stream.normal(),
            u8::from(open)
        );
    }
    text
}

fn folders(root: &Path) -> impl Iterator<Item = PathBuf> {
    [root.join("log")].into_iter().chain((0..6).map(|site| root.join(format!("sites/site{site}/log"))))
}

pub fn write_all(root: &Path, stream: &mut Stream) {
    for (folder, offset) in folders(root).zip(20..) {
        for (name, minutes) in [
            ("log.csv.1", 0..90),
            ("log.csv", 100..170),
            ("later.csv", 170..210),
            ("new.csv", 300..300 + NEW_SAMPLES as u32),
        ] {
            write(&folder.join(name), rows(minutes, offset.into(), stream));
        }
    }
}

/// Appends to every log and rotates it, for the time of `work`.
pub fn while_rotated<T>(case: &Case<'_>, work: impl FnOnce() -> T) -> Result<T> {
    let mut originals = Vec::new();
    for folder in folders(case.folder.path()).filter(|_| case.input == INPUT) {
        let text = fs::read_to_string(folder.join("log.csv"))?;
        fs::rename(folder.join("log.csv.1"), folder.join("log.csv.2"))?;
        fs::write(folder.join("log.csv.1"), text.clone() + "1700010240,25,on,0\n")?;
        fs::write(folder.join("log.csv"), "1700010300,26,on,0\n")?;
        originals.push((folder, text));
    }
    let result = work();
    for (folder, text) in originals {
        fs::rename(folder.join("log.csv.2"), folder.join("log.csv.1"))?;
        fs::write(folder.join("log.csv"), text)?;
    }
    Ok(result)
}

fn predict(case: &Case<'_>, model: &Path, text: &str, site: usize, follow: bool) -> Result<Vec<Vec<String>>> {
    fs::write(case.path("input.csv"), text)?;
    let (mut options, mut csv) = (PredictOptions::new(model, case.path("input.csv")), Vec::new());
    options.follow = follow;
    options.data_options.extend(
        case.sets.iter().filter(|set| *set == "dataset.scaling=site").map(|_| format!("site=site{site}")),
    );
    app::predict(&Context::new(&Registry::default()), &options)?.write_csv(&mut csv)?;
    Ok(String::from_utf8(csv)?
        .lines()
        .skip(1)
        .map(|line| line.split(',').map(str::to_owned).collect())
        .collect())
}

pub fn causal(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    if run.summary.reason.problem().is_some() {
        return Ok(false);
    }
    let text = fs::read_to_string(case.path(INPUT))?;
    let (whole, lines) =
        (predict(case, &run.dir, &text, 0, false)?, Vec::from_iter(text.split_inclusive('\n')));
    ensure!(whole.iter().enumerate().all(|(row, cells)| cells[0].is_empty() == (row < 5)), "{whole:?}");
    for stream in [&lines[..], &lines[1..]] {
        ensure!(
            predict(case, &run.dir, &stream.concat(), 0, true)? == whole,
            "a stream differs from its file"
        );
    }
    let later = rows(312..330, 500.0, &mut Stream::new(case.seed, "later", 0, 0));
    let changed = predict(case, &run.dir, &(lines[..=12].concat() + &later), 0, false)?;
    ensure!(changed[..12] == whole[..12], "later rows change an earlier prediction");
    Ok(changed[12] != whole[12])
}

pub fn headline(case: &Case<'_>, run: &SimulatedRun) -> Result<bool> {
    is_predicted(case, &run.dir, &run.summary)
}

pub fn deployed_headline(case: &Case<'_>, _: &SimulatedRun) -> Result<bool> {
    let Ok(summary) = fs::read(case.path("deployed/summary.json")) else { return Ok(false) };
    is_predicted(case, &case.path("deployed"), &serde_json::from_slice(&summary)?)
}

/// A refitted model with its two copies swapped.
fn scored_copy(case: &Case<'_>, dir: &Path) -> Result<PathBuf> {
    let bytes = fs::read(dir.join("model.safetensors"))?;
    let (header, values) = bytes[8..].split_at(u64::from_le_bytes(bytes[..8].try_into()?) as usize);
    let entries: serde_json::Map<_, _> = serde_json::from_slice(header)?;
    let swap = |name: String| match name.strip_prefix("scored.") {
        Some(plain) => plain.to_owned(),
        None if name == "__metadata__" => name,
        None => format!("scored.{name}"),
    };
    let header = serde_json::to_vec(&serde_json::Map::from_iter(
        entries.into_iter().map(|(name, entry)| (swap(name), entry)),
    ))?;
    let path = case.path("scored.safetensors");
    fs::write(&path, [&(header.len() as u64).to_le_bytes()[..], &header, values].concat())?;
    Ok(path)
}

fn is_predicted(case: &Case<'_>, dir: &Path, summary: &Summary) -> Result<bool> {
    let has_sites = case.features.contains(&"sites");
    if summary.reason.problem().is_some() || has_sites && case.has_faults() {
        return Ok(false);
    }
    let is_refitted = summary.evaluation.as_ref().is_some_and(|details| details.is_refitted);
    let dir = &if is_refitted { scored_copy(case, dir)? } else { dir.to_owned() };
    let mut scores = std::collections::BTreeMap::<&str, Vec<f64>>::new();
    let mut add = |metric, value: f64| scores.entry(metric).or_default().push(value);
    for (site, folder) in
        folders(case.folder.path()).skip(has_sites.into()).take(if has_sites { 6 } else { 1 }).enumerate()
    {
        let text = fs::read_to_string(folder.join("later.csv"))?;
        let truth: Vec<Vec<&str>> = text.lines().skip(1).map(|line| line.split(',').collect()).collect();
        for (row, cells) in predict(case, dir, &text, site, false)?.iter().enumerate().skip(5) {
            match (case.features[0], truth.get(row + 2)) {
                ("classes", _) => add("accuracy", (cells[0] == truth[row][3]).into()),
                ("anomalies", _) if truth[row][3] == "0" => add("false_alarm_rate", cells[0].parse()?),
                ("forecast" | "refit", Some(later)) => {
                    let value: f64 = later[1].parse()?;
                    add("mae", (cells[0].parse::<f64>()? - value).abs());
                    add("mae_no_change", (truth[row][1].parse::<f64>()? - value).abs());
                    add("coverage", (cells[1].parse()?..cells[2].parse()?).contains(&value).into());
                }
                _ => {}
            }
        }
    }
    for (metric, values) in scores {
        let (score, printed) =
            (values.iter().sum::<f64>() / values.len() as f64, summary.metrics.get(metric));
        ensure!(
            printed.is_some_and(|printed| (score - printed).abs() < 1e-4 * score.max(1.0)),
            "{metric}: printed {printed:?}, predicted {score}"
        );
    }
    Ok(true)
}

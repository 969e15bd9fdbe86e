//! The graph of robots that drive as their data say: `topology: {name: moving, along: data, radius: 1500}`. Where each is in
//! a round follows from how many batches of its window it has seen by then.

use super::Source;
use super::data_files::data_dir;
use hcddl_domain::Choice;
use hcddl_domain::error::UserError;
use hcddl_learn::data::{DataContext, lidar};
use serde_json::{Value, json};
use std::path::Path;

/// Places of a robot that are written down at most: between them it moves in a straight line.
const PLACES_MAX: u64 = 400;
/// Rounds when a scenario says nothing about its end.
const ROUNDS_DEFAULT: u64 = 100;

/// Replaces `along: data` by tracks.
///
/// # Errors
/// When there are no such data, or they cannot be read.
pub(super) fn read(source: &Source, value: &mut Value, folder: &Path) -> Result<(), UserError> {
    let path = "topology.along";
    let is_lidar = |data: &Choice| data.name == "lidar";
    let data = value.get("data").map(Choice::from_value).and_then(Result::ok).filter(is_lidar);
    let (Some(data), Some("data")) = (data, value["topology"]["along"].as_str()) else {
        let message = "only the robots of `dataset: lidar` have trajectories to follow";
        return Err(source.error(
            path,
            message,
            "`data`, with `dataset: {name: lidar, ..}`",
            "or write `tracks`, or name a `csv`",
        ));
    };
    if let Some(key) = ["tracks", "csv"].into_iter().find(|key| value["topology"].get(*key).is_some()) {
        let message = format!("both `along` and `{key}` are given");
        return Err(source.error(path, message, "one of them", "leave one of them out"));
    }
    let number = |at: &str| value.pointer(at).and_then(Value::as_u64);
    let context = DataContext {
        data_dir: value.get("data_dir").and_then(Value::as_str).map(|dir| folder.join(dir)).or_else(data_dir),
        seed: number("/seeds/data").or(number("/seed")).unwrap_or(1),
    };
    let site = lidar::look(&data, &context, 1).map_err(|error| source.option_error("data", error))?;
    let (batch, steps) =
        (number("/training/batch").unwrap_or(32), number("/training/local/steps").unwrap_or(1));
    let rounds = number("/training/rounds").unwrap_or(ROUNDS_DEFAULT);
    let mut tracks = Vec::new();
    for (_, places) in &site.ways {
        let window = site.window.min(places.len());
        // An epoch is a window; each begins one scan after the one before, and after the last comes the first.
        let batches = ((window * site.scan) as u64).div_ceil(batch.max(1)).max(1);
        let epochs = rounds * steps / batches;
        let apart = (epochs / PLACES_MAX + 1) as usize;
        let place = |epoch: u64| {
            let [x, y] = places[window - 1 + epoch as usize % (places.len() - window + 1)];
            let tenth = |v: f64| (v * 10.0).round() / 10.0;
            json!([(epoch * batches).div_ceil(steps.max(1)), tenth(x), tenth(y)])
        };
        let mut track: Vec<Value> = (0..=epochs).step_by(apart).map(place).collect();
        // Short epochs: several within a round, of which the last counts.
        track.reverse();
        track.dedup_by_key(|place| place[0].clone());
        track.reverse();
        tracks.push(track);
    }
    let names: Vec<String> = site.ways.iter().map(|(name, _)| format!("robot{name}")).collect();
    let topology = value["topology"].as_object_mut().expect("it has the key `along`");
    topology.shift_remove("along");
    topology.insert("tracks".to_owned(), json!(tracks));
    topology.entry("names").or_insert_with(|| json!(names));
    Ok(())
}

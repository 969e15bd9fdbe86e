//! Files that a scenario names, read and laid into what was written in their places: what `resolve` sees has no files.

mod measurements;

use super::load::read as text_of;
use super::matrix::{self, Of, Told};
use super::measured::Purpose;
use super::measured::fedscale::Pickles;
use super::platform::Platform;
use super::table::Lines;
use super::{Source, assignment, device_table, embedded, graphs, robots, traces};
use hcddl_domain::behaviour::Legacy;
use hcddl_domain::error::UserError;
use measurements::Measurements;
use serde_json::{Map, Value};
use std::path::Path;

/// Reads all of them, and returns what the user should know about them.
///
/// # Errors
/// [`UserError`] when one cannot be read or is not understood.
pub(super) fn read(
    source: &Source,
    value: &mut Value,
    folder: &Path,
    pickles: &Pickles,
) -> Result<Vec<String>, UserError> {
    let mut files = Measurements { source, folder, pickles, notes: Vec::new() };
    if let Some(topology) = value.get_mut("topology") {
        read_topology(source, topology, "topology", folder)?;
    }
    if value.pointer("/topology/along").is_some() {
        robots::read(source, value, folder)?;
    }
    files.traces(value)?;
    read_matrices(&mut files, value)?;
    read_mixing(source, value, folder)?;
    read_platform(source, value, folder)?;
    files.devices(value)?;
    read_samples(&mut files, value, "")?;
    Ok(files.notes)
}

/// The text of a file that stands at a key path, in which there is `what`.
/// Whether a file's name ends so, in small letters or large ones.
pub(super) fn has_ending(name: &str, ending: &str) -> bool {
    name.to_ascii_lowercase().ends_with(ending)
}

fn text(source: &Source, path: &str, folder: &Path, name: &str, what: &str) -> Result<String, UserError> {
    let file = folder.join(name);
    text_of(&file).map_err(|error| {
        let message = format!("the {what} in `{}`: {}", file.display(), error.message);
        source.error(path, message, "", "the path is relative to the scenario's folder")
    })
}

/// Replaces the file of a graph by its links, and that of peers' places by these. `path` is where the topology stands.
pub(super) fn read_topology(
    source: &Source,
    value: &mut Value,
    path: &str,
    folder: &Path,
) -> Result<(), UserError> {
    let below = |key: &str| if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
    if let Some(name) = value.as_str().filter(|name| graphs::ENDINGS.iter().any(|end| has_ending(name, end)))
    {
        *value = serde_json::json!({"name": "links", "file": name});
    }
    let Some(map) = value.as_object_mut() else { return Ok(()) };
    let kind = map.get("name").and_then(Value::as_str).unwrap_or_default().to_owned();
    let wrong = |key: &str, name: &str, (line, problem): (usize, String), next: &str| {
        let message = format!("line {line} of `{}`: {problem}", folder.join(name).display());
        source.error(&below(key), message, "", next)
    };
    match (kind.as_str(), map.get("file"), map.get("csv")) {
        ("links", Some(Value::String(name)), _) => {
            let name = name.clone();
            if let Some(key) =
                ["peers", "links", "servers", "workers"].into_iter().find(|key| map.contains_key(*key))
            {
                let message = format!("both a file and `{key}` are given");
                return Err(source.error(&below("file"), message, "", "leave one of them out"));
            }
            let text = text(source, &below("file"), folder, &name, "graph")?;
            let next = "one link per line as in `a,b`, an adjacency matrix of 0 and 1, or GraphML";
            let graph = graphs::read(&text).map_err(|problem| wrong("file", &name, problem, next))?;
            map.shift_remove("file");
            map.insert("peers".to_owned(), graph.names.into());
            map.insert("links".to_owned(), serde_json::json!(graph.links));
            if !graph.positions.is_empty() {
                map.insert("positions".to_owned(), serde_json::json!(graph.positions));
            }
        }
        ("disk" | "delaunay" | "moving", _, Some(Value::String(name))) => {
            let name = name.clone();
            let moves = kind == "moving";
            let key = if moves { "tracks" } else { "positions" };
            if map.contains_key(key) {
                let message = format!("both a file and `{key}` are given");
                return Err(source.error(&below("csv"), message, "", "leave one of them out"));
            }
            let text = text(source, &below("csv"), folder, &name, "places")?;
            let lasts = map.get("round_lasts").cloned();
            if lasts.as_ref().is_some_and(|lasts| lasts.as_f64().is_none_or(|lasts| lasts <= 0.0)) {
                let message = "expected seconds in `round_lasts`";
                return Err(source.error(&below("round_lasts"), message, "above 0, as in 0.5", ""));
            }
            let lasts = lasts.and_then(|lasts| lasts.as_f64());
            let next = if moves {
                "a header as in `node,round,x,y`"
            } else {
                "one position per line, as in `x,y` or `node,x,y`"
            };
            let read = graphs::tracks(&text, lasts).map_err(|problem| wrong("csv", &name, problem, next))?;
            if !moves && read.tracks.iter().any(|track| track.len() > 1) {
                let problem = (1, "the positions change over time".to_owned());
                return Err(wrong("csv", &name, problem, "use the topology `moving`"));
            }
            map.shift_remove("csv");
            map.shift_remove("round_lasts");
            if !read.names.is_empty() && !map.contains_key("names") {
                map.insert("names".to_owned(), read.names.into());
            }
            let places: Vec<[f64; 2]> = read.tracks.iter().map(|track| [track[0][1], track[0][2]]).collect();
            let read = if moves { serde_json::json!(read.tracks) } else { serde_json::json!(places) };
            map.insert(key.to_owned(), read);
        }
        _ => {}
    }
    Ok(())
}

/// Replaces the name of a file with mixing weights by its rows.
fn read_mixing(source: &Source, value: &mut Value, folder: &Path) -> Result<(), UserError> {
    let path = "peers.mixing";
    let Some(mixing) = value.get_mut("peers").and_then(|peers| peers.get_mut("mixing")) else {
        return Ok(());
    };
    let Some(name) = mixing.as_str().filter(|name| has_ending(name, ".csv")) else { return Ok(()) };
    let text = text(source, path, folder, name, "mixing matrix")?;
    let wrong = |(line, problem)| {
        let message = format!("line {line} of `{}`: {problem}", folder.join(name).display());
        source.error(path, message, "n lines of n weights with commas between them", "")
    };
    let mut rows: Vec<Vec<f64>> = Vec::new();
    for (line, fields) in Lines::with(&text, |_| false).map_err(wrong)?.rows() {
        let row: Result<Vec<f64>, _> = fields.iter().map(|weight| weight.parse()).collect();
        rows.push(row.map_err(|_| wrong((line, "not a row of numbers".to_owned())))?);
    }
    *mixing = rows.into();
    Ok(())
}

/// Replaces `csv: FILE` of each matrix by its places and quantities, one way and with their units.
fn read_matrices(files: &mut Measurements<'_>, value: &mut Value) -> Result<(), UserError> {
    let Measurements { source, folder, .. } = *files;
    for (key, of) in [("latencies", Of::Latency), ("rates", Of::Rate)] {
        let Some(Value::Object(map)) = value.get_mut("network").and_then(|network| network.get_mut(key))
        else {
            continue;
        };
        let Some(Value::String(name)) = map.get("csv") else { continue };
        let path = format!("network.{key}.csv");
        if map.contains_key("rows") {
            let message = "both a file and rows are given";
            return Err(source.error(&path, message, "`csv` or `rows`", "leave one out"));
        }
        let text = text(source, &path, folder, name, "matrix")?;
        let told = Told {
            of,
            unit: map.get("unit").and_then(Value::as_str),
            round_trip: map.get("round_trip").and_then(Value::as_bool),
        };
        let mut read = matrix::read(&text, &told).map_err(|(line, problem)| {
            let message = format!("line {line} of `{}`: {problem}", folder.join(name).display());
            let allowed = "n lines of n values, or a line for each pair: `a b rtt_us`";
            let next = "give the unit in the first header cell, as in `rtt_ms`, or with the key `unit`";
            source.error(&path, message, allowed, next)
        })?;
        if of == Of::Latency && !source.behaviour.has(Legacy::UncheckedMeasurements) {
            files.notes.extend(read.question_zeros().iter().map(|note| format!("`{name}`: {note}")));
        }
        for key in ["csv", "unit"] {
            map.shift_remove(key);
        }
        if of == Of::Latency {
            map.insert("round_trip".to_owned(), false.into());
        }
        map.insert("names".to_owned(), read.names.into());
        map.insert("rows".to_owned(), serde_json::json!(read.rows));
    }
    Ok(())
}

/// Replaces the file of a platform by its XML.
fn read_platform(source: &Source, value: &mut Value, folder: &Path) -> Result<(), UserError> {
    let Some(Value::Object(map)) = value.get_mut("network").and_then(|network| network.get_mut("platform"))
    else {
        return Ok(());
    };
    let Some(Value::String(name)) = map.get("file") else { return Ok(()) };
    let path = "network.platform.file";
    if map.contains_key("xml") {
        return Err(source.error(path, "both a file and XML are given", "`file` or `xml`", "leave one out"));
    }
    let text = text(source, path, folder, name, "platform")?;
    Platform::read(&text).map_err(|(line, problem)| {
        let message = format!("line {line} of `{}`: {problem}", folder.join(name).display());
        let allowed = "SimGrid's format, version 4: zones of routing Full, host, link, route, cluster";
        source.error(
            path,
            message,
            allowed,
            "simplify the platform, or describe it by `hosts` and `network.links`",
        )
    })?;
    map.shift_remove("file");
    map.insert("xml".to_owned(), text.into());
    Ok(())
}

/// Replaces `csv: FILE` of a measured distribution, wherever one is written, by the file's samples.
fn read_samples(files: &mut Measurements<'_>, value: &mut Value, path: &str) -> Result<(), UserError> {
    let Measurements { source, folder, .. } = *files;
    let below = |key: &str| if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") };
    if path == "partition" {
        read_assignment(source, value, folder)?;
    }
    match value {
        Value::Object(map) if map.get("name").and_then(Value::as_str) == Some("empirical") => {
            let Some(Value::String(name)) = map.get("csv") else { return Ok(()) };
            let path = below("csv");
            let file = folder.join(name);
            let text = files.table(&path, name, Purpose::LatencySamples)?.csv;
            let samples = traces::samples(&text).map_err(|(line, problem)| {
                let message = format!("line {line} of `{}`: {problem}", file.display());
                let allowed = "a duration with its unit first on each line, as in `12.5ms`";
                source.error(
                    &path,
                    message,
                    allowed,
                    "a first line such as `latency_ms` gives the unit for all",
                )
            })?;
            map.shift_remove("csv");
            map.insert("samples".to_owned(), samples.into());
            Ok(())
        }
        Value::Object(map) if map.get("name").and_then(Value::as_str) == Some("trace") => {
            let Some(Value::String(name)) = map.get("csv") else { return Ok(()) };
            if embedded::is_text(name) {
                return Ok(());
            }
            let (path, file) = (below("csv"), folder.join(name));
            let text = files.table(&path, name, Purpose::LatencyTrace)?.csv;
            traces::records(&text).map_err(|(line, problem)| {
                let message = format!("line {line} of `{}`: {problem}", file.display());
                let allowed = "a time in seconds and a latency in milliseconds on each line, as in `1.5,20`";
                source.error(&path, message, allowed, "a header gives the units: `time_ms,latency_us`")
            })?;
            // At the end of the map, where stored digests have the records.
            map.shift_remove("csv");
            map.insert("csv".to_owned(), (text + "\n").into());
            Ok(())
        }
        Value::Object(map) if map.get("efficiency").is_some_and(Value::is_string) && is_device(path) => {
            let name = map["efficiency"].as_str().unwrap_or_default().to_owned();
            let path = below("efficiency");
            let text = text(source, &path, folder, &name, "table")?;
            let mut table: Value = serde_json::from_str(&text).map_err(|problem| {
                let message = format!("the table in `{}`: {problem}", folder.join(&name).display());
                let allowed = "a file that `hcddl profile --device` wrote";
                source.error(&path, message, allowed, "measure it again with `hcddl profile --device`")
            })?;
            device_table::open(&folder.join(&name), &mut table)?;
            map.insert("efficiency".to_owned(), table);
            Ok(())
        }
        Value::Object(_) if path.strip_suffix(".efficiency").is_some_and(is_device) => {
            device_table::open(Path::new(&source.file), value)
        }
        Value::Object(map) => {
            map.iter_mut().try_for_each(|(key, value)| read_samples(files, value, &below(key)))
        }
        Value::Array(items) => items
            .iter_mut()
            .enumerate()
            .try_for_each(|(i, value)| read_samples(files, value, &below(&i.to_string()))),
        _ => Ok(()),
    }
}

/// Whether a device is written at a path: below `devices`, or as the device of a host.
fn is_device(path: &str) -> bool {
    path.starts_with("devices.") || path.starts_with("hosts.") && path.ends_with(".device")
}

/// Replaces the file of a partition that one gives by what it says.
fn read_assignment(source: &Source, value: &mut Value, folder: &Path) -> Result<(), UserError> {
    let short = value.as_str().and_then(|text| text.trim().strip_prefix("file(")?.strip_suffix(')'));
    let (name, mut options) = match &*value {
        Value::Object(map) if map.get("name").and_then(Value::as_str) == Some("file") => {
            let Some(Value::String(name)) = map.get("file") else { return Ok(()) };
            (name.clone(), map.clone())
        }
        _ => match short {
            Some(name) => (name.trim().to_owned(), Map::from_iter([("name".to_owned(), "file".into())])),
            None => return Ok(()),
        },
    };
    let (path, file) = ("partition.file", folder.join(&name));
    let text = text(source, path, folder, &name, "nodes")?;
    let nodes = assignment::nodes(&text).map_err(|(line, problem)| {
        let message = format!("line {line} of `{}`: {problem}", file.display());
        let allowed = "one node index per line, or two columns with the header `sample,node`";
        source.error(path, message, allowed, "nodes that train are numbered from 0 in their order")
    })?;
    options.shift_remove("file");
    options.insert("nodes".to_owned(), nodes.into());
    *value = options.into();
    Ok(())
}

//! Rebuilds `live/hosts.json` from the fetched files of a deployment that has none.

use crate::folder::{Folder, Result};
use hcddl_files::columns;
use serde_json::{Value, json};

const SAMPLES_MAX: usize = 128;
const LOG_BYTES_MAX: u64 = 16 << 10;

pub fn read(run: &Folder) -> Result<Value> {
    let record = run.json("deploy.json")?;
    record["hosts"].as_array().into_iter().flatten().map(|placed| host(run, placed)).collect()
}

fn host(run: &Folder, placed: &Value) -> Result<Value> {
    let name = placed["host"]["name"].as_str().unwrap_or_default();
    let supervisor = run.json(&format!("hosts/{name}/agent.json"))?;
    let starts =
        supervisor["nodes"].as_array().into_iter().flatten().filter_map(|node| node["starts"].as_u64());
    let samples = samples(&run.text(&format!("hosts/{name}/host.csv"))?.unwrap_or_default());
    let [_, cpu, memory, temperature] = samples.last().copied().unwrap_or_default();

    let nodes = placed["nodes"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let files = nodes.map(|node| (node, format!("nodes/{node}/log.txt")));
    let mut log = Vec::new();
    for (source, file) in files.chain([("supervisor", format!("hosts/{name}/agent.log"))]) {
        log.extend(
            run.tail(&file, LOG_BYTES_MAX)?.lines().map(|text| json!({"source": source, "text": text})),
        );
    }
    Ok(json!({
        "name": name, "nodes": placed["nodes"], "restarts": starts.map(|starts| starts.saturating_sub(1)).sum::<u64>(),
        "cpu_percent": cpu, "memory_bytes": memory, "temperature_c": temperature, "samples": samples, "log": log,
    }))
}

fn samples(csv: &str) -> Vec<[Option<f64>; 4]> {
    let mut all = Vec::new();
    for [what, figures @ ..] in
        columns::read(csv, ["what", "seconds", "cpu_percent", "memory_bytes", "temperature_c"])
    {
        if what == "host" {
            all.push(figures.map(|figure| figure.parse().ok()));
        }
    }
    all.iter().rev().step_by(all.len().div_ceil(SAMPLES_MAX).max(1)).rev().copied().collect()
}

//! `hcddl profile --device`: this machine as a device for scenarios.

use crate::app::{Context, Usage};
use anyhow::Context as _;
use hcddl_domain::operation::Kind;
use hcddl_files::atomic;
use hcddl_learn::calibrate::{self, Found, check};
use hcddl_learn::kernels::Isa;
use hcddl_yaml::block;
use serde_json::json;
use std::path::Path;
use std::time::{Duration, Instant};

/// Models of the self check, and its batches.
const CHECKED: [&str; 5] = ["mlp", "lenet", "cnn", "gru_tagger", "resnet18_gn"];
const BATCHES: [usize; 2] = [8, 32];
/// Time of a step of the self check in a pass.
const TIME: Duration = Duration::from_millis(50);

/// What is in the file until the result is there.
const NOTHING: &[u8] = b"{}\n";

/// Measures, writes the table to a new file and returns the YAML of the device that uses it.
pub fn measure(cx: &Context<'_>, out: Option<&Path>, passes: Option<u16>) -> anyhow::Result<String> {
    let path = out.unwrap_or(Path::new("device.json"));
    // What an interrupted measurement has left is no result.
    if path.exists() && std::fs::read(path).is_ok_and(|text| text != NOTHING) {
        let text = format!("`{}` exists already; give a new file with `--out`", path.display());
        return Err(Usage(text).into());
    }
    // What cannot be written is told before the work.
    atomic::replace(path, NOTHING).map_err(|error| {
        Usage(format!("cannot write `{}`: {error}; name a file in a folder that exists", path.display()))
    })?;
    let threads = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let passes = passes.unwrap_or(calibrate::PASSES);
    let what = format!("kernels for {}; passes: {passes}, about 15 s each", Isa::best().name());
    cx.note("measuring", &what);
    let mut cases = check::cases();
    cases.retain(|case| CHECKED.contains(&case.model));
    let mut steps = check::Steps::new(cases.iter().flat_map(|case| BATCHES.map(|batch| (case, batch))), TIME);
    let begin = Instant::now();
    let found = calibrate::measure(passes, &mut steps);
    let took = time_taken(begin.elapsed(), found.waited);
    let speedup = calibrate::speedup(threads);
    let text = hcddl_plan::scenario::device_table::to_json(&found.efficiency);
    atomic::replace(path, text.as_bytes()).with_context(|| format!("cannot write `{}`", path.display()))?;
    for line in kinds(&found) {
        cx.note("efficiency", &line);
    }
    self_check(cx, &found, &steps);
    cx.note("measured", &took);
    // A thread of a large step has what remains when all compute.
    let gflops = found.flops_per_second * speedup / 1e9;
    let device = json!({
        "name": "pc",
        "gflops": rounded(gflops),
        "threads": threads,
        "memory": format!("{}GB/s", rounded(found.memory_bytes_per_second / 1e9)),
        "cache": found.efficiency.cache,
        "efficiency": path.display().to_string(),
    });
    Ok(block::block(&json!({"devices": {"default": device}})))
}

/// How long it took, and what to do if much of that was waiting.
fn time_taken(all: Duration, waited: Duration) -> String {
    let advice = if waited > all / 3 {
        "; this machine is busy, so more `--passes` give a better profile"
    } else {
        ""
    };
    format!("in {} s, {} s of them waiting for an undisturbed core{advice}", all.as_secs(), waited.as_secs())
}

/// Three digits.
fn rounded(value: f64) -> f64 {
    format!("{value:.2e}").parse().unwrap_or(value)
}

/// Least, middle and best efficiency of each kind of kernel.
fn kinds(found: &Found) -> Vec<String> {
    let name = |kind: &Kind| json!(kind).as_str().unwrap_or_default().to_owned();
    let of = |(kind, grid): (&Kind, &calibrate::Grid)| {
        let mut all: Vec<f64> = grid.efficiency.iter().map(|share| 100.0 * share).collect();
        all.sort_by(f64::total_cmp);
        let (least, middle, best) = (all[0], all[all.len() / 2], all[all.len() - 1]);
        format!("{:<20} {least:>7.2} {middle:>7.2} {best:>7.2} %", name(kind))
    };
    found.efficiency.kinds.iter().map(of).collect()
}

/// Steps of some models, predicted by the table and measured.
fn self_check(cx: &Context<'_>, found: &Found, steps: &check::Steps<'_>) {
    let mut errors = Vec::new();
    for (case, batch, measured) in &steps.all {
        let predicted = found.seconds(&case.operations(*batch));
        let error = 100.0 * (predicted / measured - 1.0);
        errors.push(error.abs());
        let step = format!("{} with batches of {batch}", case.model);
        let (predicted, measured) = (predicted * 1e3, measured * 1e3);
        cx.note("check", &format!("{step}: {predicted:.3} ms, measured {measured:.3} ms, {error:+.1} %"));
    }
    errors.sort_by(f64::total_cmp);
    let (median, worst) = (errors[errors.len() / 2], errors[errors.len() - 1]);
    cx.note("check", &format!("median error {median:.1} %, worst {worst:.1} %"));
}

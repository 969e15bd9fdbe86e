//! Runs a script of bench/pretrained and computes what it asks for. Its end of the pipe is `native.py`.

use hcddl_pretrained::{
    Base, BatchLoss, BlockFormat, Compute, Extent, Generation, Input, Lora, Model, Options, Task, Tuning,
};
use serde_json::{Value, from_value, json};
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Instant;

/// Panics if the script fails.
pub fn serve(script: &str, arguments: &[String]) {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let venv = std::env::var_os("HCDDL_TEST_VENV").filter(|path| !path.is_empty());
    let mut child =
        Command::new(root.join(venv.unwrap_or_else(|| "target/python".into())).join("bin/python"))
            .args(["-B", &format!("bench/pretrained/{script}")])
            .args(arguments)
            .current_dir(&root)
            .envs([
                ("TRANSFORMERS_VERBOSITY", "error"),
                ("HF_HUB_DISABLE_PROGRESS_BARS", "1"),
                ("HF_HUB_DISABLE_TELEMETRY", "1"),
            ])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("no Python: run scripts/python.sh, or set HCDDL_TEST_VENV");
    let (mut replies, mut model) = (child.stdin.take().unwrap(), None);
    for line in BufReader::new(child.stdout.take().unwrap()).lines().map(Result::unwrap) {
        let Some(request) = line.strip_prefix("request ") else {
            println!("{line}");
            continue;
        };
        let request: Value = serde_json::from_str(request).unwrap();
        if request["call"] == "open" {
            model = Some(open(&request));
        }
        writeln!(replies, "{}", answer(model.as_ref().unwrap(), &request)).unwrap();
    }
    assert!(child.wait().unwrap().success() && model.is_some(), "{script} failed");
}

pub fn quantised(base: &Base, format: BlockFormat) -> std::sync::Arc<Base> {
    let folder = tempfile::tempdir().unwrap();
    fs::copy(&base.files()[0], folder.path().join("config.json")).unwrap();
    base.quantise(format, folder.path()).unwrap();
    Base::open(folder.path()).unwrap()
}

fn open(request: &Value) -> Model {
    let tuning = match request["tuning"].as_str().unwrap() {
        "head" => Tuning::Head,
        "all" => Tuning::All,
        name => {
            let targets = from_value(request["layers"].clone()).unwrap();
            Tuning::Lora(Lora { rank: 8, alpha: 16.0, targets, freeze_a: name == "frozen_a" })
        }
    };
    let task = match request["classes"].as_u64().unwrap() as usize {
        0 => Task::NextToken,
        classes => Task::Classify { classes },
    };
    let mut base = Base::open(Path::new(request["folder"].as_str().unwrap())).unwrap();
    if let Some(bits) = request["bits"].as_u64() {
        base = quantised(&base, if bits == 4 { BlockFormat::Q4 } else { BlockFormat::Q8 });
    }
    Model::new(base, Options { task, tuning, seed: 1 }).unwrap()
}

/// Arrays travel as files in the script's scratch folder.
fn answer(model: &Model, request: &Value) -> Value {
    let scratch = Path::new(request["scratch"].as_str().unwrap());
    let (weights, pixels) =
        (read(scratch, "weights", f32::from_le_bytes), read(scratch, "pixels", f32::from_le_bytes));
    let (ids, targets) =
        (read(scratch, "ids", u32::from_le_bytes), read(scratch, "targets", u32::from_le_bytes));
    let (input, extent) = match from_value::<Vec<usize>>(request["shape"].clone()).unwrap()[..] {
        [rows, length] => (Input::Tokens { ids: &ids, length }, Extent::Tokens { rows, length }),
        [rows, _, height, width] => {
            (Input::Images { pixels: &pixels, height, width }, Extent::Images { rows, height, width })
        }
        _ => panic!("neither text nor images"),
    };
    let recompute = request["recompute"] == true;
    let compute = Compute { recompute, ..Compute::new(request["threads"].as_u64().unwrap_or(1) as usize) };
    let (started, mut reply) = (Instant::now(), json!({}));
    let result = match request["call"].as_str().unwrap() {
        "open" => {
            reply["parameters"] = model.parameters().iter().map(|one| json!([one.name, one.shape])).collect();
            model.initial().unwrap()
        }
        "gradient" => {
            let mut gradient = vec![0.0; model.size()];
            let loss: BatchLoss = model.gradient(&weights, input, &targets, &mut gradient, compute).unwrap();
            reply = json!({"loss": loss.mean(), "correct": loss.correct});
            gradient
        }
        "features" => model.features(input, compute).unwrap(),
        "generate" => {
            let how = Generation { tokens: 8, temperature: 0.0, seed: 0, stop: Vec::new() };
            model.generate(&weights, &ids, &how, compute).unwrap().into_iter().map(|id| id as f32).collect()
        }
        "export" => {
            let peft = model.peft(&weights, "base", None).unwrap();
            fs::write(scratch.join("adapter_config.json"), peft.config).unwrap();
            fs::write(scratch.join("adapter_model.safetensors"), peft.weights).unwrap();
            Vec::new()
        }
        other => panic!("unknown call {other}"),
    };
    reply["seconds"] = started.elapsed().as_secs_f64().into();
    let cost = model.cost(extent, recompute);
    (reply["bytes"], reply["flops"]) = ((cost.base_bytes + cost.step_bytes).into(), cost.step_flops.into());
    let bytes: Vec<[u8; 4]> = result.into_iter().map(f32::to_le_bytes).collect();
    fs::write(scratch.join("result"), bytes.as_flattened()).unwrap();
    reply
}

fn read<T>(folder: &Path, name: &str, value: fn([u8; 4]) -> T) -> Vec<T> {
    fs::read(folder.join(name)).unwrap_or_default().as_chunks().0.iter().copied().map(value).collect()
}

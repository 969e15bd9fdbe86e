//! The layers of the house. Between crates the compiler keeps them; inside a crate this test does: a module uses those
//! that stand before it in the list here, and no other. Tests count as well, so that any part can be taken out together
//! with its tests.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The crates, from what knows nothing of the others to what knows all of them, and the modules of each in the same
/// order.
const LAYERS: [(&str, &[&str]); 28] = [
    ("crates/files", &["atomic", "bytes", "columns", "lock", "volatile"]),
    ("crates/download", &[]),
    (
        "crates/kernels",
        &[
            "isa",
            "cache",
            "math",
            "lanes",
            "reduce",
            "vfp",
            "fused",
            "sse2",
            "portable",
            "transpose",
            "gemm",
            "gemm_dot",
            "elementwise",
            "combine",
            "softmax",
            "sort",
            "dropout",
            "gates",
            "loss",
            "norm",
            "pool",
            "window",
            "unfold",
            "fold",
            "team",
            "matrix",
            "matmul",
            "activation",
            "rowwise",
            "channels_last",
        ],
    ),
    // A crate without a list has one job, and no order of modules.
    ("crates/domain", &[]),
    ("crates/yaml", &[]),
    ("crates/stats", &[]),
    ("crates/cluster", &["net", "device", "trace", "inject"]),
    ("crates/protocol", &["compress", "topology", "attack", "policy", "node", "peer"]),
    ("crates/core", &[]),
    ("crates/pretrained", &[]),
    (
        "crates/data",
        &[
            "shape",
            "batch",
            "memory",
            "options",
            "protection",
            "disclosure",
            "limits",
            "augment",
            "dataset",
            "partition",
            "order",
            "source",
            "central",
            "sites",
            "portion",
        ],
    ),
    ("crates/tables", &[]),
    ("crates/documents", &[]),
    (
        "crates/learn",
        &[
            // Numbers, and what a layer, a rate and an optimiser do with them.
            "team",
            "privacy",
            "loss",
            "frozen",
            "layer",
            "group",
            "schedule",
            "optimizer",
            "local", //
            // What can be chosen by name.
            "model",
            "description",
            "environment",
            "poison",
            "halves",
            "invert",
            "slices",
            "tally",
            "trial",
            "capability",
            "columns",
            "plan",
            "quadratic",
            "learners",
            "tables", //
            // Who holds what, and the engine over all of it.
            "split",
            "safetensors",
            "initial",
            "pretrained",
            "engine",
            "portion",
            "saved",
            "ppo",
            // How fast they are here.
            "calibrate",
        ],
    ),
    ("crates/formats", &[]),
    ("crates/candle", &[]),
    ("crates/finetune", &[]),
    (
        "crates/plan",
        &[
            "release",
            "plan",
            "measure",
            "registry",
            "footprint",
            "scheduled",
            "factory",
            "fixture",
            "verdict",
            "scenario",
            "laws",
        ],
    ),
    ("crates/import", &[]),
    ("crates/runtime", &["run", "record"]),
    ("crates/sim", &["many", "sim", "simulate", "study", "explore", "eavesdrop"]),
    ("crates/test", &[]),
    (
        "crates/report",
        &[
            "screen", "figure", "carbon", "read", "sheet", "export", "scores", "terminal", "explain", "fit",
            "memory", "page", "validity", "run", "study", "compose", "compare", "holdings", "junit",
            "progress",
        ],
    ),
    ("crates/view", &["folder", "read", "access", "assets", "routes", "server"]),
    ("crates/deploy", &["transport", "deploy"]),
    ("crates/replay", &["profile", "replay"]),
    ("crates/storm", &[]),
    (".", &["fetch", "app", "cli", "deprecated"]),
];

const ADDITIONS: [&str; 5] =
    ["hcddl-tables", "hcddl-documents", "hcddl-import", "hcddl-formats", "hcddl-finetune"];

/// Under no rule: the crate itself, the program and its allocator, the fuzz targets' entrances.
const OUTSIDE: [&str; 4] = ["lib", "main", "allocator", "fuzzing"];

fn sources(dir: &Path, all: &mut Vec<PathBuf>) {
    let mut entries: Vec<PathBuf> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            sources(&path, all);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            all.push(path);
        }
    }
}

/// The modules of its own crate that a line of a file names: by `crate::`, or by as many `super::` as lead there.
fn named<'a>(line: &'a str, file: &str) -> Vec<&'a str> {
    let word = |rest: &'a str| {
        let end = rest.find(|c: char| !c.is_ascii_lowercase() && c != '_').unwrap_or(rest.len());
        &rest[..end]
    };
    let mut names: Vec<&str> = line.split("crate::").skip(1).map(word).collect();
    let depth = file.split('/').count() - usize::from(file.ends_with("/mod.rs"));
    let mut rest = line;
    while let Some(at) = rest.find("super::") {
        let chain = &rest[at..];
        let mut path = chain;
        let mut steps = 0;
        while let Some(further) = path.strip_prefix("super::") {
            (path, steps) = (further, steps + 1);
        }
        if steps == depth {
            names.push(word(path));
        }
        rest = path;
    }
    names
}

/// The module that a file of a crate belongs to: `engine_tests.rs` to `engine`.
fn module(file: &str) -> &str {
    let name = file.split(['/', '.']).next().unwrap();
    name.strip_suffix("_tests").unwrap_or(name)
}

/// Uses of a layer from below it, as lines for people.
fn upward(layers: &[&str], file: &str, text: &str) -> Vec<String> {
    let own = module(file);
    let place = |name: &str| layers.iter().position(|layer| *layer == name);
    let Some(own_place) = place(own) else {
        let known = OUTSIDE.contains(&own);
        return if known { Vec::new() } else { vec![format!("{file}: `{own}` is in no layer")] };
    };
    // Tests of a module may use what is tested with it; they stand under the same rule but for those of `optimizer`,
    // which run whole jobs and belong to `local`.
    let own_place = if file == "optimizer_tests.rs" { place("local").unwrap() } else { own_place };
    let code = text.lines().enumerate().filter(|(_, line)| !line.trim_start().starts_with("//"));
    code.flat_map(|(i, line)| named(line, file).into_iter().map(move |name| (i + 1, name)))
        .filter(|(_, name)| place(name).is_some_and(|place| place > own_place))
        .map(|(i, name)| {
            format!("{file}:{i}: `{own}` uses `{name}`, which stands after it in the list of layers")
        })
        .collect()
}

#[test]
fn no_module_uses_one_above_it() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut wrong = Vec::new();
    let mut files = 0;
    for (member, layers) in LAYERS.into_iter().filter(|(_, layers)| !layers.is_empty()) {
        let folder = root.join(member).join("src");
        let mut all = Vec::new();
        sources(&folder, &mut all);
        files += all.len();
        for path in &all {
            let file = path.strip_prefix(&folder).unwrap().display().to_string();
            let found = upward(layers, &file, &fs::read_to_string(path).unwrap());
            wrong.extend(found.into_iter().map(|line| format!("{member}: {line}")));
        }
        for layer in layers {
            let there = folder.join(layer).is_dir() || folder.join(format!("{layer}.rs")).is_file();
            assert!(there, "{member} has no module `{layer}`: take it off the list");
        }
    }
    assert!(files > 400, "{files} files");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Every crate stands in the list, and depends on those before it alone.
#[test]
fn crates_stand_in_order() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let names: Vec<&str> = LAYERS.iter().map(|(member, _)| member.trim_start_matches("crates/")).collect();
    let workspace = fs::read_to_string(root.join("Cargo.toml")).unwrap();
    assert!(
        workspace.contains(r#"default-members = [".", "crates/*"]"#),
        "`cargo test` must cover every crate"
    );
    for entry in fs::read_dir(root.join("crates")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let place = names.iter().position(|known| *known == name);
        let place = place.unwrap_or_else(|| panic!("crates/{name} is in no layer"));
        let manifest = fs::read_to_string(root.join("crates").join(&name).join("Cargo.toml")).unwrap();
        for line in manifest.lines().filter_map(|line| line.strip_prefix("hcddl-")) {
            let other = line.split(['.', ' ']).next().unwrap();
            let below = names[..place].contains(&other);
            assert!(below, "crates/{name} depends on `hcddl-{other}`, which stands after it");
        }
    }
}

/// The files of Rust that a page writes as code, with a folder.
fn files_named(page: &str) -> Vec<&str> {
    let is_file = |word: &&str| word.contains('/') && word.ends_with(".rs") && !word.contains(['*', ' ']);
    page.split('`').skip(1).step_by(2).filter(is_file).collect()
}

/// Whether a path is the end of a file's, or that with the name of its crate before it.
fn is_there(all: &[String], path: &str) -> bool {
    let in_crate = path.split_once('/').map(|(name, rest)| format!("crates/{name}/src/{rest}"));
    all.iter().any(|file| {
        file == path
            || file.ends_with(&format!("/{path}"))
            || in_crate.as_ref().is_some_and(|other| other == file)
    })
}

#[test]
fn pages_name_files_that_are_there() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut found = Vec::new();
    for folder in ["src", "crates", "tests", "bench", "examples", "fuzz/src"] {
        sources(&root.join(folder), &mut found);
    }
    let all: Vec<String> =
        found.iter().map(|path| path.strip_prefix(root).unwrap().display().to_string()).collect();
    let mut wrong = Vec::new();
    let of_crates = ["protocol", "runtime", "replay", "learn", "plan", "sim", "deploy"]
        .map(|name| format!("crates/{name}/README.md"));
    for page in of_crates.iter().map(String::as_str).chain(["ARCHITECTURE.md", "tests/README.md"]) {
        let text = fs::read_to_string(root.join(page)).unwrap();
        let named = files_named(&text);
        assert!(!named.is_empty(), "{page} names no file");
        wrong.extend(
            named.iter().filter(|path| !is_there(&all, path)).map(|path| format!("{page}: `{path}`")),
        );
    }
    assert!(wrong.is_empty(), "no such file:\n{}", wrong.join("\n"));
    assert_eq!(files_named("`a.rs` `x/y.rs` `sim::run` x/z.rs"), ["x/y.rs"]);
    assert!(is_there(&all, "learn/engine.rs") && is_there(&all, "node/bond.rs"));
    assert!(!is_there(&all, "node/nothing.rs") && !is_there(&all, "ond.rs/x.rs"));
}

#[test]
fn what_points_upwards_is_found() {
    let layers = ["domain", "node", "peer", "sim"];
    assert_eq!(
        upward(&layers, "node/mod.rs", "use crate::domain::Time;\nuse crate::policy::{fold};").len(),
        0
    );
    assert_eq!(
        upward(&layers, "node/mod.rs", "// crate::sim\nlet x = crate::sim::run(super::peer::a());"),
        [
            "node/mod.rs:2: `node` uses `sim`, which stands after it in the list of layers",
            "node/mod.rs:2: `node` uses `peer`, which stands after it in the list of layers"
        ]
    );
    assert_eq!(
        upward(&layers, "node/a/b.rs", "use super::super::super::sim::x;\nuse super::sim::y;").len(),
        1
    );
    assert_eq!(upward(&layers, "new.rs", ""), ["new.rs: `new` is in no layer"]);
}

/// The names of the packages that one needs, by these kinds of dependency.
fn needed_by(package: &str, edges: &str) -> BTreeSet<String> {
    let mut command = std::process::Command::new(env!("CARGO"));
    command.args(["tree", "--frozen", "--package", package, "--edges", edges, "--prefix", "none"]);
    let output = command.current_dir(env!("CARGO_MANIFEST_DIR")).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout).unwrap();
    tree.lines().map(|line| Vec::from_iter(line.split(' ').take(2)).join(" ")).collect()
}

fn has(packages: &BTreeSet<String>, name: &str) -> bool {
    packages.iter().any(|package| package.split(' ').next() == Some(name))
}

/// Its own tests count too, so that they show that it works without them.
#[test]
fn the_simulator_stands_on_no_addition() {
    let (simulator, program) = (needed_by("hcddl-sim", "normal,build,dev"), needed_by("hcddl", "no-dev"));
    for addition in ADDITIONS {
        assert!(has(&program, addition) && !has(&simulator, addition), "{addition}");
    }
}

/// bench/user_crate.py builds such a crate; this notices a new dependency at once.
#[test]
fn a_users_tests_need_few_packages_and_no_c_compiler() {
    let packages = needed_by("hcddl-test", "no-dev");
    assert!((100..170).contains(&packages.len()), "{} packages besides the user's", packages.len());
    assert!(!has(&packages, "cc"), "{packages:?}");
}

#[test]
fn a_stage_of_a_table_uses_no_later_one() {
    let stages = ["cell", "read", "survey", "agree", "encode"];
    let table = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/tables/src");
    for (at, stage) in stages.iter().enumerate() {
        let mut files = vec![table.join(stage).with_extension("rs")];
        sources(&table.join(stage), &mut files);
        for file in files {
            let text = fs::read_to_string(&file).unwrap();
            let later = stages[at + 1..].iter().find(|later| text.contains(&format!("::{later}::")));
            assert_eq!(later, None, "{}", file.display());
        }
    }
}

#[test]
fn only_conversions_read_scores_times_and_ends_from_a_summary() {
    let converting =
        ["record/released.rs", "deploy/block.rs", "read/unfinished.rs", "tests.rs", "api/main.rs"];
    let fields = ["accuracy", "loss", "metrics", "best", "reason", "virtual_time_s", "time_to_target_s"];
    let mut all = Vec::new();
    for folder in ["crates", "src", "python/src"] {
        sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join(folder), &mut all);
    }
    all.retain(|path| {
        let text = fs::read_to_string(path).unwrap();
        let lines = text.lines().take_while(|line| *line != "mod tests {").map(str::trim);
        let code: String = lines.filter(|line| !line.starts_with("//")).collect();
        let mut read = code
            .split("summary.")
            .skip(1)
            .filter_map(|rest| rest.split(|c: char| !c.is_alphabetic() && c != '_').next());
        read.any(|field| fields.contains(&field))
            && !converting.iter().any(|name| path.to_string_lossy().ends_with(name))
    });
    assert!(all.is_empty(), "read the run's record in {all:?}");
}

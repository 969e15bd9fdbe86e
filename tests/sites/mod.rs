//! Sites: workers with tables or images of their own. Tests over SSH are in `lab/sites.rs`.

mod deployed;
mod private;
mod simulated;

use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

pub const SCENARIO: &str = "topology: flat(2)\nsites: farms\nmodel: softmax\n\
    dataset: {name: table, train: train.csv, test: test.csv, label: kind}\n\
    training: {rounds: 4, batch_size: 10, optimizer: {learning_rate: 0.5}}\n\
    tiers: {global: {policy: fedavg}}\ndeploy: {data: local, threads: 1}\n";

const PRIVATE: &str = "--set=training.privacy={clip: 1, noise: 1}";
const SCHEMA: &str = "--set=dataset.schema={classes: [cat, dog, fox], features: [{name: mass, type: numeric, mean: 15, std: 10}]}";

/// Rows in which `mass` and `tail` tell the kinds apart.
pub fn table(rows: usize, kinds: [&str; 2], coat: &str) -> String {
    let mut text = "mass,tail,coat,kind\n".to_owned();
    for (row, kind) in kinds.iter().cycle().take(rows).enumerate() {
        let (mass, tail) = (if *kind == "dog" { 30 } else { 5 }, if *kind == "fox" { 50 } else { 20 });
        text += &format!("{mass}.{},{tail}.{},{coat},{kind}\n", row % 7, row % 9);
    }
    text
}

pub fn write(path: &Path, bytes: impl AsRef<[u8]>) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, bytes).unwrap();
}

/// Two sites, of which neither has all classes or categories.
pub struct Farms(tempfile::TempDir);

impl Farms {
    pub fn new() -> Self {
        let farms = Self(tempfile::tempdir().unwrap());
        write(&farms.path("s.yml"), SCENARIO);
        // The invisible character must survive the way to the controller.
        for (site, rows, kinds, coat) in
            [("east", 60, ["cat", "dog"], "short"), ("west", 40, ["dog", "fox"], "lo\u{202e}ng")]
        {
            write(&farms.path(&format!("farms/{site}/train.csv")), table(rows, kinds, coat));
            write(&farms.path(&format!("farms/{site}/test.csv")), table(rows / 5, kinds, coat));
        }
        farms
    }

    fn with_images() -> Self {
        let farms = Self(tempfile::tempdir().unwrap());
        let table = "{name: table, train: train.csv, test: test.csv, label: kind}";
        write(&farms.path("s.yml"), SCENARIO.replace(table, "{name: folders, normalise: [0.5, 0.25]}"));
        for (folder, channel) in [("east/cat", 0), ("east/dog", 1), ("west/dog", 1), ("west/fox", 2)] {
            farms.images(folder, channel, 10, 2);
        }
        farms
    }

    fn images(&self, folder: &str, channel: usize, count: u8, side: u32) {
        let folder = self.path("farms").join(folder);
        fs::create_dir_all(&folder).unwrap();
        for index in 0..count {
            let mut colour = [index; 3];
            colour[channel] = 250;
            image::RgbImage::from_pixel(side, side, image::Rgb(colour))
                .save(folder.join(format!("{index}.png")))
                .unwrap();
        }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn edit(&self, name: &str, change: impl FnOnce(String) -> String) {
        write(&self.path(name), change(fs::read_to_string(self.path(name)).unwrap()));
    }

    pub fn json(&self, name: &str) -> Value {
        serde_json::from_slice(&fs::read(self.path(name)).unwrap()).unwrap()
    }

    /// Runs a command that must succeed or not, and must say all `expected`.
    pub fn run(&self, arguments: &[&str], succeeds: bool, expected: &[&str]) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_hcddl"));
        let output =
            command.args(arguments).current_dir(&self.0).env("HOME", self.0.path()).output().unwrap();
        let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.success(), succeeds, "{arguments:?}: {said}");
        expected.iter().for_each(|text| assert!(said.contains(text), "no `{text}` in: {said}"));
        said
    }

    /// Trains the scenario, and returns the summary.
    pub fn train(&self, command: &str, out: &str, more: &[&str]) -> Value {
        self.run(&[&[command, "s.yml", "--out", out], more].concat(), true, &[]);
        self.json(&format!("{out}/summary.json"))
    }
}

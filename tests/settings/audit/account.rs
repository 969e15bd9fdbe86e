//! A run's account of its files, against what was written into them.

use crate::finetune::write_model;
use crate::sites::write;
use hcddl_domain::Stream;
use hcddl_domain::sweep;
use hcddl_pretrained::Family;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Writes files in which the values of one part may differ.
struct Files<'a> {
    dir: tempfile::TempDir,
    stream: Stream,
    changed: &'a str,
    parts: BTreeSet<String>,
    /// Found and used.
    counts: BTreeMap<&'static str, [u64; 2]>,
}

impl Files<'_> {
    /// A number from 1 to 12, which belongs to these files, series or fields.
    fn value(&mut self, parts: &[&str]) -> u64 {
        self.parts.extend(parts.iter().map(|part| (*part).to_owned()));
        let value = self.stream.below(12);
        1 + if parts.contains(&self.changed) { (value + 5) % 12 } else { value }
    }

    fn count(&mut self, unit: &'static str, found: u64, used: u64) {
        let counts = self.counts.entry(unit).or_default();
        *counts = [counts[0] + found, counts[1] + used];
    }

    fn save(&mut self, name: &str, text: impl AsRef<[u8]>, is_used: bool) {
        self.count("files", 1, is_used.into());
        write(&self.dir.path().join("data").join(name), text);
    }

    fn stray(&mut self, name: &str) {
        let text = self.value(&[name]).to_string();
        self.save(name, text, false);
    }

    fn run(&self, scenario: &str) -> Value {
        write(
            &self.dir.path().join("s.yml"),
            format!("topology: flat(2)\ntraining: {{rounds: 1}}\n{scenario}"),
        );
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_hcddl"));
        let output = command.args(["sim", "s.yml", "--out", "run"]).current_dir(&self.dir).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        serde_json::from_slice(&std::fs::read(self.dir.path().join("run/provenance.json")).unwrap()).unwrap()
    }
}

fn table(files: &mut Files<'_>) -> &'static str {
    for name in ["part-1.csv", "part-2.csv"] {
        let mut text = "size,note,secret,class\n".to_owned();
        for row in 0..60 + files.stream.below(40) {
            let [size, note, secret, class] =
                ["size", "note", "secret", "class"].map(|field| files.value(&[name, field]));
            let fault = if row < 5 { 9 } else { files.stream.below(25) };
            files.count("rows", 1, (fault > 2).into());
            text += &match fault {
                0 => "# checked\n".to_owned(),
                1 => format!("{size},n,{secret},\n"),
                2 => format!("{size},n,{size},n,{secret},0\n"),
                _ => format!("{size},{name}{row}x{note},{secret},{}\n", class % 2),
            };
        }
        files.save(name, text, true);
    }
    files.stray("part-0.csv.bz2");
    files.count("fields", 4, 2);
    "model: softmax\ndataset: {name: table, train: data, label: class, skip: secret, bad_lines: 0.2}"
}

fn log(files: &mut Files<'_>) -> &'static str {
    let mut text = "_time,_value,_field,topic,table\n".to_owned();
    let rows = 150 + files.stream.below(50);
    for (field, topic, series) in [
        ("temp", "a", "temp[topic=a]"),
        ("temp", "b", "temp[topic=b]"),
        ("load", "a", "load"),
        ("id", "a", "id"),
    ] {
        // The last two follow a gap, and fill no window.
        for minute in (0..rows).chain(1000..1002) {
            let value = files.value(&["log.csv", series]);
            let value = if field == "id" { format!("x{minute}x{value}") } else { value.to_string() };
            text += &format!(
                "{},{value},{field},{topic},{}\n",
                1_740_787_200 + 60 * minute,
                files.value(&["table"])
            );
            files.count("rows", 1, (minute < rows && field != "id").into());
        }
        files.count("series", 1, (field != "id").into());
    }
    files.save("log.csv", text, true);
    files.stray("old/log.csv");
    files.count("fields", 5, 4);
    "model: mahalanobis\ndataset: {name: table, train: data, time: _time, anomalies: true, window: 3}"
}

fn records(files: &mut Files<'_>) -> &'static str {
    write_model(&files.dir.path().join("base"), Family::Llama);
    for name in ["a.jsonl", "b.jsonl"] {
        let mut text = String::new();
        for _ in 0..10 {
            let lengths = ["ask", "choices", "reply", "hint"].map(|field| files.value(&[name, field]));
            let [ask, choice, reply, hint] = lengths.map(|words| "cat ".repeat(words as usize));
            text += &format!("{}\n", json!({"ask": ask, "choices": [choice], "reply": reply, "hint": hint}));
            // Each message has a role and an end token.
            let prompt = lengths[0] + lengths[1] + 3;
            let all = prompt + lengths[2] + 1;
            files.count("chats", 1, (prompt < 22).into());
            files.count("tokens", all, if prompt < 22 { all.min(22) } else { 0 });
        }
        files.save(name, text, true);
    }
    files.stray("README.md");
    files.count("fields", 4, 3);
    "model: {name: pretrained, from: base}\n\
     dataset: {name: documents, train: data, prompt: '{ask} {choices}', answer: reply, assistant_only: true, length: 22}"
}

fn images(files: &mut Files<'_>) -> &'static str {
    for name in ["a/1", "a/2", "a/3", "b/1", "b/2", "b/3", "b/more/4"].map(|stem| format!("{stem}.png")) {
        let mut bytes = std::io::Cursor::new(Vec::new());
        image::GrayImage::from_pixel(2, 2, [files.value(&[&name]) as u8].into())
            .write_to(&mut bytes, image::ImageFormat::Png)
            .unwrap();
        files.save(&name, bytes.into_inner(), !name.contains("more"));
    }
    files.stray("a/5.webp");
    "model: softmax\ndataset: {name: folders, directory: data}"
}

#[test]
#[ignore = "gate: takes many seconds"]
fn every_part_of_the_files_changes_the_samples_or_is_named() {
    for (seed, make) in
        (0..sweep::size(1, 10)).flat_map(|seed| [table, log, records, images].map(|make| (seed, make)))
    {
        let run = |changed: &str| {
            let (parts, counts) = Default::default();
            let mut files = Files {
                dir: tempfile::tempdir().unwrap(),
                stream: Stream::new(seed, "account", 0, 0),
                changed,
                parts,
                counts,
            };
            let scenario = make(&mut files);
            let record = files.run(scenario);
            for (unit, [found, used]) in files.counts {
                let own = &record["account"][unit];
                let lost: u64 = own["left_out"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .filter_map(|loss| loss["count"].as_u64())
                    .sum();
                assert_eq!(
                    (&own["found"], &own["used"], lost),
                    (&json!(found), &json!(used), found - used),
                    "{unit} of {seed}: {own}"
                );
            }
            (
                files.parts,
                record["account"].to_string(),
                record["scenarios"][0]["fingerprints"]["data"].clone(),
            )
        };
        let (parts, account, samples) = run("");
        assert!(!account.contains("no recorded reason"), "{account}");
        for part in parts {
            assert_eq!(
                run(&part).2 == samples,
                account.contains(&format!("\"{part}\"")),
                "{part} of {seed}: {account}"
            );
        }
    }
}

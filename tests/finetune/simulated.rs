use super::{Project, write_model};
use crate::common::{Case, scenario};
use hcddl::learn::Split;
use hcddl_pretrained::Family;
use std::fs;

fn case(project: &Project, sets: &[&str]) -> Case {
    scenario(&project.path("s.yml"), sets)
}

#[test]
fn adapters_learn_and_resume_under_policies_codecs_and_privacy() {
    let project = Project::new(Family::Llama);
    for sets in [
        &["topology=flat(3)", "model.lora={rank: 2, freeze_a: true}", "tiers.global.secure={threshold: 0.6}"]
            [..],
        &["tiers.global.policy=fedbuff(2)", "tiers.global.compression.up=top_k(0.5)"],
        &["tiers.global.policy=scaffold", "training.optimizer={name: sgd, learning_rate: 0.05}"],
        &["data.train=pets.jsonl", "training.privacy={clip: 1, noise: 0.01}"],
        &["topology=ring(3)", "tiers={}", "training={rounds: 3, batch_size: 2}"],
        &["model.train=all", "training.optimizer.learning_rate=0.002"],
    ] {
        let case = case(&project, sets);
        let before = case.learner.evaluate(&case.learner.init(case.plan.seeds.init), Split::Test, 0);
        let after = case.repeats(1).summary.loss.unwrap();
        assert!(after < before.loss_sum / before.count as f64, "{sets:?}: {before:?}, {after}");
    }
}

#[test]
fn recomputation_costs_time_and_changes_no_bit() {
    let project = Project::new(Family::Gpt2);
    let [kept, recomputed] =
        [&[][..], &["model.recompute=true"]].map(|sets| case(&project, sets).run().summary);
    assert_eq!(kept.weight_digest, recomputed.weight_digest);
    assert!(kept.virtual_time_s < recomputed.virtual_time_s);
}

#[test]
fn a_frozen_encoder_is_charged_in_the_first_epoch_only() {
    let project = Project::new(Family::Bert);
    let [one, two, three] = [1, 2, 3].map(|epochs| {
        let training = format!("training={{rounds: 1, batch_size: 3, local: {{epochs: {epochs}}}}}");
        let case = case(
            &project,
            &["data.train=pets.jsonl", "network.lan={latency: 0ms, bandwidth: 1000Gbps}", &training],
        );
        case.run().summary.virtual_time_s
    });
    assert!(one > 5.0 * (two - one) && one > 5.0 * (three - two) && two < three, "{one} {two} {three}");
}

#[test]
fn documents_are_cut_into_rows() {
    let project = Project::new(Family::Llama);
    let chat =
        r#"{"messages": [{"role": "user", "content": "a cat"}, {"role": "assistant", "content": "dog"}]}"#;
    project.write("chat.jsonl", format!("\u{feff}{chat}\r\n\r\n{chat}"));
    project.write("text.csv", "Id\tText\n1\t\"a cat\neats\"\n \n\t\n2\ta a a a a a a a a\n");
    for (sets, rows, tokens, predicted) in [
        (&["data.test=notes.txt"][..], 13, 100, 87),
        (&["data.test=text.csv"], 3, 14, 11),
        (&["data.test=chat.jsonl"], 2, 14, 12),
        (&["data.train=chat.jsonl", "data.test=chat.jsonl", "data.assistant_only=true"], 2, 14, 4),
    ] {
        project.run(
            "check s.yml",
            sets,
            true,
            &format!("{rows} rows with {tokens} tokens, of which {predicted} are predicted"),
        );
    }
}

#[test]
fn classifiers_predict_text_and_images() {
    let longer = ["training.rounds=15", "training.batch_size=4"];
    let project = Project::new(Family::Bert);
    project.train("sim", "run", &[&longer[..], &["data.train=pets.jsonl"]].concat());
    project.run("predict run pets.jsonl --out p.csv", &[], true, "accuracy 1.0000 on the 20");
    project.run("predict run pets.jsonl --chat", &[], false, "does not generate");
    project.run("export run --format peft", &[], false, "no LoRA adapters");
    project.run("export run --format onnx", &[], false, "no ONNX export");

    let project = Project::new(Family::ResNet);
    for (class, colour) in [("red", [250, 0, 0]), ("blue", [0, 0, 250])] {
        let folder = project.path("photos").join(class);
        fs::create_dir_all(&folder).unwrap();
        for (width, height) in [(1, 300), (40, 9), (7, 7), (33, 50), (2, 1)] {
            image::RgbImage::from_pixel(width, height, image::Rgb(colour))
                .save(folder.join(format!("{width}.png")))
                .unwrap();
        }
    }
    project.train("sim", "run", &[&longer[..], &["data=folders(photos)"]].concat());
    project.run("predict run photos --out p.csv", &[], true, "accuracy 1.0000 on the 10");
    project.run("report run", &[], true, "");
}

#[test]
fn a_run_keeps_its_revision_when_the_branch_moves() {
    let project = Project::new(Family::Gpt2);
    let publish = |digit: &str| {
        let folder = format!("hub/models--some--tiny/snapshots/{}", digit.repeat(40));
        write_model(&project.path(&folder), Family::Gpt2);
        project.write("hub/models--some--tiny/refs/main", digit.repeat(40));
        folder
    };
    let first = publish("1");
    let before = project.train("sim", "sim", &["model.from=some/tiny"]);
    project.train("deploy --local", "run", &["model.from=some/tiny"]);
    project.alter(&publish("2"));
    project.run("sim sim/plan.yml --out again", &[], true, &before["weight_digest"].as_str().unwrap()[..8]);
    project.run("replay run", &[], true, "have the digests of the run");
    project.run("export run --format peft", &[], true, "adapter_model.safetensors");
    assert!(fs::read_to_string(project.path("run/adapter_config.json")).unwrap().contains(&"1".repeat(40)));
    project.alter(&first);
    project.run("replay run", &[], false, "has changed since the run began");
    project.run("predict run notes.txt", &[], false, "has changed since the run began");
}

#[test]
fn a_continued_run_keeps_the_alpha_and_the_base_of_its_adapters() {
    let project = Project::new(Family::Llama);
    let first = project.train("sim", "first", &["model.lora={alpha: 32}"]);
    let start = project.train("sim --from first", "start", &["training.max_time=1ns"]);
    assert_eq!(start["loss"], first["loss"]);
    project.run("sim s.yml --from first", &["model.lora={alpha: 4}"], false, "alpha / rank");
    project.alter("base");
    project.run("sim s.yml --from first", &[], false, "another base model");
}

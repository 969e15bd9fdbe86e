//! From a user's files to rows, and to the scenario of `init`.

use super::{Project, notes};
use hcddl_pretrained::Family;
use serde_json::json;

#[test]
fn a_chat_is_one_row_and_every_cut_is_counted() {
    let project = Project::new(Family::Llama);
    let chat = |asked: usize, answered: usize| json!({"prompt": "a ".repeat(asked), "completion": "cat ".repeat(answered)});
    project.write("c.json", json!([chat(1, 1), chat(2, 30), chat(20, 1)]).to_string());
    let sets = ["data={name: documents, train: c.json, test: c.json, assistant_only: true}", "data.length=8"];
    let said =
        project.run("check s.yml", &sets[..1], true, "3 rows with 67 tokens, of which 35 are predicted");
    assert!(!said.contains("truncated"), "{said}");
    let said = project.run("check s.yml", &sets, true, "2 rows with 14 tokens, of which 5 are predicted");
    assert!(
        said.contains("4 of 6 chats are truncated to 8 tokens") && said.contains("2 documents have no token"),
        "{said}"
    );
    project.write("t.jsonl", json!({"text": notes("cat")}).to_string());
    project.run(
        "check s.yml",
        &["data.test=t.jsonl"],
        true,
        "1 of 2 records are longer than `dataset.length`",
    );
}

#[test]
fn test_files_and_descriptions_in_a_folder_are_not_trained_on() {
    let project = Project::new(Family::Llama);
    project.write("set/train.txt", notes("cat"));
    for name in ["test.txt", "README.md", "validation.txt"] {
        project.write(&format!("set/{name}"), notes("fox"));
    }
    let [named, found] = [("a", &["data.test=set/test.txt"]), ("b", &["data.train=set"])]
        .map(|(out, sets)| project.train("sim", out, sets));
    assert_eq!((&found["weight_digest"], &found["loss"]), (&named["weight_digest"], &named["loss"]));
    project.run("check s.yml", &["data.train=set"], true, "2 files are not trained on");
}

#[test]
fn init_writes_a_scenario_that_learns_each_kind_of_text() {
    let project = Project::new(Family::Llama);
    let facts = [["the cat eats", "a bird"], ["the fox eats", "a dog"]];
    for (site, [question, answer]) in ["a", "b"].into_iter().zip(facts) {
        project.write(
            &format!("shops/{site}/faq.csv"),
            "Instruction;Output\n".to_owned() + &format!("{question};{answer}\n").repeat(3),
        );
    }
    for (data, out) in [("notes.txt", "plain"), ("pets.jsonl --label label", "labels"), ("shops", "chats")] {
        project.run(&format!("init s.yml --force --model base --data {data}"), &[], true, "");
        let before = project.train(
            "sim",
            &format!("{out}0"),
            &["training.rounds=1", "training.optimizer.learning_rate=1e-9"],
        );
        assert!(
            project.train("sim", out, &[])["loss"].as_f64().unwrap()
                < before["loss"].as_f64().unwrap() - 0.05,
            "{data}"
        );
    }
    project.write("asked.csv", "instruction\nthe cat eats\nthe fox eats\n");
    project.run("predict chats asked.csv", &[], true, "a bird\nthe fox eats, a dog\n");
    // The default model is not needed yet.
    project.run("init - --data shops", &[], true, "SmolLM2");
}

#[test]
fn init_says_what_is_wrong_with_records() {
    let project = Project::new(Family::Llama);
    let chat = json!({"instruction": "the cat eats", "output": "a bird"});
    let titled = "Our questions,\nasked,said\nwhat the cat eats at home,a bird\nwhat the fox eats,a dog\n";
    for (file, content, flags, said) in [
        ("a.json", format!("[\n{chat},\n]"), "", "trailing comma at line 3"),
        ("b.jsonl", format!("{{\"output\": \"a\"}}\n{chat}\n"), "", "line 1 of"),
        ("c.csv", titled.to_owned(), " --model base", "Our questions"),
        ("d.csv", "instruction,output\n".to_owned(), " --model base", "holds no records"),
        ("e.csv", "instruction,output\n".to_owned(), "", "holds no records"),
    ] {
        project.write(file, content);
        project.run(&format!("init - --data {file}{flags}"), &[], false, said);
    }
}

#[test]
fn titles_and_spaces_after_separators_change_no_weight() {
    let project = Project::new(Family::Llama);
    let rows = |separator: &str| {
        let rows =
            [["instruction", "output"], ["the cat eats", "\"a bird, a dog\""], ["the fox eats", "a dog"]];
        rows.map(|row| row.join(separator) + "\n").concat()
    };
    let digest = |name: &str, content: String, said: &str| {
        project.write(&format!("{name}.csv"), content);
        project.run(&format!("init - --data {name}.csv"), &[], true, "assistant_only");
        let data = format!("data={{name: documents, train: {name}.csv, test: {name}.csv}}");
        project.run("check s.yml", &[&data], true, said);
        project.train("sim", name, &[&data])["weight_digest"].clone()
    };
    let plain = digest("plain", rows(","), "");
    assert_eq!(digest("padded", rows(", "), ""), plain);
    assert_eq!(digest("titled", format!("Questions,\n,\n{}", rows(",")), "skipped as a title"), plain);
    assert_eq!(
        digest("both", format!("Questions, answers\nMay\n\n{}", rows("; ")), "the 2 rows above"),
        plain
    );
    project.run("predict plain titled.csv", &[], true, "skipped as a title");
}

#[test]
fn unused_and_misspelt_labels_are_pointed_out() {
    let project = Project::new(Family::Llama);
    project.write("t.csv", "kind,text\ncat,the cat eats\nCat,a cat eats\nfox,the fox eats\nfox,a fox eats\n");
    project.run("init - --data t.csv", &[], true, "to classify them, add --label");
    project.run("init t.yml --data t.csv --label kind --model base", &[], true, "");
    project.run("check t.yml", &[], true, "`Cat` and `cat` differ only");
}

#[test]
fn init_names_the_prompt_and_check_shows_what_is_learned() {
    let project = Project::new(Family::Llama);
    let record = |n| json!({"system": "bird", "query": "the cat ".repeat(n), "choices": ["dog", "fox"], "output": "fox", "hint": "a"});
    project.write("q.json", json!(Vec::from_iter((1..9).map(record))).to_string());
    project.run("init s.yml --force --data q.json --model base", &[], true, "");
    let said = project.run("check s.yml", &[], true, "1 of 5 fields are left out: not read (`hint`");
    assert!(said.contains("user the cat dog fox end assistant«fox end»"), "{said}");
    // The template shows what `predict` gives it.
    project.write("t.jinja", "{% if messages[-1].content == 'eats' %}{{ raise_exception(messages[0].content) }}{% endif %}{% for m in messages %}{{ m.content }} {% endfor %}");
    project.train("sim", "run", &["training.rounds=1", "model.chat_template=t.jinja"]);
    project.write("new.txt", "eats\n");
    project.run("predict run new.txt", &[], false, "invalid operation: bird");
}

#[test]
fn a_message_that_the_template_omits_is_refused() {
    let project = Project::new(Family::Llama);
    let chat = json!({"messages": [{"role": "user", "content": "cat"}, {"role": "assistant", "tool_calls": [{"name": "fox"}]}]});
    project.write("c.json", json!(vec![chat; 4]).to_string());
    project.run("check s.yml", &["data.train=c.json"], false, "has tool calls in its message 2");
}

#[test]
fn an_adapter_brings_its_template_and_rank() {
    let project = Project::new(Family::Llama);
    project.write("c.json", json!(vec![json!({"question": "cat", "answer": "dog"}); 4]).to_string());
    project.write("t.jinja", "{% for m in messages %}{{ m.content }} bird {% endfor %}");
    project.train("sim", "run", &["data.train=c.json", "model.chat_template=t.jinja", "model.lora.rank=2"]);
    project.run("export run --format peft --out adapter", &[], true, "");
    project.run("init s.yml --force --data c.json --model adapter", &[], true, "");
    project.run("check s.yml", &[], true, "cat bird«dog bird»");
}

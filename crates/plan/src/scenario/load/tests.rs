//! Files that a scenario names are read.

use super::*;

#[test]
fn a_partition_comes_from_a_file() {
    let folder = tempfile::tempdir().unwrap();
    let nodes = "sample,node\n3,1\n0,0\n1,1\n2,-1\n";
    std::fs::write(folder.path().join("p.csv"), nodes).unwrap();
    let file = folder.path().join("x.yml");
    let registry = crate::registry::Registry::default();
    for partition in ["{name: file, file: p.csv}", "file(p.csv)"] {
        let text = format!(
            "topology: flat(2)\nmodel: softmax\ndata: {{name: digits, limit_train: 4}}\npartition: {partition}\n"
        );
        std::fs::write(&file, text).unwrap();
        let written = load(&file, &[]).unwrap();
        let plan = crate::scenario::resolve(&written, &registry).unwrap();
        assert_eq!(written.holdings(&plan, &registry).unwrap().shards, [vec![0], vec![1, 3]]);
    }
    std::fs::write(folder.path().join("p.csv"), "sample,node\n0,x\n").unwrap();
    let error = load(&file, &[]).unwrap_err();
    assert!(error.path == "partition.file" && error.message.contains("line 2 of"), "{error:?}");
}

#[test]
fn samples_come_from_a_csv() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("s.csv"), "1ms\n2ms\n").unwrap();
    let file = folder.path().join("x.yml");
    let text =
        "topology: flat(1)\nmodel: softmax\nnetwork: {lan: {latency: {name: empirical, csv: s.csv}}}\n";
    std::fs::write(&file, text).unwrap();
    let plan = crate::scenario::resolve(&load(&file, &[]).unwrap(), &crate::registry::Registry::default());
    let mean = plan.unwrap().network.links[0].latency.mean();
    assert_eq!(mean, Some(hcddl_domain::Span::from_micros(1500)));
    std::fs::remove_file(folder.path().join("s.csv")).unwrap();
    assert_eq!(load(&file, &[]).unwrap_err().path, "network.lan.latency.csv");
}

#[test]
fn a_graph_comes_from_a_file_of_any_form() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
    write("g.csv", "source,target\na,b\nb,c\n");
    write("places.csv", "x,y\n0,0\n1,0\n2,0\n");
    write("robots.csv", "node,time,x,y\nr1,0,0,0\nr2,0,1,0\nr2,20,5,0\nr3,0,5,0\n");
    write("own.yml", "name: links\nfile: g.csv\n");
    let registry = crate::registry::Registry::default();
    let plan = |topology: &str| {
        write("x.yml", &format!("topology: {topology}\nmodel: softmax\n"));
        crate::scenario::resolve(&load(&folder.path().join("x.yml"), &[])?, &registry)
    };
    for topology in
        ["g.csv", "{name: links, file: g.csv}", "own.yml", "{name: disk, csv: places.csv, radius: 1}"]
    {
        let plan = plan(topology).unwrap_or_else(|error| panic!("{topology}: {error}"));
        let degrees: Vec<usize> = plan.nodes.iter().map(|node| node.neighbours.len()).collect();
        assert_eq!(degrees, [1, 2, 1], "{topology}");
    }
    let moving = plan("{name: moving, csv: robots.csv, radius: 2, round_lasts: 5s}");
    assert!(moving.unwrap_err().message.contains("round_lasts"));
    let moving = plan("{name: moving, csv: robots.csv, radius: 2, round_lasts: 5}").unwrap();
    // r2 drives from 1 to 5 in four rounds, one a round; r1 hears it until it is at 2, r3 from 3 on.
    let rounds: Vec<u64> = moving.nodes[1].phases.iter().map(|phase| phase.from_round).collect();
    assert_eq!((moving.nodes[1].name.as_str(), rounds), ("r2", vec![0, 2]));
    write("bad.csv", "a\nb\n");
    let error = plan("{name: links, file: bad.csv}").unwrap_err();
    assert!(error.path.starts_with("topology") && error.next_step.contains("GraphML"), "{error:?}");
    let error = plan("{name: moving, along: data, radius: 2}").unwrap_err();
    assert!(error.path == "topology.along" && error.message.contains("lidar"), "{error:?}");
}

#[test]
fn merged_keys_have_the_precedence_of_yaml_and_keep_their_lines() {
    let text = "a: &a {x: &one 1, y: [1]}\nb: &b {y: 2, z: 2}\nc: &c\n  x: 3\n  <<: [*a, *b]\nd: {<<: *c, w: *one}\n";
    let (source, value) = Source::read("s.yml", text).unwrap();
    assert_eq!(value["d"], serde_json::json!({"x": 3, "y": [1], "z": 2, "w": 1}));
    assert_eq!(["d.x", "d.y.0", "d.z", "d.w"].map(|path| source.line(path).unwrap()), [4, 1, 2, 6]);
}

#[test]
fn the_expansion_of_yaml_aliases_is_bounded() {
    let chain = |first: &str, copies: usize, levels: usize| {
        let level = |n: usize| format!("a{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(copies));
        let text = format!("a0: &a0 {first}\n{}", (1..=levels).map(level).collect::<String>());
        Source::read("s.yml", &text).unwrap_err().message
    };
    assert!(chain("x", 9, 12).contains("expand to more than"));
    assert!(chain(&"x".repeat(100_000), 200, 1).contains("expand to more than"));
    assert!(chain("x", 1, 70).contains("64 levels"));
}

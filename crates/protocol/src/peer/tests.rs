//! Peers in conversation with their neighbours, a section for each row of the table.

use super::*;
use crate::node::transcript::{Names, Transcript};
use hcddl_domain::Choice;
use hcddl_domain::Span;
use insta::assert_snapshot;
use std::collections::BTreeSet;

const NAMES: Names = &["left", "me", "right"];

/// Of a peer between two others.
fn setup(len: usize) -> PeerSetup {
    PeerSetup {
        slices: Vec::new(),
        neighbours: vec![(NodeId(0), 0.25), (NodeId(2), 0.25)],
        phases: Default::default(),
        drawn: Vec::new(),
        local_steps: false,
        codec: None,
        names: NAMES.iter().enumerate().map(|(i, name)| (NodeId(i as u32), (*name).to_owned())).collect(),
        position: 1,
        peers: 3,
        init: Params::new(vec![0.0; len]),
        steps: 1,
        rounds: Some(2),
        restarted: false,
        memory: None,
    }
}

/// A peer between two others.
fn peer(algorithm: &str, len: usize, change: impl FnOnce(&mut PeerSetup)) -> Transcript {
    let (table, written) = (table(), hcddl_yaml::parse(algorithm).unwrap().value);
    let choice = Choice::from_value(&written).unwrap();
    let (row, choice) = table.resolve(&choice).unwrap();
    let mut setup = setup(len);
    change(&mut setup);
    let node = (row.build)(&choice, &(crate::policy::optimizer::table(), crate::policy::fold::table()))
        .unwrap()
        .node(setup, None);
    Transcript::of(node, NAMES, "me")
}

/// A neighbour's model of this round.
fn model(round: u64, value: f32) -> Message {
    piece(Kind::new("model"), "model", round, Piece::default(), Params::new(vec![value]))
}

fn blank() -> Message {
    Message::control(Kind::new("blank"), Head::default())
}

fn chunk(round: u64, step: u64, chunk: u32, value: f32) -> Message {
    piece(Kind::new("chunk"), "chunk", round, Piece { step, chunk }, Params::new(vec![value]))
}

/// Each row has its conversations here.
#[test]
fn every_row_is_here() {
    let name = |written: &&'static str| {
        written.trim_start_matches("{name: ").split(['(', ',']).next().expect("a first part")
    };
    let by_hand: Vec<&'static str> = BY_HAND.iter().map(|case| case.0).collect();
    let others = ["ring_all_reduce", "d_psgd", "gossip", "ad_psgd"];
    // These differ from the ring in who sends what to whom: `collective_tests`.
    let exchanges = ["tree_all_reduce", "two_level_all_reduce", "adasum"];
    let here: BTreeSet<&str> = by_hand.iter().chain(&others).chain(&exchanges).map(name).collect();
    assert_eq!(here, table().names().into_iter().collect());
}

/// It mixes once it has its gradient and everybody's model of this round; a model of the next one waits.
#[test]
fn d_psgd_mixes_round_by_round() {
    let mut talk = peer("d_psgd(0.5)", 1, |_| ());
    talk.start()
        .hears("left", model(0, 4.0))
        .ends(1)
        .hears("left", model(1, 2.0))
        .hears("right", model(0, 8.0))
        .ends(2);
    talk.hears("right", model(1, 2.0)).ends(3).ends(4);
    assert_snapshot!(talk.text(), @r"
    > start
    < left: MODEL v0 model [0.0]
    < right: MODEL v0 model [0.0]
    < j1 train 1 steps from batch 0 on [0.0]
    > left: MODEL v0 model [4.0]
    > j1 trained [1.0] in 1 steps
    > left: MODEL v1 model [2.0]
    > right: MODEL v0 model [8.0]
    < j2 sum of 0.5 x [0.0], 0.25 x [4.0], 0.25 x [8.0], -0.5 x [1.0]
    > j2 folded to [0.0], aggregate [2.5]
    < commit v1 [2.5] of me v0 x 0.33333334, left v0 x 0.33333334, right v0 x 0.33333334
    < left: MODEL v1 model [2.5]
    < right: MODEL v1 model [2.5]
    < j3 train 1 steps from batch 1 on [2.5]
    > right: MODEL v1 model [2.0]
    > j3 trained [1.0] in 1 steps
    < j4 sum of 0.5 x [2.5], 0.25 x [2.0], 0.25 x [2.0], -0.5 x [1.0]
    > j4 folded to [2.5], aggregate [1.75]
    < commit v2 [1.75] of me v1 x 0.33333334, left v1 x 0.33333334, right v1 x 0.33333334
    < end after the configured rounds
    ");
}

/// In a graph that changes it mixes with the neighbours of the round, and keeps what those of a later one send.
#[test]
fn d_psgd_in_a_graph_that_changes() {
    let one = |from_round, id| Mixing { from_round, neighbours: vec![(NodeId(id), 0.5)] };
    let mut talk = peer("d_psgd(0.5)", 1, |setup| setup.phases = vec![one(0, 0), one(1, 2)].into());
    talk.start().hears("right", model(1, 8.0)).hears("left", model(0, 4.0)).ends(1).ends(2).ends(3);
    assert_snapshot!(talk.text(), @r"
    > start
    < left: MODEL v0 model [0.0]
    < j1 train 1 steps from batch 0 on [0.0]
    > right: MODEL v1 model [8.0]
    > left: MODEL v0 model [4.0]
    > j1 trained [1.0] in 1 steps
    < j2 sum of 0.5 x [0.0], 0.5 x [4.0], -0.5 x [1.0]
    > j2 folded to [0.0], aggregate [1.5]
    < commit v1 [1.5] of me v0 x 0.5, left v0 x 0.5
    < right: MODEL v1 model [1.5]
    < j3 train 1 steps from batch 1 on [1.5]
    > j3 trained [1.0] in 1 steps
    < j4 sum of 0.5 x [1.5], 0.5 x [8.0], -0.5 x [1.0]
    ");
}

/// The weight of a lost neighbour falls to oneself. Back, it is told where this peer is, and waited for from its first
/// message on.
#[test]
fn d_psgd_a_neighbour_is_lost_and_back() {
    let mut talk = peer("d_psgd(0.5)", 1, |_| ());
    talk.start().hears("left", model(0, 4.0)).ends(1).loses("right").ends(2).meets("right");
    talk.hears("left", model(1, 4.0)).hears("right", model(1, 2.0)).ends(3);
    assert_snapshot!(talk.text(), @r"
    > start
    < left: MODEL v0 model [0.0]
    < right: MODEL v0 model [0.0]
    < j1 train 1 steps from batch 0 on [0.0]
    > left: MODEL v0 model [4.0]
    > j1 trained [1.0] in 1 steps
    > right is lost
    < j2 sum of 0.75 x [0.0], 0.25 x [4.0], -0.5 x [1.0]
    > j2 folded to [0.0], aggregate [0.5]
    < commit v1 [0.5] of me v0 x 0.5, left v0 x 0.5
    < left: MODEL v1 model [0.5]
    < j3 train 1 steps from batch 1 on [0.5]
    > right is there
    < right: MODEL v1 model [0.5]
    > left: MODEL v1 model [4.0]
    > right: MODEL v1 model [2.0]
    > j3 trained [1.0] in 1 steps
    < j4 sum of 0.5 x [0.5], 0.25 x [4.0], 0.25 x [2.0], -0.5 x [1.0]
    ");
}

/// Started again it has no model: it asks, and takes the first that it hears, with its round.
#[test]
fn d_psgd_started_again() {
    let mut talk = peer("d_psgd(0.5)", 1, |setup| (setup.restarted, setup.rounds) = (true, Some(9)));
    talk.start().hears("right", blank()).hears("left", model(5, 4.0));
    assert_snapshot!(talk.text(), @r"
    > start
    < left: BLANK v0
    < right: BLANK v0
    > right: BLANK v0
    < timer 1 in 60 s
    > left: MODEL v5 model [4.0]
    < left: MODEL v5 model [4.0]
    < right: MODEL v5 model [4.0]
    < j1 train 1 steps from batch 0 on [4.0]
    ");
}

/// A neighbour without a model is given one, once, and is not waited for until it has made a round of it.
#[test]
fn d_psgd_a_neighbour_was_started_again() {
    let mut talk = peer("d_psgd(0.5)", 1, |_| ());
    talk.start().hears("right", blank()).hears("right", blank()).hears("left", model(0, 4.0)).ends(1);
    assert_snapshot!(talk.text(), @r"
    > start
    < left: MODEL v0 model [0.0]
    < right: MODEL v0 model [0.0]
    < j1 train 1 steps from batch 0 on [0.0]
    > right: BLANK v0
    < right: MODEL v0 model [0.0]
    > right: BLANK v0
    > left: MODEL v0 model [4.0]
    > j1 trained [1.0] in 1 steps
    < j2 sum of 0.75 x [0.0], 0.25 x [4.0], -0.5 x [1.0]
    ");
}

/// If nobody has a model who is there, those who are lost are waited for, but not for ever.
#[test]
fn d_psgd_all_were_started_again() {
    let mut talk = peer("d_psgd(0.5)", 1, |setup| setup.restarted = true);
    talk.start().hears("left", blank()).hears("right", blank()).waits(Span::from_millis(60_000), 1);
    assert_snapshot!(talk.text(), @r"
    > start
    < left: BLANK v0
    < right: BLANK v0
    > left: BLANK v0
    < timer 1 in 60 s
    > right: BLANK v0
    > timer 1
    < end early: all remaining peers have restarted and none has a model; start the run again
    ");
}

#[test]
fn d_psgd_a_model_of_another_length() {
    let mut talk = peer("d_psgd(0.5)", 2, |_| ());
    talk.start().hears("left", model(0, 1.0));
    assert_snapshot!(talk.text(), @r"
    > start
    < left: MODEL v0 model [0.0, 0.0]
    < right: MODEL v0 model [0.0, 0.0]
    < j1 train 1 steps from batch 0 on [0.0, 0.0]
    > left: MODEL v0 model [1.0]
    < end early: left sent a model of 1 values, expected 2: it runs another version of hcddl, or is broken
    ");
}

/// Three chunks go round twice: added up in the first half of the steps, handed on in the second.
#[test]
fn ring_all_reduce_goes_round() {
    let mut talk = peer("ring_all_reduce", 3, |setup| setup.rounds = Some(1));
    talk.start()
        .hears("left", chunk(0, 0, 0, 10.0))
        .ends(1)
        .ends(2)
        .hears("left", chunk(0, 1, 2, 20.0))
        .ends(3);
    talk.hears("left", chunk(0, 2, 1, 30.0)).hears("left", chunk(0, 3, 0, 40.0)).ends(4);
    assert_snapshot!(talk.text(), @r"
    > start
    < j1 train 1 steps from batch 0 on [0.0, 0.0, 0.0]
    > left: CHUNK v0 step 0 chunk 0 chunk [10.0]
    > j1 trained [1.0, 1.0, 1.0] in 1 steps
    < right: CHUNK v0 step 0 chunk 1 chunk [1.0]
    < j2 sum of 1 x [10.0], 1 x [1.0]
    > j2 folded to [0.0, 0.0, 0.0], aggregate [11.0]
    < right: CHUNK v0 step 1 chunk 0 chunk [11.0]
    > left: CHUNK v0 step 1 chunk 2 chunk [20.0]
    < j3 sum of 1 x [20.0], 1 x [1.0]
    > j3 folded to [0.0, 0.0, 0.0], aggregate [21.0]
    < right: CHUNK v0 step 2 chunk 2 chunk [21.0]
    > left: CHUNK v0 step 2 chunk 1 chunk [30.0]
    < right: CHUNK v0 step 3 chunk 1 chunk [30.0]
    > left: CHUNK v0 step 3 chunk 0 chunk [40.0]
    < j4 sum of 0.33333334 x [40.0, 30.0, 21.0] onto [0.0, 0.0, 0.0] by sgd
    > j4 folded to [-1.3333334, -1.0, -0.7]
    < commit v1 [-1.3333334, -1.0, -0.7] of me v0 x 0.5, left v0 x 0.5
    < end after the configured rounds
    ");
}

/// A ring cannot go on without one of it, nor take one back.
#[test]
fn ring_all_reduce_ends_with_a_loss() {
    let mut talk = peer("ring_all_reduce", 3, |_| ());
    talk.start().loses("right");
    assert_snapshot!(talk.text(), @r"
    > start
    < j1 train 1 steps from batch 0 on [0.0, 0.0, 0.0]
    > right is lost
    < end early: right is lost, and an all-reduce cannot continue without it; use d_psgd or a parameter server to tolerate failures
    ");
    let mut talk = peer("ring_all_reduce", 3, |setup| setup.restarted = true);
    talk.start();
    assert_snapshot!(talk.text(), @r"
    > start
    < end early: a peer of an all-reduce restarted: its partial sum is lost, so it cannot rejoin
    ");
}

#[test]
fn ring_all_reduce_a_chunk_that_is_not_due() {
    let mut talk = peer("ring_all_reduce", 3, |_| ());
    talk.start().hears("left", chunk(2, 0, 0, 1.0));
    assert_snapshot!(talk.text(), @r"
    > start
    < j1 train 1 steps from batch 0 on [0.0, 0.0, 0.0]
    > left: CHUNK v2 step 0 chunk 0 chunk [1.0]
    < end early: left sent 1 values of round 2, step 0, expected 1 of round 0 or the next: it runs another version of hcddl, or is broken
    ");
}

/// What a neighbour says in a round.
fn says(round: u64, tensors: &[f32], number: f64) -> Message {
    let mut word = piece(Kind::new("model"), "", round, Piece::default(), Params::absent(0));
    word.head.detail = Piece { step: number.to_bits(), chunk: 0 }.into();
    let tensors = tensors.iter().map(|value| hcddl_domain::Data::Dense(Params::new(vec![*value])));
    word.bodies = tensors.map(|data| hcddl_domain::Body { name: "".into(), data }).collect();
    word
}

/// Two rounds of each formula with one parameter, worked out by hand. The peer starts at 0 and gives itself the weight 1/2,
/// its neighbours 1/4 each. Its gradient is 1 everywhere, and local steps end at 1. The left neighbour says 4, then 8, the
/// right one 8, then 0; where there is a second tensor they say 2 and 2, then 0 and 4.
const BY_HAND: &[(&str, [f32; 2])] = &[
    // (4 + 8)/4 - 1/2; 2.5/2 + 8/4 - 1/2.
    ("d_psgd(0.5)", [2.5, 2.75]),
    // alpha = 0.5 (1 - 0.25) = 0.375: 3 - 0.375; then 0.375 (1 - 0.1875) = 0.3046875: 2.625/2 + 2 - 0.3046875.
    ("dsgd(0.5, 0.5)", [2.625, 3.007_812_5]),
    // -0.5/2 + 3; (2.75 - 0.5)/2 + 2.
    ("{name: dsgd, lr: 0.5, first: step}", [2.75, 3.125]),
    // y0 = 1: 3 - (1/2 + 2/4 + 2/4)/2; y1 = 1.5 + 1 - 1: 2.25/2 + 2 - (1.5/2 + 4/4)/2.
    ("dsgt(0.5)", [2.25, 2.25]),
    // 3 - 0.5; W x = 2.5/2 + 2, and (x0 + W x0)/2 = 1.5: 3.25 + 2.5 - 1.5.
    ("extra(0.5)", [2.5, 4.25]),
    // Half of -0.5, half of (-0.5/2 + 3); 2 x 1.125 = 2.25: half of that, half of (2.25/2 + 2).
    ("d2(0.5)", [1.125, 2.687_5]),
    ("dinno(0.5, 2)", [1.0, 1.0]),
    // p = 2 x 0 - 12: 12/4 - (1 - 12)/4; p = -12 + 2 x 5.75 - 8: 5.75/2 + 8/4 - (1 - 8.5)/4.
    ("prox_pda(1)", [5.75, 6.75]),
    // z = 0.5: 0.5/2 + 3; z = (3.25 + 1)/2: 2.125/2 + 2.
    ("next(0.5)", [3.25, 3.062_5]),
    // x' = -0.5, copies -0.5, 4 and 8: -0.5 + (4.5 + 8.5)/8; x' = 0.625, copies 0.625, 12, 8: 0.625 + (11.375 + 7.375)/8.
    ("choco(0.5, 0.5)", [1.125, 2.968_75]),
    // u = -0.5, of which a third stays: (12 - 1/6)/(1/3 + 1/2 + 1/2) = 8.875; then (u - 1/2)/3 + 8 by 4/9 + 1.
    ("push_sum(0.5)", [8.875, 8.153_846]),
    // Only the left link is drawn: 4/4 - 0.5; 0.5 x 3/4 + 8/4 - 0.5.
    ("matcha(0.5)", [0.5, 1.875]),
    // The median of 0, 4 and 8, less 1/2; that of 3.5, 8 and 0, less 1/2.
    ("{name: robust, fold: median, lr: 0.5}", [3.5, 3.0]),
    ("local", [1.0, 1.0]),
];

/// Goes through the rounds of a formula.
fn rounds_of(algorithm: &str) -> String {
    let written = hcddl_yaml::parse(algorithm).unwrap().value;
    let choice = Choice::from_value(&written).unwrap();
    let (table, mut setup) = (table(), setup(1));
    let (row, choice) = table.resolve(&choice).unwrap();
    if row.name == "matcha" {
        setup.drawn = vec![(0, 1.0), (1, 0.0)];
    }
    let node = (row.build)(&choice, &(crate::policy::optimizer::table(), crate::policy::fold::table()))
        .unwrap()
        .node(setup, None);
    let mut talk = Transcript::of(node, NAMES, "me");
    talk.start();
    let tensors = if ["dsgt", "next"].contains(&row.name) { 2 } else { 1 };
    if row.name != "local" {
        // The first word of choco is a whole model; of push_sum's the weight is 1/2.
        let first = if row.name == "choco" { 1.0 } else { 0.5 };
        let second = if row.name == "choco" { 0.0 } else { 0.5 };
        for (name, round, values, number) in [
            ("left", 0, [4.0, 2.0], first),
            ("right", 0, [8.0, 2.0], first),
            ("left", 1, [8.0, 0.0], second),
            ("right", 1, [0.0, 4.0], second),
        ] {
            talk.hears(name, says(round, &values[..tensors], number));
        }
    }
    let mut job = 1;
    while talk.text().contains(&format!("< j{job} ")) {
        talk.ends(job);
        job += 1;
    }
    talk.text().to_owned()
}

#[test]
fn formulas_are_those_of_their_papers() {
    for (algorithm, expected) in BY_HAND {
        let text = rounds_of(algorithm);
        let commits =
            text.lines().filter_map(|line| line.strip_prefix("< commit v")?.split(['[', ']']).nth(1));
        let got: Vec<f32> = commits.map(|model| model.parse().unwrap()).collect();
        assert!(
            got.len() == 2 && got.iter().zip(expected).all(|(a, b)| (a - b).abs() < 1e-5),
            "{algorithm}: {got:?}\n{text}"
        );
    }
}

/// rho is scaled before its first use: 1, then 2. p = 1 (2 x 0 - 4 - 8), then -12 + 2 (2 x 1 - 8 - 0).
#[test]
fn dinno_has_duals_and_midpoints() {
    let text = rounds_of("dinno(0.5, 2)");
    for line in [
        "sum of 2 x [0.0], -1 x [4.0], -1 x [8.0]",
        "sum of 0.5 x [0.0], 0.25 x [4.0], 0.25 x [8.0]",
        "sum of 1 x [-12.0], 4 x [1.0], -2 x [8.0], -2 x [0.0]",
    ] {
        assert!(text.contains(line), "{line}\n{text}");
    }
}

/// What it says to one neighbour, and what that one says.
fn gossips(algorithm: &str) -> Transcript {
    peer(algorithm, 1, |setup| setup.neighbours.truncate(1))
}

fn talk(kind: &'static str, value: f32) -> Message {
    let mut message = says(0, &[value], 1.0);
    message.kind = Kind::new(kind);
    message
}

/// The mean of 0 and 4, then the step of a gradient taken at 0. Who asks meanwhile gets the model, and the mean is taken.
#[test]
fn ad_psgd_takes_the_mean_and_steps() {
    let mut me = gossips("ad_psgd(0.5)");
    me.start().ends(1).hears("left", talk("answer", 4.0)).ends(2).hears("left", talk("ask", 8.5)).ends(4);
    assert_snapshot!(me.text(), @r"
    > start
    < j1 train 1 steps from batch 0 on [0.0]
    > j1 trained [1.0] in 1 steps
    < left: ASK v0 clock 4607182418800017408 model [0.0]
    > left: ANSWER v0 clock 4607182418800017408  [4.0]
    < j2 sum of 0.5 x [0.0], 0.5 x [4.0], -0.5 x [1.0]
    > j2 folded to [0.0], aggregate [1.5]
    < commit v1 [1.5] of me v0 x 0.5, left v0 x 0.5
    < j3 train 1 steps from batch 1 on [1.5]
    > left: ASK v0 clock 4607182418800017408  [8.5]
    < left: ANSWER v1 clock 4607182418800017408 model [1.5]
    < j4 sum of 0.5 x [1.5], 0.5 x [8.5]
    > j4 folded to [1.5], aggregate [5.0]
    ");
}

/// Who asks the one that it is asked by has its answer; who is asked while it asks somebody else says no, and who is told no
/// steps alone. So nobody waits for a circle of others.
#[test]
fn ad_psgd_has_no_deadlock() {
    let mut both = gossips("ad_psgd(0.5)");
    both.start().ends(1).hears("left", talk("ask", 4.0));
    assert!(both.text().ends_with("< j2 sum of 0.5 x [0.0], 0.5 x [4.0], -0.5 x [1.0]\n"), "{}", both.text());
    let mut circle = gossips("ad_psgd(0.5)");
    circle.start().ends(1).hears("right", talk("ask", 4.0));
    assert!(circle.text().ends_with("< right: BUSY v0 model []\n"), "{}", circle.text());
    circle.hears("left", talk("busy", 0.0));
    assert!(circle.text().ends_with("< j2 sum of 1 x [0.0], -0.5 x [1.0]\n"), "{}", circle.text());
}

/// Half of the weight goes with the model; a gift of weight 1 counts twice as much as what is left.
#[test]
fn gossip_gives_and_takes_by_weight() {
    let mut me = gossips("{name: gossip, lr: 0.5, way: push}");
    me.start().ends(1).ends(2).hears("left", talk("gift", 4.0));
    let gift = format!("< left: GIFT v0 clock {} model [0.0]", 0.5f64.to_bits());
    assert!(me.text().contains(&gift), "{}", me.text());
    assert!(me.text().ends_with("sum of 0.33333334 x [-0.5], 0.6666667 x [4.0]\n"), "{}", me.text());
}

//! Workers in conversation with their server.

use super::*;
use crate::node::transcript::{Names, Transcript, coded};
use hcddl_domain::Era;
use hcddl_domain::work::Extra;
use insta::assert_snapshot;
use thin_vec::thin_vec;

const NAMES: Names = &["root", "worker"];

fn config() -> WorkerConfig {
    WorkerConfig {
        parent: NodeId(0),
        update: UpdateKind::Gradient,
        steps: 2,
        asks: false,
        extra: Extra::default(),
        streams: false,
        first_batch: 0,
        codec_up: None,
        codec_down: None,
    }
}

fn worker(change: impl FnOnce(&mut WorkerConfig)) -> Transcript {
    let mut config = config();
    change(&mut config);
    Transcript::of(Box::new(Worker::new(config, None)), NAMES, "worker")
}

fn head(version: u64, steps: u64) -> Head {
    let detail = Progress { clock: 0, era: Era::new(0, 1) }.into();
    Head { version: Version(version), root: Version(version), steps, detail, ..Head::default() }
}

fn assign(version: u64, steps: u64, value: f32) -> Message {
    Message::with(ASSIGN, head(version, steps), "model", Data::Dense(Params::new(vec![value])))
}

/// It does as many steps as it is asked for, or as usual, and says of which era the model was.
#[test]
fn it_trains_and_answers() {
    let mut talk = worker(|_| ());
    talk.start().hears("root", assign(3, 0, 1.0)).ends(1).hears("root", assign(4, 5, 2.0)).ends(2);
    assert_snapshot!(talk.text(), @r"
    > start
    > root: ASSIGN v3 root v3 era 0.1 model [1.0]
    < j1 train 2 steps from batch 0 on [1.0]
    > j1 trained [1.0] in 2 steps
    < root: UPDATE v3 base v3 root v3 clock 1 era 0.1 samples 20 steps 2 loss 0.5 gradient [1.0]
    > root: ASSIGN v4 root v4 era 0.1 steps 5 model [2.0]
    < j2 train 5 steps from batch 2 on [2.0]
    > j2 trained [1.0] in 5 steps
    < root: UPDATE v4 base v4 root v4 clock 2 era 0.1 samples 50 steps 5 loss 0.5 gradient [1.0]
    ");
}

/// Only the newest of the models that come during a job is trained on next: the older ones would be stale.
#[test]
fn the_newest_assignment_waits() {
    let mut talk = worker(|_| ());
    talk.hears("root", assign(1, 0, 1.0))
        .hears("root", assign(2, 0, 2.0))
        .hears("root", assign(3, 0, 3.0))
        .ends(1);
    assert_snapshot!(talk.text(), @r"
    > root: ASSIGN v1 root v1 era 0.1 model [1.0]
    < j1 train 2 steps from batch 0 on [1.0]
    > root: ASSIGN v2 root v2 era 0.1 model [2.0]
    > root: ASSIGN v3 root v3 era 0.1 model [3.0]
    > j1 trained [1.0] in 2 steps
    < root: UPDATE v1 base v1 root v1 clock 1 era 0.1 samples 20 steps 2 loss 0.5 gradient [1.0]
    < j2 train 2 steps from batch 2 on [3.0]
    ");
}

/// A cancellation may come after newer work, which it does not mean.
#[test]
fn it_is_cancelled() {
    let cancel = |version| Message::control(CANCEL, head(version, 0));
    let mut talk = worker(|_| ());
    talk.hears("root", assign(1, 0, 1.0)).hears("root", cancel(1)).note("idle").hears("root", cancel(1));
    talk.hears("root", assign(2, 0, 2.0)).hears("root", cancel(1)).note("the new one goes on");
    talk.hears("root", assign(3, 0, 3.0)).hears("root", cancel(2)).note("the next one is begun");
    assert_snapshot!(talk.text(), @r"
    > root: ASSIGN v1 root v1 era 0.1 model [1.0]
    < j1 train 2 steps from batch 0 on [1.0]
    > root: CANCEL v1 root v1 era 0.1
    < cancel j1
    -- idle
    > root: CANCEL v1 root v1 era 0.1
    > root: ASSIGN v2 root v2 era 0.1 model [2.0]
    < j2 train 2 steps from batch 0 on [2.0]
    > root: CANCEL v1 root v1 era 0.1
    -- the new one goes on
    > root: ASSIGN v3 root v3 era 0.1 model [3.0]
    > root: CANCEL v2 root v2 era 0.1
    < cancel j2
    < j3 train 2 steps from batch 0 on [3.0]
    -- the next one is begun
    ");
}

/// A job of before the loss is given up, and its result, if it comes all the same, is nobody's.
#[test]
fn its_server_is_lost() {
    let mut talk = worker(|_| ());
    talk.hears("root", assign(1, 0, 1.0))
        .loses("root")
        .ends(1)
        .meets("root")
        .hears("root", assign(1, 0, 1.0))
        .ends(2);
    assert_snapshot!(talk.text(), @r"
    > root: ASSIGN v1 root v1 era 0.1 model [1.0]
    < j1 train 2 steps from batch 0 on [1.0]
    > root is lost
    < cancel j1
    > j1 trained [1.0] in 2 steps
    > root is there
    > root: ASSIGN v1 root v1 era 0.1 model [1.0]
    < j2 train 2 steps from batch 0 on [1.0]
    > j2 trained [1.0] in 2 steps
    < root: UPDATE v1 base v1 root v1 clock 1 era 0.1 samples 20 steps 2 loss 0.5 gradient [1.0]
    ");
}

/// What the codec leaves over goes out with the next update, also if one in between was given up.
#[test]
fn coded_both_ways() {
    let mut talk = worker(|config| (config.codec_up, config.codec_down) = (Some(0), Some(0)));
    let assign = |version| Message::with(ASSIGN, head(version, 1), "model", coded(&[1.0]));
    let half =
        |value: f32| Outcome::Trained(Trained { loss: 0.5, ..Trained::new(Params::new(vec![value]), 1, 10) });
    talk.hears("root", assign(1)).ends(1).ends_with(2, half(1.5)).ends(3);
    talk.hears("root", assign(2)).ends(4).ends_with(5, half(0.25)).loses("root").ends(6);
    talk.hears("root", assign(3)).ends(7).ends_with(8, half(0.75)).ends(9);
    assert_snapshot!(talk.text(), @r"
    > root: ASSIGN v1 root v1 era 0.1 steps 1 model ~[1.0]
    < j1 decode ~[1.0]
    > j1 decoded [1.0]
    < j2 train 1 steps from batch 0 on [1.0]
    > j2 trained [1.5] in 1 steps
    < j3 code [1.5]
    > j3 coded ~[1.0], left Some([0.5])
    < root: UPDATE v1 base v1 root v1 clock 1 era 0.1 samples 10 steps 1 loss 0.5 gradient ~[1.0]
    > root: ASSIGN v2 root v2 era 0.1 steps 1 model ~[1.0]
    < j4 decode ~[1.0]
    > j4 decoded [1.0]
    < j5 train 1 steps from batch 1 on [1.0]
    > j5 trained [0.25] in 1 steps
    < j6 code [0.25] and [0.5]
    > root is lost
    < cancel j6
    > j6 coded ~[0.0], left Some([0.75])
    > root: ASSIGN v3 root v3 era 0.1 steps 1 model ~[1.0]
    < j7 decode ~[1.0]
    > j7 decoded [1.0]
    < j8 train 1 steps from batch 2 on [1.0]
    > j8 trained [0.75] in 1 steps
    < j9 code [0.75] and [0.5]
    > j9 coded ~[1.0], left Some([0.25])
    < root: UPDATE v3 base v3 root v3 clock 3 era 0.1 samples 10 steps 1 loss 0.5 gradient ~[1.0]
    ");
}

/// Nothing came of the job: nothing is coded, so what the codec holds back stays for a real update.
#[test]
fn a_void_update_is_sent_plain() {
    let mut talk = worker(|config| config.codec_up = Some(0));
    let nothing = Trained::new(Params::new(vec![0.0]), 2, 0);
    let void = Outcome::Trained(Trained { forward_passes: 20, skipped: Some(1), ..nothing });
    talk.hears("root", assign(1, 0, 1.0)).ends_with(1, void);
    assert_snapshot!(talk.text(), @r"
    > root: ASSIGN v1 root v1 era 0.1 model [1.0]
    < j1 train 2 steps from batch 0 on [1.0]
    > j1 trained [0.0] in 2 steps
    < root: UPDATE v1 base v1 root v1 clock 1 era 0.1 gradient [0.0]
    ");
}

#[test]
fn it_pulls() {
    let mut talk = worker(|_| ());
    talk.hears("root", Message::control(READY, head(1, 0))).hears("root", assign(1, 0, 1.0));
    assert_snapshot!(talk.text(), @r"
    > root: READY v1 root v1 era 0.1
    < root: PULL v1 root v1 era 0.1
    > root: ASSIGN v1 root v1 era 0.1 model [1.0]
    < j1 train 2 steps from batch 0 on [1.0]
    ");
}

/// One that asks goes on from where it is until it is told to send, and says how much there is behind its update. Answers
/// to what was cancelled mean nothing.
#[test]
fn it_asks_before_it_sends() {
    let order = |kind, version| Message::control(kind, head(version, 0));
    let mut talk = worker(|config| (config.asks, config.update) = (true, UpdateKind::Model));
    talk.hears("root", assign(1, 0, 1.0)).ends(1).hears("root", order(GO_ON, 1)).ends(2);
    talk.hears("root", order(SEND, 0)).note("not meant").hears("root", order(SEND, 1));
    talk.hears("root", assign(2, 0, 2.0))
        .ends(3)
        .hears("root", order(CANCEL, 2))
        .hears("root", order(GO_ON, 2));
    assert_snapshot!(talk.text(), @r"
    > root: ASSIGN v1 root v1 era 0.1 model [1.0]
    < j1 train 2 steps from batch 0 on [1.0]
    > j1 trained [1.0] in 2 steps
    < root: ASK v1 era 0.1 steps 2 loss 0.5
    > root: GO_ON v1 root v1 era 0.1
    < j2 train 2 steps from batch 2 on [1.0]
    > j2 trained [1.0] in 2 steps
    < root: ASK v1 era 0.1 steps 4 loss 0.5
    > root: SEND v0 era 0.1
    -- not meant
    > root: SEND v1 root v1 era 0.1
    < root: UPDATE v1 base v1 root v1 clock 1 era 0.1 samples 40 steps 4 loss 0.5 model [1.0]
    > root: ASSIGN v2 root v2 era 0.1 model [2.0]
    < j3 train 2 steps from batch 4 on [2.0]
    > j3 trained [1.0] in 2 steps
    < root: ASK v2 era 0.1 steps 2 loss 0.5
    > root: CANCEL v2 root v2 era 0.1
    > root: GO_ON v2 root v2 era 0.1
    ");
}

/// What its algorithm keeps goes from job to job, travels beside the update, and survives a restart from a checkpoint, as do
/// the moments of its optimiser and what its codec has held back.
#[test]
fn what_it_remembers_survives_a_restart() {
    let mut talk = worker(|config| config.update = UpdateKind::Delta);
    let one = |value: f32| Params::new(vec![value]);
    let kept = Around { kept: thin_vec![one(7.0)], beside: thin_vec![one(8.0)] };
    let opt = Some(OptState { step: 2, slots: thin_vec![one(9.0)] });
    let trained = |around| {
        let plain = Trained::new(one(1.5), 2, 20);
        Outcome::Trained(Trained { opt: opt.clone(), loss: 0.5, around, ..plain })
    };
    let assign = |version| assign(version, 0, 1.0).and([one(3.0)]);
    talk.hears("root", assign(1)).ends_with(1, trained(kept));
    assert_snapshot!(talk.text(), @r"
    > root: ASSIGN v1 root v1 era 0.1 model [1.0] beside [3.0]
    < j1 train 2 steps from batch 0 on [1.0]
    > j1 trained [1.5] in 2 steps
    < root: UPDATE v1 base v1 root v1 clock 1 era 0.1 samples 20 steps 2 loss 0.5 delta [1.5] beside [8.0]
    ");
    let NodeState::Worker(saved) = talk.node().save() else { panic!("a worker saves a worker") };
    let again = Worker::restarted(config(), *saved);
    let NodeState::Worker(state) = again.save() else { panic!("a worker saves a worker") };
    assert_eq!((state.around.kept, state.around.beside, state.opt), (thin_vec![one(7.0)], thin_vec![], opt));
}

/// It does not wait for the server: the next round is trained for while the last update is on its way, and its update goes
/// out when that round has begun. A round that it was not prepared for begins anew.
#[test]
fn it_streams() {
    let mut talk = worker(|config| (config.update, config.streams) = (UpdateKind::Delta, true));
    talk.hears("root", assign(1, 0, 1.0)).ends(1).ends(2).hears("root", assign(2, 0, 2.0));
    talk.hears("root", assign(3, 0, 3.0))
        .ends(3)
        .note("somebody was faster")
        .hears("root", assign(9, 0, 4.0))
        .ends(4);
    assert_snapshot!(talk.text(), @r"
    > root: ASSIGN v1 root v1 era 0.1 model [1.0]
    < j1 train 2 steps from batch 0 on [1.0]
    > j1 trained [1.0] in 2 steps
    < root: UPDATE v1 base v1 root v1 clock 1 era 0.1 samples 20 steps 2 loss 0.5 delta [1.0]
    < j2 train 2 steps from batch 2 on []
    > j2 trained [] in 2 steps
    > root: ASSIGN v2 root v2 era 0.1 model [2.0]
    < root: UPDATE v2 base v2 root v2 clock 2 era 0.1 samples 20 steps 2 loss 0.5 delta []
    < j3 train 2 steps from batch 4 on [2.0]
    > root: ASSIGN v3 root v3 era 0.1 model [3.0]
    > j3 trained [1.0] in 2 steps
    < root: UPDATE v3 base v3 root v3 clock 3 era 0.1 samples 20 steps 2 loss 0.5 delta [1.0]
    < j4 train 2 steps from batch 6 on [3.0]
    -- somebody was faster
    > root: ASSIGN v9 root v9 era 0.1 model [4.0]
    > j4 trained [1.0] in 2 steps
    < j5 train 2 steps from batch 8 on [4.0]
    ");
}

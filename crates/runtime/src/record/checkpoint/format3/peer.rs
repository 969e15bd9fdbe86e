//! Peers of format 3, which ran D-PSGD or ring all-reduce. Both continue in the middle of a round.

use super::tree::{Tree, list, record};
use rmpv::Value;

pub(super) fn upgrade(peer: &mut Value) {
    peer.rename("next_job", "jobs");
    // The state does not name its algorithm. A ring has parts from its first gradient on, and before that
    // it ignores the fields that D-PSGD needs.
    if peer["parts"].items().is_empty() { upgrade_d_psgd(peer) } else { upgrade_ring(peer) }
}

/// Parts exist only during the exchange, and the optimiser's step has no phase of its own.
fn upgrade_ring(peer: &mut Value) {
    let steps = 2 * (peer["parts"].items().len() as u64 - 1);
    let phase = peer["phase"].number();
    if peer.remove("gradient").is_nil() || phase > steps {
        peer.remove("parts");
    }
    peer.set("phase", phase.min(steps));
}

fn upgrade_d_psgd(peer: &mut Value) {
    let dense = |model: Value| list([record([("Dense", model)])]);
    let (has_job, has_gradient) = (!peer["job"].is_nil(), !peer["gradient"].is_nil());
    let is_mixing = has_job && has_gradient;
    let (mut chunks, mut mail, mut heard) = (Vec::new(), Vec::new(), Vec::new());
    for (key, tensor) in peer.remove("inbox").into_entries() {
        let (round, sender) = (key[0].clone(), key[2].clone());
        if tensor["len"] != peer["model"]["len"] {
            chunks.push((key, tensor));
        } else if is_mixing && round == peer["round"] {
            // The mixture is computed already, so only the sender matters, not its weight.
            heard.push(record([("node", sender), ("data", dense(tensor))]));
        } else {
            mail.push((list([round, sender]), list([0.0_f64.into(), dense(tensor)])));
        }
    }
    peer.set("inbox", chunks);
    peer.set("mail", mail);
    peer.set("heard", heard);
    peer.set("has_heard", is_mixing);
    peer.set("phase", u64::from(is_mixing));
    // A peer sent its model when it began the round.
    if has_job || has_gradient {
        peer.set("has_said", true);
        peer.set("said", dense(peer["model"].clone()));
    }
}

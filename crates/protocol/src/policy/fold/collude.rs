//! What liars have agreed on, in the place of what they had computed (see [`crate::attack`]).

use super::Sender;
use super::linear::distance;
use crate::attack::{Attack, Known, Lie};
use hcddl_domain::Params;
use hcddl_domain::work::{FoldInput, UpdateKind};
use std::ops::Range;
use std::sync::Arc;

/// Liars among the inputs of a fold.
#[derive(Clone, Debug)]
pub struct Liars {
    /// What they do.
    pub attack: Arc<dyn Attack>,
    /// Which inputs are theirs.
    pub places: Vec<usize>,
}

impl Liars {
    /// Who of these senders lies about the version that it was given.
    pub(crate) fn among(lies: &[Lie], senders: &[Sender]) -> Vec<Self> {
        let of = |lie: &Lie| {
            let tells = |place: &usize| lie.is_told(senders[*place].node, senders[*place].base);
            Self { attack: Arc::clone(&lie.attack), places: (0..senders.len()).filter(tells).collect() }
        };
        lies.iter().map(of).filter(|liars| !liars.places.is_empty()).collect()
    }
}

/// Lets those that have an agreement send that. Running statistics stay their own.
pub(super) fn apply(
    all: &[Liars],
    inputs: &mut [FoldInput],
    base: &[f32],
    kind: UpdateKind,
    statistics: &[Range<usize>],
) {
    // Attacks are made for gradients, and a change of the model points against them: "a little" below the mean of gradients is a little
    // above that of changes, and only that way does it add up.
    let turned = |mut values: Vec<f32>| {
        values.iter_mut().for_each(|value| *value = -*value);
        values
    };
    let descent = |input: &FoldInput| {
        let values = input.tensor.values()?;
        Some(match kind {
            UpdateKind::Model => turned(distance(values, base)),
            UpdateKind::Delta => turned(values.to_vec()),
            UpdateKind::Gradient => values.to_vec(),
        })
    };
    let Some(updates) = inputs.iter().map(descent).collect::<Option<Vec<Vec<f32>>>>() else { return };
    let lies = |place: &usize| all.iter().any(|liars| liars.places.contains(place));
    let (theirs, others): (Vec<usize>, Vec<usize>) = (0..updates.len()).partition(lies);
    let known = if others.is_empty() { &theirs } else { &others };
    let honest: Vec<&[f32]> = known.iter().map(|place| &*updates[*place]).collect();
    for liars in all.iter().filter(|liars| !liars.places.is_empty()) {
        let known = Known { honest: &honest, all: updates.len(), liars: theirs.len() };
        let Some(agreed) = liars.attack.collude(&known) else { continue };
        for place in &liars.places {
            let own = inputs[*place].tensor.values().unwrap_or(&[]);
            let mut sent: Vec<f32> = match kind {
                UpdateKind::Model => agreed.iter().zip(base).map(|(update, base)| base - update).collect(),
                UpdateKind::Delta => turned(agreed.clone()),
                UpdateKind::Gradient => agreed.clone(),
            };
            for range in statistics {
                sent[range.clone()].copy_from_slice(&own[range.clone()]);
            }
            inputs[*place].tensor = Params::new(sent);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_domain::Choice;

    /// Honest ones have changed 1 and 3, the mean is 2, so liars say -2 (of a model: 10 - 2); the last value is a statistic.
    #[test]
    fn liars_say_what_they_have_agreed_on() {
        let table = crate::attack::table();
        let choice = Choice::named("inner_product");
        let mut choice = choice;
        choice.options.insert("epsilon".to_owned(), 1.0.into());
        let attack = (table.get("inner_product").unwrap().build)(&choice, &()).unwrap();
        for (kind, offset) in
            [(UpdateKind::Gradient, 0.0), (UpdateKind::Delta, 0.0), (UpdateKind::Model, 10.0)]
        {
            let input = |change: f32| FoldInput::new(Params::new(vec![offset + change, 7.0]), 1.0, 1);
            let mut inputs = vec![input(1.0), input(50.0), input(3.0)];
            let liars = Liars { attack: Arc::clone(&attack), places: vec![1] };
            let statistic = 1..2;
            apply(
                std::slice::from_ref(&liars),
                &mut inputs,
                &[10.0, 7.0],
                kind,
                std::slice::from_ref(&statistic),
            );
            assert_eq!(inputs[1].tensor.values(), Some(&[offset - 2.0, 7.0][..]), "{kind:?}");
            assert_eq!(inputs[0], input(1.0));
            // Alone they know only themselves.
            let mut alone = vec![input(50.0)];
            apply(&[Liars { places: vec![0], ..liars }], &mut alone, &[10.0, 7.0], kind, &[]);
            assert_eq!(alone[0].tensor.values().unwrap()[0], offset - 50.0, "{kind:?}");
        }
    }

    /// Honest gradients of 1 and 3 have the mean 2 and the deviation sqrt 2: "a little" says 2 - sqrt 2. The changes that they make of the model
    /// are -1 and -3, and the lie is the same one.
    #[test]
    fn a_lie_pushes_the_model_the_same_way_whatever_is_sent() {
        let mut choice = Choice::named("alie");
        choice.options.insert("z".to_owned(), 1.0.into());
        let attack = (crate::attack::table().get("alie").unwrap().build)(&choice, &()).unwrap();
        let liars = Liars { attack, places: vec![1] };
        let lie = 2.0 - 2.0_f32.sqrt();
        for (kind, base, sign) in [
            (UpdateKind::Gradient, 0.0, 1.0),
            (UpdateKind::Delta, 0.0, -1.0),
            (UpdateKind::Model, 10.0, -1.0),
        ] {
            let sent = |gradient: f32| base + sign * gradient;
            let mut inputs =
                [1.0, 9.0, 3.0].map(|gradient| FoldInput::new(Params::new(vec![sent(gradient)]), 1.0, 1));
            apply(std::slice::from_ref(&liars), &mut inputs, &[10.0], kind, &[]);
            let told = inputs[1].tensor.values().unwrap()[0];
            assert!((told - sent(lie)).abs() < 1e-5, "{kind:?}: {told} for {}", sent(lie));
        }
    }
}

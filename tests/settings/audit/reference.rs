//! Scores from their textbook definitions. Nothing here may use the product's code.
#![expect(clippy::disallowed_methods, reason = "the reference must not share the product's logarithm")]

use std::collections::BTreeMap;

/// The product counts probabilities in 1024 bins, so it may take two that are this close for a tie.
const TIE: f64 = 2.0 / 1024.0;

#[derive(Clone)]
pub enum Sample {
    Class {
        truth: usize,
        predicted: usize,
        probabilities: Vec<f64>,
    },
    /// For each target its true value, the prediction, and the standard deviation by which the loss is scaled.
    Numbers(Vec<[f64; 3]>),
}

#[derive(Clone, Copy, Debug)]
pub struct Score {
    pub value: f64,
    pub tolerance: f64,
}

pub type Scores = BTreeMap<String, Score>;

/// Of the values that are defined.
pub fn mean(values: impl IntoIterator<Item = f64>) -> f64 {
    let values: Vec<f64> = values.into_iter().filter(|value| !value.is_nan()).collect();
    values.iter().sum::<f64>() / values.len() as f64
}

pub fn exact(value: f64) -> Score {
    Score { value, tolerance: 1e-4 * value.abs().max(1.0) }
}

fn classified(samples: &[Sample]) -> impl Iterator<Item = (usize, usize, &[f64])> {
    samples.iter().filter_map(|sample| match sample {
        Sample::Class { truth, predicted, probabilities } => Some((*truth, *predicted, &probabilities[..])),
        Sample::Numbers(_) => None,
    })
}

fn of_target(samples: &[Sample], target: usize) -> impl Iterator<Item = [f64; 3]> {
    samples.iter().filter_map(move |sample| match sample {
        Sample::Numbers(targets) => Some(targets[target]),
        Sample::Class { .. } => None,
    })
}

pub fn confusion_matrix(samples: &[Sample], classes: usize) -> Vec<Vec<u64>> {
    let mut matrix = vec![vec![0; classes]; classes];
    for (truth, predicted, _) in classified(samples) {
        matrix[truth][predicted] += 1;
    }
    matrix
}

/// How much more probable a class is for each of its samples than for each other sample.
fn margins(samples: &[Sample], class: usize) -> impl Iterator<Item = f64> {
    let side =
        move |is_positive| classified(samples).filter(move |sample| (sample.0 == class) == is_positive);
    side(true)
        .flat_map(move |positive| side(false).map(move |negative| positive.2[class] - negative.2[class]))
}

fn classification(samples: &[Sample], classes: usize) -> Vec<(&'static str, Score)> {
    let matrix = confusion_matrix(samples, classes);
    let hits = |class: usize| matrix[class][class] as f64;
    let actual = |class: usize| matrix[class].iter().sum::<u64>() as f64;
    let predicted = |class: usize| matrix.iter().map(|row| row[class]).sum::<u64>() as f64;
    // Of two classes only the positive one counts.
    let scored = || usize::from(classes == 2)..classes;
    let auroc = |of: fn(f64) -> f64| mean(scored().map(|class| mean(margins(samples, class).map(of))));
    let value = auroc(|margin| if margin == 0.0 { 0.5 } else { f64::from(margin > 0.0) });
    let tolerance = 1e-9 + auroc(|margin| f64::from(margin.abs() < TIE) / 2.0);
    vec![
        ("accuracy", exact((0..classes).map(hits).sum::<f64>() / samples.len() as f64)),
        (
            "loss",
            exact(mean(classified(samples).map(|(truth, _, probabilities)| -probabilities[truth].ln()))),
        ),
        ("balanced_accuracy", exact(mean((0..classes).map(|class| hits(class) / actual(class))))),
        ("f1", exact(mean(scored().map(|class| 2.0 * hits(class) / (actual(class) + predicted(class)))))),
        ("auroc", Score { value, tolerance }),
    ]
}

fn regression(samples: &[Sample], targets: usize) -> Vec<(&'static str, Score)> {
    let over = |target, of: &dyn Fn([f64; 3]) -> f64| mean(of_target(samples, target).map(of));
    let r2 = |target| {
        let centre = over(target, &|[truth, ..]| truth);
        let error = over(target, &|[truth, predicted, _]| (truth - predicted).powi(2));
        1.0 - error / over(target, &|[truth, ..]| (truth - centre).powi(2))
    };
    let of_all = |of: &dyn Fn([f64; 3]) -> f64| exact(mean((0..targets).map(|target| over(target, of))));
    vec![
        ("loss", of_all(&|[truth, predicted, scale]| ((truth - predicted) / scale).powi(2))),
        ("mae", of_all(&|[truth, predicted, _]| (truth - predicted).abs())),
        ("r2", exact(mean((0..targets).map(r2)))),
    ]
}

pub fn scores(samples: &[Sample]) -> Scores {
    let all = match &samples[0] {
        Sample::Class { probabilities, .. } => classification(samples, probabilities.len()),
        Sample::Numbers(targets) => regression(samples, targets.len()),
    };
    all.into_iter().map(|(name, score)| (name.to_owned(), score)).collect()
}

/// The scores of the best constant prediction.
pub fn trivial_scores(samples: &[Sample]) -> Scores {
    let mut constant = samples.to_vec();
    for sample in &mut constant {
        match sample {
            Sample::Class { predicted, probabilities, .. } => {
                for (class, probability) in probabilities.iter_mut().enumerate() {
                    *probability = mean(classified(samples).map(|sample| f64::from(sample.0 == class)));
                }
                let classes = 0..probabilities.len();
                *predicted = classes.max_by(|a, b| probabilities[*a].total_cmp(&probabilities[*b])).unwrap();
            }
            Sample::Numbers(targets) => {
                for (target, [_, predicted, _]) in targets.iter_mut().enumerate() {
                    *predicted = mean(of_target(samples, target).map(|[truth, ..]| truth));
                }
            }
        }
    }
    scores(&constant)
}

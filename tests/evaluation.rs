//! Metrics beyond accuracy, per-client test samples and baselines. `python/tests/test_evaluation.py` compares the
//! metrics with scikit-learn.

use crate::common::inline;
use hcddl::learn::tally::{Statistics, Tally, Task};
use hcddl::measure::evaluation::clients_warning;

fn tally(rows: &[(f32, usize)]) -> Tally {
    let (mut tally, mut wanted) = (Tally::default(), Statistics::default());
    (wanted.confusion, wanted.histograms) = (true, true);
    rows.iter().for_each(|(logit, truth)| tally.add_logits(wanted, &[0.0, *logit], *truth));
    tally
}

#[test]
fn tallies_of_sites_add_up_to_that_of_all_samples() {
    // As f32 probabilities, the logits 20 and 30 would both be 1.
    let rows = [(-1.0, 0), (20.0, 0), (-1.0, 1), (30.0, 1)];
    let (negatives, positives) = (tally(&rows[..2]), tally(&rows[2..]));
    assert_eq!(negatives.auroc(), None);
    let all: Tally = [negatives, positives].into_iter().sum();
    assert_eq!(all, tally(&rows));
    // Of four pairs, two are in order and one is tied.
    assert_eq!((all.auroc(), all.f1(2), all.balanced_accuracy()), (Some(0.625), Some(0.5), Some(0.5)));
    assert!(all.fits(Task::Classification(2)) && !all.fits(Task::Classification(1)));
}

#[test]
fn r2_keeps_its_precision_for_targets_far_from_zero() {
    let mut tally = Tally::default();
    for (predicted, truth) in [(1.0, 0.0), (3.0, 4.0)] {
        tally.add_number(0, 1e12 + predicted, 1e12 + truth);
    }
    assert_eq!((tally.mae(), tally.r2()), (Some(1.0), Some(0.75)));
}

#[test]
fn clients_are_measured_on_the_test_rows_of_their_owners() {
    let dir = tempfile::tempdir().unwrap();
    let write =
        |name: &str, rows: &str| std::fs::write(dir.path().join(name), format!("x,who,y\n{rows}")).unwrap();
    write("train.csv", "-1,a,0\n1,a,1\n-1,b,0\n1,b,1\n-1,c,0\n1,c,1\n");
    write("test.csv", "-1,b,1\n1,b,0\n-1,a,0\n1,a,1\n1,stranger,0\n");
    let case = |partition: &str| {
        inline(&format!(
            "topology: flat(3)\nmodel: softmax\npartition: {partition}\ndata_dir: {:?}\n\
             data: {{name: csv, train: train.csv, test: test.csv, label: y, owner: who}}\n\
             evaluation: {{metrics: [clients]}}",
            dir.path()
        ))
    };
    let metrics = case("natural").run().summary.metrics;
    let each = [1, 2, 3].map(|i| metrics.get(&format!("client_accuracy[worker{i}]")).copied());
    assert_eq!(each, [Some(1.0), Some(0.0), None]);
    for (case, text) in [(case("natural"), "leaves out 1 of 3"), (case("iid"), "on training samples")] {
        assert!(clients_warning(&case.plan, case.learner.as_ref()).unwrap().contains(text));
    }
}

const BASELINES: &str = "model: softmax\ndata: {name: digits, limit_train: 300, limit_test: 100}\n\
                         tiers: {global: {policy: fedavg}}\ntraining: {rounds: 20}\nevaluation: {baselines: true}\n";

#[test]
fn a_federation_of_one_equals_its_baselines() {
    let summary = inline(&format!("{BASELINES}topology: flat(1)")).run().summary;
    let evaluation = summary.evaluation.unwrap();
    assert_eq!(evaluation.pooled, evaluation.sites[0].alone_overall);
    assert!((evaluation.pooled["loss"] - summary.metrics["loss"]).abs() < 1e-5, "{evaluation:?}");
}

#[test]
fn alone_a_client_learns_only_its_own_classes() {
    let text = format!("{BASELINES}topology: flat(2)\npartition: {{name: by_class, test_share: 0.3}}");
    let summary = inline(&text).run().summary;
    assert!(hcddl::report::terminal::table(&summary).contains("worker2 alone"));
    let evaluation = summary.evaluation.unwrap();
    assert!(evaluation.pooled["accuracy"] > 0.7 && evaluation.sites.len() == 2, "{evaluation:?}");
    for site in &evaluation.sites {
        assert!(site.alone["accuracy"] > 0.7 && site.alone_overall["accuracy"] < 0.55, "{site:?}");
    }
}

/// When such a run ends, some peers are ahead of the last evaluated round, one of that round is lost, or one has returned.
#[test]
fn the_score_of_peers_is_that_of_the_saved_model_however_the_run_ends() {
    let mut wrong = Vec::new();
    let mut ends = vec![("target: {metric: loss, at_most: 2.25}".to_owned(), "")];
    for events in [
        "",
        "{at: 24ms, crash: peer1}",
        "{at: 4ms, crash: peer1}, {at: 44ms, restart: peer1}",
        "{at: 14ms, crash: peer1}, {at: 24ms, restart: peer1}",
    ] {
        ends.extend((25..=100).step_by(5).map(|ms| (format!("max_time: {ms}ms"), events)));
    }
    for (end, events) in ends {
        let speeds = if events.is_empty() { "'uniform(1, 3)'" } else { "none" };
        let case = inline(&format!(
            "topology: ring(8)\nmodel: softmax\npeers: {{algorithm: d_psgd}}\ntraining: {{rounds: 500, {end}}}\n\
             evaluation: {{every: 1}}\ndevices: {{workers: fixed(10ms), heterogeneity: {speeds}}}\nfaults: {{detection: 2ms, events: [{events}]}}\n"
        ));
        let (result, split) = (case.run(), hcddl::learn::Split::Test);
        assert!(result.summary.commits < 500, "{}", case.line);
        let parts = (0..case.learner.eval_parts(split))
            .map(|part| case.learner.evaluate(result.model.values().unwrap(), split, part));
        let (sum, count) =
            parts.fold((0.0, 0), |(sum, count), part| (sum + part.loss_sum, count + part.count));
        let (printed, saved) = (result.summary.loss.unwrap(), sum / count as f64);
        assert!(printed <= 2.25 || !end.starts_with("target"));
        if (printed - saved).abs() > 1e-9 {
            wrong.push((end, events, printed, saved));
        }
    }
    assert_eq!(wrong, []);
}

#[test]
fn what_cannot_be_measured_is_refused() {
    let registry = hcddl::Registry::default();
    let text = "topology: flat(2)\nmodel: softmax\nevaluation: {metrics: [f1, r2]}";
    let written = hcddl::scenario::parse("x.yml", text, &[]).unwrap();
    let built =
        hcddl::scenario::resolve(&written, &registry).and_then(|plan| written.learner(&plan, &registry));
    let error = built.err().unwrap().to_string();
    assert!(error.contains("`r2` needs a regression"), "{error}");
}

#[test]
fn no_baseline_is_trained_outside_a_privacy_budget() {
    let text =
        "topology: flat(2)\nmodel: softmax\nevaluation: {baselines: true}\ntraining: {privacy: {noise: 1}}";
    let written = hcddl::scenario::parse("x.yml", text, &[]).unwrap();
    let plan = hcddl::scenario::resolve(&written, &hcddl::Registry::default()).unwrap();
    assert!(!plan.evaluation.baselines);
    assert!(plan.warnings.iter().any(|warning| warning.contains("outside the privacy budget")));
}

//! Whether a run did what its scenario expects: `hcddl test`.

use crate::measure::outcome::Summary;
use crate::measure::record::{Figure, RunRecord};
use crate::measure::review::{FindingKind, kept_alive_by_timers};
use crate::measure::score::{Better, Score};
use crate::plan::Expect;
use hcddl_protocol::node::end::End;

/// What a run failed to do, a sentence each; empty when it passed. Without any expectation a run passes
/// unless it stalled.
#[must_use]
pub fn failures(expect: &Expect, summary: &Summary) -> Vec<String> {
    unmet(expect, &RunRecord::of(summary, false))
}

/// As [`failures`].
#[doc(hidden)]
#[must_use]
pub fn unmet(expect: &Expect, record: &RunRecord) -> Vec<String> {
    let (mut failures, totals) = (Vec::new(), &record.totals);
    failures.extend(record.end.problem().map(|why| format!("training stopped early: {why}")));
    failures.extend(kept_alive_by_timers(record));
    if record.end == End::Interrupted {
        failures.push("interrupted".to_owned());
    }
    let staleness = record.measured(Figure::Staleness, totals.staleness.mean);
    for (what, value, better, bound) in [
        ("accuracy", record.value("accuracy"), Better::Higher, expect.accuracy_min),
        ("reward", record.value("reward"), Better::Higher, expect.reward_min),
        ("loss", record.value("loss"), Better::Lower, expect.loss_max),
        (TIME_TO_TARGET, record.time_to_target_s, Better::Lower, expect.time_to_target_s_max),
        ("virtual time in s", record.time_s, Better::Lower, expect.virtual_time_s_max),
        ("mean staleness", staleness, Better::Lower, expect.staleness_mean_max),
        (
            "commits",
            Some(totals.commits as f64),
            Better::Higher,
            expect.commits_min.map(|least| least as f64),
        ),
    ] {
        failures.extend(bound.and_then(|bound| compare(what, value, better, bound)));
    }
    for tier in record.participation.local_tiers() {
        let what = format!("mean staleness at the {} tier", tier.name);
        failures.extend(
            expect
                .staleness_mean_max
                .and_then(|bound| compare(&what, Some(tier.staleness.mean), Better::Lower, bound)),
        );
    }
    if record.is_partial() && expect.accuracy_min.or(expect.loss_max).or(expect.reward_min).is_some() {
        let finding = record.findings.iter().find(|finding| finding.kind == FindingKind::PartialScore);
        failures.push(finding.map_or("the score is partial".to_owned(), |finding| finding.text.clone()));
    }
    if expect.no_lost_update && totals.lost_updates > 0 {
        failures.push(format!("{} update(s) were lost, expected none", totals.lost_updates));
    }
    equal(&mut failures, "weight digest", &totals.weight_digest, expect.weight_digest.as_deref());
    equal(&mut failures, "trace digest", &totals.trace_digest, expect.trace_digest.as_deref());
    failures
}

const TIME_TO_TARGET: &str = "time to target in s";

/// A value that was never measured fails too, and so does one that the metric cannot have.
fn compare(what: &str, value: Option<f64>, better: Better, bound: f64) -> Option<String> {
    let found = match value {
        Some(value) if better.cost(value) <= better.cost(bound) => {
            return Score::of(what).out_of_range(value);
        }
        Some(value) => format!("is {value}"),
        None if what == TIME_TO_TARGET => "was never reached".to_owned(),
        None => "was not measured".to_owned(),
    };
    Some(format!(
        "{what} {found}, expected at {} {bound}",
        if better == Better::Higher { "least" } else { "most" }
    ))
}

fn equal(failures: &mut Vec<String>, what: &str, value: &str, expected: Option<&str>) {
    if let Some(expected) = expected
        && !value.eq_ignore_ascii_case(expected)
    {
        failures.push(format!("{what} is {value}, expected {expected}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixture::summary;

    #[test]
    fn a_run_that_meets_everything_passes() {
        let expect = Expect {
            accuracy_min: Some(0.9),
            reward_min: None,
            loss_max: Some(0.2),
            time_to_target_s_max: Some(2.0),
            virtual_time_s_max: Some(90.0),
            commits_min: Some(60),
            staleness_mean_max: Some(3.0),
            no_lost_update: true,
            weight_digest: Some("FEDCBA9876543210FEDCBA9876543210".to_owned()),
            trace_digest: Some("0123456789abcdef0123456789abcdef".to_owned()),
        };
        assert_eq!(failures(&expect, &summary()), Vec::<String>::new());
        assert_eq!(failures(&Expect::default(), &summary()), Vec::<String>::new());
    }

    #[test]
    fn every_broken_expectation_is_named() {
        let expect = Expect {
            accuracy_min: Some(0.99),
            reward_min: Some(1.0),
            loss_max: Some(0.1),
            time_to_target_s_max: Some(1.0),
            virtual_time_s_max: Some(1.0),
            commits_min: Some(61),
            staleness_mean_max: Some(2.0),
            no_lost_update: true,
            weight_digest: Some("00".to_owned()),
            trace_digest: Some("11".to_owned()),
        };
        let mut bad = summary();
        bad.lost_updates = 1;
        bad.loss = Some(f64::NAN);
        bad.time_to_target_s = None;
        bad.reason = hcddl_protocol::node::Reason::Stalled("worker2 is gone".to_owned());
        insta::assert_snapshot!(failures(&expect, &bad).join("\n"), @r#"
        training stopped early: worker2 is gone
        accuracy is 0.94321, expected at least 0.99
        reward was not measured, expected at least 1
        loss is NaN, expected at most 0.1
        time to target in s was never reached, expected at most 1
        virtual time in s is 90, expected at most 1
        mean staleness is 3, expected at most 2
        commits is 60, expected at least 61
        1 update(s) were lost, expected none
        weight digest is fedcba9876543210fedcba9876543210, expected 00
        trace digest is 0123456789abcdef0123456789abcdef, expected 11
        "#);
    }
}

//! The update that a server applies, as a formula.

use super::choice;
use hcddl_domain::work::UpdateKind;
use hcddl_plan::plan::TierPlan;

/// The default of the server optimiser `sgd`.
const SGD_RATE: f64 = 0.1;

pub(super) fn of(tier: &TierPlan) -> String {
    let (update, sign, samples) = match tier.update {
        UpdateKind::Gradient => ("gradient_i", '-', ", n_i its samples"),
        UpdateKind::Delta => ("delta_i", '+', ", n_i its sender's samples"),
        UpdateKind::Model => ("(model_i - x)", '+', ", n_i its sender's samples"),
    };
    let (aggregate, symbols) = match tier.fold.name.as_str() {
        "weighted" if !tier.alike => (format!("sum(w_i * n_i * {update}) / sum(n_i)"), samples),
        "mean" | "weighted" => (format!("sum(w_i * {update}) / K"), ", K the number of updates"),
        "normalized" => (format!("sum(w_i * {update}) / sum(w_i)"), ""),
        "sum" => (format!("sum(w_i * {update})"), ""),
        other => (format!("{other}(w_i, {update})"), ""),
    };
    let schedule = if tier.schedule.is_some() { "schedule(t) * " } else { "" };
    let step = match &tier.optimizer {
        None => format!("forwards {aggregate}"),
        Some(sgd) if sgd.name == "sgd" => {
            let rate = sgd.options.get("lr").and_then(serde_json::Value::as_f64).unwrap_or(SGD_RATE);
            format!("x = x {sign} {schedule}{rate} * {aggregate}")
        }
        Some(other) => format!("x = x {sign} {schedule}the step of {} for {aggregate}", choice(other)),
    };
    format!("{step}; w_i is the policy's weight for update i{symbols}")
}

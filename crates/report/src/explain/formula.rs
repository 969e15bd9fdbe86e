//! The update that a server applies, as a formula.

use super::choice;
use hcddl_domain::work::UpdateKind;
use hcddl_plan::plan::TierPlan;

/// The default of the server optimiser `sgd`.
const SGD_RATE: f64 = 0.1;

pub(super) fn of(tier: &TierPlan, weight: Option<&str>) -> String {
    let (update, sign, samples) = match tier.update {
        UpdateKind::Gradient => ("gradient_i", '-', "n_i is the update's samples"),
        UpdateKind::Delta => ("delta_i", '+', "n_i is the client's samples"),
        UpdateKind::Model => ("(model_i - x)", '+', "n_i is the client's samples"),
    };
    let (aggregate, symbols) = match tier.fold.name.as_str() {
        "weighted" if !tier.alike => (format!("sum(w_i * n_i * {update}) / sum(n_i)"), samples),
        "mean" | "weighted" => (format!("sum(w_i * {update}) / K"), "K is the number of updates"),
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
    let (step, weight) = match weight {
        Some("1") if !step.replace("w_i * ", "").contains("w_i") => {
            (step.replace("w_i * ", ""), String::new())
        }
        Some(formula) => (step, format!("w_i = {formula}")),
        None => (step, "w_i is the weight in your policy's verdict".to_owned()),
    };
    let symbols = Vec::from_iter([weight.as_str(), symbols].into_iter().filter(|text| !text.is_empty()));
    if symbols.is_empty() { step } else { format!("{step}, where {}", symbols.join(" and ")) }
}

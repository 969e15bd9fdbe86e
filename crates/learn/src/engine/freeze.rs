//! `training.freeze`: finds the tensors that its patterns name, and takes them out of the network.

use crate::frozen::{FrozenWeights, Layout};
use crate::layer::{Role, Tensor};
use crate::model::Network;
use crate::plan::LearningPlan;
use crate::pretrained::{Pretrained, listed};
use hcddl_domain::OptionError;

/// Freezes tensors at their loaded values, which leave `start`, or else at those of the init seed. `steps` is the mean
/// length of a sample.
pub(super) fn apply(
    plan: &LearningPlan,
    network: &mut Network,
    start: &mut Pretrained,
    seed: u64,
    steps: usize,
) -> Result<Option<FrozenWeights>, OptionError> {
    let fixed = fixed(plan, network);
    if plan.freeze.is_empty() && fixed.is_empty() {
        return Ok(None);
    }
    if network.is_only_costed() {
        let message = format!("`{}` only simulates cost and has no weights to freeze", plan.model.name);
        return Err(OptionError::new("", message, "a model that can be trained"));
    }
    let tensors = network.tensors();
    let selected = select(&plan.freeze, &fixed, &network.parameters())?;
    crate::memory::ensure(4 * network.params_len() as u64, "the model")?;
    let layout = Layout::new(selected, &start.complete(&tensors, || network.init(seed)));
    let mut random = Vec::new();
    for ((name, _), is_frozen) in tensors.iter().zip(layout.flags()) {
        if is_frozen && start.values.remove(name).is_none() {
            random.push(name.clone());
        }
    }
    if let Some(note) = &mut start.note {
        note.push_str(&listed("frozen although not loaded", &random));
    }
    let flops = |network: &Network| network.operations(plan.batch, steps).flops();
    let before = flops(network);
    network.freeze(layout.clone());
    let step_share = flops(network) / before;
    Ok(Some(FrozenWeights { layout, tensors, is_seeded: !random.is_empty(), step_share }))
}

/// The names of the tensors that the model itself freezes. Overlap needs the whole network.
fn fixed(plan: &LearningPlan, network: &Network) -> Vec<String> {
    if plan.sends_fixed_tensors || plan.overlap {
        return Vec::new();
    }
    let flags = network.layers().flat_map(|layer| {
        (0..layer.tensors().len()).map(move |i| layer.fixed_tensors().get(i) == Some(&true))
    });
    network
        .tensors()
        .into_iter()
        .zip(flags)
        .filter_map(|((name, _), is_fixed)| is_fixed.then_some(name))
        .collect()
}

/// The length of each tensor, and whether it is fixed or a pattern names it.
fn select(
    patterns: &[String],
    fixed: &[String],
    tensors: &[Tensor],
) -> Result<Vec<(usize, bool)>, OptionError> {
    let names: Vec<&str> = tensors.iter().map(|tensor| &*tensor.name).collect();
    if let Some(pattern) = patterns.iter().find(|pattern| !names.iter().any(|name| selects(pattern, name))) {
        let message = format!("`{}` matches no tensor", pattern.escape_debug());
        let hint = "name a tensor or a layer; `*` stands for any text".to_owned();
        return Err(OptionError { hint, ..OptionError::new("", message, names.join(", ")) });
    }
    let is_frozen = |tensor: &Tensor| {
        fixed.iter().any(|name| *name == tensor.name)
            || patterns.iter().any(|pattern| selects(pattern, &tensor.name))
    };
    if tensors.iter().all(|tensor| is_frozen(tensor) || matches!(tensor.role, Role::Statistic { .. })) {
        let allowed = format!("some, but not all, of {}", names.join(", "));
        return Err(OptionError::new("", "every weight is frozen, so nothing is left to train", allowed));
    }
    Ok(tensors.iter().map(|tensor| (tensor.len(), is_frozen(tensor))).collect())
}

/// Whether a pattern matches a tensor's name, or that of a layer around it.
fn selects(pattern: &str, name: &str) -> bool {
    // The pattern must end at a dot, so that `conv1` does not select `conv10.weight`.
    let (pattern, name) = (format!("{pattern}."), format!("{name}."));
    let mut literals = pattern.split('*');
    let rest = name.strip_prefix(literals.next().unwrap_or_default());
    rest.and_then(|rest| literals.try_fold(rest, |rest, literal| Some(rest.split_once(literal)?.1))).is_some()
}

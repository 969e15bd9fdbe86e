//! FedNova: children that make more steps count no more than others (Wang et al., Tackling the Objective Inconsistency
//! Problem in Heterogeneous Federated Optimization, arXiv 2007.07481).
//!
//! x = x + tau sum_i p_i D_i / a_i with tau = sum_i p_i a_i, where a_i says how far K_i steps reach: K_i for plain SGD;
//! (K - rho (1 - rho^K) / (1 - rho)) / (1 - rho) with local momentum rho; (1 - (1 - eta mu)^K) / (eta mu) with the proximal
//! term mu. That is the fold `nova`.

use super::fedavg::averaging;
use super::fold::nova::{Nova, parse};
use super::synchronous::SyncOptions;
use super::{Composition, Local, PolicyRow};
use hcddl_domain::{Choice, OptionError, Row, Tables, both, option_names, options};

pub(super) const ROW: PolicyRow = PolicyRow {
    row: Row {
        name: "fednova",
        summary: "FedAvg that normalises each update by its number of local steps (FedNova)",
        example: "{name: fednova, momentum: 0.0, mu: 0.0, lr: 0.1, clients: null, fraction: null, backup: 0, \
                  wait_for: null, cancel: false}",
        positional: &["momentum"],
        options: both::<SyncOptions, Nova>,
        build,
    },
    trials: &["fednova", "{name: fednova, momentum: 0.9, clients: 2}", "{name: fednova, mu: 0.1}"],
};

fn build(written: &Choice, _: &dyn Tables) -> Result<Composition, OptionError> {
    let (sync, Nova { mu, .. }) = SyncOptions::and(written)?;
    let own = option_names(options::<Nova>);
    let mut fold = Choice { name: "nova".to_owned(), ..written.clone() };
    fold.options.retain(|key, _| own.contains(key));
    parse(&fold)?;
    let local = if mu > 0.0 { Local::of(super::fedprox::Proximal(mu as f32)) } else { Local::default() };
    Ok(Composition { fold, local, ..averaging(sync) })
}

//! FedML's attacks, defences and differential privacy (`fedml.core.security` and `fedml.core.dp`).

use super::{Reading, assume, keep, unsupported};
use hcddl_domain::error::UserError;
use hcddl_domain::math;
use serde_json::{Value, json};

/// Adds them to a scenario.
pub(super) struct Security<'a> {
    pub reading: &'a mut Reading,
    pub scenario: &'a mut Value,
    pub notes: &'a mut Vec<String>,
    pub clients: u64,
    pub per_round: u64,
}

const AGGREGATOR: &str = "tiers.global.fold";

impl Security<'_> {
    pub fn read(&mut self) -> Result<(), UserError> {
        if self.is_enabled("attack")? {
            self.attack()?;
        }
        if self.is_enabled("defense")? {
            self.defence()?;
        }
        if self.is_enabled("dp")? {
            self.privacy()?;
        }
        Ok(())
    }

    fn is_enabled(&mut self, feature: &str) -> Result<bool, UserError> {
        let off = format!("`enable_{feature}` is not true");
        if let Some(switch) = self.reading.find(&format!("enable_{feature}")) {
            if self.reading.get(&switch)? == Some(true) {
                self.reading.replace(&switch, "the settings that it enables");
                return Ok(true);
            }
            self.reading.drop(&switch, &off);
        }
        self.reading.drop(&format!("{feature}_args"), off);
        Ok(false)
    }

    fn number(&mut self, name: &str, to: &str, default: f64) -> Result<f64, UserError> {
        assume(self.reading, name, to, default, self.notes)
    }

    fn count(&mut self, name: &str, to: &str, default: u64) -> Result<u64, UserError> {
        assume(self.reading, name, to, default, self.notes)
    }

    fn name(&mut self, name: &str, to: &str) -> Result<String, UserError> {
        Ok(keep::<String>(self.reading, name, to)?.unwrap_or_default().trim().to_owned())
    }

    fn note(&mut self, note: &str) {
        self.notes.push(note.to_owned());
    }

    fn discard(&mut self, name: &str, why: &str) {
        if let Some(path) = self.reading.find(name) {
            self.reading.drop(&path, why);
        }
    }

    fn attack(&mut self) -> Result<(), UserError> {
        let attack = match self.name("attack_type", "attacks")?.as_str() {
            "label_flipping" => return self.label_flipping(),
            "byzantine" => match self.name("attack_mode", "attacks")?.as_str() {
                "flip" => json!("sign_flip"),
                "random" => {
                    self.note("FedML's attackers send weights uniform in [-1, 1]; these send a Gaussian update of that variance");
                    json!({"name": "noise", "deviation": 0.577, "alone": true})
                }
                "zero" => {
                    self.note("FedML's attackers send zero weights; `free_rider` sends a zero update, which does less harm");
                    json!("free_rider")
                }
                other => {
                    return unsupported(self.reading, "attack_mode", other, "zero, random, flip", self.notes);
                }
            },
            "model_replacement" => {
                self.note("FedML's model replacement only scales an update; `backdoor` also trains on marked images");
                json!({"name": "backdoor", "boost": self.per_round})
            }
            "dlg" => {
                let path = self.reading.find("attack_type").unwrap_or_default();
                self.reading.replace(&path, "the command `hcddl attack`");
                self.note("gradient inversion (`dlg`) does not change training: run it with `hcddl attack`");
                return Ok(());
            }
            other => {
                let allowed = "byzantine, label_flipping, model_replacement, dlg";
                return unsupported(self.reading, "attack_type", other, allowed, self.notes);
            }
        };
        let share = self.count("byzantine_client_num", "attacks", 1)? as f64 / self.per_round as f64;
        self.note("FedML draws the attackers anew in each round; here the same fraction of all clients always attacks");
        self.scenario["attacks"] = json!([{"attack": attack, "by": share.min(1.0)}]);
        Ok(())
    }

    fn label_flipping(&mut self) -> Result<(), UserError> {
        let original: Vec<u32> = keep(self.reading, "original_class_list", "attacks")?.unwrap_or_default();
        let target: Vec<u32> = keep(self.reading, "target_class_list", "attacks")?.unwrap_or_default();
        if original.is_empty() || original.len() != target.len() {
            let path = self.reading.find("attack_type").unwrap_or_default();
            let message = format!("{} original and {} target classes", original.len(), target.len());
            let allowed = "`original_class_list` and `target_class_list` of the same length, 1 or more";
            return Err(self.reading.error(&path, message, allowed, ""));
        }
        let share = self.number("ratio_of_poisoned_client", "attacks", 0.0)? / original.len() as f64;
        let share = if share > 0.0 { share.max(1.0 / self.clients as f64) } else { share };
        let first: Option<u64> = keep(self.reading, "poison_start_round_id", "attacks")?;
        let last: Option<u64> = keep(self.reading, "poison_end_round_id", "attacks")?;
        self.note("FedML draws the attackers anew in each round; here they are fixed, and each flips one pair of classes");
        let attack = |(from, to): (u32, u32)| {
            let until = last.map(|last| last.saturating_add(1));
            json!({"attack": {"name": "label_flip", "from": from, "to": to}, "by": share, "from": first, "until": until})
        };
        self.scenario["attacks"] = original.into_iter().zip(target).map(attack).collect();
        Ok(())
    }

    fn defence(&mut self) -> Result<(), UserError> {
        let name = self.name("defense_type", "tiers.global")?;
        if ["norm_diff_clipping", "diff_clipping"].contains(&name.as_str()) {
            let bound = self.number("norm_bound", "tiers.global.max_norm", 5.0)?;
            self.scenario["tiers"]["global"]["max_norm"] = bound.into();
        } else if let Some(aggregator) = self.aggregator(&name)? {
            self.scenario["tiers"]["global"]["fold"] = aggregator;
        } else {
            let allowed = "norm_diff_clipping, krum, multikrum, bulyan, wise_median, trimmed_mean, slsgd, geo_median, \
                           rfa, cclip, foolsgold, 3sigma, anomaly_detection, crfl, weak_dp";
            unsupported(self.reading, "defense_type", &name, allowed, self.notes)?;
        }
        Ok(())
    }

    fn aggregator(&mut self, name: &str) -> Result<Option<Value>, UserError> {
        Ok(Some(match name {
            "krum" | "multikrum" => {
                let chosen: Option<u64> = keep(self.reading, "krum_param_m", AGGREGATOR)?;
                json!({"name": "krum", "liars": self.count("byzantine_client_num", AGGREGATOR, 1)?, "chosen": chosen})
            }
            "bulyan" => {
                json!({"name": "bulyan", "liars": self.count("byzantine_client_num", AGGREGATOR, 1)?})
            }
            "wise_median" => json!("median"),
            "trimmed_mean" => json!({"name": "trimmed_mean", "trim": self.number("beta", AGGREGATOR, 0.2)?}),
            "slsgd" => self.slsgd()?,
            "rfa" => json!("geometric_median"),
            "geo_median" => {
                let has_attackers = self.count("byzantine_client_num", AGGREGATOR, 1)? > 0;
                let buckets = self.count("batch_num", AGGREGATOR, self.per_round)?;
                let size = self.per_round.div_ceil(if has_attackers { buckets.max(1) } else { 1 });
                self.bucketing(size, json!("geometric_median"))
            }
            "cclip" => {
                let then =
                    json!({"name": "centred_clipping", "radius": self.number("tau", AGGREGATOR, 10.0)?});
                let size = self.count("bucket_size", AGGREGATOR, 1)?;
                self.bucketing(size, then)
            }
            "foolsgold" => json!("fools_gold"),
            "3sigma" | "3sigma_geo" | "3sigma_foolsgold" | "anomaly_detection" => {
                self.note(
                    "`three_sigma` scores updates by their distance to the median; FedML's scores differ",
                );
                self.discard("cosine_similarity_bound", "`three_sigma` filters in every round");
                json!("three_sigma")
            }
            "crfl" | "weak_dp" => {
                let deviation =
                    self.number(if name == "crfl" { "sigma" } else { "stddev" }, AGGREGATOR, 0.01)?;
                let clip = self.number("clip_threshold", AGGREGATOR, 1.0)?;
                self.note(&format!(
                    "`private` approximates `{name}`: it clips each update and adds the noise to their mean"
                ));
                json!({"name": "private", "clip": clip, "noise": deviation * self.per_round as f64 / clip})
            }
            _ => return Ok(None),
        }))
    }

    fn bucketing(&mut self, wanted: u64, then: Value) -> Value {
        let size = wanted.min((self.per_round - 1) / 2).max(1);
        if size < wanted {
            self.note(&format!(
                "the bucket size is {size}, not {wanted}: a robust aggregator needs three buckets"
            ));
        }
        if size == 1 { then } else { json!({"name": "bucketing", "size": size, "then": then}) }
    }

    /// A trimmed mean, mixed into the model with the weight `alpha`.
    fn slsgd(&mut self) -> Result<Value, UserError> {
        let trim = self.number("trim_param_b", AGGREGATOR, 0.0)? / self.per_round as f64;
        if self.scenario["tiers"]["global"]["optimizer"].is_null() {
            let alpha = self.number("alpha", "tiers.global.optimizer.lr", 1.0)?;
            self.scenario["tiers"]["global"]["optimizer"] = json!({"name": "sgd", "lr": alpha});
        }
        if self.count("option_type", AGGREGATOR, 2)? == 1 {
            return Ok(json!("weighted"));
        }
        self.note("FedML's SLSGD trims whole models; `trimmed_mean` trims each coordinate");
        Ok(json!({"name": "trimmed_mean", "trim": trim}))
    }

    fn privacy(&mut self) -> Result<(), UserError> {
        let key =
            if self.reading.find("dp_solution_type").is_some() { "dp_solution_type" } else { "dp_type" };
        let kind = self.name(key, "training")?;
        let to = match kind.as_str() {
            "cdp" | "dp_clip" => AGGREGATOR,
            "ldp" | "nbafl" => "training.privacy",
            other => return unsupported(self.reading, key, other, "cdp, ldp, nbafl, dp_clip", self.notes),
        };
        self.name(key, to)?;
        let mut mechanism = self.mechanism(&kind, to)?;
        if to == AGGREGATOR {
            if !self.scenario["tiers"]["global"]["fold"].is_null() {
                let allowed = "norm_diff_clipping, because central DP needs the aggregator";
                unsupported(
                    self.reading,
                    "defense_type",
                    "this defence with central DP",
                    allowed,
                    self.notes,
                )?;
            }
            self.note("central DP becomes DP-FedAvg, which clips each update and adds the noise to their sum, not their mean");
            mechanism["name"] = "private".into();
            self.scenario["tiers"]["global"]["fold"] = mechanism;
        } else {
            self.note("FedML's clients add noise to their models; here they run DP-SGD, which protects single samples");
            self.scenario["training"]["privacy"] = mechanism;
        }
        for name in ["rdp_alpha", "enable_rdp_accountant"] {
            self.discard(name, "the metric `epsilon` always accounts for the whole run");
        }
        self.discard("stop_training_at_epsilon", "FedML's mechanisms do not read it");
        Ok(())
    }

    /// Clipping norm, noise multiplier and delta.
    fn mechanism(&mut self, kind: &str, to: &str) -> Result<Value, UserError> {
        let mut delta = self.number("delta", to, 1e-5)?;
        let name = self.name("mechanism_type", to)?.to_lowercase();
        if !["", "gaussian"].contains(&name.as_str()) {
            delta = if delta == 0.0 { 1e-5 } else { delta };
            self.note(&format!("the noise is Gaussian with delta {delta}, not `{name}`"));
        }
        if kind == "dp_clip" {
            let (clip, noise) =
                (self.number("clipping_norm", to, 1.0)?, self.number("noise_multiplier", to, 1.0)?);
            ["epsilon", "sensitivity"]
                .iter()
                .for_each(|name| self.discard(name, "`dp_clip` does not read it"));
            return Ok(json!({"clip": clip, "noise": noise, "delta": delta}));
        }
        ["clipping_norm", "noise_multiplier"]
            .iter()
            .for_each(|name| self.discard(name, "only `dp_clip` reads it"));
        let clip = self.number(if kind == "nbafl" { "C" } else { "sensitivity" }, to, 1.0)?;
        let epsilon = self.number("epsilon", to, 1.0)?;
        if epsilon <= 0.0 || delta <= 0.0 || delta >= 1.0 {
            let path =
                self.reading.find(if epsilon <= 0.0 { "epsilon" } else { "delta" }).unwrap_or_default();
            let message = format!("epsilon is {epsilon} and delta is {delta}");
            return Err(self.reading.error(&path, message, "both above 0, and delta below 1", ""));
        }
        self.note("as in FedML, `epsilon` sets the noise of one release; the metric `epsilon` reports the total of the run");
        Ok(json!({"clip": clip, "noise": (2.0 * math::ln(1.25 / delta)).sqrt() / epsilon, "delta": delta}))
    }
}

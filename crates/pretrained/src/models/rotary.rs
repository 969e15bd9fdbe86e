//! The frequencies of rotary positions (Su et al., 2021).

use crate::Error;
use crate::fields::Fields;
use hcddl_domain::math;

/// The rotary angle per position of each pair of a head's values. `section` has the options, and `theta` applies
/// unless it names one.
pub(super) fn frequencies(
    fields: &Fields,
    size: usize,
    section: &str,
    theta: f64,
) -> Result<Vec<f32>, Error> {
    let key = |name: &str| format!("{section}.{name}");
    fields.only("partial_rotary_factor", 1)?;
    fields.only(&key("partial_rotary_factor"), 1)?;
    let theta = fields.positive(&key("rope_theta"), Some(theta))?;
    let plain = (0..size / 2).map(|pair| math::pow(theta, -2.0 * pair as f64 / size as f64));
    let kind = key(if fields.get(&key("rope_type")).is_some() { "rope_type" } else { "type" });
    match fields.get(&kind).map(|kind| kind.as_str()) {
        None | Some(Some("default")) => Ok(plain.map(|frequency| frequency as f32).collect()),
        Some(Some("linear")) => {
            let factor = fields.positive(&key("factor"), None)?;
            Ok(plain.map(|frequency| (frequency / factor) as f32).collect())
        }
        Some(Some("llama3")) => {
            let number = |name| fields.positive(&key(name), None);
            let (factor, low, high) =
                (number("factor")?, number("low_freq_factor")?, number("high_freq_factor")?);
            let turns = number("original_max_position_embeddings")? / std::f64::consts::TAU;
            let stretched = |frequency: f64| {
                let kept = ((turns * frequency - low) / (high - low)).clamp(0.0, 1.0);
                (frequency * (kept + (1.0 - kept) / factor)) as f32
            };
            Ok(plain.map(stretched).collect())
        }
        _ => Err(fields.refuse(&kind, "default, llama3, linear")),
    }
}

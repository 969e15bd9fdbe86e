//! Normally distributed noise on every value. With `skew` its strength differs by node, which NIID-Bench calls feature
//! distribution skew (Li et al., Federated Learning on Non-IID Data Silos, 2022, section 4.2): node i of N has sigma i / N.

use super::{Augment, BuildAugment, Image};
use hcddl_domain::{OptionError, Row, Stream, options};
use serde::Deserialize;

#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Noise {
    /// Standard deviation, in units of the values after normalising.
    sigma: f64,
    /// Whether node i of N uses `sigma` times i / N instead of `sigma`.
    skew: bool,
}

impl Default for Noise {
    fn default() -> Self {
        Self { sigma: 0.1, skew: false }
    }
}

impl Augment for Noise {
    fn apply(&self, image: &mut [f32], of: Image, stream: &mut Stream, _: &mut Vec<f32>) {
        let sigma = if self.skew { self.sigma * of.place } else { self.sigma };
        image.iter_mut().for_each(|value| *value += (sigma * stream.normal()) as f32);
    }
}

/// Its row.
pub fn row() -> Row<BuildAugment> {
    Row {
        name: "noise",
        summary: "adds normal noise to every value; with `skew` node i of N has sigma i / N (NIID-Bench's feature skew)",
        example: "{name: noise, sigma: 0.1, skew: false}",
        positional: &["sigma"],
        options: options::<Noise>,
        build: |choice, _, _| {
            let options: Noise = choice.options()?;
            let positive = options.sigma.is_finite() && options.sigma > 0.0;
            OptionError::check(positive, "sigma", options.sigma, "above 0, as in 0.1")?;
            Ok(Box::new(options))
        },
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{images, images_of};
    use serde_json::json;

    /// Standard deviation of what was added to images of 1 to 18.
    fn added(images: &[Vec<f32>]) -> f64 {
        let errors = images
            .iter()
            .flat_map(|image| image.iter().zip(1u8..).map(|(v, i)| f64::from(*v) - f64::from(i)));
        let (sum, squares) = errors.fold((0.0, 0.0), |(s, q), e| (s + e, q + e * e));
        let count = (images.len() * 18) as f64;
        assert!((sum / count).abs() < 0.05, "mean {}", sum / count);
        (squares / count).sqrt()
    }

    #[test]
    fn its_strength_is_that_of_the_node() {
        assert!((added(&images(&json!("noise(0.5)"), 400)) - 0.5).abs() < 0.02);
        for (shard, of, sigma) in [(0, 4, 0.25), (3, 4, 1.0)] {
            let images = images_of(&json!({"name": "noise", "sigma": 1.0, "skew": true}), 400, (shard, of));
            assert!((added(&images) - sigma).abs() < 0.04, "shard {shard} of {of}: {}", added(&images));
        }
    }
}

//! The numbers behind the levels of an axis, such as `5ms`, `sgd(0.1)` or `lognormal(20ms, 0.5)`.

use super::axis::Axis;
use super::file::label;
use hcddl_domain::units::{Duration, Rate};

fn quantity(word: &str) -> Option<f64> {
    let duration = || word.parse().ok().map(|Duration(span)| span.seconds());
    let rate = || word.parse().ok().map(|Rate(bytes)| 8.0 * bytes);
    word.parse().ok().or_else(duration).or_else(rate).filter(|value: &f64| value.is_finite())
}

/// The first quantity that tells the texts apart, if they differ in nothing but quantities.
fn values(texts: &[String]) -> Option<Vec<f64>> {
    let is_gap = |c: char| !c.is_alphanumeric() && !"./+-_".contains(c);
    let words: Vec<Vec<&str>> = texts.iter().map(|text| text.split(is_gap).collect()).collect();
    let first = words.first().filter(|first| words.iter().all(|own| own.len() == first.len()))?;
    let varied = (0..first.len()).filter(|at| words.iter().any(|own| own[*at] != first[*at]));
    let columns: Option<Vec<Vec<f64>>> =
        varied.map(|at| words.iter().map(|own| quantity(own[at])).collect()).collect();
    columns?.into_iter().find(|column| (1..column.len()).all(|at| !column[..at].contains(&column[at])))
}

impl Axis {
    /// A number for each level, in seconds or bits per second where it has a unit.
    #[doc(hidden)]
    #[must_use]
    pub fn scale(&self) -> Option<Vec<f64>> {
        let mut labels = Vec::new();
        let mut settings = Vec::new();
        for level in &self.levels {
            labels.push(level.label.clone());
            settings.push(level.sets.iter().map(|(key, value)| format!("{key}={} ", label(value))).collect());
        }
        values(&settings).or_else(|| values(&labels))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn levels_that_differ_in_a_quantity_have_a_scale() {
        let of = |texts: [&str; 2]| super::values(&texts.map(str::to_owned));
        assert_eq!(of(["500ms", "2s"]), Some(vec![0.5, 2.0]));
        assert_eq!(of(["1Mbps", "100kbps"]), Some(vec![1e6, 1e5]));
        assert_eq!(of(["lognormal(1s, 0.5)", "lognormal(1s, 1e-2)"]), Some(vec![0.5, 0.01]));
        assert_eq!(of(["ssp(3)", "fedbuff(4)"]), None);
    }
}

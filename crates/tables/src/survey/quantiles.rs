//! Quantiles from counts that sites can reveal and merge.

use super::summary::Centroid;
use hcddl_data::disclosure::Statistic;
use std::collections::BTreeSet;
use std::ops::Range;

/// A site's values are reduced to about so many centroids.
const CENTROIDS: usize = 256;

/// Numbers in ascending order, and the person behind each if people are counted.
struct Sorted(Vec<f64>, Vec<u64>);

impl Sorted {
    fn new(values: &[f64], people: &[u64]) -> Self {
        let mut pairs: Vec<_> = values.iter().zip(people).collect();
        pairs.sort_by(|a, b| a.0.total_cmp(b.0));
        let mut sorted = values.to_vec();
        sorted.sort_unstable_by(f64::total_cmp);
        Self(sorted, pairs.into_iter().map(|(_, person)| *person).collect())
    }

    /// The positions at which another person appears.
    fn newcomers(&self, positions: impl Iterator<Item = usize>) -> impl Iterator<Item = usize> {
        let mut seen = BTreeSet::new();
        positions.filter(move |at| self.1.get(*at).is_none_or(|person| seen.insert(*person)))
    }

    fn centroid(&self, range: Range<usize>, min_count: usize) -> Statistic<Centroid> {
        let own = &self.0[range.clone()];
        let runs = own.chunk_by(|a, b| a == b).scan(range.start, |next, run| {
            *next += run.len();
            Some(*next - run.len()..*next)
        });
        let mode = runs.max_by_key(|run| self.newcomers(run.clone()).count()).unwrap_or(range.clone());
        let usual = self.newcomers(mode.clone()).count();
        // A mean would give away the few values that differ from a frequent one.
        if usual >= min_count
            && self.newcomers((range.start..mode.start).chain(mode.end..range.end)).count() < min_count
        {
            return Statistic::new((self.0[mode.start], own.len() as u64), usual as u64);
        }
        Statistic::new(
            (own.iter().sum::<f64>() / own.len() as f64, own.len() as u64),
            self.newcomers(range).count() as u64,
        )
    }
}

/// Each centroid stands for at least `min_count` people, or values if `people` is empty.
pub(crate) fn centroids(values: &[f64], people: &[u64], min_count: usize) -> Vec<Statistic<Centroid>> {
    let sorted = Sorted::new(values, people);
    let size = (values.len() / CENTROIDS).max(min_count);
    let shortest = |start: usize| Some(sorted.newcomers(start..values.len()).nth(min_count - 1)? + 1 - start);
    let mut all = Vec::new();
    let mut start = 0;
    while let Some(least) = shortest(start) {
        let rest = &sorted.0[start..];
        // Equal values stay together, and a frequent one is not mixed with those before it.
        let last = rest[size.clamp(least, rest.len()) - 1];
        let before = rest.partition_point(|value| *value < last);
        let after = rest.partition_point(|value| *value <= last);
        let end = start + if before >= least && after - before >= size { before } else { after };
        let end = if shortest(end).is_some() { end } else { values.len() };
        all.push(sorted.centroid(start..end, min_count));
        start = end;
    }
    all
}

/// The values that cut the rows of all centroids into so many equal parts, with the least and the greatest.
pub(crate) fn cuts(mut centroids: Vec<Centroid>, parts: usize) -> Vec<f64> {
    centroids.sort_by(|a, b| a.0.total_cmp(&b.0));
    let mut total = 0.0;
    let ends: Vec<f64> = centroids
        .iter()
        .map(|(_, count)| {
            total += *count as f64;
            total
        })
        .collect();
    let cut = |part: usize| {
        centroids.get(ends.partition_point(|end| *end < total * part as f64 / parts.max(1) as f64))
    };
    (0..=parts).filter_map(cut).map(|(value, _)| *value).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use hcddl_data::disclosure::{Gate, Topic};

    fn of_people(values: &[f64], people: &[u64], min_count: usize) -> Vec<Centroid> {
        Gate::default()
            .release::<_, Vec<_>>(Topic::Quantiles, "", super::centroids(values, people, min_count))
            .into_inner()
    }

    fn centroids(values: &[f64], min_count: usize) -> Vec<Centroid> {
        of_people(values, &[], min_count)
    }

    #[test]
    fn the_rows_of_one_person_make_no_centroid() {
        assert_eq!(of_people(&[1.0, 2.0, 9.0, 9.0, 9.0], &[1, 2, 3, 3, 3], 2), [(6.0, 5)]);
        assert_eq!(of_people(&[0.0, 0.0, 9.0, 9.0, 9.0], &[1, 2, 3, 3, 3], 2), [(0.0, 5)]);
    }

    #[test]
    fn merged_sites_give_the_pooled_quantiles() {
        let values: Vec<f64> = (0..4000).map(f64::from).collect();
        let merged = [&values[..300], &values[300..]].map(|site| centroids(site, 5)).concat();
        for (found, exact) in cuts(merged, 4).into_iter().zip([0.0, 1000.0, 2000.0, 3000.0, 4000.0]) {
            assert!((found - exact).abs() < 15.0, "{found} for {exact}");
        }
    }

    #[test]
    fn no_centroid_describes_fewer_rows_than_the_minimum() {
        assert_eq!(centroids(&[1.0, 2.0, 3.0, 4.0], 5), []);
        assert_eq!(centroids(&[0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 77.0], 5), [(0.0, 7)]);
        assert_eq!(centroids(&[1.0, 2.0, 3.0, 4.0, 5.0, 9.0], 5), [(4.0, 6)]);
    }
}

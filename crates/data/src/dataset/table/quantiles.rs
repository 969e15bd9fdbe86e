//! Quantiles from counts that sites can reveal and merge.

/// A site's values are reduced to about so many centroids.
const CENTROIDS: usize = 256;

/// The mean of neighbouring values, and their number.
pub(super) type Centroid = (f64, u64);

/// Each centroid stands for at least `min_count` values.
pub(super) fn centroids(values: &[f64], min_count: usize) -> Vec<Centroid> {
    let mut sorted = values.to_vec();
    sorted.sort_unstable_by(f64::total_cmp);
    let (size, mut all, mut rest) = ((values.len() / CENTROIDS).max(min_count), Vec::new(), &sorted[..]);
    while rest.len() >= min_count {
        // Equal values stay together, and a frequent one is not mixed with those before it.
        let last = rest[size.min(rest.len()) - 1];
        let (before, after) =
            (rest.partition_point(|value| *value < last), rest.partition_point(|value| *value <= last));
        let end = if before >= min_count && after - before >= size { before } else { after };
        let own;
        (own, rest) = rest.split_at(if rest.len() - end < min_count { rest.len() } else { end });
        let mode = own.chunk_by(|a, b| a == b).max_by_key(|run| run.len()).unwrap_or(own);
        // A mean would give away the few values that differ from a frequent one.
        let is_dominated = mode.len() >= min_count && own.len() - mode.len() < min_count;
        all.push((
            if is_dominated { mode[0] } else { own.iter().sum::<f64>() / own.len() as f64 },
            own.len() as u64,
        ));
    }
    all
}

/// The values that cut the rows of all centroids into so many equal parts, with the least and the greatest.
pub(super) fn cuts(mut centroids: Vec<Centroid>, parts: usize) -> Vec<f64> {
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

//! Mixing matrices: what weight each peer gives its neighbours' models. What they leave is its own.

use super::metropolis;
use hcddl_domain::Stream;
use serde::{Deserialize, Serialize};

/// How mixing weights are derived from the graph. d_i is the degree of peer i, and L is the Laplacian.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Rule {
    /// 1/(1 + max(d_i, d_j)).
    #[default]
    Metropolis,
    /// 1/(1 + d_i): equal weights for a peer and its neighbours. If degrees differ, this does not preserve the mean of the
    /// models.
    Uniform,
    /// 1/(1 + max d) for every link.
    MaxDegree,
    /// The constant link weight with the fastest consensus: 2/(l_2 + l_n), by the least and the greatest eigenvalue of L (Xiao
    /// and Boyd, Fast linear iterations for distributed averaging, 2004).
    Best,
}

/// For each node its neighbours, ascending, with their weights.
#[must_use]
pub fn weights(rule: Rule, nodes: usize, links: &[(u32, u32)]) -> Vec<Vec<(u32, f64)>> {
    let mut lists = metropolis(nodes, links);
    let most = lists.iter().map(Vec::len).max().unwrap_or(0) as f64;
    let constant = match rule {
        Rule::Metropolis => return lists,
        Rule::Uniform => None,
        Rule::MaxDegree => Some(1.0 / (1.0 + most)),
        Rule::Best => Some(best(nodes, links, most)),
    };
    for list in &mut lists {
        let weight = constant.unwrap_or(1.0 / (1.0 + list.len() as f64));
        list.iter_mut().for_each(|entry| entry.1 = weight);
    }
    lists
}

/// 2/(l_2 + l_n); of a graph that is not connected l_2 is 0, and the weight that of its greatest part.
fn best(nodes: usize, links: &[(u32, u32)], most: f64) -> f64 {
    let laplacian = |x: &[f64], y: &mut [f64]| {
        y.fill(0.0);
        for &(a, b) in links {
            let flow = x[a as usize] - x[b as usize];
            y[a as usize] += flow;
            y[b as usize] -= flow;
        }
    };
    let (greatest_of_all, _) = greatest(nodes, laplacian);
    let bound = 2.0 * most;
    let (rest, _) = greatest(nodes, |x, y| {
        laplacian(x, y);
        y.iter_mut().zip(x).for_each(|(y, x)| *y = bound * x - *y);
    });
    match greatest_of_all + (bound - rest) {
        sum if sum > 0.0 => 2.0 / sum,
        _ => 0.0,
    }
}

/// Turns of the power iteration: enough for a few digits, which is what weights need.
const TURNS: usize = 400;

/// The greatest eigenvalue of a symmetric operator without negative ones, and its vector, the constant vectors aside.
pub(crate) fn greatest(nodes: usize, multiply: impl Fn(&[f64], &mut [f64])) -> (f64, Vec<f64>) {
    let mut stream = Stream::new(0, "eigenvector", 0, 0);
    let mut x: Vec<f64> = (0..nodes).map(|_| stream.uniform() - 0.5).collect();
    let mut y = vec![0.0; nodes];
    let mut value = 0.0;
    for _ in 0..TURNS {
        let mean = x.iter().sum::<f64>() / nodes as f64;
        x.iter_mut().for_each(|x| *x -= mean);
        let length = x.iter().map(|x| x * x).sum::<f64>().sqrt();
        if length == 0.0 {
            return (0.0, x);
        }
        x.iter_mut().for_each(|x| *x /= length);
        multiply(&x, &mut y);
        let now = x.iter().zip(&y).map(|(x, y)| x * y).sum::<f64>();
        if (now - value).abs() <= 1e-12 * now.abs() {
            return (now, x);
        }
        value = now;
        std::mem::swap(&mut x, &mut y);
    }
    (value, y)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A ring of four: eigenvalues of L are 0, 2, 2 and 4, so the best weight is 2/(2 + 4).
    #[test]
    fn weights_follow_their_rules() {
        let ring = [(0, 1), (0, 3), (1, 2), (2, 3)];
        let first = |rule| weights(rule, 4, &ring)[0][0].1;
        assert_eq!([first(Rule::Metropolis), first(Rule::Uniform), first(Rule::MaxDegree)], [1.0 / 3.0; 3]);
        assert!((first(Rule::Best) - 1.0 / 3.0).abs() < 1e-6, "{}", first(Rule::Best));
        // A star of four: degrees 3 and 1; eigenvalues 0, 1, 1 and 4.
        let star = [(0, 1), (0, 2), (0, 3)];
        let both = |rule| {
            let lists = weights(rule, 4, &star);
            (lists[0][0].1, lists[1][0].1)
        };
        assert_eq!(both(Rule::Uniform), (0.25, 0.5));
        assert_eq!(both(Rule::MaxDegree), (0.25, 0.25));
        assert!((both(Rule::Best).0 - 0.4).abs() < 1e-6);
    }
}

//! What a graph's eigenvalues and distances tell about how fast its peers can agree.

use super::{components, metropolis};
use hcddl_domain::Stream;
use std::collections::VecDeque;

/// Nodes of a graph whose eigenvalues are computed at most: the cost grows with their cube.
pub const NODES_MAX: usize = 1000;

/// The algebraic connectivity: the second smallest eigenvalue of the Laplacian D - A, above 0 just where the graph is
/// connected (Fiedler: Algebraic connectivity of graphs, 1973).
#[must_use]
pub fn fiedler(nodes: usize, links: &[(u32, u32)]) -> f64 {
    if components(nodes, links).iter().any(|component| *component != 0) {
        return 0.0;
    }
    let laplacian = |x: &[f64], y: &mut [f64]| {
        y.fill(0.0);
        for &(a, b) in links {
            let flow = x[a as usize] - x[b as usize];
            y[a as usize] += flow;
            y[b as usize] -= flow;
        }
    };
    extremes(nodes, laplacian).map_or(0.0, |(least, _)| least.max(0.0))
}

/// The spectral gap of a symmetric mixing matrix: 1 - max(|l_2|, |l_n|). A round of mixing brings the peers closer to
/// their mean by a factor of at least 1 - gap. `weights` has each peer's neighbours; what they leave is its own weight.
#[must_use]
pub fn gap(weights: &[Vec<(u32, f64)>]) -> f64 {
    let mix = |x: &[f64], y: &mut [f64]| {
        for (i, list) in weights.iter().enumerate() {
            y[i] = x[i] + list.iter().map(|(j, weight)| weight * (x[*j as usize] - x[i])).sum::<f64>();
        }
    };
    extremes(weights.len(), mix).map_or(1.0, |(least, most)| 1.0 - least.abs().max(most.abs()))
}

/// The spectral gap with Metropolis weights.
#[must_use]
pub fn metropolis_gap(nodes: usize, links: &[(u32, u32)]) -> f64 {
    gap(&metropolis(nodes, links))
}

/// The most links on a shortest way between two nodes; none in a graph that is not connected.
#[must_use]
pub fn diameter(nodes: usize, links: &[(u32, u32)]) -> Option<u32> {
    let mut neighbours = vec![Vec::new(); nodes];
    for &(a, b) in links {
        neighbours[a as usize].push(b);
        neighbours[b as usize].push(a);
    }
    let mut longest = 0;
    for start in 0..nodes as u32 {
        let mut distance = vec![u32::MAX; nodes];
        distance[start as usize] = 0;
        let mut queue = VecDeque::from([start]);
        let mut reached = 0;
        while let Some(at) = queue.pop_front() {
            reached += 1;
            longest = longest.max(distance[at as usize]);
            for &next in &neighbours[at as usize] {
                if distance[next as usize] == u32::MAX {
                    distance[next as usize] = distance[at as usize] + 1;
                    queue.push_back(next);
                }
            }
        }
        if reached < nodes {
            return None;
        }
    }
    Some(longest)
}

/// The least and the greatest eigenvalue of a symmetric operator that maps the constant vectors to themselves, those
/// vectors aside. Lanczos' method with full orthogonalisation: exact when it has gone through the whole space, and done
/// as soon as both ends stand still. None for a single node.
fn extremes(nodes: usize, multiply: impl Fn(&[f64], &mut [f64])) -> Option<(f64, f64)> {
    if nodes < 2 {
        return None;
    }
    let mut stream = Stream::new(0, "lanczos", 0, 0);
    let mut basis: Vec<Vec<f64>> = Vec::new();
    let (mut diagonal, mut beside) = (Vec::new(), Vec::new());
    let mut next: Vec<f64> = (0..nodes).map(|_| stream.uniform() - 0.5).collect();
    orthogonalise(&mut next, &basis);
    let mut length = norm(&next);
    let mut before = None;
    for step in 1..nodes {
        next.iter_mut().for_each(|v| *v /= length);
        let mut image = vec![0.0; nodes];
        multiply(&next, &mut image);
        diagonal.push(dot(&next, &image));
        basis.push(next);
        orthogonalise(&mut image, &basis);
        length = norm(&image);
        next = image;
        // What is left is rounding: the space that the start lies in is complete, and it holds every eigenvalue.
        let complete = length < 1e-9 || step == nodes - 1;
        if complete || step % 16 == 0 {
            let ends = (tridiagonal(&diagonal, &beside, 0), tridiagonal(&diagonal, &beside, step - 1));
            let still = |a: f64, b: f64| (a - b).abs() <= 1e-12 * a.abs().max(b.abs()).max(1e-3);
            let settled = before.is_some_and(|(least, most)| still(least, ends.0) && still(most, ends.1));
            if complete || settled {
                return Some(ends);
            }
            before = Some(ends);
        }
        beside.push(length);
    }
    None
}

/// Takes away what lies along the constant vector and those of the basis; twice, as once leaves rounding.
fn orthogonalise(vector: &mut [f64], basis: &[Vec<f64>]) {
    for _ in 0..2 {
        let mean = vector.iter().sum::<f64>() / vector.len() as f64;
        vector.iter_mut().for_each(|v| *v -= mean);
        for other in basis {
            let along = dot(vector, other);
            vector.iter_mut().zip(other).for_each(|(v, o)| *v -= along * o);
        }
    }
}

fn dot(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}

fn norm(a: &[f64]) -> f64 {
    dot(a, a).sqrt()
}

/// Eigenvalue number `index`, ascending, of a symmetric tridiagonal matrix: bisection on the number of negative pivots
/// (Sturm's sequence).
fn tridiagonal(diagonal: &[f64], beside: &[f64], index: usize) -> f64 {
    let radius =
        |i: usize| beside.get(i).map_or(0.0, |b| b.abs()) + if i > 0 { beside[i - 1].abs() } else { 0.0 };
    let mut low = f64::INFINITY;
    let mut high = f64::NEG_INFINITY;
    for (i, d) in diagonal.iter().enumerate() {
        (low, high) = (low.min(d - radius(i)), high.max(d + radius(i)));
    }
    let below = |x: f64| {
        let (mut count, mut pivot) = (0, 1.0);
        for (i, d) in diagonal.iter().enumerate() {
            let square = if i > 0 { beside[i - 1] * beside[i - 1] } else { 0.0 };
            pivot = d - x - square / pivot;
            if pivot == 0.0 {
                pivot = f64::MIN_POSITIVE.sqrt();
            }
            count += usize::from(pivot < 0.0);
        }
        count
    };
    for _ in 0..200 {
        let middle = 0.5 * (low + high);
        if middle <= low || middle >= high {
            break;
        }
        if below(middle) > index { high = middle } else { low = middle }
    }
    0.5 * (low + high)
}

#[cfg(test)]
mod tests {
    use super::super::tests::build;
    use super::*;
    use serde_json::json;
    use std::f64::consts::PI;

    fn links(value: serde_json::Value) -> (usize, Vec<(u32, u32)>) {
        let topology = build(value).unwrap();
        (topology.nodes.len(), topology.links)
    }

    #[test]
    fn known_graphs_have_their_connectivity() {
        // Ring of n: 2 - 2 cos(2 pi / n); complete: n; star: 1; path of 3: 1; hypercube: 2 in any dimension.
        let ring = |n: f64| 2.0 - 2.0 * hcddl_domain::math::cos(2.0 * PI / n);
        for (graph, expected) in [
            (json!("ring(10)"), ring(10.0)),
            (json!("ring(101)"), ring(101.0)),
            (json!("complete(7)"), 7.0),
            (json!("star(9)"), 1.0),
            (json!("hypercube(5)"), 2.0),
            (json!({"name": "links", "peers": ["a", "b", "c"], "links": [["a", "b"], ["b", "c"]]}), 1.0),
            (json!("ring(2)"), 2.0),
        ] {
            let (nodes, links) = links(graph.clone());
            let found = fiedler(nodes, &links);
            assert!((found - expected).abs() < 1e-9, "{graph}: {found}, not {expected}");
        }
        assert_eq!(fiedler(4, &[(0, 1), (2, 3)]), 0.0);
    }

    #[test]
    fn known_graphs_have_their_gap_and_diameter() {
        // A ring with weights 1/3: eigenvalues (1 + 2 cos(2 pi k / n)) / 3, of which k = 1 is the second greatest.
        let (nodes, ring) = links(json!("ring(10)"));
        let expected = 1.0 - (1.0 + 2.0 * hcddl_domain::math::cos(2.0 * PI / 10.0)) / 3.0;
        assert!((metropolis_gap(nodes, &ring) - expected).abs() < 1e-9);
        assert_eq!(diameter(nodes, &ring), Some(5));
        // A complete graph agrees at once.
        let (nodes, complete) = links(json!("complete(6)"));
        assert!((metropolis_gap(nodes, &complete) - 1.0).abs() < 1e-9);
        assert_eq!(diameter(nodes, &complete), Some(1));
        assert_eq!(diameter(4, &[(0, 1), (2, 3)]), None);
    }
}

//! Radio: peers hear those who are near (a geometric graph; DiNNO's Euclidean disk graph). The radius is written, or found
//! from how well the graph shall be connected.

use super::places::{Place, apart, named, places, unread, within};
use super::{BuildTopology, LINKS_MAX, Topology, drawn_of, graph, spectrum, unconnected};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

/// Peers whose distances are compared at most.
const PEERS_MAX: usize = 5000;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "disk",
        summary: "geometric graph: links peers within `radius`, or derives the radius from the algebraic connectivity `fiedler`",
        example: "{name: disk, peers: 10, radius: 0.5, seed: 0, attempts: 100}",
        positional: &["peers", "radius"],
        options: options::<Options>,
        build,
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of peers, placed randomly in the unit square. If `positions` is given, it must match their number.
    peers: Option<u64>,
    /// Maximum distance between linked peers, in the unit of the positions.
    radius: Option<f64>,
    /// Instead of a radius: the second smallest eigenvalue of the Laplacian (Fiedler value); the radius is the one whose
    /// graph comes nearest.
    fiedler: Option<f64>,
    /// The position of each peer, `[x, y]`.
    positions: Vec<Place>,
    /// A CSV file with a line `x,y` or `name,x,y` for each peer, relative to the scenario.
    csv: Option<String>,
    /// Names of the peers, instead of peer1, peer2, ...
    names: Vec<String>,
    /// Seed of the random positions.
    seed: u64,
    /// Maximum number of random placements tried to get a connected graph.
    attempts: u64,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            peers: None,
            radius: None,
            fiedler: None,
            positions: Vec::new(),
            csv: None,
            names: Vec::new(),
            seed: 0,
            attempts: 100,
        }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let options: Options = choice.options()?;
    unread(options.csv.as_ref())?;
    let peers = options.peers.unwrap_or(options.positions.len() as u64);
    let allowed = format!("at most {PEERS_MAX}");
    OptionError::check(peers <= PEERS_MAX as u64, "peers", peers, &allowed)?;
    let attempts = if options.positions.is_empty() { options.attempts } else { 1 };
    let radius = match (options.radius, options.fiedler) {
        (Some(radius), None) => {
            OptionError::check(radius > 0.0 && radius.is_finite(), "radius", radius, "above 0")?;
            Some(radius)
        }
        (None, Some(_)) => None,
        (None, None) => {
            return Err(OptionError::new("radius", "the radius is missing", "`radius` or `fiedler`"));
        }
        (Some(_), Some(_)) => {
            return Err(OptionError::new("fiedler", "both `radius` and `fiedler` are set", "one of them"));
        }
    };
    let topology = drawn_of(attempts, options.seed, |stream| {
        let places = places(&options.positions, options.peers, stream)?;
        let radius = match radius {
            Some(radius) => radius,
            None => radius_of(&places, options.fiedler.unwrap_or_default())?,
        };
        let links = within(&places, radius);
        if links.len() as u64 > LINKS_MAX {
            return Err(OptionError::new(
                "radius",
                format!("{} links", links.len()),
                format!("at most {LINKS_MAX}"),
            ));
        }
        let links = links.into_iter().map(|(a, b)| (a.into(), b.into()));
        Ok(Some(Topology { positions: places.clone(), ..graph(places.len() as u64, links) }))
    });
    let topology = topology.map_err(|error| unconnected(error, "radius", "raise the radius"))?;
    named(topology, &options.names)
}

/// The radius whose graph has the Fiedler value nearest to the one wanted. That value grows with the radius, and only
/// where it passes the distance of two peers, so a bisection over these distances finds it.
fn radius_of(places: &[Place], wanted: f64) -> Result<f64, OptionError> {
    let n = places.len();
    let allowed = format!("above 0, up to {n}, which is that of the complete graph");
    OptionError::check(wanted > 0.0 && wanted <= n as f64, "fiedler", wanted, &allowed)?;
    let most = format!("at most {} peers with `fiedler`", spectrum::NODES_MAX);
    OptionError::check(n <= spectrum::NODES_MAX, "peers", n, &most)?;
    let pairs = (0..n).flat_map(|a| (0..a).map(move |b| (a, b)));
    let mut distances: Vec<f64> = pairs.map(|(a, b)| apart(places[a], places[b]).sqrt()).collect();
    distances.sort_unstable_by(f64::total_cmp);
    // A hair more, so that the pair itself is within the radius whatever the rounding.
    distances.iter_mut().for_each(|distance| *distance *= 1.0 + 1e-12);
    let value = |radius: f64| spectrum::fiedler(n, &within(places, radius));
    let above = distances.partition_point(|radius| value(*radius) < wanted).min(distances.len() - 1);
    let candidates = [above.saturating_sub(1), above].map(|i| (value(distances[i]), distances[i]));
    let [lower, upper] = candidates;
    let nearer = lower.0 > 0.0 && (wanted - lower.0).abs() < (upper.0 - wanted).abs();
    Ok(if nearer { lower.1 } else { upper.1 })
}

#[cfg(test)]
mod tests {
    use super::super::{spectrum, tests::build};
    use serde_json::json;

    #[test]
    fn who_is_near_is_linked() {
        // On a line at 0, 1, 3, 4: a radius of 2 links the neighbours only.
        let places = json!([[0, 0], [1, 0], [3, 0], [4, 0]]);
        let graph = |options: serde_json::Value| {
            let mut value = json!({"name": "disk", "positions": places});
            value.as_object_mut().unwrap().extend(options.as_object().unwrap().clone());
            build(value)
        };
        let topology = graph(json!({"radius": 2, "names": ["a", "b", "c", "d"]})).unwrap();
        assert_eq!(topology.links, [(0, 1), (1, 2), (2, 3)]);
        assert_eq!((topology.nodes[2].name.as_str(), topology.positions[2]), ("c", [3.0, 0.0]));
        let error = graph(json!({"radius": 1.5})).unwrap_err().to_string();
        assert!(error.contains("radius") && error.contains("connected"), "{error}");
        // The complete graph of 4 has the Fiedler value 4, the path 2 - sqrt(2).
        assert_eq!(graph(json!({"fiedler": 4})).unwrap().links.len(), 6);
        assert_eq!(graph(json!({"fiedler": 0.6})).unwrap().links.len(), 3);
        assert_eq!(graph(json!({"fiedler": 5})).unwrap_err().key, "fiedler");
        assert_eq!(graph(json!({"fiedler": 1, "radius": 1})).unwrap_err().key, "fiedler");
        assert_eq!(graph(json!({"radius": 2, "peers": 3})).unwrap_err().key, "peers");
    }

    #[test]
    fn a_wanted_connectivity_is_met_as_nearly_as_the_places_allow() {
        let topology = build(json!({"name": "disk", "peers": 20, "fiedler": 1.5, "seed": 3})).unwrap();
        let found = spectrum::fiedler(20, &topology.links);
        assert!((found - 1.5).abs() < 0.3, "{found}");
    }
}

//! Neighbours on a map: the links of the Delaunay triangulation of the peers' places. It is connected whatever the places,
//! with fewer than 3 n links.

use super::places::{Place, call, named, places, unread};
use super::{BuildTopology, Topology, graph};
use delaunator::{Point, triangulate};
use hcddl_domain::{Choice, OptionError, Row, Stream, Tables, options};
use serde::Deserialize;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "delaunay",
        summary: "Delaunay triangulation of the peers' positions, which default to random points in the unit square",
        example: "{name: delaunay, peers: 10, seed: 0}",
        positional: &["peers"],
        options: options::<Options>,
        build,
    }
}

#[derive(Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Number of peers, placed randomly in the unit square. If `positions` is given, it must match their number.
    peers: Option<u64>,
    /// The position of each peer, `[x, y]`.
    positions: Vec<Place>,
    /// A CSV file with a line `x,y` or `name,x,y` for each peer, relative to the scenario.
    csv: Option<String>,
    /// Names of the peers, instead of peer1, peer2, ...
    names: Vec<String>,
    /// Seed of the random positions.
    seed: u64,
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let options: Options = choice.options()?;
    unread(options.csv.as_ref())?;
    let places = places(&options.positions, options.peers, &mut Stream::new(options.seed, "topology", 0, 0))?;
    let mut order: Vec<usize> = (0..places.len()).collect();
    order.sort_by(|a, b| places[*a].partial_cmp(&places[*b]).expect("places are finite"));
    if let Some(pair) = order.windows(2).find(|pair| places[pair[0]] == places[pair[1]]) {
        let [a, b] = [pair[0], pair[1]].map(|peer| call(&options.names, peer));
        let message = format!("`{a}` and `{b}` are at the same position");
        return Err(OptionError::new("positions", message, "a distinct position for each peer"));
    }
    let points: Vec<Point> = places.iter().map(|[x, y]| Point { x: *x, y: *y }).collect();
    let triangles = triangulate(&points).triangles;
    let links: Vec<(u64, u64)> = if triangles.is_empty() {
        // All on one line: each is linked to the next.
        order.windows(2).map(|pair| (pair[0] as u64, pair[1] as u64)).collect()
    } else {
        let sides = |t: &[usize]| [(t[0], t[1]), (t[1], t[2]), (t[2], t[0])];
        triangles.chunks_exact(3).flat_map(sides).map(|(a, b)| (a as u64, b as u64)).collect()
    };
    let topology = graph(places.len() as u64, links);
    named(Topology { positions: places, ..topology }, &options.names)
}

#[cfg(test)]
mod tests {
    use super::super::{components, tests::build};
    use serde_json::json;

    #[test]
    fn triangles_of_places() {
        // A square with its middle: four sides and four spokes, no diagonal.
        let square = json!([[0, 0], [2, 0], [2, 2], [0, 2], [1, 1]]);
        let topology = build(json!({"name": "delaunay", "positions": square})).unwrap();
        assert_eq!(topology.links, [(0, 1), (0, 3), (0, 4), (1, 2), (1, 4), (2, 3), (2, 4), (3, 4)]);
        let line = build(json!({"name": "delaunay", "positions": [[2, 2], [0, 0], [1, 1]]})).unwrap();
        assert_eq!(line.links, [(0, 2), (1, 2)]);
        assert_eq!(build(json!({"name": "delaunay", "peers": 2})).unwrap().links, [(0, 1)]);
        let twice = build(json!({"name": "delaunay", "positions": [[0, 0], [1, 0], [0, 0]]})).unwrap_err();
        assert!(twice.to_string().contains("`peer1` and `peer3` are at the same position"), "{twice}");
        for seed in 0..20 {
            let topology = build(json!({"name": "delaunay", "peers": 200, "seed": seed})).unwrap();
            assert!(components(200, &topology.links).iter().all(|c| *c == 0) && topology.links.len() < 600);
        }
    }
}

//! Radio between peers that move: who hears whom changes from round to round (DiNNO's dynamic communication graph).

use super::places::{Place, call, named, unread, within};
use super::{BuildTopology, Phase, Topology, at_least, components, graph};
use hcddl_domain::{Choice, OptionError, Row, Tables, options};
use serde::Deserialize;

/// Distances that are compared at most, over all rounds.
const PAIRS_MAX: u64 = 4_000_000_000;

pub(super) fn row() -> Row<BuildTopology> {
    Row {
        name: "moving",
        summary: "peers that move, linked while they are within `radius`; positions from `tracks`, a CSV, or the robots of `dataset: lidar`",
        example: "{name: moving, radius: 1, tracks: [[[0, 0, 0]], [[0, 1, 0], [10, 5, 0]]], every: 1}",
        positional: &[],
        options: options::<Options>,
        build,
    }
}

#[derive(Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields, default)]
struct Options {
    /// Maximum distance between linked peers, in the unit of the positions.
    radius: f64,
    /// Waypoints `[round, x, y]` of each peer. A peer moves in a straight line between them and stops at the last.
    tracks: Vec<Vec<[f64; 3]>>,
    /// Number of rounds between updates of the graph.
    every: u64,
    /// A CSV file with a header such as `node,round,x,y` or `node,time,x,y`, relative to the scenario, instead of tracks.
    csv: Option<String>,
    /// With `data`, peers follow the robots of `dataset: lidar`, advancing with each batch. Positions are in pixels.
    along: Option<String>,
    /// Seconds per round, used to convert the file's `time` column.
    round_lasts: Option<f64>,
    /// Names of the peers, instead of peer1, peer2, ...
    names: Vec<String>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            radius: 1.0,
            tracks: Vec::new(),
            every: 1,
            csv: None,
            along: None,
            round_lasts: None,
            names: Vec::new(),
        }
    }
}

fn build(choice: &Choice, _: &dyn Tables) -> Result<Topology, OptionError> {
    let options: Options = choice.options()?;
    unread(options.csv.as_ref())?;
    if options.along.is_some() {
        let message = "the trajectories in the data have not been read";
        return Err(OptionError::new("along", message, "`along` in a scenario file, or `tracks`"));
    }
    if options.round_lasts.is_some() {
        let message = "this option needs a file with a `time` column";
        return Err(OptionError::new("round_lasts", message, "only with `csv`"));
    }
    let peers = at_least("tracks", options.tracks.len() as u64, 2, "track")?;
    let radius = options.radius;
    OptionError::check(radius > 0.0 && radius.is_finite(), "radius", radius, "above 0")?;
    OptionError::check(options.every >= 1, "every", options.every, "1 or more")?;
    for (i, track) in options.tracks.iter().enumerate() {
        check(track).map_err(|(at, message)| {
            OptionError::new(&format!("tracks.{i}.{at}"), message, "[round, x, y], rounds ascending from 0")
        })?;
    }
    let last =
        options.tracks.iter().filter_map(|track| track.last()).map(|place| place[0]).fold(0.0, f64::max);
    let looks = last as u64 / options.every + 2;
    if looks.saturating_mul(peers * peers / 2) > PAIRS_MAX {
        let message = format!("the graph of {peers} peers would be rebuilt {looks} times");
        return Err(OptionError::new("every", message, "a greater `every`, or fewer peers"));
    }
    let mut phases: Vec<Phase> = Vec::new();
    for look in 0..looks {
        let from_round = look * options.every;
        let places: Vec<Place> = options.tracks.iter().map(|track| place(track, from_round as f64)).collect();
        let links = within(&places, radius);
        if phases.last().is_none_or(|phase| phase.links != links) {
            phases.push(Phase { from_round, links });
        }
    }
    let positions = options.tracks.iter().map(|track| place(track, 0.0)).collect();
    let topology = graph(peers, []).changing(phases);
    if let Some(alone) = components(peers as usize, &topology.links).iter().position(|c| *c != 0) {
        let [first, alone] = [0, alone].map(|peer| call(&options.names, peer));
        return Err(OptionError {
            key: "radius".to_owned(),
            message: format!("no sequence of links ever connects `{first}` to `{alone}`"),
            allowed: String::new(),
            hint: "raise the radius".to_owned(),
        });
    }
    named(Topology { positions, ..topology }, &options.names)
}

/// The first place that is wrong, and why.
fn check(track: &[[f64; 3]]) -> Result<(), (usize, String)> {
    if track.is_empty() {
        return Err((0, "the track has no positions".to_owned()));
    }
    let mut before = -1.0;
    for (at, place) in track.iter().enumerate() {
        if !place.iter().all(|v| v.is_finite()) || place[0] < 0.0 || place[0] > 1e12 {
            return Err((at, format!("expected a position, found {place:?}")));
        }
        if place[0] <= before {
            return Err((at, format!("round {} does not follow round {before}", place[0])));
        }
        before = place[0];
    }
    Ok(())
}

/// Where a peer is in a round.
fn place(track: &[[f64; 3]], round: f64) -> Place {
    let next = track.partition_point(|place| place[0] <= round);
    let at = |i: usize| [track[i][1], track[i][2]];
    if next == 0 || next == track.len() {
        return at(next.saturating_sub(1));
    }
    let (from, to) = (at(next - 1), at(next));
    let share = (round - track[next - 1][0]) / (track[next][0] - track[next - 1][0]);
    [from[0] + share * (to[0] - from[0]), from[1] + share * (to[1] - from[1])]
}

#[cfg(test)]
mod tests {
    use super::super::tests::build;
    use super::Phase;
    use serde_json::json;

    #[test]
    fn links_hold_while_peers_are_near() {
        // b drives from 1 to 5 in rounds 0 to 4, one a round, past c at 4; a stays at 0 and hears up to 2.
        let tracks = json!([[[0, 0, 0]], [[0, 1, 0], [4, 5, 0]], [[0, 4, 0]]]);
        let built = |every| {
            build(json!({"name": "moving", "radius": 2, "tracks": tracks, "every": every, "names": ["a", "b", "c"]}))
                .unwrap()
        };
        let phase = |from_round, links: &[(u32, u32)]| Phase { from_round, links: links.to_vec() };
        let topology = built(1);
        // At round 1 b is at 2: 2 from a and 2 from c.
        let expected = [phase(0, &[(0, 1)]), phase(1, &[(0, 1), (1, 2)]), phase(2, &[(1, 2)])];
        assert_eq!(topology.phases, expected);
        assert_eq!(topology.links, [(0, 1), (1, 2)]);
        assert_eq!(topology.positions[1], [1.0, 0.0]);
        assert_eq!(built(2).phases, [phase(0, &[(0, 1)]), phase(2, &[(1, 2)])]);
    }

    #[test]
    fn mistakes_are_named() {
        let tracks = json!([[[0, 0, 0]], [[0, 1, 0], [4, 5, 0]]]);
        for (options, expected) in [
            (
                json!({"radius": 0.5, "tracks": tracks}),
                "no sequence of links ever connects `peer1` to `peer2`",
            ),
            (json!({"radius": 0, "tracks": tracks}), "radius"),
            (json!({"every": 0, "tracks": tracks}), "every"),
            (
                json!({"tracks": [[[0, 0, 0]], [[3, 0, 0], [2, 0, 0]]]}),
                "tracks.1.1: round 2 does not follow round 3",
            ),
            (json!({"tracks": [[[0, 0, 0]], []]}), "tracks.1.0: the track has no positions"),
            (json!({"csv": "a.csv"}), "have not been read"),
            (json!({"tracks": tracks, "round_lasts": 2}), "only with `csv`"),
        ] {
            let mut value = json!({"name": "moving"});
            value.as_object_mut().unwrap().extend(options.as_object().unwrap().clone());
            let error = build(value).unwrap_err().to_string();
            assert!(error.contains(expected), "{options}: {error}");
        }
    }
}

//! Graphs of peers and their places in text files: lists of links, adjacency matrices, GraphML, places over time.

use super::table::{Lines, Problem, is_value};
use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};
use std::collections::{BTreeMap, BTreeSet};

/// A graph as read.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Graph {
    pub names: Vec<String>,
    pub links: Vec<(String, String)>,
    /// For each name; empty where the file has none.
    pub positions: Vec<[f64; 2]>,
}

/// Endings of files that are graphs, whatever else is written about them.
pub(super) const ENDINGS: [&str; 5] = [".graphml", ".csv", ".edges", ".edgelist", ".txt"];

/// Reads GraphML, an adjacency matrix or a list of links; which of them, the text says.
///
/// # Errors
/// The line, and what is wrong with it.
pub(super) fn read(text: &str) -> Result<Graph, Problem> {
    if text.trim_start().starts_with('<') {
        return graphml(text);
    }
    // Lists of links are parted by blanks as often as by commas, and `#` begins a comment in them.
    let plain: Vec<&str> =
        text.lines().map(|line| line.split('#').next().unwrap_or_default().trim()).collect();
    let commas = plain.iter().any(|line| line.contains([',', ';', '\t']));
    let joined: Vec<String> =
        plain
            .iter()
            .map(|line| {
                if commas {
                    (*line).to_owned()
                } else {
                    line.split_whitespace().collect::<Vec<_>>().join("\t")
                }
            })
            .collect();
    let text = joined.join("\n");
    match matrix(&text)? {
        Some(graph) => Ok(graph),
        None => list(&text),
    }
}

/// A square of 0 and 1, with names above and beside it or without; None if it is something else.
fn matrix(text: &str) -> Result<Option<Graph>, Problem> {
    let lines = Lines::with(text, |fields| fields.iter().skip(1).any(|field| !is_value(field)))?;
    let mut rows: Vec<(usize, Vec<&str>)> = lines.rows().collect();
    let n = rows.len();
    let beside = n > 0 && rows.iter().all(|(_, fields)| fields.len() == n + 1);
    let own: Vec<String> = match beside {
        true => rows.iter_mut().map(|(_, fields)| fields.remove(0).to_owned()).collect(),
        false => (0..n).map(|i| (i + 1).to_string()).collect(),
    };
    if n < 2 || rows.iter().any(|(_, fields)| fields.len() != n) {
        return Ok(None);
    }
    let entry = |i: usize, j: usize| rows[i].1[j].parse::<f64>().ok();
    let bits = (0..n).all(|i| (0..n).all(|j| matches!(entry(i, j), Some(v) if v == 0.0 || v == 1.0)));
    // Two links of numbered nodes are a square too: nobody is linked to itself in a matrix.
    if !bits || (0..n).any(|i| entry(i, i) != Some(0.0)) {
        return Ok(None);
    }
    let heading: Vec<&str> = lines.heading.iter().flatten().copied().collect();
    let names: Vec<String> = match heading.len() {
        0 => own,
        len if len == n => heading.iter().map(|name| (*name).to_owned()).collect(),
        len if len == n + 1 => heading[1..].iter().map(|name| (*name).to_owned()).collect(),
        len => return Err((lines.heading_line, format!("{len} names for {n} columns"))),
    };
    let mut graph = Graph { names, ..Graph::default() };
    for (i, (line, _)) in rows.iter().enumerate().take(n) {
        for j in 0..i {
            if entry(i, j) != entry(j, i) {
                let (a, b) = (&graph.names[i], &graph.names[j]);
                return Err((
                    *line,
                    format!("`{a}` is linked to `{b}`, but not the other way; links must be symmetric"),
                ));
            }
            if entry(i, j) == Some(1.0) {
                graph.links.push((graph.names[j].clone(), graph.names[i].clone()));
            }
        }
    }
    Ok(Some(graph))
}

/// Two names a line, with the heading `source,target` or without one.
fn list(text: &str) -> Result<Graph, Problem> {
    let is = |field: Option<&&str>, all: [&str; 2]| {
        field.is_some_and(|f| all.iter().any(|h| f.eq_ignore_ascii_case(h)))
    };
    let (starts, ends) = (["source", "from"], ["target", "to"]);
    // Links go both ways, so the order of the columns does not matter.
    let names = |fields: &[&str]| {
        let (first, second) = (fields.first(), fields.get(1));
        is(first, starts) && is(second, ends) || is(first, ends) && is(second, starts)
    };
    let lines = Lines::with(text, names)?;
    let mut graph = Graph::default();
    let (mut known, mut linked) = (BTreeSet::new(), BTreeSet::new());
    for (line, fields) in lines.rows() {
        let [a, b, rest @ ..] = fields.as_slice() else {
            return Err((line, format!("expected two names, found `{}`", fields.join(" ").escape_debug())));
        };
        // networkx writes `{}` where a link has no data.
        if let Some(more) = rest.iter().find(|more| !["", "{}", "1", "1.0"].contains(more)) {
            let message = format!(
                "unexpected `{}` after a link; set link weights with `peers.mixing`",
                more.escape_debug()
            );
            return Err((line, message));
        }
        for name in [a, b] {
            if known.insert((*name).to_owned()) {
                graph.names.push((*name).to_owned());
            }
        }
        if linked.insert((a.min(b).to_owned(), a.max(b).to_owned())) {
            graph.links.push(((*a).to_owned(), (*b).to_owned()));
        }
    }
    if graph.links.is_empty() {
        return Err((1, "no links".to_owned()));
    }
    Ok(graph)
}

/// Nodes and edges of GraphML; of their data the places, as `x` and `y` or longitude and latitude.
fn graphml(text: &str) -> Result<Graph, Problem> {
    let mut reader = Reader::from_str(text);
    let mut graph = Graph::default();
    let mut axes: BTreeMap<String, usize> = BTreeMap::new();
    let mut places: Vec<[Option<f64>; 2]> = Vec::new();
    let mut linked = BTreeSet::new();
    // Whose data this is, and which axis.
    let (mut in_node, mut axis) = (false, None);
    loop {
        let event = reader.read_event();
        let line =
            1 + text.as_bytes()[..reader.buffer_position() as usize].iter().filter(|b| **b == b'\n').count();
        let fail = |problem: String| (line, problem);
        let event = event.map_err(|error| fail(format!("is not XML: {error}")))?;
        match &event {
            Event::Start(tag) | Event::Empty(tag) => match tag.local_name().as_ref() {
                b"key" => {
                    let name = attribute(tag, "attr.name").map_err(fail)?.to_ascii_lowercase();
                    let place = match name.as_str() {
                        "x" | "longitude" | "lon" => Some(0),
                        "y" | "latitude" | "lat" => Some(1),
                        _ => None,
                    };
                    if let Some(place) = place {
                        axes.insert(attribute(tag, "id").map_err(fail)?, place);
                    }
                }
                b"node" => {
                    graph.names.push(attribute(tag, "id").map_err(fail)?);
                    places.push([None; 2]);
                    in_node = matches!(event, Event::Start(_));
                }
                b"edge" => {
                    let ends =
                        [attribute(tag, "source").map_err(fail)?, attribute(tag, "target").map_err(fail)?];
                    let [a, b] = ends;
                    if linked.insert((a.clone().min(b.clone()), a.clone().max(b.clone()))) {
                        graph.links.push((a, b));
                    }
                }
                b"data" if in_node => axis = axes.get(&attribute(tag, "key").map_err(fail)?).copied(),
                _ => {}
            },
            Event::Text(value) => {
                if let Some(axis) = axis.take() {
                    let value = String::from_utf8_lossy(value).trim().to_owned();
                    let number =
                        value.parse().map_err(|_| fail(format!("expected a position, found `{value}`")))?;
                    if let Some(place) = places.last_mut() {
                        place[axis] = Some(number);
                    }
                }
            }
            Event::End(tag) if tag.local_name().as_ref() == b"node" => in_node = false,
            Event::Eof => break,
            _ => {}
        }
    }
    if graph.links.is_empty() {
        return Err((1, "no `edge` in this GraphML".to_owned()));
    }
    let whole: Option<Vec<[f64; 2]>> = places.into_iter().map(|[x, y]| Some([x?, y?])).collect();
    Ok(Graph { positions: whole.unwrap_or_default(), ..graph })
}

fn attribute(tag: &BytesStart<'_>, name: &str) -> Result<String, String> {
    let found = tag.try_get_attribute(name).map_err(|error| format!("is not XML: {error}"))?;
    let element = String::from_utf8_lossy(tag.name().as_ref()).into_owned();
    let found = found.ok_or_else(|| format!("`{element}` needs `{name}`"))?;
    let raw = String::from_utf8_lossy(&found.value).into_owned();
    Ok(quick_xml::escape::unescape(&raw).map_err(|error| format!("is not XML: {error}"))?.into_owned())
}

/// Places of peers over time.
#[derive(Debug, PartialEq)]
pub(super) struct Tracks {
    /// Empty where the file names nobody.
    pub names: Vec<String>,
    /// For each peer `[round, x, y]`; the round is 0 where the file has no time.
    pub tracks: Vec<Vec<[f64; 3]>>,
}

/// Reads the columns `x`, `y`, and if they are there `node`, `round` or `time` (seconds, of which a round lasts so many).
///
/// # Errors
/// The line, and what is wrong with it.
pub(super) fn tracks(text: &str, round_lasts: Option<f64>) -> Result<Tracks, Problem> {
    let lines = Lines::of(text)?;
    let allowed = "`node`, `round` or `time`, `x`, `y`";
    let width = lines.rows().next().map_or(0, |(_, fields)| fields.len());
    let heading = match (&lines.heading, width) {
        (Some(names), _) => names.iter().map(|name| name.to_ascii_lowercase()).collect(),
        (None, 2) => vec!["x".to_owned(), "y".to_owned()],
        (None, 3) => ["node", "x", "y"].map(str::to_owned).to_vec(),
        (None, _) => return Err((1, format!("expected a header with the columns {allowed}"))),
    };
    let column = |names: &[&str]| heading.iter().position(|name| names.contains(&name.as_str()));
    let (node, round) = (column(&["node", "name", "robot", "peer", "id"]), column(&["round", "step"]));
    let time = column(&["time", "time_s", "t", "seconds"]);
    let (Some(x), Some(y)) = (column(&["x"]), column(&["y"])) else {
        return Err((lines.heading_line.max(1), format!("no columns `x` and `y`; columns: {allowed}")));
    };
    let known = [node, round, time, Some(x), Some(y)];
    if let Some(i) = (0..heading.len()).find(|i| !known.contains(&Some(*i))) {
        return Err((
            lines.heading_line,
            format!("unknown column `{}`; columns: {allowed}", heading[i].escape_debug()),
        ));
    }
    let scale = match (round, time, round_lasts) {
        (Some(_), Some(_), _) => {
            return Err((lines.heading_line, "both rounds and times; keep one of them".to_owned()));
        }
        (None, Some(_), None) => {
            return Err((
                lines.heading_line,
                "times need `round_lasts`, the number of seconds per round".to_owned(),
            ));
        }
        (None, Some(_), Some(lasts)) if lasts > 0.0 => lasts,
        (_, None, Some(_)) => {
            return Err((lines.heading_line.max(1), "`round_lasts` needs a column `time`".to_owned()));
        }
        _ => 1.0,
    };
    let mut names: Vec<String> = Vec::new();
    let mut tracks: Vec<Vec<[f64; 3]>> = Vec::new();
    let mut places: BTreeMap<String, usize> = BTreeMap::new();
    for (line, fields) in lines.rows() {
        let number = |at: usize| {
            let field = fields.get(at).copied().unwrap_or_default();
            let wrong = || (line, format!("expected a number, found `{}`", field.escape_debug()));
            field.parse::<f64>().ok().filter(|v| v.is_finite()).ok_or_else(wrong)
        };
        let record = [round.or(time).map_or(Ok(0.0), number)? / scale, number(x)?, number(y)?];
        let name = node.and_then(|at| fields.get(at).copied()).map(str::to_owned);
        let place = match name {
            // Without names each line is a peer of its own.
            None => tracks.len(),
            Some(name) => *places.entry(name.clone()).or_insert_with(|| {
                names.push(name);
                tracks.len()
            }),
        };
        if place == tracks.len() {
            tracks.push(Vec::new());
        }
        tracks[place].push(record);
    }
    if time.is_some() {
        // Clocks begin anywhere, rounds at 0.
        let begins = tracks.iter().flatten().map(|record| record[0]).fold(f64::INFINITY, f64::min);
        tracks.iter_mut().flatten().for_each(|record| record[0] -= begins);
    }
    tracks.iter_mut().for_each(|track| track.sort_by(|a, b| a[0].total_cmp(&b[0])));
    Ok(Tracks { names, tracks })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graph(text: &str) -> (String, String) {
        let graph = read(text).unwrap();
        let links: Vec<String> = graph.links.iter().map(|(a, b)| format!("{a}-{b}")).collect();
        (graph.names.join(" "), links.join(" "))
    }

    #[test]
    fn a_graph_is_read_from_any_form() {
        let expected = ("a b c".to_owned(), "a-b b-c".to_owned());
        assert_eq!(graph("source,target\na,b\nb,c\nc,b\n"), expected);
        assert_eq!(graph("# networkx\na b {}\nb c {}\n"), expected);
        assert_eq!(graph(",a,b,c\na,0,1,0\nb,1,0,1\nc,0,1,0\n"), expected);
        assert_eq!(graph("a,b,c\n0,1,0\n1,0,1\n0,1,0\n"), expected);
        assert_eq!(graph("0,1,0\n1,0,1\n0,1,0\n"), ("1 2 3".to_owned(), "1-2 2-3".to_owned()));
        assert_eq!(graph("0 1\n1 2\n"), ("0 1 2".to_owned(), "0-1 1-2".to_owned()));
        let xml = r#"<?xml version="1.0"?><graphml xmlns="http://graphml.graphdrawing.org/xmlns">
            <key id="d0" for="node" attr.name="x" attr.type="double"/><key id="d1" for="node" attr.name="y"/>
            <key id="d2" for="edge" attr.name="label"/>
            <graph edgedefault="undirected"><node id="a"><data key="d0">1.5</data><data key="d1">2</data></node>
            <node id="b"><data key="d0">0</data><data key="d1">0</data></node>
            <edge source="a" target="b"><data key="d2">9</data></edge></graph></graphml>"#;
        let read = read(xml).unwrap();
        assert_eq!((read.names.len(), read.positions), (2, vec![[1.5, 2.0], [0.0, 0.0]]));
        assert_eq!(read.links, [("a".to_owned(), "b".to_owned())]);
    }

    #[test]
    fn mistakes_have_their_line() {
        for (text, line, part) in [
            ("a,b\nb\n", 2, "two names"),
            ("a b 0.5\n", 1, "set link weights with"),
            ("0,1,0\n0,0,1\n0,1,0\n", 2, "links must be symmetric"),
            ("<graphml><edge source='a'/></graphml>", 1, "`edge` needs `target`"),
        ] {
            let (at, problem) = read(text).unwrap_err();
            assert!(at == line && problem.contains(part), "{text}: {at}: {problem}");
        }
    }

    #[test]
    fn places_are_read_with_and_without_time() {
        let read = tracks("node,time,x,y\nr2,4,1,1\nr1,0,0,0\nr2,0,5,5\n", Some(2.0)).unwrap();
        assert_eq!(read.names, ["r2", "r1"]);
        assert_eq!(read.tracks, [vec![[0.0, 5.0, 5.0], [2.0, 1.0, 1.0]], vec![[0.0, 0.0, 0.0]]]);
        assert_eq!(tracks("0,1\n2,3\n", None).unwrap().tracks.len(), 2);
        assert!(tracks("node,time,x,y\na,0,0,0\n", None).unwrap_err().1.contains("round_lasts"));
        assert!(tracks("node,x,y,z\na,0,0,0\n", None).unwrap_err().1.contains("unknown column `z`"));
    }
}

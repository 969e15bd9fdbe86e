//! How peers fare: their own models, how far they disagree, their graph, and the maps that robots learn.

use super::super::figure::map::{self, NodeMap, moments};
use super::super::figure::{Axis, Canvas, Drawing, Key, Mark, Panel, Plot, Quantity, plot};
use super::super::page::Section;
use super::super::read::Run;
use super::super::read::peers::{Graph, Maps};
use super::Cx;

impl Graph {
    /// As the text of an SVG file.
    #[must_use]
    pub fn picture(&self) -> String {
        let Self { names, places, links } = self.clone();
        let (title, values, moments) = ("graph of the peers".to_owned(), Vec::new(), Vec::new());
        super::super::figure::style::file(&NodeMap { title, names, places, links, values, moments }.draw())
    }
}

pub(super) fn section(cx: &mut Cx<'_>) -> Option<Section> {
    let graph = cx.run.graph.as_ref()?;
    let mut section = Section::new("Peers");
    let peers = graph.names.clone();
    if let Some(drawing) = spread(cx.run) {
        let caption = "Test results of each peer's model: the mean and range over peers. Below: disagreement between \
         peers, as distances between parameter vectors normalised to unit length.";
        section.figure(&cx.name("peers"), drawing, caption);
    }
    if let Some(drawing) = network(cx.run, graph) {
        let caption = "The peer graph (its first round, if it changes). Each disc fills as that peer's accuracy rises. \
         The figure is animated in viewers that support SVG animation.";
        section.figure(&cx.name("graph"), drawing, caption);
    }
    if let Some(drawing) = disagreement(cx.run, &peers) {
        let caption = "Pairwise distances between the peers' final models. Darker means further apart.";
        section.figure(&cx.name("disagreement"), drawing, caption);
    }
    if let Some(maps) = &cx.run.maps {
        let caption =
            "The floor plan and the map predicted by each robot's final model. The line is the robot's path.";
        section.figure(&cx.name("maps"), final_maps(maps), caption);
        if maps.learned.len() > 1 {
            let caption = "The mean of all robots' maps as they drive and learn; each dot is a robot.";
            section.figure(&cx.name("learning"), learning(maps), caption);
        }
    }
    (!section.blocks.is_empty()).then_some(section)
}

/// Curves of the least, mean and greatest peer, and of disagreement.
fn spread(run: &Run) -> Option<Drawing> {
    let curve = |name: &str| run.curve("version", name).ok().filter(|points| points.len() > 1);
    let mut panels = Vec::new();
    for (name, quantity) in [("accuracy", Quantity::Share), ("loss", Quantity::Plain)] {
        let all = ["min", "mean", "max"].map(|which| curve(&format!("{name}_{which}")));
        let [Some(least), Some(mean), Some(most)] = all else { continue };
        let band = least.iter().zip(&most).map(|(low, high)| (low.0, low.1, high.1)).collect();
        panels.push(Panel {
            title: format!("{name} of the peers"),
            x: Axis::from_zero("rounds", Quantity::Count),
            y: Axis { log: name == "loss", ..Axis::fitted(name, quantity) },
            marks: vec![Mark::Band(0, band), Mark::Line(0, mean)],
        });
    }
    // Equal models have no logarithm: they are left out.
    let apart =
        |name: &str| curve(name).map(|points| points.into_iter().filter(|p| p.1 > 0.0).collect::<Vec<_>>());
    let lines: Vec<_> = [(1, "consensus_error"), (2, "consensus_to_mean"), (3, "disagreement_max")]
        .into_iter()
        .filter_map(|(series, name)| Some((series, name, apart(name)?)))
        .filter(|(_, _, points)| points.len() > 1)
        .collect();
    let mut keys = Vec::new();
    if !lines.is_empty() {
        let label = |name: &str| match name {
            "consensus_error" => "mean distance of two peers",
            "consensus_to_mean" => "mean distance to their mean",
            _ => "peer that is furthest from the others",
        };
        keys.extend(
            lines.iter().map(|(series, name, _)| Key { series: *series, label: label(name).to_owned() }),
        );
        panels.push(Panel {
            title: "disagreement".to_owned(),
            x: Axis::from_zero("rounds", Quantity::Count),
            y: Axis { log: true, ..Axis::fitted("distance", Quantity::Plain) },
            marks: lines.into_iter().map(|(series, _, points)| Mark::Line(series, points)).collect(),
        });
    }
    let columns = panels.len().clamp(1, 3);
    let title = "accuracy, loss and disagreement of peers".to_owned();
    (!panels.is_empty()).then(|| Plot { title, panels, columns, keys, height: 200.0 }.draw())
}

/// The value of each peer in a row of the metrics.
fn values(run: &Run, peers: &[String], metric: &str, row: usize) -> Option<Vec<f64>> {
    let value = |peer: &String| {
        let column = run.metrics.find(&format!("{metric}[{peer}]"))?;
        run.metrics.number(row, column).ok()?
    };
    peers.iter().map(value).collect()
}

fn network(run: &Run, graph: &Graph) -> Option<Drawing> {
    const PEERS_MAX: usize = 200;
    const MOMENTS_MAX: usize = 40;
    if graph.names.is_empty() || graph.names.len() > PEERS_MAX {
        return None;
    }
    let rows = run.metrics.len();
    let step = rows.div_ceil(MOMENTS_MAX).max(1);
    let mut picked: Vec<usize> = (0..rows).rev().step_by(step).collect();
    picked.reverse();
    let version = run.metrics.find("version")?;
    let (mut over, mut names) = (Vec::new(), Vec::new());
    for row in picked {
        if let Some(values) = values(run, &graph.names, "accuracy", row) {
            over.push(values);
            names.push(format!("round {}", run.metrics.text(row, version)));
        }
    }
    let title = "graph of the peers".to_owned();
    let Graph { names: peers, places, links } = graph.clone();
    Some(NodeMap { title, names: peers, places, links, values: over, moments: names }.draw())
}

/// The matrix of distances at the end.
fn disagreement(run: &Run, peers: &[String]) -> Option<Drawing> {
    let row = run.metrics.len().checked_sub(1)?;
    let distance = |a: &String, b: &String| {
        let column = |a: &String, b: &String| run.metrics.find(&format!("disagreement[{a}:{b}]"));
        let column = column(a, b).or_else(|| column(b, a))?;
        run.metrics.number(row, column).ok()?
    };
    let n = peers.len();
    if !(2..=100).contains(&n) {
        return None;
    }
    distance(&peers[0], &peers[1])?;
    let value = |i: usize, j: usize| if i == j { Some(0.0) } else { distance(&peers[i], &peers[j]) };
    let all: Vec<Vec<f64>> =
        (0..n).map(|i| (0..n).map(|j| value(i, j).unwrap_or(f64::NAN)).collect()).collect();
    let most = all.iter().flatten().copied().fold(0.0, f64::max);
    let mut canvas = Canvas::default();
    let (left, top) = (130.0, 30.0);
    let side = (480.0 / n as f64).min(46.0);
    for (i, row) in all.iter().enumerate() {
        let y = top + side * i as f64;
        if side >= 11.0 {
            canvas.text(
                "m",
                left - 8.0,
                y + side / 2.0 + 4.0,
                "end",
                &super::super::figure::canvas::shortened(&peers[i], 11.0, 116.0),
            );
        }
        if side >= 20.0 {
            canvas.text("m", left + side * (i as f64 + 0.5), top - 8.0, "middle", &(i + 1).to_string());
        }
        for (j, distance) in row.iter().enumerate() {
            let share = if most > 0.0 { distance / most } else { 0.0 };
            let place = (left + side * j as f64 + 0.5, y + 0.5, side - 1.0, side - 1.0);
            canvas.shaded("f1", 0.06 + 0.9 * share, place);
        }
    }
    let edge = left + side * n as f64 + 40.0;
    canvas.text("t", edge, top + 12.0, "start", "distance");
    for i in 0..=10 {
        canvas.shaded("f1", 0.06 + 0.09 * f64::from(i), (edge + 16.0 * f64::from(i), top + 22.0, 16.0, 14.0));
    }
    canvas.text("m", edge, top + 52.0, "start", "0");
    canvas.text("m", edge + 176.0, top + 52.0, "end", &Quantity::Plain.text(most));
    let title = "pairwise distances of the final models".to_owned();
    let height = (top + side * n as f64 + 10.0).max(110.0);
    Some(Drawing { width: plot::WIDTH, height: height.ceil(), title, body: canvas.into_body() })
}

/// The building and each robot's map of it.
fn final_maps(maps: &Maps) -> Drawing {
    const GAP: f64 = 12.0;
    let rows = maps.truth.len() / maps.columns.max(1);
    let count = 1 + maps.ways.len();
    let columns = count.min(4);
    let width = (plot::WIDTH - GAP * (columns as f64 - 1.0)) / columns as f64;
    let height = width * rows as f64 / maps.columns.max(1) as f64;
    let mut canvas = Canvas::default();
    let last = maps.learned.last().map(|(_, robots)| robots.as_slice()).unwrap_or_default();
    for i in 0..count {
        let (x, y) = ((i % columns) as f64 * (width + GAP), (i / columns) as f64 * (height + 28.0) + 18.0);
        let (title, values) = match i {
            0 => ("the building", Some(&maps.truth)),
            _ => (maps.ways[i - 1].0.as_str(), last.get(i - 1)),
        };
        canvas.text("t", x, y - 6.0, "start", title);
        if let Some(values) = values {
            canvas.image(&map::picture(values, maps.columns), (x, y, width, height), "");
        }
        let scale = width / maps.columns.max(1) as f64;
        let ways = maps.ways.iter().enumerate().filter(|(robot, _)| i == 0 || *robot == i - 1);
        for (robot, (_, way)) in ways {
            let thin = way.iter().step_by(8).map(|place| (x + scale * place[0], y + scale * place[1]));
            canvas.path(&format!("k{}", robot % 8), thin);
        }
    }
    let height = count.div_ceil(columns) as f64 * (height + 28.0) + 4.0;
    Drawing {
        width: plot::WIDTH,
        height: height.ceil(),
        title: "the building, and the maps that robots have learned".to_owned(),
        body: canvas.into_body(),
    }
}

/// The mean map over time, with the robots on it.
fn learning(maps: &Maps) -> Drawing {
    let rows = maps.truth.len() / maps.columns.max(1);
    let (left, top, width) = (0.0, 24.0, 640.0);
    let height = width * rows as f64 / maps.columns.max(1) as f64;
    let scale = width / maps.columns.max(1) as f64;
    let mut canvas = Canvas::default();
    let frames = maps.learned.len();
    for (i, (_, robots)) in maps.learned.iter().enumerate() {
        let share = 1.0 / robots.len().max(1) as f32;
        let mean: Vec<f32> =
            (0..maps.truth.len()).map(|place| robots.iter().map(|map| share * map[place]).sum()).collect();
        let shown: Vec<String> =
            (0..frames).map(|j| if i == j { "visible" } else { "hidden" }.to_owned()).collect();
        let (x, y) = (left, top);
        let first = if i + 1 == frames { "visible" } else { "hidden" };
        canvas.raw(&format!("<g visibility=\"{first}\">{}", map::animate("visibility", &shown, true)));
        canvas.image(&map::picture(&mean, maps.columns), (x, y, width, height), "");
        canvas.raw("</g>");
    }
    for (robot, (_, way)) in maps.ways.iter().enumerate() {
        let place =
            |at: &Vec<usize>| way.get(at.get(robot).copied().unwrap_or(0)).copied().unwrap_or_default();
        let along = |axis: usize, from: f64| -> Vec<String> {
            maps.at.iter().map(|at| format!("{:.1}", from + scale * place(at)[axis])).collect()
        };
        let (x, y) = (along(0, left), along(1, top));
        let (Some(last_x), Some(last_y)) = (x.last(), y.last()) else { continue };
        canvas.raw(&format!(
            "<circle class=\"f{}\" cx=\"{last_x}\" cy=\"{last_y}\" r=\"7\" stroke=\"#fff\" stroke-width=\"1.5\">{}{}</circle>",
            robot % 8,
            map::animate("cx", &x, false),
            map::animate("cy", &y, false)
        ));
    }
    let names: Vec<String> = maps.learned.iter().map(|(version, _)| format!("round {version}")).collect();
    moments(&mut canvas, &names, (left + width + 20.0, top + 14.0));
    Drawing {
        width: plot::WIDTH,
        height: (top + height + 6.0).ceil(),
        title: "the mean of the robots' maps over time".to_owned(),
        body: canvas.into_body(),
    }
}

//! What the final policy does: an episode, seen from above.

use super::super::figure::{Key, Moving, Paths, style};
use super::super::page::Section;
use super::super::sheet::Sheet;
use super::Cx;
use hcddl_domain::error::UserError;

/// Steps between two faint pictures of a body.
const EVERY: usize = 4;

pub(super) fn section(cx: &mut Cx<'_>) -> Result<Option<Section>, UserError> {
    let csv = &cx.run.episode;
    if csv.is_empty() {
        return Ok(None);
    }
    let column = |name| csv.column(name);
    let (body, name, x, y) = (column("body")?, column("name")?, column("x")?, column("y")?);
    let radius = column("radius")?;
    let (mut bodies, mut names): (Vec<Moving>, Vec<String>) = (Vec::new(), Vec::new());
    for row in 0..csv.len() {
        let number = |column| Ok(csv.number(row, column)?.unwrap_or_default());
        let (index, place) = (csv.whole(row, body)? as usize, (number(x)?, number(y)?));
        if index > bodies.len() {
            return Err(csv.mistake(row, body, "a body of the first step"));
        }
        if index == bodies.len() {
            bodies.push(Moving { series: 0, radius: number(radius)?, places: Vec::new() });
            names.push(csv.text(row, name).to_owned());
        }
        bodies[index].places.push(place);
    }
    let mut keys: Vec<Key> = Vec::new();
    for (body, name) in bodies.iter_mut().zip(names) {
        let known = keys.iter().find(|key| key.label == name).map(|key| key.series);
        // What never moves is not the point.
        let stays = body.places.iter().all(|place| *place == body.places[0]);
        let next = keys.iter().filter(|key| key.series != style::PALE).count();
        body.series = known.unwrap_or(if stays { style::PALE } else { next });
        if known.is_none() {
            keys.push(Key { series: body.series, label: name });
        }
    }
    let steps = bodies[0].places.len() - 1;
    let drawing = Paths { title: "an episode".to_owned(), bodies, keys, every: EVERY }.draw();
    let caption = format!(
        "A test episode of {steps} steps, played by the final model (with peers, the first peer's). Solid \
         shapes show final positions; faint ones show positions every {EVERY} steps."
    );
    let mut section = Section::new("An episode");
    section.figure(&cx.name("episode"), drawing, caption);
    cx.sheet(Sheet::of_csv("episode", &cx.run.episode));
    Ok(Some(section))
}

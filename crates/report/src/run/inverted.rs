//! Samples that were found in updates: what whoever read a message learned of a worker's data.

use super::super::figure::tiles::Tiles;
use super::super::page::Section;
use super::Cx;
use hcddl_learn::invert::{Inversion, Pair};

/// What was trained on above what was found.
#[must_use]
pub fn tiles<'a>(title: &str, found: &'a Inversion) -> Tiles<'a> {
    let row = |of: fn(&Pair) -> &Vec<f32>| found.pairs.iter().map(|pair| of(pair).as_slice()).collect();
    Tiles {
        title: title.to_owned(),
        shape: found.shape,
        range: found.range,
        rows: vec![("trained on", row(|pair| &pair.sample)), ("found", row(|pair| &pair.found))],
    }
}

pub(super) fn section(cx: &mut Cx<'_>) -> Option<Section> {
    let inversions = &cx.run.inversions;
    if inversions.is_empty() {
        return None;
    }
    let mut section = Section::new("Samples reconstructed from updates");
    section.text(
        "Gradient inversion optimises samples until their gradient aligns with an update that a worker \
         sent. Anyone who can read that update, including the server, can do the same.",
    );
    for (name, found) in inversions {
        let mean = found.pairs.iter().map(|pair| pair.psnr).sum::<f64>() / found.pairs.len().max(1) as f64;
        let right = found.pairs.iter().filter(|pair| pair.class == pair.found_class).count();
        let caption = format!(
            "{name} (worker, version): {} samples, {right} labels recovered, mean peak signal-to-noise \
             ratio {mean:.1} dB; the cosine distance of the gradients is {:.2e}.",
            found.pairs.len(),
            found.distance
        );
        section.figure(&cx.name(&format!("inversion-{name}")), tiles(name, found).draw(), caption);
    }
    Some(section)
}

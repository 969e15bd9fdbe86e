//! Warns of sites that seem to mean different things by one column.

use super::explain::rounded;
use super::merged::Merged;
use crate::cell::boolean;
use crate::cell::vocabulary::normalised;
use crate::error::{listed, quoted};
use crate::survey::summary::Moments;
use hcddl_domain::table::nearest;
use std::collections::{BTreeMap, BTreeSet};

/// Fewer rows say too little about a site's scale.
const ROWS_MIN: u64 = 20;
/// With more classes, similar names are usual.
const CLASSES_MAX: usize = 50;

/// The values barely overlap, or mean and spread differ by about one factor.
fn differ_in_unit(a: Moments, b: Moments) -> bool {
    let (a, b) = if a.std() > b.std() { (a, b) } else { (b, a) };
    let (gap, spreads) = ((a.mean - b.mean).abs() / a.std(), a.std() / b.std());
    let is_proportional = (0.7..1.4).contains(&(a.mean / b.mean / spreads));
    gap > 4.0
        || spreads > 50.0 && b.mean.abs() < a.std()
        || is_proportional && (spreads > 8.0 || spreads > 1.8 && gap > 1.5)
}

fn may_be_one_class(a: &str, b: &str) -> bool {
    let truth = |word: &str| boolean(word).or(word.parse().ok());
    let are_words = ![a, b].iter().any(|name| name.contains(|c: char| c.is_ascii_digit()));
    truth(a).is_some() && truth(a) == truth(b)
        || are_words && (b.starts_with(a) || a.len() > 4 && nearest(a, [b]).is_some())
}

impl Merged<'_> {
    pub fn other_units(&self) -> Option<String> {
        let mut sites: Vec<_> =
            self.parts.iter().map(|(site, column)| (site.name, *column.moments)).collect();
        sites.retain(|(_, moments)| moments.count >= ROWS_MIN && moments.std() > 0.0);
        sites.sort_by(|a, b| a.1.mean.total_cmp(&b.1.mean));
        let (usual_site, usual) = *sites.get(sites.len() / 2)?;
        sites.retain(|(_, moments)| differ_in_unit(*moments, usual));
        let shown = |moments: Moments| format!("{} ± {}", rounded(moments.mean), rounded(moments.std()));
        Some(format!(
            "the column {} may have another unit at {} ({}) than at {} ({}); if so, convert it there",
            quoted(self.name),
            listed(&sites.iter().map(|(name, _)| *name).collect::<Vec<_>>(), 5),
            shown(sites.first()?.1),
            quoted(usual_site),
            shown(usual)
        ))
    }

    pub fn other_spellings(&self, remedy: &str) -> Option<String> {
        let mut classes = BTreeMap::<String, (&str, BTreeSet<&str>)>::new();
        for (site, column) in &self.parts {
            for name in column.levels.keys() {
                classes.entry(normalised(name)).or_insert((name, BTreeSet::new())).1.insert(site.name);
            }
        }
        if classes.len() > CLASSES_MAX {
            return None;
        }
        let all: Vec<_> = classes.iter().collect();
        let pairs = all.iter().enumerate().flat_map(|(at, a)| all[at + 1..].iter().map(move |b| (*a, *b)));
        // Two camps of sites with two classes each suggest two vocabularies.
        let is_split = classes.len() == 4 && pairs.clone().filter(|(a, b)| a.1.1 == b.1.1).count() == 2;
        let mut apart = pairs.filter(|(a, b)| a.1.1.is_disjoint(&b.1.1));
        let (a, b) =
            apart.clone().find(|(a, b)| may_be_one_class(a.0, b.0)).or_else(|| apart.find(|_| is_split))?;
        let [a, b] = [a.1, b.1].map(|(name, sites)| {
            format!("{} occurs only at {}", quoted(name), listed(&Vec::from_iter(sites), 3))
        });
        Some(format!("in the column {}, {a}, and {b}; {remedy}", quoted(self.name)))
    }
}

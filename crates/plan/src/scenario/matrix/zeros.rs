//! No message between two sites takes no time. Published tables have a 0 where nothing was measured.

use super::Matrix;
use hcddl_domain::units::Duration;

impl Matrix {
    /// Treats a zero as a blank where the other latencies contradict it, and returns what the user should know.
    pub(in crate::scenario) fn question_zeros(&mut self) -> Vec<String> {
        let sites = 0..self.names.len();
        let pairs = || {
            sites
                .clone()
                .flat_map(|from| sites.clone().map(move |to| (from, to)))
                .filter(|(from, to)| from != to)
        };
        let nanoseconds =
            |(from, to): (usize, usize)| Some(self.rows[from][to].as_ref()?.parse::<Duration>().ok()?.0.0);
        let mut is_measured = vec![false; sites.len()];
        let mut zeros = Vec::new();
        for (from, to) in pairs() {
            match nanoseconds((from, to)) {
                Some(0) => zeros.push((from, to, nanoseconds((to, from)) > Some(0))),
                Some(_) => (is_measured[from], is_measured[to]) = (true, true),
                None => {}
            }
        }
        let has_values = is_measured.contains(&true);
        let (blanks, kept): (Vec<_>, Vec<_>) = zeros.into_iter().partition(|(from, to, has_opposite)| {
            *has_opposite || has_values && !(is_measured[*from] && is_measured[*to])
        });
        for &(from, to, has_opposite) in &blanks {
            self.rows[from][to] = self.rows[to][from].clone().filter(|_| has_opposite);
        }
        let note = |(zeros, fate): (Vec<(usize, usize, bool)>, &str)| {
            let (from, to, _) = zeros.first()?;
            let (from, to) = (&self.names[*from], &self.names[*to]);
            Some(format!(
                "a latency of 0 between two sites {fate}: {} in all, first from `{from}` to `{to}`",
                zeros.len()
            ))
        };
        [(blanks, "counts as not measured"), (kept, "is used, although no link is so fast")]
            .into_iter()
            .filter_map(note)
            .collect()
    }
}

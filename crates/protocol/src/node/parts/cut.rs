//! Who holds which values.

use hcddl_domain::Params;
use std::ops::Range;

/// Which values of a model each of its servers holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Cut {
    /// Of each server, ascending.
    held: Vec<Vec<Range<usize>>>,
    /// Names and shapes of the tensors, or parts of them, that each server holds.
    tensors: Vec<Vec<(String, Vec<usize>)>>,
    len: usize,
}

/// The shape of so many values of a longer tensor, which have no rows or columns of their own ([`crate::compress::fitted`]).
fn part_shape(len: usize) -> Vec<usize> {
    vec![1, 1, len]
}

/// With it MXNet spreads small tensors over servers.
const KEY_FACTOR: usize = 9973;

impl Cut {
    /// Cuts a model of these tensors, with their names and shapes. One with fewer than `whole_below` values lies whole at server
    /// `9973 i mod S`, where i is its place; of a longer one of n values server s has those from round(n s / S) to
    /// round(n (s + 1) / S): MXNet's `EncodeDefaultKey`, whose bound is `MXNET_KVSTORE_BIGARRAY_BOUND`.
    #[must_use]
    pub fn new(tensors: &[(String, Vec<usize>)], servers: usize, whole_below: usize) -> Self {
        let servers = servers.max(1);
        let mut cut = Self { held: vec![Vec::new(); servers], tensors: vec![Vec::new(); servers], len: 0 };
        for (place, (name, shape)) in tensors.iter().enumerate() {
            let len: usize = shape.iter().product();
            if len < whole_below {
                cut.give(place * KEY_FACTOR % servers, cut.len..cut.len + len, name, shape.clone());
            } else {
                let border = |server: usize| cut.len + (2 * len * server + servers) / (2 * servers);
                let parts: Vec<Range<usize>> = (0..servers).map(|s| border(s)..border(s + 1)).collect();
                for (server, part) in parts.into_iter().enumerate().filter(|(_, part)| !part.is_empty()) {
                    let shape = part_shape(part.len());
                    cut.give(server, part, name, shape);
                }
            }
            cut.len += len;
        }
        cut
    }

    /// Cuts a model in as many parts of equal length as there are servers, in the order of its values but for the last part, which is
    /// the first server's: its gradient is ready first, and no other part is folded before it has come.
    #[must_use]
    pub fn in_order(tensors: &[(String, Vec<usize>)], servers: usize) -> Self {
        let servers = servers.max(1);
        let len = tensors.iter().map(|(_, shape)| shape.iter().product::<usize>()).sum();
        let mut cut = Self { held: vec![Vec::new(); servers], tensors: vec![Vec::new(); servers], len };
        let mut start = 0;
        for (name, shape) in tensors {
            let end = start + shape.iter().product::<usize>();
            for (part, range) in Self::parts(len, servers).into_iter().enumerate() {
                let own = range.start.max(start)..range.end.min(end);
                if !own.is_empty() {
                    let shape = if own.len() == end - start { shape.clone() } else { part_shape(own.len()) };
                    cut.give((part + 1) % servers, own, name, shape);
                }
            }
            start = end;
        }
        cut
    }

    /// The parts of [`Cut::in_order`], in order of the servers but for the last one, which is the first server's.
    #[must_use]
    pub fn parts(len: usize, servers: usize) -> Vec<Range<usize>> {
        (0..servers).map(|part| len * part / servers..len * (part + 1) / servers).collect()
    }

    fn give(&mut self, server: usize, range: Range<usize>, name: &str, shape: Vec<usize>) {
        self.tensors[server].push((name.to_owned(), shape));
        match self.held[server].last_mut() {
            Some(last) if last.end == range.start => last.end = range.end,
            _ => self.held[server].push(range),
        }
    }

    /// Values that a server holds.
    #[must_use]
    pub fn len_of(&self, server: usize) -> usize {
        self.held[server].iter().map(Range::len).sum()
    }

    /// The tensors, or parts of them, that a server holds, with their names and shapes.
    #[must_use]
    pub fn tensors_of(&self, server: usize) -> &[(String, Vec<usize>)] {
        &self.tensors[server]
    }

    /// Where in a server's part these values of the whole lie.
    #[must_use]
    pub fn within(&self, server: usize, ranges: &[Range<usize>]) -> Vec<Range<usize>> {
        let (mut found, mut before) = (Vec::new(), 0);
        for held in &self.held[server] {
            for range in ranges {
                let (start, end) = (range.start.max(held.start), range.end.min(held.end));
                if start < end {
                    found.push(before + start - held.start..before + end - held.start);
                }
            }
            before += held.len();
        }
        found
    }

    /// A server's part of a vector as long as the model; of another one nothing.
    #[must_use]
    pub fn part(&self, server: usize, whole: &Params) -> Params {
        if whole.len() != self.len {
            return Params::absent(0);
        }
        match (whole.values(), &self.held[server][..]) {
            (None, _) => Params::absent(self.len_of(server)),
            (Some(_), [all]) if all.len() == self.len => whole.clone(),
            (Some(values), held) => {
                Params::new(held.iter().flat_map(|range| &values[range.clone()]).copied().collect())
            }
        }
    }

    /// The vector that these are the parts of, one of each server; nothing if one of them has another length.
    #[must_use]
    pub fn whole(&self, parts: &[&Params]) -> Params {
        let fits = |(server, part): (usize, &&Params)| part.len() == self.len_of(server);
        if parts.len() != self.held.len() || !parts.iter().enumerate().all(fits) {
            return Params::absent(0);
        }
        let Some(values) = parts.iter().map(|part| part.values()).collect::<Option<Vec<&[f32]>>>() else {
            return Params::absent(self.len);
        };
        let mut whole = vec![0.0; self.len];
        for (held, mut part) in self.held.iter().zip(values) {
            for range in held {
                let (here, rest) = part.split_at(range.len());
                whole[range.clone()].copy_from_slice(here);
                part = rest;
            }
        }
        Params::new(whole)
    }
}

//! Ways through a building: A* over free space from stop to stop (Hart, Nilsson, Raphael: A Formal Basis for the Heuristic
//! Determination of Minimum Cost Paths, 1968), smoothed by a spline that keeps off the walls.

use super::scan::{Lidar, Place, WALL};
use super::spline::{POINTS_MIN, interpolate};
use hcddl_domain::Stream;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// Cells along the longer side of a plan.
const CELLS: usize = 240;
/// Costs of a step to the side and across.
const STEPS: [u32; 2] = [5, 7];
/// Cells between two points that the spline goes through at first; fewer where it would hit a wall.
const APART: usize = 8;
/// Points of the spline for each of these cells.
const FINE: usize = 4;

/// A plan in cells: where a robot may drive.
pub(super) struct Ground {
    columns: usize,
    rows: usize,
    /// Pixels of a cell's side.
    side: usize,
    /// Of a cell: how far it is from the nearest wall, in cells; 0 in a wall.
    away: Vec<u32>,
    /// Least distance that a robot keeps.
    clearance: u32,
}

impl Ground {
    /// From the densities of a plan's pixels, row by row; `clearance` in pixels.
    pub(super) fn new(plan: &[f64], width: usize, clearance: f64) -> Self {
        let height = plan.len() / width;
        let side = width.max(height).div_ceil(CELLS);
        let (columns, rows) = (width.div_ceil(side), height.div_ceil(side));
        let mut away = vec![u32::MAX; columns * rows];
        for (i, density) in plan.iter().enumerate() {
            if *density >= WALL {
                away[i / width / side * columns + i % width / side] = 0;
            }
        }
        let mut ground = Self { columns, rows, side, away, clearance: 0 };
        ground.clearance = 1 + (clearance / side as f64).ceil() as u32;
        ground.spread();
        ground
    }

    /// Gives each free cell its distance from the walls, breadth first.
    fn spread(&mut self) {
        let mut edge: Vec<usize> = (0..self.away.len()).filter(|cell| self.away[*cell] == 0).collect();
        let mut distance = 0;
        while !edge.is_empty() {
            distance += 1;
            let mut next = Vec::new();
            for cell in edge {
                for (other, _) in self.beside(cell) {
                    if self.away[other] == u32::MAX {
                        self.away[other] = distance;
                        next.push(other);
                    }
                }
            }
            edge = next;
        }
    }

    /// Cells around one, and whether the step there is across.
    fn beside(&self, cell: usize) -> impl Iterator<Item = (usize, bool)> + use<> {
        let (columns, rows) = (self.columns as i64, self.rows as i64);
        let (x, y) = (cell as i64 % columns, cell as i64 / columns);
        let around = (-1..=1).flat_map(|dy| (-1..=1).map(move |dx| (dx, dy))).filter(|step| *step != (0, 0));
        around.filter_map(move |(dx, dy): (i64, i64)| {
            let inside = (0..columns).contains(&(x + dx)) && (0..rows).contains(&(y + dy));
            inside.then(|| (((y + dy) * columns + x + dx) as usize, dx != 0 && dy != 0))
        })
    }

    fn is_free(&self, cell: usize) -> bool {
        self.away[cell] >= self.clearance
    }

    /// Free cells around one, and whether the step there is across: no corner is cut.
    fn steps(&self, cell: usize) -> impl Iterator<Item = (usize, bool)> + use<'_> {
        let (x, y) = (cell % self.columns, cell / self.columns);
        self.beside(cell).filter(move |(next, _)| {
            let (to, up) = (next % self.columns, next / self.columns);
            [*next, y * self.columns + to, up * self.columns + x].iter().all(|cell| self.is_free(*cell))
        })
    }

    /// The largest part of the building that can be driven through without a break, ascending.
    pub(super) fn halls(&self) -> Vec<usize> {
        let mut seen = vec![false; self.away.len()];
        let mut largest = Vec::new();
        for start in 0..self.away.len() {
            if seen[start] || !self.is_free(start) {
                continue;
            }
            seen[start] = true;
            let mut part = vec![start];
            let mut at = 0;
            while at < part.len() {
                for (other, _) in self.steps(part[at]) {
                    if !std::mem::replace(&mut seen[other], true) {
                        part.push(other);
                    }
                }
                at += 1;
            }
            if part.len() > largest.len() {
                largest = part;
            }
        }
        largest.sort_unstable();
        largest
    }

    /// Random stops in the halls, far from each other: the furthest of a few draws from the one before.
    pub(super) fn stops(&self, halls: &[usize], count: usize, stream: &mut Stream) -> Vec<usize> {
        let mut stops: Vec<usize> = Vec::new();
        for _ in 0..count {
            let draws: Vec<usize> =
                (0..4).map(|_| halls[stream.below(halls.len() as u64) as usize]).collect();
            let from = |cell: &usize| stops.last().map_or(0, |last| self.least(*last, *cell));
            stops.extend(draws.iter().copied().max_by_key(from));
        }
        stops
    }

    /// The free cell of the halls that is nearest to a place; none within a tenth of the plan.
    pub(super) fn nearest(&self, halls: &[usize], pixel: [f64; 2]) -> Option<usize> {
        let cell = |axis: usize, count: usize| ((pixel[axis] / self.side as f64) as usize).min(count - 1);
        let wanted = cell(1, self.rows) * self.columns + cell(0, self.columns);
        let found = halls.iter().copied().min_by_key(|cell| self.least(*cell, wanted))?;
        (self.least(found, wanted) <= STEPS[0] * (CELLS as u32 / 10)).then_some(found)
    }

    /// What a way costs at least.
    fn least(&self, a: usize, b: usize) -> u32 {
        let apart = |a: usize, b: usize| a.abs_diff(b) as u32;
        let (dx, dy) = (apart(a % self.columns, b % self.columns), apart(a / self.columns, b / self.columns));
        STEPS[0] * dx.abs_diff(dy) + STEPS[1] * dx.min(dy)
    }

    /// The cheapest way between two free cells, both included; none if there is none.
    fn way(&self, from: usize, to: usize) -> Option<Vec<usize>> {
        let mut cost = vec![u32::MAX; self.away.len()];
        let mut before = vec![usize::MAX; self.away.len()];
        cost[from] = 0;
        let mut open = BinaryHeap::from([Reverse((self.least(from, to), from))]);
        while let Some(Reverse((estimate, cell))) = open.pop() {
            if cell == to {
                let mut way: Vec<usize> =
                    std::iter::successors(Some(to), |cell| (*cell != from).then(|| before[*cell])).collect();
                way.reverse();
                return Some(way);
            }
            if estimate > cost[cell] + self.least(cell, to) {
                continue;
            }
            for (next, across) in self.steps(cell) {
                // Close to walls a cell costs more, so that ways go through the middle of doors.
                let near = 4 / (self.away[next] - self.clearance + 1).min(4);
                let spent = cost[cell] + STEPS[usize::from(across)] + near;
                if spent < cost[next] {
                    cost[next] = spent;
                    before[next] = cell;
                    open.push(Reverse((spent + self.least(next, to), next)));
                }
            }
        }
        None
    }

    /// The place of a cell's centre, as scans have it.
    fn place(&self, cell: usize, lidar: &Lidar) -> Place {
        let middle = |i: usize, len: usize| (i * self.side + self.side / 2).min(len - 1);
        lidar.pixel(
            middle(cell % self.columns, lidar.plan.width),
            middle(cell / self.columns, lidar.plan.height),
        )
    }

    /// The way of a robot past its stops: `count` places at equal distances, none in a wall. None where a stop cannot be
    /// reached.
    pub(super) fn route(&self, stops: &[usize], count: usize, lidar: &Lidar) -> Option<Vec<Place>> {
        let mut cells: Vec<usize> = stops.first().copied().into_iter().collect();
        for pair in stops.windows(2) {
            cells.extend(self.way(pair[0], pair[1])?.into_iter().skip(1));
        }
        let places: Vec<Place> = cells.iter().map(|cell| self.place(*cell, lidar)).collect();
        let mut apart = APART;
        let curve = loop {
            let mut points: Vec<Place> = places.iter().copied().step_by(apart).collect();
            if !(places.len() - 1).is_multiple_of(apart) {
                points.extend(places.last());
            }
            let curve = smooth(&points, FINE * apart);
            if curve.iter().all(|place| lidar.density(*place) < WALL) {
                break curve;
            }
            if apart == 1 {
                break places;
            }
            apart /= 2;
        };
        Some(evenly(&curve, count))
    }
}

/// A cubic spline through points, with so many places for each step.
fn smooth(points: &[Place], each: usize) -> Vec<Place> {
    if points.len() < POINTS_MIN {
        return points.to_vec();
    }
    let along = |axis: usize| {
        let values: Vec<f64> = points.iter().map(|point| point[axis]).collect();
        interpolate(&values, each * (points.len() - 1) + 1)
    };
    along(0).into_iter().zip(along(1)).map(|(x, y)| [x, y]).collect()
}

/// So many places at equal distances along a line.
fn evenly(line: &[Place], count: usize) -> Vec<Place> {
    let length = |a: Place, b: Place| ((a[0] - b[0]) * (a[0] - b[0]) + (a[1] - b[1]) * (a[1] - b[1])).sqrt();
    let mut so_far = vec![0.0];
    for pair in line.windows(2) {
        so_far.push(so_far[so_far.len() - 1] + length(pair[0], pair[1]));
    }
    let whole = so_far[so_far.len() - 1];
    let mut at = 0;
    let places = (0..count).map(|i| {
        let wanted = whole * i as f64 / (count - 1).max(1) as f64;
        while at + 2 < so_far.len() && so_far[at + 1] < wanted {
            at += 1;
        }
        let (from, to) = (line[at], line[(at + 1).min(line.len() - 1)]);
        let step = so_far.get(at + 1).map_or(0.0, |next| next - so_far[at]);
        let t = if step > 0.0 { ((wanted - so_far[at]) / step).clamp(0.0, 1.0) } else { 0.0 };
        [from[0] + t * (to[0] - from[0]), from[1] + t * (to[1] - from[1])]
    });
    places.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `#` is a wall; each character is a pixel.
    fn ground(rows: &[&str]) -> Ground {
        let plan: Vec<f64> = rows.concat().chars().map(|c| if c == '#' { 1.0 } else { 0.0 }).collect();
        let mut ground = Ground::new(&plan, rows[0].len(), 0.0);
        ground.clearance = 1;
        ground
    }

    #[test]
    fn the_way_leads_through_the_door() {
        let ground = ground(&["#######", "#..#..#", "#.....#", "#..#..#", "#..#..#", "#######"]);
        // From the lower left to the lower right room: up, through the gap at (3, 2), down again.
        let way = ground.way(4 * 7 + 1, 4 * 7 + 5).unwrap();
        assert!(way.contains(&(2 * 7 + 3)) && way.iter().all(|cell| ground.is_free(*cell)), "{way:?}");
        assert_eq!((way[0], way[way.len() - 1], way.len()), (29, 33, 7));
        assert_eq!(ground.halls().len(), 17);
    }

    #[test]
    fn a_closed_room_cannot_be_reached() {
        let ground = ground(&["######", "#.#..#", "#.#..#", "######"]);
        assert_eq!(ground.way(7, 9), None);
        assert_eq!(ground.halls(), [9, 10, 15, 16]);
    }

    #[test]
    fn places_are_at_equal_distances() {
        let line = [[0.0, 0.0], [1.0, 0.0], [1.0, 3.0]];
        assert_eq!(evenly(&line, 5), [[0.0, 0.0], [1.0, 0.0], [1.0, 1.0], [1.0, 2.0], [1.0, 3.0]]);
        assert_eq!(evenly(&[[2.0, 2.0]], 2), [[2.0, 2.0]; 2]);
    }
}

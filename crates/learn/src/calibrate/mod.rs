//! Efficiencies of our kernels on this machine, measured: the table that devices' times are predicted from.
//!
//! Each kind of kernel is called over a grid of sizes with its data at hand, for a fraction of a millisecond in each of several passes; all
//! of them take about a minute on a PC, and up to twice as long where others keep disturbing it. Whole steps of some networks tell what the sum of kernels leaves out (`context`, `in_steps`).

mod calls;
pub mod check;
mod context;
mod direct;
mod grids;
mod in_steps;
mod timer;
mod values;

use hcddl_cluster::device::Efficiency;
pub use hcddl_cluster::device::efficiency::Grid;
use hcddl_domain::operation::{Kind, Operations};
use hcddl_kernels::Isa;
use hcddl_kernels::gemm::panel_width;
use std::collections::BTreeMap;
use std::hint::black_box;
use std::time::{Duration, Instant};
use timer::Timer;

/// What was found.
#[derive(Clone, Debug)]
pub struct Found {
    /// Floating-point operations per second of the fastest matrix products, on one thread.
    pub flops_per_second: f64,
    /// Bytes per second that one thread copies within a set too large for any cache.
    pub memory_bytes_per_second: f64,
    /// Efficiencies relative to these.
    pub efficiency: Efficiency,
    /// Time in which nothing was measured because others slowed the core down.
    pub waited: Duration,
}

impl Found {
    /// Seconds that a step takes on one thread.
    #[must_use]
    pub fn seconds(&self, all: &Operations) -> f64 {
        let Self { flops_per_second: flops, memory_bytes_per_second: memory, efficiency, .. } = self;
        efficiency.seconds(&all.step, all.working_set, 1.0, *flops, *memory).on(1.0)
    }
}

/// How many times as many operations this machine does per second with so many threads as with one: matrix products, all
/// at once.
#[must_use]
pub fn speedup(threads: usize) -> f64 {
    let products = || {
        let mut call = calls::of(Isa::best(), Kind::Product, [64, 64, 64]);
        let (begin, mut count) = (Instant::now(), 0.0);
        while begin.elapsed() < Duration::from_millis(300) {
            call();
            count += 1.0;
        }
        count / begin.elapsed().as_secs_f64()
    };
    let alone = products();
    let together: f64 = std::thread::scope(|scope| {
        let all: Vec<_> = (0..threads).map(|_| scope.spawn(products)).collect();
        all.into_iter().map(|thread| thread.join().unwrap_or(0.0)).sum()
    });
    (together / alone).clamp(1.0, threads as f64)
}

/// The usual passes over everything, of which the fastest counts. A neighbour disturbs for seconds, so passes tell more than as many samples in a row.
pub const PASSES: u16 = 4;
/// Time of a point in a pass, unless a call takes longer.
const POINT: Duration = Duration::from_micros(300);
/// Seconds of a call that is measured in every other pass only.
const LONG: f64 = 1e-3;
/// Operations from which on a point is not measured but takes the efficiency of its smaller neighbour.
const LARGEST: f64 = 3e8;
/// The same in bytes that a call works on. A backward pass takes twice as many, and a Raspberry Pi may have no more than 512 MB.
const LARGEST_SET: f64 = (128 << 20) as f64;

/// Measures every kind of kernel, memory, and what whole steps add. The steps `checked` are measured in the same passes, so that they
/// meet the machine as the table does; it learns nothing from them. There is one pass at least.
pub fn measure(passes: u16, checked: &mut check::Steps<'_>) -> Found {
    let _small_pages = small_pages();
    let mut rates: BTreeMap<Kind, Grid> = Kind::ALL.map(|kind| (kind, unmeasured(kind))).into();
    let mut reach: Vec<(f64, f64)> = (15..=28).map(|power| (f64::from(1 << power), 0.0)).collect();
    let networks = context::cases();
    let mut steps = context::steps(&networks);
    let timer = &mut Timer::new();
    for pass in 0..passes.max(1) {
        for (kind, grid) in &mut rates {
            improve(timer, *kind, grid, pass % 2 == 0);
        }
        reach.iter_mut().for_each(|(bytes, rate)| *rate = rate.max(copied(timer, *bytes as usize)));
        steps.improve(timer);
        checked.improve(timer);
    }
    let flops_per_second = peak(&rates[&Kind::Product].efficiency);
    let memory_bytes_per_second = reach.last().map_or(1.0, |last| last.1);
    let kinds = rates.into_iter().map(|(kind, grid)| {
        let efficiency = grid.efficiency.iter().map(|rate| rounded(rate / flops_per_second)).collect();
        (kind, Grid { efficiency, ..grid })
    });
    let reach = reach.iter().map(|(bytes, rate)| (*bytes, rounded(rate / memory_bytes_per_second)));
    let reach: Vec<(f64, f64)> = reach.collect();
    // The largest set that is at least twice as fast as memory.
    let cache = reach.iter().rev().find(|(_, rate)| *rate >= 2.0).map_or(reach[0].0, |(bytes, _)| *bytes);
    let panel = panel_width(Isa::best()) as u32;
    let efficiency = Efficiency { kinds: kinds.collect(), reach, cache, context: [1.0; 2], panel };
    let steps: Vec<_> =
        steps.all.iter().map(|(case, batch, took)| (case.operations(*batch), *took)).collect();
    let waited = timer.waited();
    in_steps::fitted(&Found { flops_per_second, memory_bytes_per_second, efficiency, waited }, &steps)
}

/// Takes the memory that the program's allocator has in small pages, and touches none of it. On those a set that nearly fills a cache is up to a
/// quarter slower, as chance has placed them; without them all that is measured lies in the same kind of pages.
fn small_pages() -> Vec<Vec<u8>> {
    (0..100).map(|_| black_box(Vec::with_capacity(400 << 10))).collect()
}

/// Three digits.
fn rounded(value: f64) -> f64 {
    format!("{value:.2e}").parse().expect("a number that was just written")
}

/// The fastest of these rates but for a hundredth: among so many, one is too high by chance.
fn peak(rates: &[f64]) -> f64 {
    let mut rates = rates.to_vec();
    rates.sort_by(f64::total_cmp);
    rates[(rates.len() - 1) * 99 / 100]
}

/// The grid of a kind, with rates of 0.
fn unmeasured(kind: Kind) -> Grid {
    let axes: Vec<Vec<u32>> = grids::axes(kind).iter().map(|axis| axis.to_vec()).collect();
    Grid { efficiency: vec![0.0; axes.iter().map(Vec::len).product()].into(), axes }
}

/// A pass over the rates of a kind, in operations per second: keeps the higher ones.
fn improve(timer: &mut Timer, kind: Kind, Grid { axes, efficiency: rates }: &mut Grid, with_long: bool) {
    let rates = rates.to_mut();
    for point in 0..rates.len() {
        let (size, mut rest, mut stride, mut before) = (grids::size(kind, axes, point), point, 1, None);
        for axis in axes.iter().rev() {
            let at = rest % axis.len();
            // The neighbour with one side smaller that is the largest share of the size.
            if at > 0 && before.is_none_or(|(_, other)| axis[at] > other) {
                before = Some((point - stride, axis[at]));
            }
            (rest, stride) = (rest / axis.len(), stride * axis.len());
        }
        let flops = kind.flops(size);
        rates[point] = match before {
            Some((neighbour, _)) if flops > LARGEST || kind.measured_set(size) > LARGEST_SET => {
                rates[neighbour]
            }
            _ if !with_long && flops / rates[point] > LONG => rates[point],
            _ => {
                let call = calls::of(Isa::best(), kind, size.map(|side| side as usize));
                rates[point].max(flops / timer.seconds(call, POINT))
            }
        };
    }
}

/// Bytes per second that are copied from one half of a set of so many bytes to the other again and again.
fn copied(timer: &mut Timer, bytes: usize) -> f64 {
    let (x, mut y) = (vec![1f32; bytes / 8], vec![1f32; bytes / 8]);
    let call = || black_box(&mut y[..]).copy_from_slice(black_box(&x));
    bytes as f64 / 2.0 / timer.seconds(call, Duration::from_millis(15))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slower_pass_changes_no_rate() {
        let mut grid = unmeasured(Kind::LstmGates);
        grid.efficiency.to_mut()[1] = 1e15;
        improve(&mut Timer::new(), Kind::LstmGates, &mut grid, true);
        assert!(grid.efficiency[1] == 1e15 && grid.efficiency.iter().all(|rate| *rate > 0.0), "{grid:?}");
    }

    #[test]
    fn every_kind_can_be_called_along_each_axis_of_its_grid() {
        for kind in Kind::ALL {
            let axes = grids::axes(kind);
            let mut least = grids::rest(kind).map(|side| side as usize);
            least.iter_mut().zip(&axes).for_each(|(side, axis)| *side = axis[0] as usize);
            for (side, axis) in axes.iter().enumerate() {
                for point in axis.iter().filter(|point| **point <= 4096) {
                    let mut size = least;
                    size[side] = *point as usize;
                    calls::of(Isa::best(), kind, size)();
                }
            }
        }
    }

    #[test]
    fn one_disturbed_measurement_does_not_decide_the_peak() {
        let rates: Vec<f64> = [180.0].into_iter().chain((0..500).map(|i| f64::from(i.min(120)))).collect();
        assert_eq!(peak(&rates), 120.0);
    }
}

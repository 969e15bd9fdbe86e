//! The studies that one file stands for. With a tuned axis, a first one tries every level on seeds of its own, and the second
//! runs each setting with the level that was chosen for it.

use super::{Axis, Level, Study, StudyWritten, Trial};
use crate::study::added::{self, COMPARE, HARDWARE, TUNED};
use crate::study::axis::axes;
use crate::study::file::{SeedList, SeedsFile};
use crate::study::options::{self, Options};
use crate::study::outline::Outline;
use hcddl_domain::error::UserError;

/// The first study's directory, within the second's.
pub const TUNING_DIR: &str = "tuning";
const FIRST_TUNING_SEED: u64 = 1001;

#[derive(Clone, Debug, Default)]
pub enum Stage {
    /// There is no tuned axis.
    #[default]
    Only,
    /// The tuned axes come last, so the candidates of a setting follow each other.
    Tuning {
        /// The number of seeds with which it was begun. More seeds for the final runs must not change its choices.
        seeds: Option<usize>,
    },
    /// The number of each setting's candidate.
    Tuned(Vec<usize>),
}

/// What decides a study's runs besides its file.
#[derive(Clone, Debug, Default)]
pub struct Variant {
    pub stage: Stage,
    /// Where the runs are deployed, unless they are simulated.
    pub hosts: Option<Vec<String>>,
}

/// What a stage crosses.
pub(super) struct Grid {
    pub axes: Vec<Axis>,
    pub tuned: Vec<Axis>,
    pub own_options: Option<Options>,
    pub seeds: SeedsFile,
    pub trial: Option<Trial>,
    pub outline: Outline,
}

/// Whether a study needs both stages.
pub fn is_tuned(written: &StudyWritten) -> Result<bool, UserError> {
    let axes = axes(&written.source, &written.file, &written.sets)?;
    Ok(!added::named_axes(written, TUNED, &axes)?.is_empty()
        || Options::of(&written.source, &written.file, &axes)?.is_some())
}

/// A candidate's level of each tuned axis.
#[must_use]
pub fn candidate(tuned: &[Axis], mut number: usize) -> Vec<usize> {
    let mut levels = vec![0; tuned.len()];
    for (level, axis) in levels.iter_mut().zip(tuned).rev() {
        *level = number % axis.levels.len();
        number /= axis.levels.len();
    }
    levels
}

impl Grid {
    pub fn new(written: &StudyWritten, variant: &Variant) -> Result<Self, UserError> {
        let mut axes = axes(&written.source, &written.file, &written.sets)?;
        let own_options = Options::of(&written.source, &written.file, &axes)?;
        let mut tuned: Vec<Axis> =
            added::named_axes(written, TUNED, &axes)?.into_iter().map(|axis| axes[axis].clone()).collect();
        axes.retain(|axis| !tuned.contains(axis));
        if let Some(axis) =
            tuned.iter().find(|axis| own_options.as_ref().is_some_and(|own| own.owner == axis.name))
        {
            let message = format!(
                "the levels of `{}` tune options of their own, so the axis cannot be tuned too",
                axis.name
            );
            return Err(written.source.error(TUNED, message, "", "leave it out of this list"));
        }
        tuned.extend(own_options.as_ref().map(Options::axis));
        let tuning_seeds = added::tuning_seeds(written, !tuned.is_empty())?;
        let mut outline = Outline::of(&axes, &added::named_axes(written, COMPARE, &axes)?);
        outline.is_deployed = variant.hosts.is_some();
        outline.has_repeats = added::typed::<serde_json::Value>(written, added::REPEATS)?.is_some();
        outline.rank_by = added::typed(written, added::RANK_BY)?;
        outline.baseline = added::baseline(written, &axes, &outline.compared)?;
        outline.notes.extend(own_options.as_ref().and_then(|own| own.warning(&axes)));
        let mut grid = Self {
            axes,
            tuned,
            own_options,
            seeds: written.file.seeds.clone(),
            trial: Trial::of(written)?,
            outline,
        };
        match &variant.stage {
            Stage::Only if grid.tuned.is_empty() => {}
            Stage::Only => {
                return Err(written.source.error(
                    TUNED,
                    "a tuned axis needs two stages",
                    "",
                    "run the study with `app::study`",
                ));
            }
            Stage::Tuning { seeds } => grid.try_all(tuning_seeds.or(*seeds)),
            Stage::Tuned(chosen) => {
                let axes = &grid.axes[..grid.axes.iter().take_while(|axis| axis.name != HARDWARE).count()];
                for (index, axis) in grid.tuned.iter().enumerate() {
                    let label = |(setting, number): (usize, &usize)| {
                        let level = candidate(&grid.tuned, *number)[index];
                        let own = grid.own_options.as_ref().filter(|_| axis.name == options::AXIS);
                        own.map_or(&axis.levels[level], |own| {
                            own.candidate(own.level_in(axes, setting), level)
                        })
                        .label
                        .clone()
                    };
                    grid.outline
                        .tuned
                        .insert(axis.name.clone(), chosen.iter().enumerate().map(label).collect());
                }
            }
        }
        Ok(grid)
    }

    fn try_all(&mut self, seeds: Option<usize>) {
        let hardware = self.axes.pop_if(|axis| axis.name == HARDWARE);
        let used = [&self.seeds.data.0, &self.seeds.init.0, &self.seeds.interleaving.0];
        let counts =
            used.iter().map(|seeds| seeds.len()).chain(hardware.iter().map(|axis| axis.levels.len()));
        let count = seeds.unwrap_or(counts.max().unwrap_or(0).clamp(3, 10));
        let fresh = (FIRST_TUNING_SEED..).filter(|seed| used.iter().all(|seeds| !seeds.contains(seed)));
        // A trial takes its data seed for all three.
        self.seeds = SeedsFile {
            data: SeedList(fresh.take(count).collect()),
            init: SeedList(vec![1]),
            interleaving: SeedList(vec![1]),
        };
        self.trial = Some(Trial::default());
        let compared: Vec<usize> = (self.axes.len()..).take(self.tuned.len()).collect();
        self.axes.extend(self.tuned.iter().cloned());
        // One hardware seed names the cluster in question. Several are a sample, which the trials draw anew.
        self.axes.extend(hardware.filter(|axis| axis.levels.len() == 1));
        self.outline = Outline { rank_by: self.outline.rank_by, ..Outline::of(&self.axes, &compared) };
    }
}

impl Study<'_> {
    #[doc(hidden)]
    #[must_use]
    pub fn tuned_axes(&self) -> &[Axis] {
        &self.tuned
    }

    #[doc(hidden)]
    #[must_use]
    pub fn own_options(&self) -> Option<&Options> {
        self.own_options.as_ref()
    }

    /// Replaces the level that stands for a set of options.
    pub(super) fn put_own_options<'s>(&'s self, combination: u64, levels: &mut [&'s Level]) {
        let Some(own) = &self.own_options else { return };
        let mut pairs = self.axes.iter().chain(&self.tuned).zip(levels);
        if let Some((axis, level)) = pairs.find(|(axis, _)| axis.name == options::AXIS) {
            let number = axis.levels.iter().position(|other| other == *level).unwrap_or(0);
            *level = own.candidate(own.level_in(&self.axes, combination as usize), number);
        }
    }

    fn hardware_seeds(&self) -> u64 {
        self.axes.last().filter(|axis| axis.name == HARDWARE).map_or(1, |axis| axis.levels.len() as u64)
    }

    /// The runs of one setting follow each other, and differ only in their seeds.
    #[doc(hidden)]
    #[must_use]
    pub fn runs_of_setting(&self) -> u64 {
        self.runs_of_combination() * self.hardware_seeds()
    }

    pub(super) fn chosen_levels(&self, run: u64) -> Vec<&Level> {
        let Stage::Tuned(chosen) = &self.variant.stage else { return Vec::new() };
        let number = chosen.get((run / self.runs_of_setting()) as usize).copied().unwrap_or(0);
        candidate(&self.tuned, number)
            .into_iter()
            .zip(&self.tuned)
            .map(|(level, axis)| &axis.levels[level])
            .collect()
    }
}

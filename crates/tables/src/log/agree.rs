//! The step, the window and the features that all sites of a log use.

use super::Adaptation;
use super::options::{STEPS_MAX, micros};
use super::survey::LogSummary;
use super::windowing::{Layout, LogTask, Windowing};
use super::{DAY, duration};
use crate::agree::Agreement;
use crate::agree::explain::Decision;
use crate::agree::merged::Site;
use crate::cell::vocabulary::Lookup;
use crate::error::{Result, TableError, listed, quoted};
use crate::options::{Scalar, TableOptions, texts};
use crate::schema::{Feature, Kind};
use hcddl_domain::OptionError;

const ANOMALY_WINDOW: usize = 10;

/// A day if that is few steps. A longer window would keep a live log waiting for its first forecast.
pub(super) fn default_window(horizon: Option<usize>, step: i64) -> usize {
    let day = Some((DAY / step) as usize).filter(|steps| *steps <= 96).unwrap_or(0);
    horizon.map_or(ANOMALY_WINDOW, |horizon| horizon.max(day).max(24) + 1)
}

/// The cycles that the training rows show several times, and that the step resolves.
fn periods(task: &LogTask, days: i64, step: i64) -> Vec<i64> {
    let cycles: &[(i64, i64, i64)] = match task {
        LogTask::Forecast { .. } => &[(DAY, 4, 2), (7 * DAY, 3, 27), (DAY * 3_652_425 / 10_000, 1, 1000)],
        LogTask::Anomalies { .. } => &[(DAY, 2, 4)],
        LogTask::Classes => &[],
    };
    let seen = cycles.iter().filter(|(.., days_min)| days >= *days_min);
    seen.flat_map(|(period, harmonics, _)| (1..=*harmonics).map(move |waves| period / waves))
        .filter(|period| *period > 2 * step)
        .collect()
}

/// The steps of an agreement that only a log has.
pub(crate) trait AgreeOnLog {
    /// Adds a channel, and returns the decision in words.
    fn add_channel(&mut self, feature: Feature, options: &TableOptions) -> String;

    fn task(&self, options: &TableOptions, step: i64) -> Result<LogTask>;

    fn add_kinds(&mut self, logs: &[&LogSummary]);

    fn add_windows(&mut self, sites: &[Site<'_>], options: &TableOptions) -> Result<()>;
}

impl AgreeOnLog for Agreement {
    fn add_channel(&mut self, feature: Feature, options: &TableOptions) -> String {
        let inherited = options.needs.inherited.as_ref().filter(|schema| schema.windowing.is_some());
        if feature.kind == Kind::Date {
            return "left out: a log has one time".to_owned();
        }
        if inherited.is_some_and(|schema| schema.features.iter().all(|known| known.name != feature.name)) {
            self.warnings.push(format!(
                "the column {} is left out, because the model that training starts from does not read it",
                quoted(&feature.name)
            ));
            return "left out: the initial model does not read it".to_owned();
        }
        // The windows are scaled again. Round figures here keep the order of the rows and their duplicates out of the bits.
        let std = f64::from_bits((feature.std * std::f64::consts::SQRT_2).to_bits() >> 52 << 52)
            .max(f64::MIN_POSITIVE);
        let states = if feature.categories.is_empty() {
            String::new()
        } else {
            format!(", one-hot: {}", listed(&feature.categories, 6))
        };
        let text = format!("{}{states}; a missing cell keeps the reading before it", feature.kind.name());
        self.schema.features.push(Feature {
            mean: (feature.mean / std).round() * std + 0.0,
            std,
            fill: None,
            indicator: false,
            ..feature
        });
        text
    }

    fn add_kinds(&mut self, logs: &[&LogSummary]) {
        let (features, reading) = (&self.schema.features, &mut self.schema.reading);
        let mut decide =
            |key: &str, of: fn(&LogSummary) -> &Vec<String>, known: &mut Vec<String>, meaning: &str| {
                // A site with few changes cannot tell.
                let is_one = |name: &&String| {
                    known.contains(name)
                        || 2 * logs.iter().filter(|log| of(log).contains(name)).count() >= logs.len()
                };
                *known = features.iter().map(|feature| &feature.name).filter(is_one).cloned().collect();
                let text = format!("{}: {meaning}; `{key}` changes that", listed(known, 10));
                self.decisions
                    .extend((!known.is_empty()).then(|| Decision { subject: key.to_owned(), text }));
            };
        decide(
            "counters",
            |log| &log.counters,
            &mut reading.counters,
            "running totals, whose increase is read, and whose 0 is a missing reading",
        );
        decide(
            "held",
            |log| &log.held,
            &mut reading.held,
            "logged when they change, so each value holds until the next",
        );
    }

    fn task(&self, options: &TableOptions, step: i64) -> Result<LogTask> {
        if options.log.anomalies {
            return Ok(LogTask::Anomalies {
                false_alarm_rate: options.log.false_alarm_rate.unwrap_or(0.01),
                label: options.roles.label.as_ref().map(Scalar::text),
            });
        }
        let Some(horizon) = options.log.horizon else { return Ok(LogTask::Classes) };
        let (features, channels) = (&self.schema.features, self.schema.channel_features());
        let target = |name: String| {
            let at = Lookup::new(features.iter().map(|feature| &feature.name))
                .find(&name)
                .filter(|at| features[*at].kind == Kind::Numeric);
            let at = at.ok_or_else(|| {
                TableError::new(
                    "forecast",
                    format!("the model reads no numbers from a column {}", quoted(&name)),
                    "name a numeric column by its name",
                )
            })?;
            Ok((features[at].name.clone(), channels.partition_point(|feature| *feature < at)))
        };
        Ok(LogTask::Forecast {
            targets: texts(options.log.forecast.as_ref()).into_iter().map(target).collect::<Result<_>>()?,
            horizon: horizon.steps("horizon", step, 0.02)?,
            coverage: options.log.coverage.unwrap_or(0.9),
        })
    }

    fn add_windows(&mut self, sites: &[Site<'_>], options: &TableOptions) -> Result<()> {
        let logs: Vec<&LogSummary> = sites.iter().filter_map(|site| site.summary.log.as_deref()).collect();
        let Some(first) = logs.iter().max_by_key(|log| log.time.counter.is_some()) else { return Ok(()) };
        let inherited =
            options.needs.inherited.as_ref().and_then(|schema| Some((schema, schema.windowing()?)));
        inherited.iter().for_each(|(schema, _)| self.schema.features.clone_from(&schema.features));
        let (known, most) = (inherited.map(|(_, how)| how), |of: fn(&LogSummary) -> i64| {
            logs.iter().map(|log| of(log)).fold(1, i64::max)
        });
        let step =
            options.log.step.map(micros).or(known.map(|how| how.step_us)).unwrap_or(most(|log| log.step_us));
        let task = self.task(options, step)?;
        let mut how = Windowing {
            layout: match task {
                LogTask::Anomalies { .. } => Layout::Summary,
                LogTask::Forecast { .. } if options.needs.is_dense => Layout::Lags,
                _ => Layout::Steps,
            },
            step_us: step,
            window: 0,
            max_gap: options
                .log
                .max_gap
                .map_or((most(|log| log.max_gap_us) / step).max(2), |time| micros(time) / step)
                .clamp(1, STEPS_MAX as i64),
            channels: self.schema.channel_features().len(),
            periods_us: periods(
                &task,
                if first.time.counter.is_none() { most(|log| log.days) } else { 0 },
                step,
            ),
            scales: Vec::new(),
            scales_sites: options.scales_sites(),
            time: first.time.clone(),
            owner: options.roles.owner.as_ref().map(Scalar::text),
            long: logs.iter().find_map(|log| log.long.clone()),
            task,
        };
        how.time.zone.take_if(|zone| logs.iter().any(|log| log.time.zone != Some(*zone)));
        let usual = known
            .map_or(default_window(options.log.horizon.map(|_| how.horizon()), step), |known| known.window);
        how.window = options.log.window.map_or(Ok(usual), |window| window.steps("window", step, 1.0))?;
        OptionError::check(
            how.window > 1,
            "window",
            "one step",
            &format!("two or more steps of {}", duration(step)),
        )?;
        how.scales.push(how.unscaled());
        known.map_or(Ok(()), |known| how.inherit(known))?;
        self.decisions.push(Decision { subject: "windows".to_owned(), text: how.describe() });
        self.schema.adaptation = options
            .adapts()
            .then(|| Box::new(Adaptation { has_routines: !options.is_plain_log(), ..Adaptation::default() }));
        self.add_kinds(&logs);
        self.schema.windowing = Some(Box::new(how));
        Ok(())
    }
}

/// Takes over what an initial model has fixed.
trait Inherit {
    fn inherit(&mut self, known: &Self) -> Result<()>;
}

impl Inherit for Windowing {
    fn inherit(&mut self, known: &Self) -> Result<()> {
        let meaning =
            |how: &Self| (how.layout, how.step_us, how.window, how.horizon(), how.targets().to_vec());
        if meaning(self) != meaning(known) {
            let message = format!(
                "the model that training starts from has other windows or another task: {}",
                known.describe()
            );
            return Err(TableError::new("", message, "use its settings, or start from a new model"));
        }
        (self.periods_us, self.scales) = (known.periods_us.clone(), known.scales.clone());
        Ok(())
    }
}

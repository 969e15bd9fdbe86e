//! The one gate for what a site reveals about its data, besides its model updates.
//!
//! Code that reads data returns a [`Statistic`], whose value nothing but [`Gate::release`] can take out. Messages hold
//! [`Released`] values, which nothing else can make.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A value that was derived from data.
#[must_use]
pub struct Statistic<T> {
    value: T,
    support: Option<u64>,
}

impl<T> Statistic<T> {
    /// `support` counts the people behind it where the data has groups, and otherwise its rows or measured readings.
    pub fn new(value: T, support: u64) -> Self {
        Self { value, support: Some(support) }
    }

    /// One that describes the files and quotes no cell, so that no floor applies.
    pub fn of_layout(value: T) -> Self {
        Self { value, support: None }
    }

    pub(crate) fn map<U>(self, change: impl Fn(T) -> U) -> Statistic<U> {
        Statistic { value: change(self.value), support: self.support }
    }
}

/// A value that has passed a site's gate.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Released<T>(T);

impl<T> Released<T> {
    pub fn into_inner(self) -> T {
        self.0
    }
}

impl<T> std::ops::Deref for Released<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    Columns,
    Sizes,
    Categories,
    Moments,
    Quantiles,
    WindowMoments,
    Digest,
    Warnings,
    Scores,
    Loss,
}

impl Topic {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Columns => "column names",
            Self::Sizes => "sizes",
            Self::Categories => "categories",
            Self::Moments => "mean and variance",
            Self::Quantiles => "quantiles",
            Self::WindowMoments => "scale of windows",
            Self::Digest => "digest",
            Self::Warnings => "warnings",
            Self::Scores => "scores",
            Self::Loss => "loss",
        }
    }
}

/// What became of some statistics about one column or split.
pub struct Entry<'a> {
    pub topic: Topic,
    pub subject: &'a str,
    pub released: usize,
    pub withheld: usize,
    /// Of those that were released.
    pub least_support: Option<u64>,
    pub values: &'a dyn Fn() -> serde_json::Value,
}

/// The owner's record.
pub trait Log: std::fmt::Debug + Send + Sync {
    /// # Errors
    /// It cannot be written. Nothing is then released.
    fn record(&self, entry: &Entry<'_>) -> std::io::Result<()>;
    /// Tells the owner alone.
    fn warn(&self, text: &str);
}

/// The default lets everything pass.
#[derive(Clone, Debug, Default)]
pub struct Gate {
    min_count: u64,
    forbidden: Vec<Topic>,
    log: Option<Arc<dyn Log>>,
}

impl Gate {
    #[must_use]
    pub fn logged(log: Arc<dyn Log>) -> Self {
        Self { log: Some(log), ..Self::default() }
    }

    /// A floor can only rise, so that no scenario lowers a site's.
    #[must_use]
    pub fn at_least(&self, min_count: u64) -> Self {
        Self { min_count: self.min_count.max(min_count), ..self.clone() }
    }

    /// Nothing about this topic passes, whatever its support.
    #[must_use]
    pub fn without(mut self, topic: Topic) -> Self {
        self.forbidden.push(topic);
        self
    }

    #[must_use]
    pub fn forbids(&self, topic: Topic) -> bool {
        self.forbidden.contains(&topic)
    }

    #[must_use]
    pub fn min_count(&self) -> u64 {
        self.min_count
    }

    pub fn warn(&self, text: &str) {
        self.log.iter().for_each(|log| log.warn(text));
    }

    /// The statistics with enough support, once they are in the log.
    pub fn release<T: Serialize, C: FromIterator<T>>(
        &self,
        topic: Topic,
        subject: &str,
        statistics: impl IntoIterator<Item = Statistic<T>>,
    ) -> Released<C> {
        self.release_adjusted(topic, subject, statistics, |_| {})
    }

    /// For the parts of a known total. `adjust` changes those that pass, so that the others do not follow by subtraction.
    pub fn release_adjusted<T: Serialize, C: FromIterator<T>>(
        &self,
        topic: Topic,
        subject: &str,
        statistics: impl IntoIterator<Item = Statistic<T>>,
        adjust: impl FnOnce(&mut Vec<T>),
    ) -> Released<C> {
        let (passed, withheld): (Vec<_>, Vec<_>) = statistics.into_iter().partition(|own| {
            !self.forbids(topic) && own.support.is_none_or(|support| support >= self.min_count)
        });
        let least_support = passed.iter().filter_map(|own| own.support).min();
        let mut passed = Vec::from_iter(passed.into_iter().map(|own| own.value));
        adjust(&mut passed);
        let entry = Entry {
            topic,
            subject,
            released: passed.len(),
            withheld: withheld.len(),
            least_support,
            values: &|| serde_json::json!(passed),
        };
        let is_logged = entry.released + entry.withheld == 0
            || self.log.as_ref().is_none_or(|log| log.record(&entry).is_ok());
        Released(passed.into_iter().filter(|_| is_logged).collect())
    }

    /// For a message whose fields are fixed.
    pub fn release_one<T: Serialize>(
        &self,
        topic: Topic,
        subject: &str,
        statistic: Statistic<T>,
    ) -> Option<T> {
        self.release::<T, Vec<T>>(topic, subject, [statistic]).0.pop()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug)]
    struct FullDisk;

    impl Log for FullDisk {
        fn record(&self, _: &Entry<'_>) -> std::io::Result<()> {
            Err(std::io::ErrorKind::StorageFull.into())
        }

        fn warn(&self, _: &str) {}
    }

    #[test]
    fn only_what_is_supported_and_logged_passes() {
        let pass = |gate: Gate| -> Vec<u64> {
            gate.release(Topic::Moments, "", [4, 5].map(|n| Statistic::new(n, n))).0
        };
        assert_eq!(pass(Gate::default().at_least(5).at_least(1)), [5]);
        assert!(pass(Gate::logged(Arc::new(FullDisk))).is_empty());
    }
}

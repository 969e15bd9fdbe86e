//! Looks for rows that depend on each other, so that `hcddl init` can choose a split whose score holds on new rows.

mod sample;

use crate::cell::names::{has_word, is_birth_name, is_identifier_name, is_personal_name, is_subject_name};
use crate::error::{Result, quoted};
use crate::options::TableOptions;
use sample::{Column, Kind, Pairs, Sample};

/// Fewer rows show no pattern, and fewer groups or times cannot be split.
const ROWS_MIN: usize = 50;
const VALUES_MIN: usize = 8;
/// With more values than this, whole numbers may be codes rather than a scale.
const FEW_VALUES: usize = 32;
/// Rows are alike if they differ by less than this share of what random rows do.
const ALIKE: f64 = 0.5;
/// A test period needs so many changes of the label. With fewer, a model can score well by luck.
const CHANGES_MIN: usize = 10;
const TIME_WORDS: [&str; 11] =
    ["time", "timestamp", "ts", "t", "epoch", "unix", "date", "datetime", "millis", "seconds", "at"];

/// How rows depend on each other.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dependence {
    /// Rows with one value in this column are about one subject.
    Group(String),
    /// This column has the times of a log.
    Time(String),
    /// The file is sorted by such a column, which has gaps, or the user says that it is in order.
    Order,
}

#[derive(Debug, Default)]
pub struct Findings {
    pub dependence: Option<Dependence>,
    /// A larger share of a log to hold out, because its label rarely changes.
    pub test_fraction: Option<f64>,
    /// Columns of whole numbers whose size means nothing.
    pub codes: Vec<String>,
    /// The `owner` column, if the output differs much between its sites.
    pub telling_site: Option<String>,
    /// Columns besides the group that tell who a person is.
    pub personal: Vec<String>,
    pub warnings: Vec<String>,
}

/// Examines the first rows of a table.
///
/// # Errors
/// When a file cannot be read.
pub fn inspect(options: &TableOptions) -> Result<Findings> {
    let (sample, mut found) = (Sample::read(options)?, Findings::default());
    if sample.shuffled.len() < ROWS_MIN {
        found.personal = sample.personal(options, None);
        return Ok(found);
    }
    let subject = sample.subject(&mut found.warnings).map(|column| Dependence::Group(column.name.clone()));
    found.dependence = subject
        .or(options.roles.ordered.then_some(Dependence::Order))
        .or_else(|| sample.log(&mut found.warnings));
    found.personal = sample.personal(options, found.dependence.as_ref());
    found.test_fraction = found.dependence.as_ref().and_then(|dependence| sample.test_fraction(dependence));
    let is_telling = |site: &&Column| {
        sample
            .output
            .difference(&consecutive(&sample.order(site)))
            .is_some_and(|within| within < 0.9 - 2.0 / (sample.shuffled.len() as f64).sqrt())
    };
    found.telling_site = sample.owner.as_ref().filter(is_telling).map(|site| site.name.clone());
    // Where rows repeat, any value that one subject or period has looks like a code. A test file with the same subjects
    // shows that they are meant to be known.
    if found.dependence.is_none() && (found.warnings.is_empty() || sample.has_test_file) {
        found.codes = sample
            .columns
            .iter()
            .filter(|column| sample.is_code(column) && !found.personal.contains(&column.name))
            .map(|column| column.name.clone())
            .collect();
    }
    Ok(found)
}

fn consecutive(order: &[usize]) -> Pairs {
    apart(order, 1)
}

fn apart(order: &[usize], lag: usize) -> Pairs {
    order.windows(lag + 1).map(|rows| (rows[0], rows[lag])).collect()
}

impl Sample {
    /// How much the pairs differ in each numeric feature other than `key`.
    fn differences(&self, key: Option<&Column>, pairs: &Pairs) -> Vec<f64> {
        let is_other = |column: &&Column| {
            column.is_feature
                && column.kind.is_numeric()
                && !column.is_sorted
                && key.is_none_or(|key| key.name != column.name)
        };
        self.columns.iter().filter(is_other).filter_map(|column| column.difference(pairs)).collect()
    }

    /// How much rows with one value differ, if that value seems to name a subject. A telling name comes first.
    fn as_subject(&self, column: &Column) -> Option<f64> {
        let repeats = column.distinct >= VALUES_MIN && 11 * column.distinct <= 10 * self.shuffled.len();
        if !repeats || !matches!(column.kind, Kind::Text | Kind::Whole) || column.is_prose {
            return None;
        }
        let [same, neighbours] = self.pairs_by_value(column);
        let mean = |pairs| {
            let all = self.differences(Some(column), pairs);
            if all.len() < 2 { 1.0 } else { all.iter().sum::<f64>() / all.len() as f64 }
        };
        let within = mean(&same);
        if is_subject_name(&column.name)
            || (is_identifier_name(&column.name) || is_personal_name(&column.name))
                && (column.distinct > FEW_VALUES || within < ALIKE)
        {
            return Some(within - 10.0);
        }
        let has_one_label = self.output.difference(&same).is_some_and(|difference| difference < 0.02);
        // Rows with one value of a measurement are alike too, but so are those with the next value.
        let is_alike = within < mean(&neighbours).min(1.0) * if has_one_label { 0.8 } else { ALIKE };
        (is_alike && column.distinct >= 2 * VALUES_MIN && same.len() >= ROWS_MIN / 2).then_some(within)
    }

    fn subject(&self, warnings: &mut Vec<String>) -> Option<&Column> {
        let candidates = self.columns.iter().filter_map(|column| Some((column, self.as_subject(column)?)));
        let (column, _) = candidates.min_by(|a, b| a.1.total_cmp(&b.1))?;
        let problem = match (column.is_complete, column.shares_test_values) {
            (true, false) => return Some(column),
            (_, true) => "the test file has some of the same",
            (false, _) => "it has gaps, so they cannot be held out as groups",
        };
        warnings.push(format!("{} seems to name subjects with several rows, and {problem}; the score may not hold for new subjects", quoted(&column.name)));
        None
    }

    /// By their names, or because they are text that nearly every subject has for itself.
    fn personal(&self, options: &TableOptions, dependence: Option<&Dependence>) -> Vec<String> {
        let recognised =
            if let Some(Dependence::Group(name)) = dependence { Some(name.clone()) } else { None };
        let name = options.roles.group.as_ref().map(|name| name.text()).or(recognised);
        let group = self.columns.iter().find(|column| Some(&column.name) == name.as_ref());
        let is_own = |column: &Column, group: &Column| {
            column.kind == Kind::Text
                && 2 * column.distinct > group.distinct
                && column
                    .difference(&self.pairs_by_value(group)[0])
                    .is_some_and(|difference| difference < 0.05)
        };
        let is_personal = |column: &&Column| {
            // The reader leaves out a column without repeats by itself, and predictions show it.
            let is_read =
                column.kind == Kind::Whole || column.is_prose || column.distinct < self.shuffled.len();
            column.is_feature
                && is_read
                && column.distinct >= VALUES_MIN
                && column.kind != Kind::Fraction
                && Some(&column.name) != name.as_ref()
                && !options.agree.columns.contains_key(&column.name)
                && (is_personal_name(&column.name) || group.is_some_and(|group| is_own(column, group)))
        };
        self.columns.iter().filter(is_personal).map(|column| column.name.clone()).collect()
    }

    /// Whether a model could look up a row's output from the features of its neighbours in this order.
    fn drifts(&self, key: Option<&Column>, order: &[usize]) -> bool {
        let pairs = consecutive(order);
        self.output.difference(&pairs).is_some_and(|difference| difference < 0.7)
            && self.differences(key, &pairs).iter().any(|difference| *difference < ALIKE)
    }

    /// Whether a row shares its output, and most of its measurements, with the next but not with later ones.
    fn has_replicates(&self, rows: &[usize]) -> bool {
        let [next, later] =
            [1, (rows.len() / 20).clamp(5, 50)].map(|lag| self.differences(None, &apart(rows, lag)));
        let alike = next.iter().zip(&later).filter(|(next, later)| **next < 0.6 * later.min(1.0)).count();
        alike > 1
            && 3 * alike > 2 * next.len()
            && self.output.difference(&consecutive(rows)).is_some_and(|difference| difference < 0.7)
    }

    fn is_time(&self, column: &Column) -> bool {
        let is_named = column.kind.is_numeric() && has_word(&column.name, &TIME_WORDS);
        let is_date = column.kind == Kind::Date || is_named && column.could_be_dates;
        let drifts = || self.drifts(Some(column), &self.order(column));
        column.distinct >= VALUES_MIN
            && !is_birth_name(&column.name)
            && if is_date { column.is_sorted || drifts() } else { is_named && column.is_sorted && drifts() }
    }

    fn log(&self, warnings: &mut Vec<String>) -> Option<Dependence> {
        let rows: Vec<usize> = (0..self.shuffled.len()).collect();
        let time = self
            .columns
            .iter()
            .filter(|column| self.is_time(column))
            .max_by_key(|column| (column.is_complete, column.distinct));
        let Some(time) = time else {
            // Rows that were collected class by class, or sorted, look the same. Only the user can tell.
            let is_log = self.drifts(None, &rows) && !self.output.is_grouped(&rows);
            if is_log && !self.has_test_file {
                warnings.push("neighbouring rows are alike, and are split at random; if they are in time order, the score is too high without --time COLUMN or --data-option ordered=true".to_owned());
            }
            if !is_log && !self.has_test_file && self.has_replicates(&rows) {
                warnings.push("neighbouring rows are alike, as repeated measurements of one subject are, so the score of a random split may not hold; name a column of subjects with --group".to_owned());
            }
            return None;
        };
        let problem = if time.is_later_in_test == Some(false) {
            "the test file is not later"
        } else if self.output.kind == Kind::Text && self.output.is_grouped(&self.order(time)) {
            "each class was recorded at one stretch, so the latest rows cannot be held out"
        } else if time.is_complete {
            return Some(Dependence::Time(time.name.clone()));
        } else if time.is_sorted {
            return Some(Dependence::Order);
        } else {
            "it has gaps, so the latest rows cannot be held out"
        };
        warnings.push(format!(
            "{} seems to put the rows in time order, and {problem}; the score may not hold for later rows",
            quoted(&time.name)
        ));
        None
    }

    fn test_fraction(&self, dependence: &Dependence) -> Option<f64> {
        let order = match dependence {
            _ if self.output.kind != Kind::Text || self.has_test_file || !self.is_whole => return None,
            Dependence::Group(_) => return None,
            Dependence::Time(name) => self.order(self.columns.iter().find(|column| column.name == *name)?),
            Dependence::Order => (0..self.shuffled.len()).collect(),
        };
        let parts = |tenths: usize| order.split_at(order.len() - order.len() * tenths / 10);
        let wanted = (2..5).find(|tenths| self.output.changes(parts(*tenths).1) >= CHANGES_MIN).unwrap_or(5);
        // Training needs episodes as much as testing does.
        let tenths = (3..=wanted).rfind(|tenths| 2 * self.output.changes(parts(*tenths).0) >= CHANGES_MIN)?;
        (self.output.difference(&consecutive(&order))? < ALIKE).then_some(tenths as f64 / 10.0)
    }

    /// Whether rows with one number have similar outputs, while rows with neighbouring numbers do not.
    fn is_code(&self, column: &Column) -> bool {
        let repeats = column.distinct > FEW_VALUES && 5 * column.distinct <= self.shuffled.len();
        if !column.is_feature || column.kind != Kind::Whole || !repeats {
            return false;
        }
        let pairs = self.pairs_by_value(column);
        let [Some(same), Some(neighbours)] = pairs.each_ref().map(|pairs| self.output.difference(pairs))
        else {
            return false;
        };
        // Most pairs agree on a rare class, so few of them carry evidence.
        let noise = 1.0 / (pairs[0].len() as f64 * self.output.random_difference).sqrt();
        neighbours > 0.8 && neighbours - same > (4.0 * noise).max(0.03)
    }
}

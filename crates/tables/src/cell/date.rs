//! Dates and times, as days since 1970-01-01.

pub use hcddl_data::dataset::table::reading::Zone;

use chrono::{Month, NaiveDate, NaiveDateTime, NaiveTime};

pub const DAY_SECONDS: f64 = 86_400.0;
/// The serial number of 1970-01-01.
pub(crate) const EXCEL_1970: f64 = 25_569.0;

/// The two readings of a text such as `01/02/2024`. They are equal if the order is plain from its form.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Readings {
    day_first: Option<f64>,
    month_first: Option<f64>,
    /// `None` without a time of day.
    pub zone: Option<Zone>,
}

/// An Excel serial date from 1927 to 2119, or a Unix time from 1973 to 2128 in any unit down to nanoseconds.
pub(crate) fn of_number(number: f64) -> Option<f64> {
    let seconds = [1.0, 1e3, 1e6, 1e9]
        .into_iter()
        .map(|ticks| number / ticks)
        .find(|seconds| (1e8..5e9).contains(seconds));
    seconds
        .map(|seconds| seconds / DAY_SECONDS)
        .or((1e4..8e4).contains(&number).then_some(number - EXCEL_1970))
}

impl Readings {
    pub fn choose(self, day_first: Option<bool>) -> Option<f64> {
        match day_first {
            Some(true) => self.day_first,
            Some(false) => self.month_first,
            None => self.day_first.or(self.month_first),
        }
    }

    /// Whether the day comes first, if only one reading is a date.
    pub fn evidence(self) -> Option<bool> {
        (self.day_first.is_some() != self.month_first.is_some()).then_some(self.day_first.is_some())
    }

    pub fn is_ambiguous(self) -> bool {
        self.evidence().is_none() && self.day_first != self.month_first
    }
}

pub fn days(moment: NaiveDateTime) -> f64 {
    moment.and_utc().timestamp_millis() as f64 / (DAY_SECONDS * 1e3)
}

/// Splits the text once instead of trying each of chrono's formats, which would dominate the time to load a table.
pub(crate) fn parse(text: &str) -> Option<Readings> {
    if !(6..=48).contains(&text.len()) || !text.bytes().any(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let (date, seconds, zone) = match text.find(':') {
        Some(colon) => {
            let gap = text[..colon].rfind([' ', 'T'])?;
            let (seconds, zone) = time(&text[gap + 1..])?;
            (&text[..gap], seconds, Some(zone))
        }
        None => (text, 0.0, None),
    };
    let mut parts = date.split(['-', '/', '.', ' ', ',']).filter(|part| !part.is_empty());
    let (a, b, c) = (parts.next()?, parts.next()?, parts.next()?);
    let of = |year, month, day| Some((midnight(year, month, day)? + seconds) / DAY_SECONDS);
    let is_word = |part: &str| part.starts_with(char::is_alphabetic);
    let [day_first, month_first] = if is_word(a) {
        [of(c, a, b); 2]
    } else if a.len() == 4 {
        [of(a, b, c); 2]
    } else if is_word(b) {
        [of(c, b, a); 2]
    } else {
        [of(c, b, a), of(c, a, b)]
    };
    (parts.next().is_none() && day_first.or(month_first).is_some()).then_some(Readings {
        day_first,
        month_first,
        zone,
    })
}

fn midnight(year: &str, month: &str, day: &str) -> Option<f64> {
    // Two digits follow POSIX: 69 is 1969, and 68 is 2068.
    let year = match (year.len(), year.parse::<i32>().ok()?) {
        (4, year) => year,
        (2, year) => year + if year < 69 { 2000 } else { 1900 },
        _ => return None,
    };
    let month = month.parse().ok().or_else(|| Some(month.parse::<Month>().ok()?.number_from_month()))?;
    let date = NaiveDate::from_ymd_opt(year, month, day.parse().ok()?)?;
    Some(date.and_time(NaiveTime::MIN).and_utc().timestamp() as f64)
}

/// Seconds since midnight; in UTC if the text has an offset.
pub(crate) fn time(text: &str) -> Option<(f64, Zone)> {
    let end = text.find(|c: char| !c.is_ascii_digit() && c != ':' && c != '.').unwrap_or(text.len());
    let mut parts = text[..end].splitn(3, ':');
    let (hour, minute): (u8, u8) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    let second: f64 = parts.next().map_or(Some(0.0), |part| part.parse().ok())?;
    let (hour, offset) = match text[end..].trim() {
        "" | "Z" | "UTC" | "GMT" => (hour, 0),
        "AM" | "am" => (hour % 12, 0),
        "PM" | "pm" => (hour % 12 + 12, 0),
        zone if zone.len() == 3 => (hour, zone.parse::<i32>().ok()? * 3600),
        zone if zone.len() <= 6 => (hour, zone.parse::<chrono::FixedOffset>().ok()?.local_minus_utc()),
        _ => return None,
    };
    let seconds = f64::from(hour) * 3600.0 + f64::from(minute) * 60.0 + second - f64::from(offset);
    let is_local = matches!(text[end..].trim(), "" | "AM" | "am" | "PM" | "pm");
    (hour <= 24 && minute < 60 && second < 61.0)
        .then_some((seconds, if is_local { Zone::Local } else { Zone::Offset(offset) }))
}

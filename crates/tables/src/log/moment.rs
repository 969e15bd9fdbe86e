//! Reads the time of one row, from one column or from several.

use super::{DAY, SECOND};
use crate::cell::date::{self, Zone};
use crate::cell::notation::Notation;
use crate::cell::vocabulary::is_digits;
use crate::cell::{Cell, Record};
use chrono::{DateTime, NaiveDate, NaiveDateTime};

/// What loggers write besides the forms that every table reads: `date`, `ctime`, Python's `logging`, and file names.
const LOCAL_FORMS: [&str; 11] = [
    "%a %e %b %Y %T %Z",
    "%a %e %b %Y %T",
    "%a %b %e %T %Y",
    "%a %b %e %T %Z %Y",
    "%a %e %b %T %Z %Y",
    "%F %T,%3f",
    "%Y%m%dT%H%M%S%.f",
    "%Y%m%d_%H%M%S",
    "%Y%m%d-%H%M%S",
    "%F_%H-%M-%S",
    "%F_%T%.f",
];
const ZONED_FORMS: [&str; 4] =
    ["%Y%m%dT%H%M%S%.f%#z", "%d/%b/%Y:%T %z", "%F %T%.f %z %Z", "%a, %d %b %Y %T %z"];

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Moment {
    Date(i64, Zone),
    /// A Unix time, or a counter.
    Number(f64),
}

fn local(moment: NaiveDateTime) -> Moment {
    Moment::Date(moment.and_utc().timestamp_micros(), Zone::Local)
}

/// Such as `20240131` or `20240131235900`.
fn compact(number: f64) -> Option<Moment> {
    let factor = [1.0, 1e2, 1e6].into_iter().find(|factor| (19.7e12..21e12).contains(&(number * factor)))?;
    NaiveDateTime::parse_from_str(&(number * factor).to_string(), "%Y%m%d%H%M%S").ok().map(local)
}

/// A text without its AM or PM, and the seconds by which that moves its time.
fn without_meridiem(text: &str) -> Option<(String, i64)> {
    let colon = text.find(':').filter(|colon| text[*colon..].contains(['m', 'M']))?;
    let end = colon + text[colon..].find(|c: char| !c.is_ascii_digit() && !":.".contains(c))?;
    let rest = text[end..].trim_start();
    let (word, rest) = rest.split_at(rest.find([' ', ',']).unwrap_or(rest.len()));
    let half = ["am", "pm"].iter().position(|half| word.replace('.', "").eq_ignore_ascii_case(half))? as i64;
    let hour: u8 = text[..colon].rsplit(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
    Some((format!("{}{rest}", &text[..end]), 3600 * (12 * half - i64::from(hour / 12 * 12))))
}

fn of_text(text: &str, day_first: Option<bool>) -> Option<Moment> {
    if let Some((text, seconds)) = without_meridiem(text) {
        let Moment::Date(time, zone) = of_text(&text, day_first)? else { return None };
        return Some(Moment::Date(time + seconds * SECOND, zone));
    }
    if let Some(readings) = date::parse(text) {
        let days = readings.choose(day_first.filter(|_| readings.is_ambiguous()))?;
        return Some(Moment::Date((days * DAY as f64).round() as i64, readings.zone.unwrap_or(Zone::Local)));
    }
    if let Some((seconds, zone)) = date::time(text) {
        return Some(Moment::Date((seconds * SECOND as f64).round() as i64, zone));
    }
    let zoned = ZONED_FORMS.iter().find_map(|form| DateTime::parse_from_str(text, form).ok());
    let zoned = zoned.or_else(|| DateTime::parse_from_rfc2822(text).ok());
    let zoned = zoned.map(|moment| {
        Moment::Date(moment.timestamp_micros(), Zone::Offset(moment.offset().local_minus_utc()))
    });
    zoned.or_else(|| {
        LOCAL_FORMS.iter().find_map(|form| NaiveDateTime::parse_from_str(text, form).ok()).map(local)
    })
}

/// `has_dates` is false for a counter, whose digits may spell a date by chance.
fn of_cell(cell: Cell<'_>, notation: Notation, has_dates: bool) -> Option<Moment> {
    let number = || {
        cell.number(notation.decimal)
            .map(|number| has_dates.then(|| compact(number)).flatten().unwrap_or(Moment::Number(number)))
    };
    match cell {
        Cell::Date(days) => {
            Some(Moment::Date((days * DAY as f64).round() as i64, notation.zone.unwrap_or(Zone::Local)))
        }
        Cell::Text(text) if text.contains(':') => of_text(text, notation.day_first),
        Cell::Text(text) => number().or_else(|| of_text(text, notation.day_first)),
        Cell::Number(_) | Cell::Empty => number(),
    }
}

/// Seconds since midnight: `18:30`, `18.30.00`, the hour alone, or a spreadsheet's fraction of a day.
fn time_of_day(cell: Cell<'_>) -> Option<(f64, Zone)> {
    match cell {
        Cell::Text(text) if is_digits(text) => date::time(&format!("{text}:00")),
        Cell::Text(text) => match without_meridiem(text) {
            Some((text, shift)) => date::time(&text).map(|(seconds, zone)| (seconds + shift as f64, zone)),
            None => date::time(text).or_else(|| date::time(&text.replacen('.', ":", 2))),
        },
        Cell::Number(hour) if hour.fract() == 0.0 => date::time(&format!("{hour}:00")),
        Cell::Number(1.0..) | Cell::Empty => None,
        Cell::Number(days) | Cell::Date(days) => {
            Some((days.rem_euclid(1.0) * date::DAY_SECONDS, Zone::Local))
        }
    }
}

/// Two columns are a date and a time of day, which AM or PM may follow. More are the year, month, day, hour, minute and second.
pub(super) fn read(
    record: &Record,
    columns: &[usize],
    notation: Notation,
    has_dates: bool,
) -> Option<Moment> {
    let after = |day: Moment, (seconds, zone): (f64, Zone)| match day {
        Moment::Date(midnight, _) => {
            Some(Moment::Date(midnight.checked_add((seconds * SECOND as f64).round() as i64)?, zone))
        }
        Moment::Number(_) => None,
    };
    match *columns {
        [only] => of_cell(record.cell(only), notation, has_dates),
        [day, time] => after(of_cell(record.cell(day), notation, true)?, time_of_day(record.cell(time))?),
        [day, time, half] if record.cell(half).number(notation.decimal).is_none() => {
            let time = format!("{} {}", record.cell(time), record.cell(half));
            after(of_cell(record.cell(day), notation, true)?, time_of_day(Cell::Text(&time))?)
        }
        _ => {
            let part =
                |at: usize| columns.get(at).map_or(Some(0.0), |at| record.cell(*at).number(notation.decimal));
            let day = NaiveDate::from_ymd_opt(part(0)? as i32, part(1)? as u32, part(2)? as u32)?;
            after(local(day.into()), (3600.0 * part(3)? + 60.0 * part(4)? + part(5)?, Zone::Local))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_usual_forms_give_one_time() {
        for text in [
            "2024-01-31 18:30:00",
            "2024-01-31T19:30:00.000+01:00",
            "Wed Jan 31 18:30:00 2024",
            "Wed Jan 31 18:30:00 UTC 2024",
            "2024-01-31 18:30:00,000",
            "20240131T183000Z",
            "20240131183000",
            "2024-01-31_18-30-00",
            "Wed, 31 Jan 2024 18:30:00 GMT",
            "2024-01-31 18:30:00 +0000 UTC",
            "31/01/2024|18.30.00",
            "20240131|6:30 PM",
            "2024|1|31|18|30",
        ] {
            let record = Record { text: text.split('|').collect(), ..Record::default() };
            let moment = read(&record, &Vec::from_iter(0..record.len()), Notation::default(), true);
            assert!(matches!(moment, Some(Moment::Date(1_706_725_800_000_000, _))), "{text}: {moment:?}");
        }
    }
}

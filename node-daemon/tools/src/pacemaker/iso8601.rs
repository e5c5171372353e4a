//! `iso8601`: parses dates, durations and periods as used in rules and constraint lifetimes.

use std::ffi::OsString;

use cib_model::DateTime;
use cib_model::date::{DateError, Duration};
use clap::{ArgMatches, Command};
use cluster_cli::source;

use super::command_line::{flag, given, last_given, text, tool, value};
use super::exit;
use super::output::Output;

pub fn command() -> Command {
    tool("iso8601", "Parse and display ISO 8601 dates, durations and periods")
        .arg(flag("now", 'n', "Show the date and time now"))
        .arg(value("date", 'd', "A date and time, as 2020-02-03 04:05:06 +01:00 or 2020-034"))
        .arg(value("duration", 'D', "A duration, as P1M or PT30M"))
        .arg(value("period", 'p', "A period, as 2020-040/2020-043 or 2020-040/P1M"))
        .arg(value(
            "expected",
            'E',
            "Exit with an error unless the resulting date equals this text",
        ))
        .arg(flag("seconds", 's', "Show dates as seconds since the year 1"))
        .arg(flag("epoch", 'S', "Show dates as seconds since 1970"))
        .arg(flag("local", 'L', "Show dates with their own offset from UTC"))
        .arg(flag("ordinal", 'O', "Show dates with the day of the year"))
        .arg(flag("week", 'W', "Show dates with the week of the year"))
}

/// Runs the tool with these arguments and returns its exit code.
pub fn run(arguments: &[OsString]) -> u8 {
    let (matches, mut out) = match Output::begin(command(), arguments) {
        Ok(begun) => begun,
        Err(code) => return code,
    };
    let code = execute(&matches, &mut out).unwrap_or_else(|Invalid(what, text)| {
        out.error(format!("iso8601: Invalid {what} specified: {text}"));
        exit::INVALID
    });
    out.finish(code)
}

/// What cannot be read: its kind, and as it was given.
struct Invalid(&'static str, String);

fn execute(matches: &ArgMatches, out: &mut Output) -> Result<u8, Invalid> {
    let now = source::now();
    let shown = |date: DateTime| show(matches, date, given(matches, "local"));
    let mut date = None;
    let is_now = last_given(matches, &["now", "date"]) == Some("now");
    match text(matches, "date").filter(|text| *text != "now" && !is_now) {
        Some(text) => {
            let invalid = |_| Invalid("date/time", text.to_owned());
            let read = read(text, now).map_err(invalid)?;
            tell(out, "Date", "date", &shown(read));
            date = Some(read);
        }
        None if given(matches, "now") || given(matches, "date") => {
            tell(out, "Current date/time", "date", &shown(now));
            date = Some(now);
        }
        None => {}
    }
    if let Some(text) = text(matches, "duration") {
        // A duration of nothing is none in a rule, but it can be shown.
        let duration = match text {
            "P0D" | "PT0S" => Duration::default(),
            _ => Duration::parse(text).map_err(|_| Invalid("duration", text.to_owned()))?,
        };
        tell(out, "Duration", "duration", &spelled_out(duration));
        if let Some(start) = date {
            let end = start + duration;
            // The end has the offset of the start.
            tell(out, "Duration ends at", "duration_ends", &show(matches, end, true));
            date = Some(end);
        }
    }
    if let Some(text) = text(matches, "period") {
        let (start, end) = period(text, now).map_err(|_| Invalid("interval", text.to_owned()))?;
        let (start, end) = (shown(start), shown(end));
        out.line(format!("Period: {start} to {end}"));
        out.xml(&format!(
            "  <period>\n    <start>{start}</start>\n    <end>{end}</end>\n  </period>\n"
        ));
    }
    if date.is_none() && !given(matches, "duration") && !given(matches, "period") {
        out.error("iso8601: nothing to show; see --help");
        return Ok(exit::USAGE);
    }
    let expected = text(matches, "expected");
    let as_expected = expected.is_none_or(|text| date.is_some_and(|date| shown(date) == text));
    Ok(if as_expected { exit::OK } else { exit::ERROR })
}

fn tell(out: &mut Output, label: &str, element: &str, value: &str) {
    out.line(format!("{label}: {value}"));
    out.xml(&format!("  <{element}>{value}</{element}>\n"));
}

/// Reads a date of a command line: its year has four digits.
///
/// # Errors
/// When it is no such date.
pub fn read(text: &str, now: DateTime) -> Result<DateTime, DateError> {
    let date = DateTime::parse(text, now)?;
    let valid = (1..=9999).contains(&date.year());
    valid.then_some(date).ok_or_else(|| DateError::NotADate(text.to_owned()))
}

/// Start and end; either may be a duration.
fn period(text: &str, now: DateTime) -> Result<(DateTime, DateTime), DateError> {
    let (first, second) =
        text.split_once('/').ok_or_else(|| DateError::NotADate(text.to_owned()))?;
    if first.starts_with('P') {
        let (duration, end) = (Duration::parse(first)?, read(second, now)?);
        let back = Duration {
            years: -duration.years,
            months: -duration.months,
            days: -duration.days,
            seconds: -duration.seconds,
        };
        return Ok((end + back, end));
    }
    let start = read(first, now)?;
    let end = match second.starts_with('P') {
        true => start + Duration::parse(second)?,
        false => read(second, now)?,
    };
    Ok((start, end))
}

/// Seconds from the beginning of the year 1 to that of 1970.
const YEAR_1: i64 = 62_135_596_800;

/// A date with its own offset from UTC, or in UTC.
fn show(matches: &ArgMatches, date: DateTime, own_offset: bool) -> String {
    if given(matches, "seconds") {
        return (date.epoch() + YEAR_1).to_string();
    }
    if given(matches, "epoch") {
        return date.epoch().to_string();
    }
    let date = if own_offset { date } else { date.with_offset(0) };
    let whole = date.to_string();
    let Some((_, time)) = whole.split_once(' ') else { return whole };
    if given(matches, "ordinal") && !given(matches, "week") {
        return format!("{:04}-{:03} {time}", date.year(), date.day_of_year());
    }
    if given(matches, "week") {
        let week = date.iso_week();
        return format!("{}-W{:02}-{} {time}", week.year, week.week, week.weekday);
    }
    whole
}

/// Calendar units stand in columns, as the classic tool has them.
fn spelled_out(duration: Duration) -> String {
    let count = |number: i32, unit: &str| {
        let plural = if number == 1 { "" } else { "s" };
        format!("{number} {unit}{plural}")
    };
    let columns =
        [(duration.years, "year", 4), (duration.months, "month", 2), (duration.days, "day", 2)];
    let mut text = String::new();
    for (number, unit, width) in columns.into_iter().filter(|(number, ..)| *number != 0) {
        let padding = width - number.to_string().len().min(width);
        text.push_str(&format!("{:padding$}{} ", "", count(number, unit)));
    }
    let seconds = duration.seconds;
    if seconds != 0 || text.is_empty() {
        text.push_str(&count(seconds, "second"));
    }
    if seconds.unsigned_abs() >= 60 {
        let seconds = i32::try_from(seconds.unsigned_abs()).unwrap_or(i32::MAX);
        let clock =
            [(seconds / 3600, "hour"), (seconds / 60 % 60, "minute"), (seconds % 60, "second")];
        let parts = clock.into_iter().filter(|(number, _)| *number != 0);
        let parts: Vec<String> = parts.map(|(number, unit)| count(number, unit)).collect();
        text.push_str(&format!(" ({})", parts.join(" ")));
    }
    text.trim_end().to_owned()
}

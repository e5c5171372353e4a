//! The proleptic Gregorian calendar in years and ordinal days.

use jiff::SignedDuration;
use jiff::civil::{Date, date};

/// Years beyond this are clipped: nothing is scheduled a million years ahead.
pub(super) const MAX_YEAR: i64 = 999_999;

/// The calendar repeats after 400 years, which have this many days. jiff ends with the year 9999, so each year is
/// mapped to its equal in the cycle that begins in 2000.
const CYCLE: i64 = 146_097;
const START: Date = date(2000, 1, 1);
/// Days from 1970-01-01 to [`START`].
const START_DAY: i64 = 10_957;

/// `month` is 1 to 12.
fn first_of(year: i64, month: i64) -> Date {
    date(2000 + year.rem_euclid(400) as i16, month as i8, 1)
}

fn later(date: Date, days: i64) -> Date {
    date.saturating_add(SignedDuration::from_hours(24 * days))
}

pub(super) fn days_in_year(year: i64) -> i64 {
    first_of(year, 1).days_in_year().into()
}

pub(super) fn days_in_month(year: i64, month: i64) -> i64 {
    first_of(year, month).days_in_month().into()
}

pub(super) fn ordinal(year: i64, month: i64, day: i64) -> i64 {
    i64::from(first_of(year, month).day_of_year()) - 1 + day
}

/// Month and day of the month of an ordinal day.
pub(super) fn month_and_day(year: i64, ordinal: i64) -> (i64, i64) {
    let date = later(first_of(year, 1), ordinal - 1);
    (date.month().into(), date.day().into())
}

/// Days since 1970-01-01 of an ordinal day.
pub(super) fn epoch_day(year: i64, ordinal: i64) -> i64 {
    let in_cycle = first_of(year, 1).duration_since(START).as_hours() / 24;
    START_DAY + (year - 2000).div_euclid(400) * CYCLE + in_cycle + ordinal - 1
}

/// Year and ordinal day of a number of days since 1970-01-01, clipped to the years 1 to [`MAX_YEAR`].
pub(super) fn from_epoch_day(day: i64) -> (i64, i64) {
    let day = day.clamp(epoch_day(1, 1), epoch_day(MAX_YEAR + 1, 0)) - START_DAY;
    let date = later(START, day.rem_euclid(CYCLE));
    (i64::from(date.year()) + 400 * day.div_euclid(CYCLE), date.day_of_year().into())
}

/// Day of the week of a number of days since 1970-01-01: 1 is Monday, 7 is Sunday.
pub(super) fn weekday(epoch_day: i64) -> i64 {
    (epoch_day + 3).rem_euclid(7) + 1
}

/// The number of ISO weeks of a year: those of 53 weeks start, or end, on a Thursday.
pub(super) fn iso_weeks(year: i64) -> i64 {
    let thursday = |ordinal| weekday(epoch_day(year, ordinal)) == 4;
    52 + i64::from(thursday(1) || thursday(days_in_year(year)))
}

/// Monday of ISO week 1 (the week with the year's first Thursday), in days since 1970-01-01.
pub(super) fn iso_year_start(year: i64) -> i64 {
    let fourth = epoch_day(year, 4);
    fourth - (weekday(fourth) - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_day_of_eight_centuries_is_itself() {
        let (mut year, mut day) = (1600, 1);
        for number in epoch_day(1600, 1)..epoch_day(2400, 1) {
            assert_eq!(from_epoch_day(number), (year, day));
            let (month, of_month) = month_and_day(year, day);
            assert_eq!(ordinal(year, month, of_month), day);
            day += 1;
            if day > days_in_year(year) {
                (year, day) = (year + 1, 1);
            }
        }
    }

    #[test]
    fn known_days() {
        assert_eq!(epoch_day(1970, 1), 0);
        assert_eq!(weekday(0), 4);
        assert_eq!(from_epoch_day(i64::MIN), (1, 1));
        assert_eq!(from_epoch_day(i64::MAX), (MAX_YEAR, days_in_year(MAX_YEAR)));
        assert_eq!([2015, 2016, 2020, 2024, 2026].map(iso_weeks), [53, 52, 53, 52, 53]);
    }
}

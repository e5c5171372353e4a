//! The clock and the local time zone.

use cib_model::DateTime;
use jiff::Timestamp;
use jiff::tz::TimeZone;

/// Unless `TZ` is set, one file is enough. `TimeZone::system` would search the database for the zone's name.
fn zone() -> TimeZone {
    let file = || TimeZone::tzif("local", &std::fs::read("/etc/localtime").ok()?).ok();
    let own = if std::env::var_os("TZ").is_none() { file() } else { None };
    own.unwrap_or_else(TimeZone::system)
}

/// Now, with the local offset from UTC.
pub fn now() -> DateTime {
    in_zone(Timestamp::now())
}

/// Seconds since the epoch, with the local offset at that time.
pub fn local_time(epoch: i64) -> Option<DateTime> {
    Timestamp::from_second(epoch).ok().map(in_zone)
}

fn in_zone(time: Timestamp) -> DateTime {
    DateTime::from_epoch(time.as_second(), zone().to_offset(time).seconds())
}

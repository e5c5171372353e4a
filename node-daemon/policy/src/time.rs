//! The clock and the local time zone.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use cib_model::DateTime;
use cib_model::date::Zone;
use jiff::Timestamp;
use jiff::tz::TimeZone;

/// The host's time zone, which follows summer time and changes of its setting.
pub const LOCAL: Zone = Zone::Varying(offset_at);
/// How soon a change of the setting takes effect.
const REREAD_AFTER: Duration = Duration::from_secs(5);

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
    LOCAL.at(time.as_second())
}

fn offset_at(epoch: i64) -> i32 {
    static CACHE: Mutex<Option<(Instant, TimeZone)>> = Mutex::new(None);
    let mut cache = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    cache.take_if(|(read_at, _)| read_at.elapsed() >= REREAD_AFTER);
    let (_, zone) = cache.get_or_insert_with(|| (Instant::now(), zone()));
    zone.to_offset(Timestamp::from_second(epoch).unwrap_or_default()).seconds()
}

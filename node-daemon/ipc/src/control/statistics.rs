//! The types that counters have in corosync's statistics map. A typed read with another type fails.

use crate::control::report::RingReport;

/// Last parts of the keys that are not `u64`.
const U8: [&str; 2] = ["connected", "firewall_enabled_or_nic_failure"];
const U32: [&str; 5] =
    ["latency_ave", "mtu", "avg_backlog_calc", "continuous_gather", "mtt_rx_token"];

impl RingReport {
    /// [`RingReport::counters`] in the form of [`RingReport::map`]: key, type, value.
    pub fn statistics_map(&self) -> Vec<(String, String, String)> {
        let typed = |(key, count): &(String, u64)| {
            let (kind, value) = match key.rsplit('.').next().unwrap_or_default() {
                name if U8.contains(&name) => ("u8", u8::from(*count != 0).to_string()),
                name if U32.contains(&name) => ("u32", (*count).min(u32::MAX.into()).to_string()),
                "delay" => ("flt", format!("{count}.000000")),
                _ => ("u64", count.to_string()),
            };
            (key.clone(), kind.to_owned(), value)
        };
        self.counters.iter().map(typed).collect()
    }
}

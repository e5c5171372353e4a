//! Reads the process table in `/proc`.

/// A process record has its start time in clock ticks of 10 ms.
pub(super) const TICK_NS: u64 = 10_000_000;

pub(super) fn all_pids() -> impl Iterator<Item = u32> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Stat {
    pub(super) parent: u32,
    pub(super) group: u32,
    /// Since boot.
    pub(super) start_ns: u64,
}

impl Stat {
    /// `None` if the process does not exist or is a zombie.
    pub(super) fn of(pid: u32) -> Option<Self> {
        let text = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
        // The name in parentheses may hold anything; the fields follow its last parenthesis.
        let end = text.iter().rposition(|byte| *byte == b')')?;
        let mut fields = std::str::from_utf8(&text[end + 1..]).ok()?.split_ascii_whitespace();
        let state = fields.next()?;
        let parent = fields.next()?.parse().ok()?;
        let group = fields.next()?.parse().ok()?;
        let ticks: u64 = fields.nth(16)?.parse().ok()?;
        (state != "Z").then_some(Self { parent, group, start_ns: ticks * TICK_NS })
    }
}

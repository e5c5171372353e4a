/// Link layer counters since startup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[allow(missing_docs)]
#[non_exhaustive]
pub struct LinkStatistics {
    pub datagrams_tx: u64,
    pub bytes_tx: u64,
    pub datagrams_rx: u64,
    pub bytes_rx: u64,
    pub pings_tx: u64,
    pub pongs_rx: u64,
    /// Received datagrams that failed authentication: wrong key, corrupted, truncated, or another protocol.
    pub rx_refused: u64,
    /// Datagrams received from a node or an address that is not configured.
    pub rx_unlisted: u64,
    /// Duplicate datagrams received: replayed, duplicated by the network, or already received on another link.
    pub rx_replayed: u64,
    /// Datagrams received from a newly started peer that has not yet completed the anti-replay challenge.
    pub rx_unproven: u64,
    /// Received datagrams that passed authentication but were malformed.
    pub rx_malformed: u64,
    pub link_up: u64,
    pub link_down: u64,
}

//! Reserves ring sequence numbers in advance, so that forming a ring never waits for the disk.

/// How many numbers are reserved at once. A ring takes four.
const AHEAD: u64 = 1024;
/// Widest gap between the numbers of two starts.
const GAP: u64 = 4096;

/// Reserves ring sequence numbers on disk in advance, so that a node never reuses one.
///
/// The disk holds an upper limit on the numbers that the node may have used. After a restart or crash the node starts
/// above that limit, and it persists a higher limit long before reaching the current one. The ring's number can still
/// exceed the limit, if another node starts with a higher number or the disk fails; the ring then keeps running. If the
/// node crashes before the new limit is durable, a random gap separates its next numbers from those already used.
///
/// ```
/// let mut numbers = cpg::Reservation::above(5000, 7);
/// assert!(5000 <= numbers.first() && numbers.first() < numbers.limit());
/// assert_eq!(numbers.used(numbers.first() + 4), None);
/// assert!(numbers.used(9000) > Some(9000));
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reservation {
    first: u64,
    limit: u64,
}

impl Reservation {
    /// Creates a reservation above the number that was read from disk. Persist the [limit](Self::limit) before forming
    /// the first ring.
    pub fn above(stored: u64, random: u64) -> Reservation {
        let first = stored.saturating_add(random % GAP);
        Reservation { first, limit: first.saturating_add(AHEAD) }
    }

    /// The ring sequence number with which to [start](crate::protocol::Boot) the node.
    pub fn first(&self) -> u64 {
        self.first
    }

    /// The upper limit of the reserved numbers, which should be persisted.
    pub fn limit(&self) -> u64 {
        self.limit
    }

    /// Records that the node uses this ring sequence number. Returns a new limit if one should be persisted; the caller
    /// need not wait for the write.
    pub fn used(&mut self, number: u64) -> Option<u64> {
        (number > self.limit - AHEAD / 2).then(|| {
            self.limit = number.saturating_add(AHEAD);
            self.limit
        })
    }
}

//! Ring numbers, reserved ahead so that no ring waits for a disk.

/// How many numbers are reserved at once. A ring takes four.
const AHEAD: u64 = 1024;
/// Widest gap between the numbers of two starts.
const GAP: u64 = 4096;

/// Decides what a driver stores so that its node never gives two rings the same number.
///
/// The disk holds a number up to which the node may have used them. The node starts above it, wherever a crash has
/// stopped it, and raises it long before it is reached. Other nodes may lead beyond it, since they start above
/// theirs, and a disk may fail; the ring goes on then. Should the node crash before the disk has taken the later
/// limit, a gap of random width keeps its next numbers apart from those it has used.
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
    /// For a node that starts with this number on its disk. Store the [limit](Self::limit) before the first ring.
    pub fn above(stored: u64, random: u64) -> Reservation {
        let first = stored.saturating_add(random % GAP);
        Reservation { first, limit: first.saturating_add(AHEAD) }
    }

    /// The ring sequence to [boot](crate::protocol::Boot) with.
    pub fn first(&self) -> u64 {
        self.first
    }

    /// The number that the disk should hold.
    pub fn limit(&self) -> u64 {
        self.limit
    }

    /// The node uses this number. Gives a new limit when one is to be stored, which need not be waited for.
    pub fn used(&mut self, number: u64) -> Option<u64> {
        (number > self.limit - AHEAD / 2).then(|| {
            self.limit = number.saturating_add(AHEAD);
            self.limit
        })
    }
}

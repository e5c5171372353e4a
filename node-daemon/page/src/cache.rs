//! A value that is costly to fetch from a live node, shared by all clients for a while.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

const SHORTEST_LIFE: Duration = Duration::from_secs(2);
const LONGEST_LIFE: Duration = Duration::from_secs(30);
/// Between those limits, a value is reused for this many times as long as it took to fetch.
const REST: u32 = 10;

#[derive(Debug)]
pub(crate) struct Cache<T>(Mutex<Option<Entry<T>>>);

#[derive(Debug)]
struct Entry<T> {
    version: u64,
    expires: Instant,
    value: Arc<T>,
}

impl<T> Default for Cache<T> {
    fn default() -> Cache<T> {
        Cache(Mutex::new(None))
    }
}

impl<T> Cache<T> {
    /// The cached value, unless it has expired or is for another version. Concurrent callers share one fetch.
    pub fn get(&self, version: u64, fetch: impl FnOnce() -> T) -> Arc<T> {
        let mut entry = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let began = Instant::now();
        if let Some(entry) = entry.as_ref().filter(|it| it.version == version && began < it.expires)
        {
            return Arc::clone(&entry.value);
        }
        let value = Arc::new(fetch());
        let expires = Instant::now() + (began.elapsed() * REST).clamp(SHORTEST_LIFE, LONGEST_LIFE);
        *entry = Some(Entry { version, expires, value: Arc::clone(&value) });
        value
    }
}

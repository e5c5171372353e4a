//! The log of a failed unit, from the journal of its node. It may have secrets, so the cluster stores none of it.

use std::path::Path;
use std::time::Duration;

use cluster_admin::calls::{Call, Here, ask};
use cluster_client::control::CallError;
use serde::{Deserialize, Serialize};

const LINES: &str = "--lines=8";
/// The most characters of a line.
const WIDTH: usize = 300;
/// The journal stamps a line when it reads it, which may be after the failure was recorded.
const LAG_MS: i64 = 250;
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Serialize, Deserialize)]
pub(crate) struct Read {
    unit: String,
    until_ms: i64,
}

impl Call for Read {
    const NAME: &'static str = "unit-log";
    const SECRET: bool = true;
    type Answer = Vec<String>;
    type Error = String;

    fn answer(self, _: &Here) -> Result<Vec<String>, String> {
        let until = self.until_ms.saturating_add(LAG_MS);
        let unit = format!("--unit={}", self.unit);
        let until = format!("--until=@{}.{:03}", until / 1000, until % 1000);
        // `--lines` alone counts from the end of the journal, not from `--until`.
        let words = ["journalctl", "--quiet", LINES, "--output=cat", "--reverse", &unit, &until];
        let text = agent_process::output_within(Duration::from_secs(3), &words)
            .ok_or("journalctl has failed, or did not answer")?;
        let line = |line| cib_text::secret::mask(line).chars().take(WIDTH).collect();
        Ok(text.lines().take(40).map(line).collect::<Vec<_>>().into_iter().rev().collect())
    }
}

/// The last lines that the unit of an agent such as `nginx` has logged on a node until a time, in milliseconds since 1970.
/// Only root and the user that runs the node may ask.
pub fn read(state: &Path, node: &str, kind: &str, until_ms: i64) -> Result<Vec<String>, CallError> {
    let unit = lrm::systemd::UnitName::for_action(kind).to_string();
    ask(state, node, &Read { unit, until_ms }, TIMEOUT)
}

//! Scenarios: short texts that run unchanged on either stack. `benches/lab/README.md` describes the language.

mod parse;

mod edit;
mod xml;

mod history;
mod observe;
mod play;
mod record;

use std::fmt::{self, Display};
use std::time::Duration;

pub use history::{Report, draw_history, play_history};
pub use observe::Observation;
pub use parse::ParseError;
pub use play::Player;

use crate::FenceMode;
use edit::Edit;

type Pairs = Vec<(String, String)>;

#[derive(Debug, Clone)]
pub struct Scenario {
    pub(crate) shape: Shape,
    pub steps: Vec<Step>,
}

/// The `cluster` line.
#[derive(Debug, Clone, Default)]
pub(crate) struct Shape {
    text: String,
    nodes: usize,
    remote: bool,
    nameless: bool,
    corosync: Pairs,
}

/// One line: actions with their texts. The cluster settles after the last.
#[derive(Debug, Clone)]
pub struct Step(pub(crate) Vec<(String, Action)>);

#[derive(Debug, Clone)]
pub(crate) enum Action {
    Edit(Edit),
    Run {
        node: Option<String>,
        command: String,
    },
    Start(Vec<String>),
    Stop(String),
    PowerOff(Vec<String>),
    /// Without nodes, it ends the partition.
    Partition(Vec<String>),
    Kill {
        node: String,
        subsystem: String,
    },
    Crash {
        service: String,
        node: Option<String>,
    },
    Fail {
        operation: String,
        status: u8,
    },
    Linger(String),
    Repair,
    Fencing(FenceMode),
    Sleep(Duration),
    /// The sorted instances, as in `web@node1`.
    Expect(Vec<String>),
}

impl Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0.iter().map(|(text, _)| &**text).collect::<Vec<_>>().join("; "))
    }
}

impl Display for Scenario {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{}", self.shape.text)?;
        self.steps.iter().try_for_each(|step| writeln!(out, "{step}"))
    }
}

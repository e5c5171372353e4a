//! Options of `survey`.

use clap::Args;
use policy_engine::simulate::Bounds;
use policy_engine::survey::{Depth, QuorumRule, Survey};
use std::path::{Path, PathBuf};

/// Options.
#[derive(Args, Debug, Clone)]
#[command(after_help = EXAMPLES)]
pub struct Arguments {
    /// A CIB, policy file or report, or - for standard input
    #[arg(value_name = "CIB", required = false, required_unless_present = "live_check")]
    #[arg(default_value_if("live_check", "true", "-"))]
    pub cib: PathBuf,

    /// Single failures only, no pairs
    #[arg(long, help_heading = "What fails")]
    pub single: bool,
    /// Also simulate the failure of each active resource, one at a time
    #[arg(long, help_heading = "What fails")]
    pub resources: bool,
    /// Simulate resource failures only, no node failures
    #[arg(long, help_heading = "What fails")]
    pub resources_only: bool,
    /// Also simulate the failure of each pair of active resources (about n*n/2 scenarios)
    #[arg(long, help_heading = "What fails")]
    pub resource_pairs: bool,
    /// A node attribute (like rack): nodes with the same value fail together; may be given several times
    #[arg(long, value_name = "ATTRIBUTE", help_heading = "What fails")]
    pub domain: Vec<String>,
    /// Leave quorum as it is, whatever the votes
    #[arg(long, help_heading = "What fails")]
    pub keep_quorum: bool,

    /// Abort a scenario after this many transitions
    #[arg(long, value_name = "N", default_value_t = Bounds::default().transitions, help_heading = "Bounds")]
    pub max_transitions: usize,
    /// Abort a scenario after this many actions
    #[arg(long, value_name = "N", default_value_t = Bounds::default().actions, help_heading = "Bounds")]
    pub max_actions: usize,
    /// Threads to use; 0 for one per core, or fewer for a very large CIB
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(..=1024), help_heading = "Bounds")]
    pub threads: usize,

    /// Write a self-contained HTML report with plots
    #[arg(long, value_name = "FILE", help_heading = "Output")]
    pub html: Option<PathBuf>,
    /// Print everything as JSON
    #[arg(long, help_heading = "Output")]
    pub json: bool,
    /// Print the table even with --html
    #[arg(long, conflicts_with = "json", help_heading = "Output")]
    pub table: bool,
    /// Survey the running cluster
    #[arg(short = 'L', long, conflicts_with = "cib", help_heading = None)]
    pub(super) live_check: bool,
    /// Accept the loss of a resource (service-down:ID), or state a fact that the input lacks (unconfirmed:ID)
    #[arg(long, value_name = "CODE:SUBJECT", value_parser = crate::policy::suppression, help_heading = None)]
    pub(super) suppress: Vec<(String, String)>,
    #[command(flatten, next_help_heading = None)]
    pub(super) votes: crate::votes::VotesArguments,
}

impl Arguments {
    /// The input file, if it is not standard input.
    pub fn file(&self) -> Option<&Path> {
        Some(self.cib.as_path()).filter(|path| *path != Path::new("-"))
    }

    /// The title of the HTML report.
    pub fn title(&self) -> String {
        let name = self.cib.file_name().map(|name| name.to_string_lossy().into_owned());
        name.filter(|name| name != "-").unwrap_or_else(|| "standard input".to_owned())
    }

    /// The survey that the options describe.
    pub fn survey(&self) -> Survey {
        let depth = if self.single { Depth::Single } else { Depth::Pairs };
        let resources = match () {
            () if self.resource_pairs && !self.single => Depth::Pairs,
            () if self.resources || self.resources_only || self.resource_pairs => Depth::Single,
            () => Depth::None,
        };
        Survey {
            nodes: if self.resources_only { Depth::None } else { depth },
            resources,
            domains: self.domain.clone(),
            domain_depth: depth,
            quorum: if self.keep_quorum { QuorumRule::Keep } else { QuorumRule::Majority },
            bounds: Bounds { transitions: self.max_transitions, actions: self.max_actions },
        }
    }
}

const EXAMPLES: &str = "Examples:
  What if a node is lost, or two?
      survey cib.xml
      survey -L
  What if a rack is lost, as defined by the node attribute 'rack'?
      survey cib.xml --domain rack
  Which resource failures affect other resources? As an HTML report with plots:
      survey cib.xml --resources-only --html survey.html";

//! Logs the scheduler's decisions and warnings, except those that are unchanged since the previous transition.

use std::collections::BTreeSet;

use cib_text::without_number;
use cluster_types::log::{self, Level};
use policy_engine::Plan;

/// The lines about the last transition that describe a lasting state.
#[derive(Default)]
pub(super) struct Decisions {
    logged: BTreeSet<String>,
}

impl Decisions {
    pub fn log(&mut self, plan: &Plan, warnings: Vec<String>) {
        let messages = plan.messages.iter().map(|message| {
            let level = match message.level {
                policy_engine::Level::Error => Level::Error,
                policy_engine::Level::Warning => Level::Warn,
                policy_engine::Level::Notice => Level::Info,
                policy_engine::Level::Info => Level::Debug,
            };
            (level, message.text.clone())
        });
        let warnings = warnings.into_iter().map(|text| (Level::Warn, text));
        let blocked = plan.summary.resources.iter().filter(|line| line.blocked);
        let blocked = blocked.map(|line| (Level::Warn, line.to_string()));
        let before = std::mem::take(&mut self.logged);
        for (level, text) in messages.chain(warnings).chain(blocked) {
            if !before.contains(&text) && !self.logged.contains(&text) {
                // It may quote an agent's exit reason.
                log::log!(level, "scheduler: {}", cib_text::secret::mask_sentence(&text));
            }
            self.logged.insert(text);
        }
        for line in &plan.summary.nodes {
            match line.reason.as_str() {
                "" => log::info!(node = &*line.node; "scheduler: {} {}", line.task, line.node),
                reason => {
                    log::warn!(node = &*line.node; "scheduler: {} {}: {reason}", line.task, line.node)
                }
            }
        }
        for line in plan.summary.resources.iter().filter(|line| !line.blocked) {
            let resource = without_number(&line.resource);
            log::info!(resource; "scheduler: {line}");
        }
    }
}

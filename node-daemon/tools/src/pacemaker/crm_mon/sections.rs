//! Which sections are shown.

use std::collections::BTreeSet;

use clap::ArgMatches;

use crate::pacemaker::command_line::{given, text};

/// A part of the status that options can show or hide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Section {
    Attributes,
    Bans,
    Counts,
    Dc,
    FailCounts,
    Failures,
    FencingFailed,
    FencingPending,
    FencingSucceeded,
    MaintenanceMode,
    Nodes,
    Operations,
    Options,
    Resources,
    Stack,
    Tickets,
    Times,
}

use Section::*;

const ALL: [Section; 17] = [
    Attributes,
    Bans,
    Counts,
    Dc,
    FailCounts,
    Failures,
    FencingFailed,
    FencingPending,
    FencingSucceeded,
    MaintenanceMode,
    Nodes,
    Operations,
    Options,
    Resources,
    Stack,
    Tickets,
    Times,
];

const SUMMARY: [Section; 5] = [Stack, Dc, Times, Counts, MaintenanceMode];

/// Sections to be shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sections {
    shown: BTreeSet<Section>,
    /// Id prefix that selects the negative location constraints to list.
    pub bans: Option<String>,
}

/// The switches that add sections.
const SWITCHES: [(&str, &[Section]); 6] = [
    ("show-node-attributes", &[Attributes]),
    ("tickets", &[Tickets]),
    ("failcounts", &[FailCounts]),
    ("operations", &[FailCounts, Operations]),
    ("timing-details", &[FailCounts, Operations]),
    ("neg-locations", &[Bans]),
];

impl Sections {
    /// Selects the sections from the command line; `data` is true for machine-readable formats.
    ///
    /// # Errors
    /// When the command line names an unknown section.
    pub fn of(matches: &ArgMatches, data: bool) -> Result<Sections, String> {
        let bans = text(matches, "neg-locations").map(str::to_owned);
        let mut shown = Sections { shown: defaults(data), bans };
        if given(matches, "quiet") {
            shown.shown.remove(&Times);
        }
        // Switches, --include and --exclude apply from left to right.
        let mut changes: Vec<(usize, &str, &str)> = Vec::new();
        for id in ["include", "exclude"] {
            let values = matches.get_many::<String>(id).into_iter().flatten();
            let indices = matches.indices_of(id).into_iter().flatten();
            changes.extend(indices.zip(values).map(|(index, value)| (index, id, value.as_str())));
        }
        let switches = SWITCHES.iter().map(|(id, _)| *id).chain(["hide-headers", "fence-history"]);
        for id in switches.filter(|id| given(matches, id)) {
            changes.extend(matches.indices_of(id).and_then(Iterator::max).map(|at| (at, id, "")));
        }
        changes.sort_unstable();
        for (_, id, names) in changes {
            match id {
                "include" | "exclude" => {
                    for name in names.split(',').map(str::trim).filter(|name| !name.is_empty()) {
                        shown.change(name, id == "include", data)?;
                    }
                }
                "hide-headers" => shown.shown.retain(|section| !SUMMARY.contains(section)),
                "fence-history" => shown.fencing(matches)?,
                _ => {
                    let own = SWITCHES.iter().filter(|(switch, _)| *switch == id);
                    shown.shown.extend(own.flat_map(|(_, sections)| *sections));
                }
            }
        }
        Ok(shown)
    }

    /// `-m`: 0 shows no fencing, 1 what has failed and what is pending, 2 and more what succeeded, too.
    fn fencing(&mut self, matches: &ArgMatches) -> Result<(), String> {
        let sections = [FencingFailed, FencingPending, FencingSucceeded];
        let level = fencing_level(matches).filter(|level| *level <= 3);
        let level = level.ok_or("Fence history must be 0-3")?;
        for (least, section) in [1, 1, 2].into_iter().zip(sections) {
            if level >= least {
                self.shown.insert(section);
            } else {
                self.shown.remove(&section);
            }
        }
        Ok(())
    }

    /// Whether a section is shown.
    pub fn has(&self, section: Section) -> bool {
        self.shown.contains(&section)
    }

    fn change(&mut self, name: &str, add: bool, data: bool) -> Result<(), String> {
        let (name, prefix) = match name.split_once(':') {
            Some(("bans", prefix)) if add => ("bans", Some(prefix.to_owned())),
            _ => (name, None),
        };
        let sections: Vec<Section> = match name {
            "all" => ALL.into_iter().filter(|section| data || *section != Options).collect(),
            "none" => {
                self.shown = if add { BTreeSet::new() } else { ALL.into() };
                return Ok(());
            }
            "default" | "defaults" if add => {
                self.shown = defaults(data);
                return Ok(());
            }
            "summary" => SUMMARY.to_vec(),
            "fencing" => vec![FencingFailed, FencingPending, FencingSucceeded],
            "attributes" => vec![Attributes],
            "bans" => {
                self.bans = prefix;
                vec![Bans]
            }
            "counts" => vec![Counts],
            "dc" => vec![Dc],
            "failcounts" => vec![FailCounts],
            "failures" => vec![Failures],
            "fencing-failed" => vec![FencingFailed],
            "fencing-pending" => vec![FencingPending],
            "fencing-succeeded" => vec![FencingSucceeded],
            "maint-mode" => vec![MaintenanceMode],
            "nodes" => vec![Nodes],
            "operations" => vec![Operations],
            "options" => vec![Options],
            "resources" => vec![Resources],
            "stack" => vec![Stack],
            "tickets" => vec![Tickets],
            "times" => vec![Times],
            _ => {
                let (word, prefix, default) =
                    if add { ("include", "[:PREFIX]", " default,") } else { ("exclude", "", "") };
                return Err(format!(
                    "--{word} options: all, attributes, bans{prefix}, counts, dc,{default} failcounts, \
                     failures, fencing, fencing-failed, fencing-pending, fencing-succeeded, maint-mode, nodes, \
                     none, operations, options, resources, stack, summary, tickets, times"
                ));
            }
        };
        for section in sections {
            if add {
                self.shown.insert(section);
            } else {
                self.shown.remove(&section);
            }
        }
        Ok(())
    }
}

/// The fencing history level, if specified.
pub fn fencing_level(matches: &ArgMatches) -> Option<u8> {
    if !given(matches, "fence-history") {
        return None;
    }
    Some(text(matches, "fence-history").and_then(|level| level.parse().ok()).unwrap_or(2))
}

fn defaults(data: bool) -> BTreeSet<Section> {
    if data {
        return ALL.into();
    }
    let more = [Nodes, Resources, Failures, FencingFailed, FencingPending];
    SUMMARY.into_iter().chain(more).collect()
}

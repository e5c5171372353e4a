//! The schema, the option tables and the tools' options, from the files in `tables/`. Tests of the product generate
//! those, so a new option is drawn without a change here.

use super::INTENDED;

const TABLES: [&str; 2] =
    [include_str!("../../tables/schema.txt"), include_str!("../../tables/options.txt")];

/// Settings that would break the lab, or make the result depend on timing.
const NOT_DRAWN: &[&str] = &[
    // Delays that outlast a step.
    "dc-deadtime transition-delay priority-fencing-delay start-delay interval-origin pcmk_delay_max pcmk_delay_base",
    // Which of several ready actions runs first, and how often a failed one is repeated, is a race.
    "batch-limit node-action-limit load-threshold stonith-max-attempts",
    // The lab has no guests and no watchdog.
    "remote-node container stonith-watchdog-timeout",
    // They replace the command.
    "help version output-to xml-file",
];

/// A line `TABLE NAME TYPE`. The type of an enumeration is its values, each followed by `|`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Row {
    pub table: &'static str,
    pub name: &'static str,
    pub kind: &'static str,
}

pub(super) fn table(table: &str) -> Vec<Row> {
    let lines = TABLES.iter().flat_map(|text| text.lines());
    let rows = lines.filter_map(|line| match line.split(' ').collect::<Vec<_>>()[..] {
        [found, name, kind] if found == table => Some(Row { table: found, name, kind }),
        _ => None,
    });
    let is_excluded =
        |name| NOT_DRAWN.iter().flat_map(|names| names.split(' ')).any(|one| one == name);
    let rows: Vec<Row> =
        rows.filter(|row| !is_excluded(row.name) && row.is_comparable("")).collect();
    assert!(!rows.is_empty(), "no table is named {table}");
    rows
}

impl Row {
    fn is_comparable(&self, value: &str) -> bool {
        let text = format!("{} {}={value}", self.table, self.name);
        !INTENDED.iter().any(|entry| entry.is_not_drawn(&text))
    }

    /// Values worth trying. `RESOURCE` and `NODE` stand for any of these.
    pub fn values(&self) -> Vec<&'static str> {
        let values = match (self.table, self.name, self.kind) {
            (_, _, kind) if kind.ends_with('|') => kind,
            ("primitive", "type", _) | ("crm_resource", "agent", _) => "App|Vm",
            (_, "provider", _) => "lab",
            // The lab takes the calls of any other recurring action for a cluster that does not settle.
            ("op", "name", _) => "monitor",
            (_, "resource", _) | (_, _, "reference") => "RESOURCE",
            (_, "node" | "remove" | "status", _) => "NODE",
            (
                "stonith_admin",
                "fence" | "unfence" | "reboot" | "confirm" | "list" | "history" | "last",
                _,
            ) => "NODE",
            ("stonith_admin", "register-level" | "deregister-level", _) => "NODE",
            ("stonith_admin", "device" | "query" | "list-targets", _) => "power",
            (_, "get-parameter" | "set-parameter" | "delete-parameter", _) => {
                "port|level|is-managed"
            }
            (_, "get-property" | "set-property", _) => "description",
            (_, "parameter-value" | "update" | "update-both" | "attr-value" | "influence", _) => {
                "true|false"
            }
            ("crm_attribute" | "attrd_updater", "name" | "pattern", _) => {
                "standby|maintenance|site"
            }
            ("crm_attribute", "type", _) => "nodes|status|crm_config",
            ("crm_resource", "lifetime", _) => "PT1H",
            (_, "lifetime", _) => "reboot|forever",
            (_, "resource-type", _) => "primitive|group|clone",
            (_, "operation", _) => "monitor|start|stop",
            (_, "output-as", _) => "text|xml",
            (_, "scope", _) => "resources|constraints",
            (_, "ticket", _) => "site",
            (_, "node-attribute", _) => "#uname|#kind",
            (_, "interval", _) => "1s|900ms",
            (_, "timeout", _) | (_, _, "timeout") => "30|40",
            (_, "delay" | "tolerance", _) => "0",
            (_, _, "boolean") => "true|false",
            (_, _, "score") => "0|1|2|150|-150|INFINITY|-INFINITY",
            (_, _, "integer" | "nonnegative_integer") => "0|1|2|3",
            (_, _, "duration") => "1h|2h",
            _ => "1|2",
        };
        values.split_terminator('|').filter(|value| self.is_comparable(value)).collect()
    }
}

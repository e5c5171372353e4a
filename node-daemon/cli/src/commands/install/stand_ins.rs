//! Our agents, schema and logrotate rules, in place of Pacemaker's.
//!
//! The files are in directories of our own. Each name is a link that no package owns and that is made only where
//! nothing else is, so dpkg replaces it without a conflict when Pacemaker's file is installed later.

use std::io;
use std::path::{Path, PathBuf};

use cib_model::schema::Schema;

use super::contents::{Content, Item, PROGRAM, item};
use super::files::{self, Found};

/// Not a provider of its own: `pcs` rejects an agent's short name if two providers have it.
const OCF_AGENTS: &str = "/usr/lib/ocf/fallback.d/pacemaker";
const OCF_LINKS: &str = "/usr/lib/ocf/resource.d/pacemaker";
const OCF: [(&str, &[u8]); 7] = [
    ("Dummy", include_bytes!("../../../../../lrm/agents/resource.d/understudy/Dummy")),
    ("Stateful", include_bytes!("../../../../../lrm/agents/resource.d/understudy/Stateful")),
    ("HealthCPU", include_bytes!("../../../../agents/HealthCPU")),
    ("attribute", include_bytes!("../../../../agents/attribute")),
    ("controld", include_bytes!("../../../../agents/controld")),
    ("ping", include_bytes!("../../../../agents/ping")),
    ("remote", include_bytes!("../../../../agents/remote")),
];
/// The path, Pacemaker's path if it has such an agent, and the script.
const OTHERS: [(&str, Option<&str>, &[u8]); 4] = [
    (
        "/usr/lib/ocf/resource.d/understudy/postgresql",
        None,
        include_bytes!("../../../../agents/postgresql"),
    ),
    (
        "/usr/libexec/understudy/fence_watchdog",
        Some("/usr/sbin/fence_watchdog"),
        include_bytes!("../../../../agents/fence_watchdog"),
    ),
    (
        "/usr/share/understudy/alerts/alert_file",
        Some("/usr/share/pacemaker/alerts/alert_file.sh.sample"),
        include_bytes!("../../../../agents/alert_file"),
    ),
    (
        "/usr/share/understudy/alerts/alert_webhook",
        None,
        include_bytes!("../../../../agents/alert_webhook"),
    ),
];
/// The tools that the agents run. They find these while dpkg removes Pacemaker's, before our links replace those.
const TOOLS: [&str; 3] = [
    "/usr/libexec/understudy/bin/attrd_updater",
    "/usr/libexec/understudy/bin/crm_attribute",
    "/usr/libexec/understudy/bin/crm_node",
];
const SCHEMA: &str = "/usr/share/understudy/crmsh.rng";

/// A link that is installed independently of all others.
fn link(path: impl Into<PathBuf>, content: Content) -> Item {
    let path = path.into();
    item(&path.display().to_string(), path, content)
}

/// The agents, and their links.
pub fn agents() -> Vec<Item> {
    let ocf = OCF.map(|(name, script)| {
        (Path::new(OCF_AGENTS).join(name), Some(Path::new(OCF_LINKS).join(name)), script)
    });
    let others = OTHERS.map(|(path, name, script)| (path.into(), name.map(PathBuf::from), script));
    let mut items = Vec::new();
    for (path, name, script) in ocf.into_iter().chain(others) {
        items.push(item(PROGRAM, &path, Content::Script(script)));
        items.extend(name.map(|name| link(name, Content::Link(path))));
    }
    let program = Path::new("../../../sbin").join(PROGRAM);
    items.extend(TOOLS.map(|tool| item(PROGRAM, tool, Content::Link(program.clone()))));
    items
}

/// The schema that `crmsh` needs, and its links. There are none beside Pacemaker's schemas: Pacemaker would take a link
/// with a higher version for its newest schema.
///
/// # Errors
/// If the directory of schemas cannot be read.
pub fn schemas(root: &Path) -> io::Result<Vec<Item>> {
    let paths = Schema::ALL.map(|schema| format!("usr/share/pacemaker/{schema}.rng"));
    let mut content: fn(PathBuf) -> Content = Content::Link;
    for path in &paths {
        if files::find(&root.join(path), &Content::Link(SCHEMA.into()))? == Found::Foreign {
            content = Content::Obsolete;
        }
    }
    let text = Content::Text(include_bytes!("../../../../packaging/crmsh.rng").to_vec());
    let links = paths.map(|path| link(format!("/{path}"), content(SCHEMA.into())));
    Ok([item(PROGRAM, SCHEMA, text)].into_iter().chain(links).collect())
}

/// A rule for each log directory that the other stack has none for. logrotate fails if two rules name one file.
pub fn log_rotation(root: &Path) -> [Item; 2] {
    let corosync = "/var/log/corosync/*.log /var/log/cluster/corosync.log";
    [("corosync", corosync), ("pacemaker", "/var/log/pacemaker/*.log")].map(|(name, logs)| {
        let content = if root.join("etc/logrotate.d").join(name).exists() {
            Content::ObsoleteText
        } else {
            Content::Editable(
                include_str!("../../../../packaging/logrotate.conf")
                    .replace("NAME", name)
                    .replace("LOGS", logs),
            )
        };
        let path = format!("/etc/logrotate.d/understudy-{name}");
        item(&path, &path, content)
    })
}

#[cfg(test)]
mod tests;

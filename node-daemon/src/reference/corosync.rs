//! The page of `corosync.conf`.

use cluster_configuration::key_descriptions::SECTIONS;
use cpg::configuration::ConfigurationMap;

use super::{Page, code};

pub(super) fn page() -> Page {
    let mut page = Page::new(
        "corosync-conf.md",
        "corosync.conf",
        "`/etc/corosync/corosync.conf` is the same on all nodes. Times are in milliseconds. `understudy check \
         --example` prints a\nfile to start from, and `understudy check` names the keys that have no effect. After a \
         change,\n[`understudy status`](../how-to/status.md) shows whether it needs a reload or a restart.",
    );
    for (section, keys) in SECTIONS {
        page.heading(section.trim_end_matches(".#"));
        let rows = keys.iter().map(|(name, default, meaning)| {
            [
                code([name]),
                code(Some(default).filter(|text| !text.is_empty())),
                format!("{meaning}."),
            ]
        });
        page.table(["key", "default", "meaning"], rows);
    }
    page
}

#[test]
fn the_described_timing_defaults_are_those_in_effect() {
    let empty = ConfigurationMap::parse("corosync.conf", b"").unwrap();
    let timing = cpg::configuration::TotemTiming::resolve(&empty, 2).unwrap();
    let (_, totem) = SECTIONS.iter().find(|(section, _)| *section == "totem").unwrap();
    for (name, value) in timing.entries() {
        let value = match name {
            // The ring has limits of its own unless these are set.
            "window_size" | "max_messages" => continue,
            _ => value,
        };
        let fixed = totem.iter().find(|(key, default, _)| *key == name && !default.is_empty());
        assert!(
            fixed.is_none_or(|(_, default, _)| *default == value.to_string()),
            "{name} is {value}"
        );
    }
}

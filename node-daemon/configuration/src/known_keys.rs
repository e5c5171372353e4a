//! What each key of `corosync.conf` does in this daemon. Every key that does nothing is reported with its line.
//!
//! The values of the `quorum` section, and all of `quorum.device`, are judged by the preflight check of the votes.

use std::collections::BTreeSet;

use cpg::configuration::{ConfigurationMap, WrittenAddress};
use cpg::link::MAX_LINKS;

use crate::settings::Scheduling;

/// The names that `logging.logger_subsys` can select.
pub const LOG_SUBSYSTEMS: &str = "MAIN TOTEM KNET SYNC CPG VOTEQ QUORUM CIB ATTRIBUTES EXECUTOR FENCER SCHEDULER CONTROLLER CLIENTS";

/// Values that switch a feature off.
const OFF: [&str; 5] = ["", "0", "no", "none", "off"];

enum Effect {
    Works,
    /// With the reason. A value that switches the feature off is not reported.
    Missing(&'static str),
    /// A function of the file and the value: what is to be reported after the key, if anything.
    Depends(fn(&ConfigurationMap, &str) -> Option<&'static str>),
}
use Effect::{Depends, Missing, Works};

/// Section, keys and effect. `#` stands for a section's number or name, and `*` for everything below a section.
#[rustfmt::skip]
const KEYS: &[(&str, &str, Effect)] = &[
    ("totem", "version cluster_name config_version transport link_mode ip_version ip_dscp clear_node_high_bit \
        secauth crypto_cipher crypto_hash keyfile token token_coefficient token_warning token_retransmit \
        token_retransmits_before_loss_const hold join consensus merge fail_recv_const seqno_unchanged_const \
        window_size max_messages", Works),
    ("totem", "netmtu knet_mtu", Depends(|_, mtu| {
        mtu.parse().is_ok_and(|mtu: u32| (1..576).contains(&mtu)).then_some("is too small: 576 is used")
    })),
    ("totem", "fast_exclusion", Depends(|map, value| {
        let is_overridden = value == "yes" && map.number("totem.consensus").is_some_and(|ms| ms > 0);
        is_overridden.then_some("has no effect here: totem.consensus has precedence")
    })),
    ("totem", "key", Depends(|map, _| {
        map.get("totem.keyfile").map(|_| "has no effect here: totem.keyfile has precedence")
    })),
    ("totem", "block_unlisted_ips", Depends(|_, value| {
        (value != "yes").then_some("has no effect here: unlisted addresses are always blocked")
    })),
    ("totem", "crypto_model", Missing("the ciphers are built in")),
    ("totem", "knet_compression_model knet_compression_threshold knet_compression_level", Missing("nothing is compressed")),
    ("totem", "knet_pmtud_interval", Missing("the path MTU is checked along with the pings")),
    ("totem", "heartbeat_failures_allowed max_network_delay downcheck", Missing("links are monitored all the time")),
    ("totem", "miss_count_const cancel_token_hold_on_retransmit", Missing("lost packets are retransmitted at once")),
    ("totem", "send_join", Missing("joins are sent at once")),
    ("totem", "threads", Missing("one thread runs the ring")),
    ("totem", "nodeid", Missing("the id comes from the nodelist")),
    ("totem", "rrp_mode", Missing("corosync 3 replaced it with totem.link_mode")),
    ("totem", "vsftype", Missing("it is obsolete")),
    ("totem", "broadcast", Missing(NO_BROADCAST)),
    ("totem.interface.#", "linknumber mcastport ttl knet_link_priority knet_transport knet_ping_interval \
        knet_ping_timeout knet_ping_precision knet_pong_count", Works),
    ("totem.interface.#", "mcastaddr", Depends(|map, _| {
        (map.text("totem.transport") != Some("udp")).then_some("has no effect here: only transport udp uses multicast")
    })),
    ("totem.interface.#", "broadcast", Missing(NO_BROADCAST)),
    ("totem.interface.#", "bindnetaddr", Missing("addresses come from the nodelist")),
    ("totem.interface.#.member", "*", Missing("addresses come from the nodelist")),
    ("nodelist.node.#", "name nodeid quorum_votes", Works),
    ("nodelist.node.#", "ring0_addr ring1_addr ring2_addr ring3_addr ring4_addr ring5_addr ring6_addr ring7_addr",
        Depends(|_, address| {
            let has_brackets = address.starts_with('[') && WrittenAddress::parse(address).host != address;
            has_brackets.then_some("has brackets, which corosync refuses: remove them before going back to it")
        })),
    ("logging", "timestamp fileline function_name", Works),
    ("logging", "blackbox", Missing("there is no flight recorder")),
    ("logging", LOG_TARGET, Works),
    ("logging.logger_subsys.#", LOG_TARGET, Works),
    ("logging.logger_subsys.#", "subsys", Depends(|map, name| {
        let section = format!("logging.logger_subsys.{name}.");
        let sets_something = map.under(&section).any(|(key, value)| key != "subsys" && value.to_string() != "off");
        (sets_something && !has_word(LOG_SUBSYSTEMS, name)).then_some("has no effect here: no subsystem has this name")
    })),
    ("logging.logging_daemon", "*", Missing("use the keys of logging and logger_subsys")),
    ("quorum", "provider expected_votes votes quorum_votes two_node wait_for_all auto_tie_breaker \
        auto_tie_breaker_node last_man_standing last_man_standing_window allow_downscale expected_votes_tracking \
        cancel_wait_for_all", Works),
    ("quorum.device", "*", Works),
    ("system", "sched_rr", Works),
    ("system", "priority", Depends(|map, priority| {
        if map.text("system.sched_rr") != Some("no") {
            return Some("has no effect here: it applies only with system.sched_rr: no");
        }
        let nice = Scheduling { real_time: false, priority: Some(priority) }.nice();
        nice.is_none().then_some("has no effect here: it must be max, min or a number from -20 to 19")
    })),
    ("system", "qb_ipc_type", Depends(|_, kind| {
        (kind == "socket").then_some("has no effect here: corosync's libraries are served through shared memory")
    })),
    ("system", "allow_knet_handle_fallback", Depends(|_, value| {
        (value == "no").then_some("has no effect here: without privileges, smaller socket buffers are used")
    })),
    ("system", "move_to_root_cgroup", Missing("the service manager sets the control group")),
    ("system", "state_dir", Missing("use --state to set the state directory")),
    ("resources", "watchdog_device watchdog_timeout", Missing("this watchdog is not armed; use sbd or run --watchdog")),
    ("resources.system", "*", Missing("load and memory are not monitored; use node health attributes")),
    ("resources.process", "*", Missing("processes are not monitored")),
    ("nozzle", "name ipaddr ipprefix macaddr", Missing("no tunnel device is created")),
    ("uidgid.config", "*", Works),
    ("service", "*", Missing("it is obsolete")),
    ("aisexec", "*", Missing("it is obsolete")),
    ("amf", "*", Missing("it is obsolete")),
];

const LOG_TARGET: &str =
    "to_stderr to_syslog to_logfile logfile logfile_priority syslog_facility syslog_priority debug";
const NO_BROADCAST: &str = "transport udp uses multicast; without that, use transport udpu or knet";

fn has_word(words: &str, word: &str) -> bool {
    words.split_whitespace().any(|one| one == word)
}

/// A warning for each line of the file that does not do what it says, in the order of the lines.
pub(crate) fn warnings(map: &ConfigurationMap) -> Vec<String> {
    let line = |key: &str| map.line(key).unwrap_or(0);
    let mut found: Vec<(usize, String)> = Vec::new();
    for (key, value) in map.iter() {
        found.extend(about(map, key, &value.to_string()).map(|text| (line(key), text)));
    }
    for (key, earlier) in map.overridden() {
        found.push((earlier, format!("{key} has no effect: line {} sets it again", line(key))));
    }
    for key in nodes_without_address(map) {
        found.push((line(&key), "this node has no ring0_addr and is ignored".to_owned()));
    }
    for key in log_files_without_path(map) {
        found.push((line(key), format!("{key} has no effect: logfile is not set")));
    }
    found.sort();
    let placed = |(line, text)| match line {
        0 => format!("{}: {text}", map.file()),
        line => format!("{}:{line}: {text}", map.file()),
    };
    found.into_iter().map(placed).collect()
}

fn about(map: &ConfigurationMap, key: &str, value: &str) -> Option<String> {
    let is_key = |(section, keys, _): &&(&str, &str, Effect)| {
        below(section, key).is_some_and(|rest| *keys == "*" || has_word(keys, rest))
    };
    match KEYS.iter().find(is_key).map(|(.., effect)| effect) {
        Some(Works) => None,
        Some(Missing(_)) if OFF.contains(&value) => None,
        Some(Missing(reason)) => Some(format!("{key} has no effect here: {reason}")),
        Some(Depends(judge)) => judge(map, value).map(|text| format!("{key} {text}")),
        None => Some(format!("{key} is not a key of corosync.conf and has no effect{}", hint(key))),
    }
}

/// What follows the section in a key.
fn below<'k>(section: &str, key: &'k str) -> Option<&'k str> {
    section.split('.').try_fold(key, |rest, wanted| {
        let (part, rest) = rest.split_once('.')?;
        (wanted == "#" || wanted == part).then_some(rest)
    })
}

/// The known key that an unknown one resembles, in spelling or in all but its section.
fn hint(key: &str) -> String {
    let name = key.rsplit('.').next().unwrap_or(key);
    let link = name.strip_prefix("ring").and_then(|rest| rest.strip_suffix("_addr"));
    if link.and_then(|link| link.parse().ok()).is_some_and(|link: usize| link >= MAX_LINKS) {
        return format!("; links are numbered 0 to {}", MAX_LINKS - 1);
    }
    let distance = |a: &str, b: &str| strsim::damerau_levenshtein(&a.to_lowercase(), b);
    let known = KEYS.iter().flat_map(|(section, keys, _)| {
        keys.split_whitespace().map(move |known| (distance(name, known), *section, known))
    });
    let near = known.filter(|(apart, ..)| *apart <= 1 + name.len() / 5);
    let own_section = |section: &str| below(section, key) == Some(name);
    match near
        .min_by_key(|(apart, section, _)| (!own_section(section), *apart, distance(key, section)))
    {
        Some((_, section, known)) if own_section(section) => format!("; is {known} meant?"),
        Some((_, section, known)) => format!("; is {}.{known} meant?", section.replace(".#", "")),
        None => String::new(),
    }
}

/// One key of each such node.
fn nodes_without_address(map: &ConfigurationMap) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let has_address = |node: &str| {
        (0..MAX_LINKS)
            .any(|link| map.get(&format!("nodelist.node.{node}.ring{link}_addr")).is_some())
    };
    let keys = map.under("nodelist.node.").filter_map(|(rest, _)| rest.split_once('.'));
    keys.filter(|(node, _)| seen.insert(*node) && !has_address(node))
        .map(|(node, key)| format!("nodelist.node.{node}.{key}"))
        .collect()
}

fn log_files_without_path(map: &ConfigurationMap) -> impl Iterator<Item = &str> {
    map.iter().filter_map(|(key, value)| {
        let section = key.strip_suffix(".to_logfile").filter(|_| key.starts_with("logging."))?;
        let has_path =
            [section, "logging"].iter().any(|at| map.get(&format!("{at}.logfile")).is_some());
        (!has_path && !OFF.contains(&value.to_string().as_str())).then_some(key)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The warnings about a file; `;` ends a line.
    fn of(text: &str) -> Vec<String> {
        let text = text.replace(';', "\n");
        warnings(&ConfigurationMap::parse("c", text.as_bytes()).unwrap())
    }

    /// Every key of corosync.conf(5) 3.1.7 with a value that asks for something; `!` marks those without effect.
    const MANUAL: &str = "totem {;version: 2;clear_node_high_bit: yes;!crypto_model: nss;crypto_hash: sha256;\
        crypto_cipher: aes256;secauth: on;keyfile: /k;!key: k;link_mode: rr;netmtu: 1300;transport: udp;\
        cluster_name: c;config_version: 1;ip_version: ipv4;token: 1;token_warning: 1;token_coefficient: 1;\
        token_retransmit: 1;!knet_compression_model: zlib;!knet_compression_threshold: 1;\
        !knet_compression_level: 1;hold: 1;token_retransmits_before_loss_const: 1;join: 1;!send_join: 1;\
        consensus: 1;merge: 1;!downcheck: 1;fail_recv_const: 1;seqno_unchanged_const: 1;\
        !heartbeat_failures_allowed: 1;!max_network_delay: 1;window_size: 1;max_messages: 1;!miss_count_const: 1;\
        !knet_pmtud_interval: 1;knet_mtu: 1300;!block_unlisted_ips: no;!cancel_token_hold_on_retransmit: yes;\
        interface {;linknumber: 0;knet_link_priority: 1;knet_ping_interval: 1;knet_ping_timeout: 1;\
        knet_ping_precision: 1;knet_pong_count: 1;knet_transport: udp;!bindnetaddr: 192.0.2.0;!broadcast: yes;\
        mcastaddr: 239.1.1.1;mcastport: 1;ttl: 2;member {;!memberaddr: a;};member {;!memberaddr: b;};};};\
        logging {;timestamp: on;fileline: on;function_name: on;!blackbox: on;to_stderr: yes;to_logfile: yes;\
        to_syslog: yes;logfile: /l;logfile_priority: err;syslog_facility: local0;syslog_priority: err;debug: on;\
        logger_subsys {;subsys: CPG;debug: on;};logger_subsys {;!subsys: SERV;debug: on;};};\
        nodelist {;node {;ring0_addr: a;ring7_addr: b;nodeid: 1;name: a;};};\
        system {;!qb_ipc_type: socket;sched_rr: no;priority: max;!move_to_root_cgroup: yes;\
        !allow_knet_handle_fallback: no;!state_dir: /s;};resources {;!watchdog_device: /dev/null;};\
        nozzle {;!name: n;!ipaddr: 192.0.2.0;!ipprefix: 24;!macaddr: 54:54:12:24:12:12;};uidgid {;uid: 1;gid: 1;}";

    #[test]
    fn every_documented_key_works_or_is_named_with_its_line() {
        let marked = MANUAL.split(';').zip(1..).filter(|(line, _)| line.starts_with('!'));
        let expected: Vec<String> = marked.map(|(_, number)| format!("c:{number}:")).collect();
        let found = of(&MANUAL.replace('!', ""));
        let places: Vec<&str> = found.iter().filter_map(|text| text.split(' ').next()).collect();
        assert_eq!(places, expected, "{found:#?}");
        assert!(found.iter().all(|text| text.contains(" has no effect here: ")), "{found:#?}");
    }

    #[test]
    fn a_feature_that_is_switched_off_is_not_reported() {
        let text = "totem {;rrp_mode: none;threads: 0;};resources {;watchdog_device: off;};\
                    logging {;to_logfile: no;logger_subsys {;subsys: AMF;debug: off;};}";
        assert_eq!(of(text), [""; 0]);
    }

    #[test]
    fn mistakes_in_any_section_are_named() {
        let unknown = "is not a key of corosync.conf and has no effect;";
        #[rustfmt::skip]
        let cases = [
            ("totem {;tken: 1;}", "c:2: totem.tken ? is token meant?"),
            ("totem {;Token: 1;}", "c:2: totem.Token ? is token meant?"),
            ("qorum {;two_node: 1;}", "c:2: qorum.two_node ? is quorum.two_node meant?"),
            ("totem {;two_node: 1;}", "c:2: totem.two_node ? is quorum.two_node meant?"),
            ("token: 1", "c:1: token ? is totem.token meant?"),
            ("totem {;mcastport: 1;}", "c:2: totem.mcastport ? is totem.interface.mcastport meant?"),
            ("totem {;interface {;linknumer: 1;};}", "c:3: totem.interface.0.linknumer ? is linknumber meant?"),
            ("totem {;interfaces {;ttl: 1;};}", "c:3: totem.interfaces.ttl ? is totem.interface.ttl meant?"),
            ("logging {;to_sylog: no;}", "c:2: logging.to_sylog ? is to_syslog meant?"),
            ("system {;shed_rr: no;}", "c:2: system.shed_rr ? is sched_rr meant?"),
            ("nodelist {;node {;ring0_addr: a;ring1_adr: b;};}", "c:4: nodelist.node.0.ring1_adr ? is ring1_addr meant?"),
            ("nodelist {;node {;ring0_addr: a;ring8_addr: b;};}", "c:4: nodelist.node.0.ring8_addr ? links are numbered 0 to 7"),
            ("nodelist {;node {;name: a;nodeid: 1;};}", "c:3: this node has no ring0_addr and is ignored"),
            ("totem {;token: 1;token: 2;}", "c:2: totem.token has no effect: line 3 sets it again"),
            ("logging {;to_logfile: yes;}", "c:2: logging.to_logfile has no effect: logfile is not set"),
            ("totem {;netmtu: 100;}", "c:2: totem.netmtu is too small: 576 is used"),
        ];
        for (text, expected) in cases {
            assert_eq!(of(text), [expected.replacen(" ? ", &format!(" {unknown} "), 1)]);
        }
    }
}

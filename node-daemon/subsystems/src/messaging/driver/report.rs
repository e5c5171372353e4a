//! Makes the [`RingReport`] for status tools.

use cluster_ipc::control::report::{
    GroupReport, LinkReport, NodeReport, RingName, RingReport, TOLERANCE,
};
use cpg::configuration::{ClusterConfiguration, ConfigurationMap, ConfiguredNode, Transport};
use cpg::endpoint::Endpoint;
use cpg::protocol::ScheduleMiss;
use quorum::status::MapValue;

use crate::messaging::Messaging;

/// Takes a snapshot; `date` is the current time in human-readable form.
pub(super) fn snapshot(
    messaging: &Messaging,
    endpoint: &Endpoint,
    now: cpg::Time,
    date: &str,
) -> RingReport {
    let (node, protocol) = (endpoint.node(), endpoint.node().protocol());
    let links = endpoint.link_states().into_iter().flat_map(|(node, links)| {
        links.into_iter().map(move |link| LinkReport {
            node: node.get(),
            link: link.link,
            address: link.address.to_string(),
            connected: link.connected,
            round_trip_us: link.round_trip.as_micros() as u64,
            mtu: link.mtu as u64,
        })
    });
    let tolerance = endpoint.evidence().tolerance.as_millis().to_string();
    let tolerance = (TOLERANCE.to_owned(), "u64".to_owned(), tolerance);
    let status = messaging.votes().status();
    let votes = quorum::status::Report {
        status: &status,
        date,
        name: &|id: quorum::NodeId| messaging.name_of(id.get()),
        hex: false,
        members_only: false,
        device_column: false,
    }
    .to_string();
    RingReport {
        node: node.id().get(),
        phase: format!("{:?}", protocol.phase()).to_lowercase(),
        ring: protocol.ring().map(|(id, members)| RingName {
            representative: id.representative.get(),
            sequence: id.sequence,
            members: members.iter().map(|member| member.get()).collect(),
        }),
        links: links.collect(),
        quorate: status.quorate,
        holds_for_ms: protocol
            .token_deadline()
            .map(|at| u64::try_from(at.since(now).as_millis()).unwrap_or(u64::MAX)),
        votes,
        quorum: Some(status),
        date: date.to_owned(),
        map: votes_map(messaging).into_iter().chain([tolerance]).collect(),
        transport: String::new(),
        nodes: Vec::new(),
        counters: counters(endpoint),
        joins: messaging.joins.iter().map(|(node, count)| (node.get(), *count)).collect(),
        groups: node
            .groups()
            .tool_order()
            .into_iter()
            .map(|(name, members)| GroupReport {
                name: String::from_utf8_lossy(name.as_bytes()).into_owned(),
                members: members.iter().map(|m| (m.node.get(), m.process.0)).collect(),
            })
            .collect(),
    }
}

/// Adds the node's configuration.
pub(super) fn add_configuration(
    report: &mut RingReport,
    cluster: &ClusterConfiguration,
    map: &ConfigurationMap,
) {
    report.transport = match cluster.transport {
        Transport::Knet => "knet",
        Transport::Udpu => "udpu",
        Transport::Udp => "udp",
    }
    .to_owned();
    let node = |node: &ConfiguredNode| NodeReport {
        node: node.id.get(),
        name: node.name.clone().unwrap_or_else(|| node.id.to_string()),
        addresses: node.addresses.iter().map(|(link, ip)| (*link, ip.to_string())).collect(),
    };
    report.nodes = cluster.nodes.iter().map(node).collect();
    let shown = map.iter().filter(|(key, _)| *key != "totem.key");
    report.map.extend(
        shown.map(|(key, value)| (key.to_owned(), value.type_name().to_owned(), value.to_string())),
    );
    let mut number = |key: String, kind: &str, value: u64| {
        report.map.push((key, kind.to_owned(), value.to_string()));
    };
    number("nodelist.local_node_pos".to_owned(), "u32", cluster.local_node().position as u64);
    for node in &cluster.nodes {
        let key = format!("nodelist.node.{}.nodeid", node.position);
        if map.get(&key).is_none() {
            number(key, "u32", node.id.get().into()); // derived from the address
        }
    }
    let mtu = map.number("totem.knet_mtu").unwrap_or(0);
    number("runtime.config.totem.knet_mtu".to_owned(), "u32", mtu);
    number("runtime.config.totem.block_unlisted_ips".to_owned(), "u32", 1);
    let limits = cluster.ring().limits;
    for (name, value) in cluster.timing.entries() {
        let value = match name {
            "window_size" => limits.rotation.into(),
            "max_messages" => limits.visit.into(),
            _ => value,
        };
        number(format!("runtime.config.totem.{name}"), "u32", value);
    }
    for (link, interface) in &cluster.interfaces {
        let probing = &interface.probing;
        let times = [("interval", probing.interval), ("timeout", probing.timeout)];
        for (name, time) in times {
            let key = format!("runtime.config.totem.interface.{link}.knet_ping_{name}");
            number(key, "u32", u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
        }
    }
    let members = report.ring.as_ref().map_or(&[][..], |ring| &ring.members);
    for node in &report.nodes {
        let key = |what| format!("runtime.members.{}.{what}", node.node);
        let ip: String =
            node.addresses.iter().map(|(link, ip)| format!("r({link}) ip({ip}) ")).collect();
        let here = members.contains(&node.node);
        report.map.push((key("ip"), "str".to_owned(), ip));
        let state = if here { "joined" } else { "left" };
        report.map.push((key("status"), "str".to_owned(), state.to_owned()));
        if let Some(count) = report.joins.get(&node.node) {
            report.map.push((key("join_count"), "u32".to_owned(), count.to_string()));
            let version = cluster.config_version.to_string();
            report.map.push((key("config_version"), "u64".to_owned(), version));
        }
    }
    report.map.sort_unstable();
}

/// Adds the names that nodes have announced, or that only the CIB has.
pub(super) fn add_names(report: &mut RingReport, messaging: &Messaging) {
    let unnamed = report.nodes.iter_mut().filter(|node| node.name == node.node.to_string());
    unnamed.for_each(|node| node.name = messaging.name_of(node.node));
}

/// Adds user-defined cmap keys: name, type and value.
pub(super) fn add_keys<'a>(
    report: &mut RingReport,
    keys: impl Iterator<Item = (&'a String, &'a (String, String))>,
) {
    let key = |(key, (kind, value)): (&String, &(String, String))| {
        (key.clone(), kind.clone(), value.clone())
    };
    report.map.extend(keys.map(key));
    report.map.sort_unstable();
}

/// Adds the scheduling pauses of messaging, as in corosync's `schedmiss` statistics: the latest is number 0, and
/// delays are in milliseconds.
pub(super) fn add_misses<'a>(
    report: &mut RingReport,
    misses: impl Iterator<Item = &'a ScheduleMiss>,
) {
    for (number, miss) in misses.enumerate() {
        let name = |what| format!("stats.schedmiss.{number}.{what}");
        let delay = u64::try_from(miss.delay.as_millis()).unwrap_or(u64::MAX);
        report.counters.extend([(name("timestamp"), miss.at_ms), (name("delay"), delay)]);
    }
}

fn votes_map(messaging: &Messaging) -> Vec<(String, String, String)> {
    let keys = messaging.votes().map_keys().into_iter();
    keys.map(|(key, value)| {
        let (kind, value) = match value {
            MapValue::U8(value) => ("u8", u32::from(value)),
            MapValue::U32(value) => ("u32", value),
        };
        (format!("runtime.votequorum.{key}"), kind.to_owned(), value.to_string())
    })
    .collect()
}

/// Counters of the protocol, of all links together, and the state of each link.
fn counters(endpoint: &Endpoint) -> Vec<(String, u64)> {
    let mut out: Vec<(String, u64)> = endpoint
        .node()
        .protocol()
        .statistics()
        .entries()
        .into_iter()
        .map(|(name, value)| (format!("stats.srp.{name}"), value))
        .collect();
    let links = endpoint.link_statistics();
    for (name, value) in [
        ("datagrams_tx", links.datagrams_tx),
        ("bytes_tx", links.bytes_tx),
        ("datagrams_rx", links.datagrams_rx),
        ("bytes_rx", links.bytes_rx),
        ("pings_tx", links.pings_tx),
        ("pongs_rx", links.pongs_rx),
        ("rx_refused", links.rx_refused),
        ("rx_unlisted", links.rx_unlisted),
        ("rx_replayed", links.rx_replayed),
        ("rx_unproven", links.rx_unproven),
        ("rx_malformed", links.rx_malformed),
        ("link_up", links.link_up),
        ("link_down", links.link_down),
    ] {
        out.push((format!("stats.link.{name}"), value));
    }
    for (node, links) in endpoint.link_states() {
        for link in links {
            let key = |what| format!("stats.knet.node{}.link{}.{what}", node.get(), link.link);
            out.push((key("connected"), link.connected.into()));
            out.push((key("latency_ave"), link.round_trip.as_micros() as u64));
            out.push((key("mtu"), link.mtu as u64));
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;
    use cpg::configuration::{IpVersion, LocalHost, Names};
    use std::net::IpAddr;

    struct Numbers;

    impl Names for Numbers {
        fn resolve(&self, name: &str, _: IpVersion) -> Option<IpAddr> {
            name.parse().ok()
        }

        fn reverse(&self, _: IpAddr) -> Option<String> {
            None
        }
    }

    #[test]
    fn the_configuration_is_shown_without_its_key() {
        let text = "totem {\n version: 2\n token: 4000\n key: secret\n}\nnodelist {\n node {\n \
                    ring0_addr: 10.0.0.1\n name: a\n nodeid: 1\n }\n}\n";
        let map = ConfigurationMap::parse("corosync.conf", text.as_bytes()).unwrap();
        let host = LocalHost { name: "a".to_owned(), addresses: Vec::new() };
        let cluster = ClusterConfiguration::resolve(&map, &host, &Numbers).unwrap();
        let mut report = RingReport::default();
        add_configuration(&mut report, &cluster, &map);
        let shown = serde_json::to_string(&report).unwrap();
        assert!(shown.contains("totem.token") && shown.contains("runtime.config.totem.token"));
        assert!(!shown.contains("secret") && !shown.contains("totem.key"), "{shown}");
    }
}

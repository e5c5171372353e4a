//! The tolerance and the lease, on whole endpoints with a virtual network and clock.

use std::net::{IpAddr, SocketAddr};

use cluster_messages::{Body, Now};
use cpg::configuration::{ClusterConfiguration, ConfigurationMap, IpVersion, LocalHost, Names};
use cpg::endpoint::{EndpointConfiguration, EndpointOutput};
use quorum::options::{Entry, NodeVotes, Section, Settings};

use super::*;
use crate::messaging::tests::Nowhere;

const STEP: Duration = Duration::from_millis(20);
const SECOND: Duration = Duration::from_secs(1);
/// The `totem` keys, and the tolerance in seconds.
const TIMINGS: [(&str, u32); 4] = [
    ("token: 5000", 11),
    ("token: 2000\nconsensus: 7000", 9),
    ("token: 3500\nconsensus: 500\nfast_exclusion: yes", 4),
    ("token: 2000\nfast_exclusion: yes", 2),
];

/// Whether a datagram is lost, by the indexes of its sender and receiver.
type Loss = fn(usize, usize) -> bool;
const NO_LOSS: Loss = |_, _| false;
const CUTS: [Loss; 5] = [
    |from, to| from == 0 || to == 0,
    |from, _| from == 0,
    |_, to| to == 0,
    |from, _| from == 2,
    |_, to| to == 2,
];

struct Numeric;

impl Names for Numeric {
    fn resolve(&self, name: &str, _: IpVersion) -> Option<IpAddr> {
        name.parse().ok()
    }

    fn reverse(&self, _: IpAddr) -> Option<String> {
        None
    }
}

struct Host {
    endpoint: Endpoint,
    messaging: Messaging,
    is_paused: bool,
    fewest_members: usize,
    /// As reported to the fencer.
    lease_ended: Option<Time>,
    others_expire: BTreeMap<Option<NodeId>, Time>,
}

impl Host {
    fn new(index: usize, map: &ConfigurationMap) -> Host {
        let local = LocalHost { name: format!("n{}", index + 1), addresses: vec![] };
        let cluster = ClusterConfiguration::resolve(map, &local, &Numeric).unwrap();
        let me = NodeId::from(cluster.local_node().id);
        let ids = cluster.nodes.iter().map(|node| NodeId::from(node.id));
        let voters = Vec::from_iter(ids.map(|id| NodeVotes { id: id.into(), votes: 1 }));
        let section =
            Section::parse([Entry { key: "provider", value: "corosync_votequorum", line: 1 }])
                .unwrap();
        let (settings, _) = Settings::start(me.into(), &section, &voters).unwrap();
        let votes = quorum::Votes::new(settings, Default::default());
        let mut messaging = Messaging::new(me, vec![], votes, Box::new(Nowhere));
        messaging.attach(SubsystemId::Fencer);
        let configuration =
            EndpointConfiguration { ring: cluster.ring(), links: cluster.links(), keyring: None };
        Host {
            endpoint: Endpoint::new(configuration, 0, [index as u8; 32], Time::ZERO),
            messaging,
            is_paused: false,
            fewest_members: 0,
            lease_ended: None,
            others_expire: BTreeMap::new(),
        }
    }

    fn turn(&mut self, time: Time) {
        let Host { endpoint, messaging, .. } = self;
        endpoint.handle_timeout(time);
        messaging.check_lease(endpoint, time);
        messaging.look(endpoint.node(), time);
        while let Some(event) = endpoint.poll_event() {
            if let cpg::node::NodeEvent::Configuration(change) = &event {
                self.fewest_members = self.fewest_members.min(change.members.len());
            }
            messaging.event(Now { elapsed: time.since(Time::ZERO), ..Now::default() }, event);
        }
        endpoint.with_node(time, |node| messaging.flush(node, time));
        while let Some(parcel) = messaging.poll_parcel() {
            if let Body::ToFencer(ToFencer::Lease(state)) = parcel.open().unwrap().body {
                self.others_expire
                    .extend(state.others.iter().map(|(node, rest)| (*node, time + *rest)));
                if !state.is_held {
                    self.lease_ended.get_or_insert(time);
                }
            }
        }
    }
}

struct Cluster {
    hosts: Vec<Host>,
    now: Time,
}

fn address(index: usize) -> SocketAddr {
    SocketAddr::from(([10, 0, 0, index as u8 + 1], 5405))
}

impl Cluster {
    /// `phase` shifts what follows against the pings and the token.
    fn formed(nodes: usize, totem: &str, phase: usize) -> Cluster {
        let node =
            |id| format!("node {{\nname: n{id}\nnodeid: {id}\nring0_addr: 10.0.0.{id}\n}}\n");
        let list = String::from_iter((1..=nodes).map(node));
        let text = format!(
            "totem {{\nversion: 2\ntoken_coefficient: 0\n{totem}\n}}\nnodelist {{\n{list}}}\n"
        );
        let map = ConfigurationMap::parse("corosync.conf", text.as_bytes()).unwrap();
        let hosts = (0..nodes).map(|index| Host::new(index, &map)).collect();
        let mut cluster = Cluster { hosts, now: Time::ZERO };
        cluster.run(SECOND * 5 + STEP * 7 * phase as u32, NO_LOSS);
        for host in &mut cluster.hosts {
            assert_eq!(host.messaging.membership.members.len(), nodes);
            (host.fewest_members, host.lease_ended) = (nodes, None);
        }
        cluster
    }

    fn run(&mut self, time: Duration, is_lost: Loss) {
        let end = self.now + time;
        while self.now < end {
            // A ring with a gap in its messages never rests.
            for _ in 0..20 {
                if !self.exchange(is_lost) {
                    break;
                }
            }
            self.now = self.now + STEP;
        }
    }

    /// Every lost datagram is rejected with an ICMP error. Returns whether any was sent.
    fn exchange(&mut self, is_lost: Loss) -> bool {
        let mut has_sent = false;
        for from in 0..self.hosts.len() {
            if !self.hosts[from].is_paused {
                self.hosts[from].turn(self.now);
            }
            while let Some(output) = self.hosts[from].endpoint.poll_output() {
                let EndpointOutput::Transmit { to, datagram, .. } = output else { continue };
                let target = (0..self.hosts.len()).find(|index| address(*index) == to).unwrap();
                has_sent = true;
                let datagram = bytes::BytesMut::from(datagram);
                if is_lost(from, target) || self.hosts[target].is_paused {
                    self.hosts[from].endpoint.handle_refused(to, self.now);
                } else {
                    self.hosts[target].endpoint.handle_datagram(
                        0,
                        address(from),
                        datagram,
                        self.now,
                    );
                }
            }
        }
        has_sent
    }

    /// Returns the number of quorate nodes.
    fn assert_leases_end_in_time(&self, case: &str) -> usize {
        let is_quorate =
            |host: &&Host| host.messaging.membership.settled && host.messaging.membership.quorate;
        let (survivors, lost): (Vec<_>, Vec<_>) = self.hosts.iter().partition(is_quorate);
        for survivor in &survivors {
            assert_eq!(survivor.lease_ended, None, "{case}");
            for host in &lost {
                assert!(
                    host.lease_ended.expect(case)
                        <= survivor.others_expire[&Some(host.messaging.me)],
                    "{case}"
                );
            }
        }
        survivors.len()
    }
}

#[test]
fn a_cut_as_long_as_the_tolerance_costs_neither_a_member_nor_a_lease() {
    let others: [Loss; 2] = [|_, _| true, |from, to| from + to == 1];
    for (totem, tolerance) in TIMINGS {
        for (phase, cut) in CUTS.into_iter().chain(others).enumerate() {
            let mut cluster = Cluster::formed(3, totem, phase);
            cluster.run(SECOND * tolerance - STEP * 3, cut);
            cluster.run(SECOND * tolerance * 2, NO_LOSS);
            for host in &cluster.hosts {
                let state =
                    (host.fewest_members, host.lease_ended, host.messaging.membership.settled);
                assert_eq!(state, (3, None, true), "{totem}, cut {phase}");
            }
        }
    }
}

#[test]
fn a_node_may_pause_for_the_tolerance_while_another_leaves() {
    for (totem, tolerance) in TIMINGS {
        let mut cluster = Cluster::formed(3, totem, 0);
        let now = cluster.now;
        cluster.hosts[1].is_paused = true;
        cluster.hosts[2].endpoint.with_node(now, |node| node.shut_down(now));
        cluster.run(SECOND * tolerance - STEP * 3, NO_LOSS);
        cluster.hosts[1].is_paused = false;
        cluster.run(SECOND * tolerance * 2, NO_LOSS);
        assert_eq!(cluster.hosts[0].fewest_members, 2, "{totem}");
    }
}

#[test]
fn a_lasting_cut_excludes_the_node_soon_and_its_lease_ends_when_the_others_expect() {
    for (totem, tolerance) in TIMINGS {
        for (phase, cut) in CUTS.into_iter().enumerate() {
            let (mut cluster, case) =
                (Cluster::formed(3, totem, phase), format!("{totem}, cut {phase}"));
            let margin = if phase == 0 { STEP * 15 } else { STEP * 55 };
            cluster.run(SECOND * tolerance + margin, cut);
            assert_eq!(cluster.hosts[1].fewest_members, 2, "{case}");
            cluster.run(SECOND * tolerance, cut);
            assert_eq!(cluster.assert_leases_end_in_time(&case), 2, "{case}");
        }
    }
}

#[test]
fn overlapping_faults_end_only_the_leases_of_the_excluded_nodes() {
    let two_nodes: [Loss; 2] = [CUTS[0], |from, to| from < 2 || to < 2];
    let link_then_node: [Loss; 2] = [|from, to| from + to == 1, CUTS[0]];
    for (totem, tolerance) in TIMINGS {
        for ([first, second], survivors) in [(two_nodes, 3), (link_then_node, 4)] {
            let mut cluster = Cluster::formed(5, totem, 0);
            cluster.run(SECOND * tolerance * 9 / 10, first);
            cluster.run(SECOND * tolerance * 3, second);
            assert_eq!(cluster.assert_leases_end_in_time(totem), survivors, "{totem}");
        }
    }
}

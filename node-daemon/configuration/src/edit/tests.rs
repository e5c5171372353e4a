use super::*;

/// In the layout of pcs.
const PCS: &str = "totem {
    version: 2
    cluster_name: shop
    transport: knet
}

nodelist {
    node {
        ring0_addr: anna
        name: anna
        nodeid: 1
    }

    node {
        ring0_addr: bert
        name: bert
        nodeid: 2
    }
}

quorum {
    provider: corosync_votequorum
    two_node: 1
}
";

/// With tabs and comments, and the explicit values of crmsh.
const COMMENTED: &str = "# Ask Kim { before } any change
totem {
\tversion: 2
\tcluster_name: shop
\t# token: 1
\ttoken:\t5000
\tconsensus: 6000
\tinterface {
\t\tringnumber: 0
\t\tmcastport: 5405
\t}
}
nodelist {
\t# Rack 1
\tnode {
\t\tring0_addr: anna.example
\t\tnodeid: 1
\t}
\tnode {
\t\t# Rack 2
\t\tring0_addr: bert.example
\t\tnodeid: 7
\t}
}
quorum {
\tprovider: corosync_votequorum
\texpected_votes: 2
\ttwo_node: 1
}
";

fn parse(text: &str) -> Document {
    Document::parse(text.as_bytes()).unwrap()
}

fn add(name: &str, address: &str) -> Edit {
    Edit::AddNode { name: name.to_owned(), addresses: vec![address.to_owned()] }
}

fn remove(name: &str) -> Edit {
    Edit::RemoveNodes(vec![name.to_owned()])
}

fn link(link: u8, addresses: &[(&str, &str)]) -> Edit {
    let addresses = addresses.iter().map(|(node, at)| (node.to_string(), at.to_string()));
    Edit::AddLink { link, addresses: addresses.collect(), port: Some(6000) }
}

fn device(algorithm: Option<Algorithm>) -> Edit {
    Edit::SetDevice(Device { host: "q".to_owned(), port: None, algorithm, tls_file: None })
}

fn after(text: &str, edits: &[Edit]) -> Result<Document, EditError> {
    edits.iter().try_fold(parse(text), |document, edit| document.edited(edit))
}

fn unversioned(document: &Document) -> String {
    document.with_key(VERSION, None).unwrap().text()
}

/// `quorum` has `;` between its lines.
fn cluster(nodes: u32, quorum: &str) -> String {
    let node = |n| format!("node {{;name: n{n};nodeid: {n};ring0_addr: 10.0.0.{n};}};");
    let nodes: String = (1..=nodes).map(node).collect();
    format!("totem {{;version: 2;cluster_name: c;}};nodelist {{;{nodes}}};quorum {{;{quorum};}};")
        .replace(';', "\n")
}

#[test]
fn a_new_node_has_the_layout_of_the_others() {
    let added = |text| unversioned(&after(text, &[add("cleo", "192.0.2.3")]).unwrap());
    let node = "\n    node {\n        name: cleo\n        nodeid: 3\n        ring0_addr: 192.0.2.3\n    }\n";
    let expected = PCS.replace("}\n\nquorum", &format!("{node}}}\n\nquorum"));
    assert_eq!(added(PCS), expected.replace("    two_node: 1\n", ""));
    let node = "\tnode {\n\t\tname: cleo\n\t\tnodeid: 8\n\t\tring0_addr: 192.0.2.3\n\t}\n";
    let expected = COMMENTED.replace("}\nquorum", &format!("{node}}}\nquorum"));
    assert_eq!(added(COMMENTED), expected.replace("votes: 2\n\ttwo_node: 1", "votes: 3"));
}

#[test]
fn an_edit_and_its_opposite_restore_the_text() {
    for text in [PCS, COMMENTED, &PCS.replace('\n', "\r\n")] {
        for edits in [[add("cleo", "fd00::3"), remove("CLEO")], [device(None), Edit::RemoveDevice]]
        {
            let restored = after(text, &edits).unwrap();
            assert_eq!((unversioned(&restored), restored.version()), (text.to_owned(), 2));
        }
    }
    let edits = [link(1, &[("anna", "10.1.0.1"), ("2", "10.1.0.2")]), Edit::RemoveLink(1)];
    assert_eq!(unversioned(&after(PCS, &edits).unwrap()), PCS);
}

#[test]
fn every_encoding_gives_the_same_result() {
    let expected = after(COMMENTED, &[Edit::Version]).unwrap().text();
    let utf16 = format!("\u{feff}{COMMENTED}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let others = [format!("\u{feff}{COMMENTED}"), COMMENTED.trim_end().to_owned()];
    for content in others.map(String::into_bytes).into_iter().chain([utf16]) {
        let edited = Document::parse(&content).unwrap().edited(&Edit::Version).unwrap();
        assert_eq!(edited.text(), expected);
    }
}

#[test]
fn the_first_link_goes_with_its_interface_and_the_nodes_keep_their_names() {
    let second = link(3, &[("anna.example", "10.1.0.1"), ("7", "10.1.0.2")]);
    let edited = after(COMMENTED, &[second, Edit::RemoveLink(0)]).unwrap();
    let names: Vec<String> = edited.nodes().into_iter().map(|node| node.name).collect();
    assert_eq!(names, ["anna.example", "bert.example"]);
    assert_eq!(edited.links(), [3].into());
    let interfaces: Vec<_> = edited.map().under("totem.interface.").map(|(key, _)| key).collect();
    assert_eq!(interfaces, ["3.mcastport"]);
}

#[test]
fn a_longer_token_timeout_drops_a_consensus_that_is_too_short() {
    let with = |token| unversioned(&after(COMMENTED, &[Edit::SetToken(token)]).unwrap());
    assert_eq!(with(4000), COMMENTED.replace("5000", "4000"));
    assert_eq!(with(9000), COMMENTED.replace("5000\n\tconsensus: 6000", "9000"));
}

#[test]
fn the_votes_follow_the_nodes_and_the_device() {
    let ffsplit = "device {;model: net;votes: 1;net {;host: q;tie_breaker: 3;};}";
    let lms = "device {;model: net;net {;host: q;algorithm: lms;};}";
    let voteless = "device {;model: net;votes: 0;net {;host: q;algorithm: lms;};}";
    let new = || add("new", "10.0.0.9");
    let non_voter = || Edit::AddNonVoter { name: "new".into(), addresses: vec!["10.0.0.9".into()] };
    for (nodes, quorum, edit, expected) in [
        (1, "", non_voter(), ""),
        (2, "two_node: 1", non_voter(), "two_node=1"),
        (1, "", new(), "two_node=1"),
        (2, "two_node: 1", new(), ""),
        (2, "two_node: 1;two_node: 1", remove("n2"), ""),
        (3, "two_node: 0;expected_votes: 3", remove("n1"), "expected_votes=2 two_node=1"),
        (3, "auto_tie_breaker: 1", remove("n3"), ""),
        (4, "", remove("n4"), ""),
        (2, "two_node: 1", device(None), "algorithm=ffsplit votes=1"),
        (3, "expected_votes: 3", device(None), "algorithm=lms votes=2 expected_votes=5"),
        (2, "", device(Some(Algorithm::LastManStanding)), "algorithm=lms votes=1"),
        (2, lms, device(None), "algorithm=lms votes=1"),
        (3, lms, new(), "algorithm=lms votes=3"),
        (3, ffsplit, remove("n1"), "tie_breaker=3 votes=1"),
        (3, ffsplit, remove("n3"), "votes=1"),
        (2, ffsplit, remove("n2"), ""),
        (1, "", device(None), "algorithm=lms votes=0"),
        (1, voteless, non_voter(), "algorithm=lms votes=0"),
        (1, voteless, new(), "algorithm=ffsplit votes=1"),
        (2, ffsplit, Edit::RemoveDevice, "two_node=1"),
        (2, "", Edit::SetToken(4000), ""),
    ] {
        let edited = after(&cluster(nodes, quorum), std::slice::from_ref(&edit)).unwrap();
        let shown = ["algorithm", "tie_breaker", "votes", "expected_votes", "two_node"];
        let keys = edited.map().under("quorum.").filter_map(|(key, value)| {
            let name = key.rsplit('.').next().filter(|name| shown.contains(name))?;
            Some(format!("{name}={value}"))
        });
        assert_eq!(keys.collect::<Vec<_>>().join(" "), expected, "{nodes}, {quorum}: {edit:?}");
    }
}

#[test]
fn impossible_edits_name_the_cause() {
    let (two, one) = (cluster(2, ""), cluster(1, ""));
    let with_totem = |line: &str| two.replace("version: 2", &format!("version: 2\n{line}"));
    let both = [("n1", "10.1.0.1"), ("n2", "10.1.0.2")];
    let tie_breaker = cluster(3, "auto_tie_breaker: 1;auto_tie_breaker_node: 3");
    for (text, edit, expected) in [
        (&two, add("N2", "10.0.0.9"), "already has a node N2"),
        (&two, add("n3", "10.0.0.2"), "node n2 has 10.0.0.2 on link 0"),
        (&two, add("n3\n}", "10.0.0.3"), "not a valid node name"),
        (&two, add("", "10.0.0.3"), "not a valid value for name"),
        (&two, add("n3", "10.0.0.3/24"), "neither a host name nor"),
        (&two, add("n3", "fe80::1%a\nb: c"), "not a valid value"),
        (&two, Edit::AddNode { name: "n3".into(), addresses: vec![] }, "per link: 1, not 0"),
        (&(two.clone() + "nodelist {\n}\n"), add("n3", "10.0.0.3"), "one nodelist section"),
        (&two, remove("n3"), "no node n3; the nodes are n1, n2"),
        (&one, remove("n1"), "the last node"),
        (&tie_breaker, remove("n3"), "auto_tie_breaker_node would name no node"),
        (&two, link(0, &both), "link 0 exists"),
        (&two, link(8, &both), "from 0 to 7"),
        (&two, link(1, &both[..1]), "node n2 needs an address"),
        (&two, link(1, &[("1", "10.1.0.1"), ("n1", "10.1.0.2")]), "n1 is given twice"),
        (&two.replace("name: n2\n", ""), link(1, &[("2", "10.1.0.2")]), "node 2 has none"),
        (&two, Edit::RemoveLink(0), "the only link"),
        (&two, Edit::RemoveLink(1), "no link 1"),
        (&two, Edit::SetToken(20), "may not be less than"),
        (&with_totem("token_retransmit: 900"), Edit::SetToken(800), "token_retransmit (900 ms)"),
        (&with_totem("config_version: 18446744073709551615"), Edit::Version, "config_version"),
        (&cluster(2, "auto_tie_breaker: 1"), device(None), "not compatible with auto_tie"),
        (&two, Edit::RemoveDevice, "no quorum device"),
    ] {
        let error = after(text, std::slice::from_ref(&edit)).unwrap_err().to_string();
        assert!(error.contains(expected), "{edit:?}: {error}");
    }
}

#[test]
fn some_nodes_could_have_quorum_on_their_own() {
    for (nodes, quorum, alone, expected) in [
        (3, "", 1, false),
        (3, "", 2, true),
        (4, "", 2, false),
        (4, "auto_tie_breaker: 1", 2, true),
        (2, "two_node: 1", 1, true),
        (2, "device {;model: net;votes: 1;}", 1, true),
        (4, "device {;model: net;votes: 1;}", 1, false),
        (4, "device {;model: net;}", 1, true),
    ] {
        let file = parse(&cluster(nodes, quorum));
        assert_eq!(file.could_have_quorum(&file.nodes()[..alone]), expected, "{nodes}: {quorum}");
    }
}

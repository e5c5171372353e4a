use cib_model::configuration::{Configuration, ExportOptions};

use super::*;

fn converted(text: &str) -> Commands {
    assert!(is_recognised(text), "{text}");
    convert(text).unwrap_or_else(|error| panic!("{error}\n{text}")).unwrap()
}

/// The configuration as one line of XML, without the ids of sets, pairs, rules and operations.
fn xml(text: &str) -> String {
    let mut cib = converted(text).cib;
    let generated = cib.elements().filter(|it| is_among(it.name(), cib::NEED_IDS));
    Vec::from_iter(generated.map(|it| it.id()))
        .into_iter()
        .for_each(|it| drop(cib.remove_attribute(it, "id")));
    cib.root().to_xml_compact().replace('"', "'")
}

fn has(text: &str, parts: &[&str]) {
    let xml = xml(text);
    parts.iter().for_each(|part| assert!(xml.contains(part), "{part}\nis not in\n{xml}"));
}

fn error(text: &str) -> String {
    convert(text).err().unwrap_or_else(|| panic!("accepted: {text}")).to_string()
}

const CRMSH: &str = r#"node 1: anna attributes rack=1
node 2: bert
primitive power stonith:fence_ipmilan params pcmk_host_list="anna bert" op monitor interval=60s
primitive ip IPaddr2 \
	params ip=192.0.2.1 \
	op monitor interval=10s
primitive web systemd:nginx op monitor interval=60s
primitive db ocf:heartbeat:pgsql op monitor interval=15s op monitor interval=10s role=Promoted
group shop ip web
clone db-clone db meta promotable=true notify=true
location home shop 50: anna
location reach shop rule -inf: not_defined ping or ping number:lte 0
colocation with inf: shop:Started db-clone:Promoted
order after db-clone:promote shop:start
property cib-bootstrap-options: cluster-name=shop
"#;

const PCS: &str = r#"pcs cluster setup shop anna bert
pcs node attribute anna rack=1
pcs stonith create power fence_ipmilan pcmk_host_list="anna bert"
pcs resource create ip IPaddr2 ip=192.0.2.1 op monitor interval=10s --group shop
pcs resource create web systemd:nginx group shop
pcs resource create db ocf:heartbeat:pgsql op monitor interval=15s monitor interval=10s role=promoted promotable notify=true
pcs constraint location add home shop anna 50
pcs constraint location shop rule constraint-id=reach score=-INFINITY "not_defined ping or ping lte number 0"
pcs constraint colocation add shop with promoted db-clone id=with
pcs constraint order promote db-clone then shop id=after
"#;

#[test]
fn both_forms_give_the_same_policy() {
    let [crmsh, pcs] = [CRMSH, PCS].map(|text| {
        let Commands { cib, notes } = converted(text);
        assert_eq!(notes, [""; 0]);
        Configuration::export(&cib, ExportOptions::default()).unwrap().configuration.to_toml()
    });
    assert_eq!(crmsh, pcs);
}

#[test]
fn scripts_and_pasted_terminals_give_the_clean_result() {
    let clean =
        xml("pcs resource create ip IPaddr2 ip=192.0.2.1 nic='eth 0'\npcs property set a=b");
    for text in [
        "[root@anna ~]# pcs resource create ip IPaddr2 \\\n> ip=192.0.2.1 nic='eth 0'\nAssumed agent name 'ocf:heartbeat:IPaddr2'\n\
         [root@anna ~]# pcs status\nCluster name: it's here\n  * 2 nodes\n[root@anna ~]# pcs property set a=b\n[root@anna ~]#",
        "# Add the address\n# pcs resource create ip IPaddr2 ip=192.0.2.1 \\ \n\n  nic=\"eth 0\"\n#pcs property set a=b",
        "```\n$ sudo pcs resource create ip IPaddr2 ip=192.0.2.1 nic=eth\\ 0 && sudo pcs property set a=b # it's set\n```",
        "#!/bin/sh\nset -e\nPCS='/usr/sbin/pcs -f cib'; export NET=192.0.2\npcs cluster cib >cib\n# pcs property set c=d\n\
         $PCS resource create ip IPaddr2 \"ip=${NET}.1\" nic='eth 0' 2>&1\n$PCS property set a=b || exit 1\npcs cluster cib-push cib",
        "anna:~ # pcs resource create ip IPaddr2\u{a0}ip=192.0.2.1 'nic=eth 0'\nanna:~ # pcs property set a=b --force",
    ] {
        assert_eq!(xml(text), clean, "{text}");
    }
    let clean = xml("primitive a Dummy params x=1\nproperty a=b");
    for text in [
        "sudo crm configure primitive a Dummy x=1\ncrm -F configure 'property a=b'",
        "# crm configure\ncrm(live/anna)configure# primitive a Dummy \\\n  > params x=1\ncrm(live/anna)configure# property a=b\ncrm(live/anna)configure# commit",
        "X=1\ncrm configure <<EOF\nprimitive a Dummy params x=$X\nproperty a=\"b\"\ncommit\nEOF\n",
        "# crm configure primitive a Dummy\n# crm configure show\nprimitive a Dummy \\\n\tparams x=1\nproperty a=b",
        "# vi a.txt\nprimitive a Dummy x=1\nproperty a=b\n# crm configure load update a.txt",
        "primitive a Dummy x=1 \\\nproperty a=b",
        "# primitive old Dummy\nprimitive a Dummy \\\n# why\n  params x=1 \\\n\nproperty a=c\nproperty a=b",
    ] {
        assert_eq!(xml(text), clean, "{text}");
    }
}

#[test]
fn what_is_not_understood_is_an_error_with_its_line() {
    for (line, reason) in [
        ("systemctl start pcsd", "neither a pcs or crm command"),
        ("op monitor interval=10s", "lacks a `\\`"),
        ("directory=/srv fstype=xfs", "lacks a `\\`"),
        ("pcs resource create b Dummy ip=$(hostname)", "nothing is executed"),
        ("pcs resource create b Dummy ip=$IP", "a variable has no value"),
        ("pcs resource create b Dummy ip=“x”", "typographic"),
        ("pcs resource create b Dummy ip='x", "not closed"),
        ("pcs resource create b Dummy --grup g", "an option that pcs has"),
        ("pcs resource create b Dummy op monitor timout=3", "unknown attribute \"timout\""),
        ("pcs resource create a Dummy", "already used in line 1"),
        ("pcs resource disable b", "no earlier line defines the resource b"),
        ("pcs resource meta a x=1 --disabled", "--disabled does not apply"),
        ("pcs resource move a anna", "move-with-constraint"),
        ("pcs constraint order a then b", "does not name the id"),
        ("pcs constraint location a rule #uname eq anna", "expected an expression"),
        ("pcs quorum device add model net", "--corosync-conf"),
        ("pcs constraint location a avoids node{1,2}", "braces"),
        ("pcs resource create b Dummy ip=1\x1b[0m", "colour codes"),
        ("pcs acl enable", "found `acl`"),
        ("echo primitive b Dummy | crm configure", "after `|`"),
        ("crm configure load update other.txt", "no other file is read"),
        ("group g a b", "the resource b is not defined"),
        ("group g g", "cannot be a part"),
        ("order o inf: ( a", "not closed"),
        ("colocation c a a", "expected a score"),
        ("xml <primitive id='b'", "in the XML"),
    ] {
        let error = error(&format!("pcs resource create a Dummy\n\n{line}"));
        assert!(error.starts_with("line 3: ") && error.contains(reason), "{line}: {error}");
    }
    assert!(
        error("$ pcs property set a=b\nError: unknown property")
            .starts_with("line 2: the previous command has failed")
    );
}

#[test]
fn no_command_is_taken_for_a_remark_or_for_output() {
    for text in [
        "# pcs resource create a Dummy\n# cd /tmp && pcs resource disable a",
        "$ crm configure primitive a Dummy\n$ crm status\nOnline: [ anna ]\nme@anna:~> sudo crm resource stop a",
        "crm(live)configure# verify\nprimitive a Dummy meta target-role=Stopped",
    ] {
        has(text, &["value='Stopped'"]);
    }
    assert!(
        error("# pcs property set a=b\n# ssh anna pcs property set a=c").starts_with("line 2: ")
    );
    for before in ["exit 0", "cat >later.sh <<EOF"] {
        assert!(error(&format!("{before}\npcs property set a=b")).contains("would not run"));
    }
}

#[test]
fn no_message_quotes_a_secret() {
    for line in [
        "pcs stonith create f fence_x password=my xyzzy",
        "pcs stonith create f fence_x password=a$xyzzy",
        "pcs stonith create f fence_x --password=xyzzy",
        "pcs stonith create f fence_x password= --xyzzy",
        "xml <primitive id='f'><nvpair name='password' value='a&xyzzy;'/></primitive>",
        "primitive f stonith:fence_x params passwd=my xyzzy",
        "primitive f stonith:fence_x params passwd = xyzzy",
        "primitive f stonith:fence_x\npasswd=xyzzy x",
    ] {
        assert!(!error(line).contains("xyzzy"), "{}", error(line));
    }
}

#[test]
fn missing_nodes_and_doubtful_lines_get_notes() {
    let notes = |text: &str| converted(text).notes.join("\n");
    assert!(
        notes("primitive a Dummy")
            .starts_with("the text names no nodes; add a first line such as `pcs cluster setup")
    );
    assert!(notes("pcs node standby anna").starts_with("the text may not name all nodes"));
    assert!(
        notes("pcs property set a=b\n# pcs property set c=d")
            .starts_with("line 2 is read as a comment")
    );
    assert!(
        notes("pcs resource create a Dummy clone meta interleave=true")
            .starts_with("line 1: `meta` applies to the clone")
    );
    assert!(convert("$ pcs status\nCluster name: shop").unwrap().is_none());
}

#[test]
fn crmsh_has_sets_rules_references_and_xml() {
    let text = "group g a b\nprimitive a Dummy params $vip:ip=1 op monitor interval=5 OCF_CHECK_LEVEL=10\nprimitive b @t\n\
        rsc_template t ping params $id-ref=a params 2: rule #uname eq anna @vip:host\nprimitive c Stateful\nms m c\n\
        order o 0: [ a b ] m:promote (g) symmetrical=false\nlocation l /^a/ rule $role=master ping: date spec hours=9-16\n\
        fencing_topology anna: a a,b attr:rack=1 b\ntag all: g m\nrsc_ticket k T: m:Master loss-policy=fence\n\
        xml <rsc_order id='x' \\\n  first='g' then='m'/>";
    has(
        text,
        &[
            "<group id='g'><primitive id='a' class='ocf' provider='heartbeat' type='Dummy'>",
            "<op name='monitor' interval='5'><instance_attributes><nvpair name='OCF_CHECK_LEVEL' value='10'/>",
            "<primitive id='b' template='t'/></group>",
            "provider='pacemaker' type='ping'><instance_attributes id-ref='a-instance_attributes'/><instance_attributes score='2'>",
            "</rule><nvpair id-ref='vip' name='host'/>",
            "kind='Optional' symmetrical='false'><resource_set sequential='false' require-all='false'><resource_ref id='a'/>",
            "<resource_set action='promote'><resource_ref id='m'/></resource_set><resource_set sequential='false'>",
            "rsc-pattern='^a'><rule role='Master' score-attribute='ping'><date_expression operation='date_spec'>",
            "<fencing-level target='anna' index='2' devices='a,b'/><fencing-level target-attribute='rack' target-value='1' index='1'",
            "<tag id='all'><obj_ref id='g'/><obj_ref id='m'/></tag>",
            "ticket='T' loss-policy='fence' rsc='m' rsc-role='Master'/><rsc_order id='x' first='g' then='m'/>",
        ],
    );
    has("property default-resource-stickiness=100", &["validate-with='pacemaker-2.10'"]);
}

#[test]
fn pcs_has_old_spellings_and_later_changes() {
    let text = "pcs cluster setup --name shop anna,anna-1 bert --start\npcs resource create a Stateful --master notify=true\n\
        pcs resource create b Dummy x=1 y=2\npcs resource create c Dummy --group g\npcs resource group add g b --before c\n\
        pcs resource update b x= op monitor interval=5\npcs constraint colocation add g a-master -5\n\
        pcs constraint location g avoids anna bert=3\npcs constraint remove location-g-anna--INFINITY\n\
        pcs constraint order set c a-master set b\npcs resource delete c\npcs cluster standby bert\n\
        pcs constraint location g rule defined x or defined y and date gt 2030-01-01";
    has(
        text,
        &[
            "<node uname='anna' id='1'/><node uname='bert' id='2'><instance_attributes><nvpair name='standby' value='on'/>",
            "<op name='monitor' interval='60s'/><op name='monitor' interval='59s' role='Promoted'/></operations></primitive><meta_attributes><nvpair name='promotable' value='true'/><nvpair name='notify'",
            "<instance_attributes><nvpair name='y' value='2'/></instance_attributes><operations><op name='monitor' interval='5'/></operations></primitive></group>",
            "with-rsc='a-master' score='-5'/><rsc_location id='location-g-bert--3' rsc='g' node='bert' score='-3'/>",
            "<resource_set><resource_ref id='a-master'/></resource_set><resource_set><resource_ref id='b'/>",
            "<rule score='INFINITY' boolean-op='and'><rule score='0' boolean-op='or'>",
        ],
    );
}

#[test]
fn the_options_and_constraints_of_a_clone_reach_it() {
    has(
        "pcs resource create a Dummy meta master-max=3 --master",
        &["value='true'/><nvpair name='master-max' value='3'/></meta_attributes></clone>"],
    );
    has(
        "pcs resource create a Dummy\npcs constraint location a prefers anna\npcs resource clone a",
        &["rsc='a-clone'"],
    );
    let grouped =
        "primitive a Dummy\nprimitive b Dummy\nlocation l b 5: anna\norder o a b\ngroup g a b";
    has(
        grouped,
        &["<constraints><rsc_location id='l' rsc='g' score='5' node='anna'/></constraints>"],
    );
    has(&format!("{grouped}\ndelete g"), &["rsc='a'"]);
    has(
        "pcs resource create a Dummy\npcs constraint location a prefers anna\npcs constraint order set a\npcs resource clone a",
        &["rsc='a-clone'", "<resource_ref id='a'/>"],
    );
    assert!(
        converted("pcs resource create a Dummy meta clone-max=3 clone").notes[0]
            .contains("clone-max is set on the primitive")
    );
}

#[test]
fn oversized_input_is_refused_by_the_name_of_its_limit() {
    assert!(error(&" ".repeat(MAX_TEXT + 1)).contains("16 MiB"));
    assert!(
        error(&format!("A=12345678\n{}pcs property set a=b", "A=$A$A$A$A\n".repeat(40)))
            .contains("16 MiB")
    );
    assert!(
        error(&format!("location l a rule {}defined x", "( ".repeat(40))).contains("32 nested")
    );
    assert!(error(&format!("tag t{}", " a".repeat(20_000))).contains("20000 words"));
}

/// Replaces, repeats and removes random words of valid texts.
#[test]
fn damaged_texts_give_an_error_or_a_valid_cib() {
    let edits = "pcs resource delete ip\npcs resource unclone db\npcs resource ungroup shop\npcs resource clone web\n\
        pcs constraint order set web power\ncrm configure delete web\ncrm configure show\ngroup shop db\n";
    let text = [CRMSH, PCS, edits].concat().replace('\n', " \n ");
    let pool = Vec::from_iter(
        text.split(' ').chain(["(", "]", "'", "\\", "$", "=", ":", "é", "<<E", "#", "--force"]),
    );
    let (mut random, mut accepted) = (fastrand::Rng::with_seed(1), 0);
    for _ in 0..3000 {
        let text = [[CRMSH, PCS][random.usize(..2)], if random.bool() { edits } else { "" }]
            .concat()
            .replace('\n', " \n ");
        let mut words = Vec::from_iter(text.split(' '));
        for _ in 0..random.usize(1..4) {
            let at = random.usize(..words.len());
            words.splice(
                at..at + random.usize(..2),
                random.bool().then(|| pool[random.usize(..pool.len())]),
            );
        }
        if let Ok(Some(Commands { cib, .. })) = convert(&words.join(" ")) {
            assert!(cib_model::validate::conforms(&cib, cib_model::schema::claimed(&cib).unwrap()));
            accepted += 1;
        }
    }
    assert!(accepted > 100, "{accepted}");
}

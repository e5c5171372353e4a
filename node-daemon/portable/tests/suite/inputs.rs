//! The forms of input. Archives are made by the installed `tar`, `gzip`, `bzip2` and `xz`.

#![cfg(unix)]

use std::fs;
use std::process::Command;

const SHOP: &str = include_str!("../../../examples/shop.xml");
const POLICY: &str = "# pcs resource create web Dummy\nnodes = ['a', 'b']\n[resource.web]\nagent = 'ocf:heartbeat:Dummy'\n";

pub struct Folder(tempfile::TempDir);

impl Folder {
    pub fn with(files: &[(&str, &str)]) -> Folder {
        let folder = tempfile::tempdir().unwrap();
        for (name, content) in files {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
        Folder(folder)
    }

    /// Runs a shell line in which `u` is the binary, and returns standard output and standard error.
    #[track_caller]
    pub fn run(&self, code: i32, line: &str) -> (String, String) {
        let script = format!("set -e; u() {{ \"$0\" \"$@\"; }}; {line}");
        let arguments = ["-c", &script, env!("CARGO_BIN_EXE_understudy-policy")];
        let output = Command::new("sh").args(arguments).current_dir(&self.0).output().unwrap();
        let [out, errors] = [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap());
        assert_eq!(output.status.code(), Some(code), "{line}\n{out}{errors}");
        (out, errors)
    }

    #[track_caller]
    fn reports(&self, code: i32, line: &str, message: &str) {
        let (_, errors) = self.run(code, line);
        assert!(errors.contains(message), "{line}\n{errors}");
    }
}

fn corosync_conf(votes_of_cleo: u32) -> String {
    let nodes =
        [(1, "anna", 1), (2, "bert", 1), (3, "cleo", votes_of_cleo)].map(|(id, name, votes)| {
            format!("node {{\nnodeid: {id}\nname: {name}\nquorum_votes: {votes}\n}}\n")
        });
    format!("nodelist {{\n{}}}\n", nodes.concat())
}

fn without_status() -> String {
    format!("{}</cib>", SHOP.split_once("<status").unwrap().0)
}

#[test]
#[ignore = "slow"]
fn every_command_reads_every_form() {
    let bare = without_status().replace("</cib>", "");
    let bare = &bare[bare.find("<configuration").unwrap()..];
    let folder = Folder::with(&[
        ("r/anna/cib.xml", SHOP),
        ("cib", SHOP),
        ("policy", POLICY),
        ("bare", bare),
    ]);
    folder.run(0, "tar cf - r | xz >report; gzip <policy >packed");
    for command in [
        "simulate",
        "survey --single",
        "verify --no-agents",
        "export",
        "plan --no-agents cib --against",
    ] {
        let expected = folder.run(0, &format!("u {command} cib")).0;
        for form in ["r", "- <report"] {
            assert_eq!(folder.run(0, &format!("u {command} {form}")).0, expected);
        }
        folder.run(0, &format!("u {command} bare"));
    }
    for command in ["simulate", "export"] {
        assert!(folder.run(0, &format!("u {command} - <packed")).0.contains("web"));
    }
}

#[test]
fn all_streams_are_read_and_verified_to_their_end() {
    let folder = Folder::with(&[("r/cib.xml", SHOP)]);
    folder.run(0, "tar cf r.tar r");
    for tool in ["gzip", "bzip2", "xz"] {
        folder.run(0, &format!("(head -c 1500 r.tar | {tool}; tail -c +1501 r.tar | {tool}) >f"));
        folder.run(0, "(cat f; head -c 512 /dev/zero) | u simulate -");
        let path = folder.0.path().join("f");
        let mut bytes = fs::read(&path).unwrap();
        let end = bytes.len() - 3;
        folder.reports(65, &format!("head -c {end} f | u simulate -"), "truncated");
        bytes[end] ^= 1;
        fs::write(path, bytes).unwrap();
        folder.reports(65, "u simulate f", "corrupt");
    }
    for length in [512, 2000] {
        folder.reports(65, &format!("head -c {length} r.tar | u simulate -"), "truncated");
    }
}

#[test]
fn a_collection_of_sosreports_yields_the_live_cib_and_its_votes() {
    let folder = Folder::with(&[
        ("a/etc/corosync/corosync.conf", &corosync_conf(1)),
        ("a/var/lib/pacemaker/cib/cib.xml", &without_status()),
        ("b/corosync.conf", &corosync_conf(5)),
        ("b/sos_commands/pacemaker/crm_report/bert/cib.xml.live", SHOP),
        (
            "b/sos_commands/pacemaker/crm_report/bert/pengine/pe-input-1",
            &SHOP.replace("192.0.2.10", "****"),
        ),
        ("b/var/lib/pacemaker/pengine/pe-input-1", SHOP),
        ("all/._a.tar.xz", "metadata"),
    ]);
    folder.run(0, "ln -s ../../../../corosync.conf b/sos_commands/pacemaker/crm_report/bert");
    folder.run(0, "tar cJf all/a.tar.xz a; tar czf all/b.tgz ./b; tar cjf collected all");
    let (out, notes) = folder.run(0, "u survey --single collected");
    let node = "all/b.tgz/b/sos_commands/pacemaker/crm_report/bert";
    assert_eq!(
        notes,
        format!(
            "note: using the CIB in {node}/cib.xml.live\nnote: using the votes in {node}/corosync.conf\n"
        )
    );
    assert!(out.contains("quorum is lost"), "{out}");
    let (out, _) =
        folder.run(0, "u survey --single all --corosync-conf a/etc/corosync/corosync.conf");
    assert!(!out.contains("quorum is lost"), "{out}");
    let (out, _) = folder.run(0, "u simulate --profile collected");
    assert!(out.matches("pe-input-1").count() == 1 && out.contains("var/lib"), "{out}");
    folder.reports(0, "u simulate a", "none has a status");
    folder.reports(
        65,
        "tar cf 2.tar all; tar cf 3.tar 2.tar; tar cf - 3.tar | u simulate -",
        "nested",
    );
}

#[test]
fn clusters_are_not_mixed_silently() {
    let renamed = SHOP.replace(r#"value="shop""#, r#"value="staging""#);
    for other in [renamed, SHOP.replace("uname=\"", "uname=\"other-")] {
        let folder = Folder::with(&[
            ("a/cib.xml", SHOP),
            ("a/pengine/pe-input-1", &other),
            ("b/cib.xml", &other),
        ]);
        folder.reports(65, "u simulate .", "different clusters");
        folder.reports(0, "u simulate a", "pe-input-1: another cluster name or other nodes");
    }
}

#[test]
#[ignore = "slow"]
fn a_masked_password_is_reported_and_never_written() {
    let with = |value| {
        SHOP.replacen(
            "</instance_attributes>",
            &format!("<nvpair id='p' name='db_passwd' value='{value}'/></instance_attributes>"),
            1,
        )
    };
    for mask in ["****", "******"] {
        let folder = Folder::with(&[("r/cib.xml", &with(mask)), ("live", &with("real"))]);
        folder.reports(0, "u simulate r", "are masked; a predicted");
        assert_eq!(folder.run(0, "u simulate -x r/cib.xml").1, "");
        folder.reports(
            1,
            "u export r >p; u plan --no-agents p --against r --save-cib new",
            "not saved",
        );
        folder.reports(
            1,
            "export CIB_file=live; u apply --no-agents --yes --force r",
            "placeholder",
        );
        folder.run(0, "test ! -e new; grep -q \"'real'\" live");
    }
}

#[test]
fn an_empty_cib_in_a_report_is_not_an_empty_policy() {
    let folder = Folder::with(&[("r/cib.xml", ""), ("live", SHOP)]);
    folder.reports(1, "export CIB_file=live; u apply --yes --force r", "no element");
}

#[test]
fn in_place_keeps_the_format_or_refuses() {
    let folder = Folder::with(&[("cib.xml", SHOP), ("policy", POLICY)]);
    for (code, make) in [(64, "tar cjf - cib.xml"), (64, "bzip2 <policy"), (73, "gzip <cib.xml")] {
        folder.reports(code, &format!("{make} >f; cp f old; u simulate f --in-place"), "place");
        folder.run(0, "cmp f old");
    }
    let line =
        "bzip2 <cib.xml >f; u simulate f --in-place -d bert >out; bzip2 -d <f | u simulate -p";
    assert!(folder.run(0, line).0.contains("OFFLINE: [ bert ]"));
}

#[test]
fn every_offline_command_reads_pcs_and_crmsh() {
    let pcs = "# pcs cluster setup shop anna bert cleo\n# pcs resource create web Dummy\n\
        # pcs stonith create power fence_apc pcmk_host_list='anna bert cleo' password=xyzzy\n\
        # pcs constraint location web prefers bert=9 cleo=5\n";
    let crmsh = "node anna\nnode bert\nnode cleo\nprimitive web Dummy op monitor interval=60s\n\
        primitive power stonith:fence_apc pcmk_host_list='anna bert cleo' password=xyzzy\n\
        location first web 9: bert\nlocation second web 5: cleo\n";
    for text in [pcs, crmsh] {
        let folder = Folder::with(&[("f", text)]);
        assert!(folder.run(0, "u simulate f -S -f bert").0.contains("( bert -> cleo )"));
        let (out, errors) = folder.run(0, "u survey f && u verify --no-agents f && u export f | tee p && u plan --no-agents p --against f");
        assert!(out.contains("[resource.web]") && !(out + &errors).contains("xyzzy"));
        folder.reports(1, "u apply f", "`apply` replaces all");
        folder.reports(64, "u simulate f --in-place", "would overwrite the commands");
    }
    let folder =
        Folder::with(&[("f", "node anna\n\nprimitive web Dummy meta target-role=Stoped\n")]);
    assert!(folder.run(1, "u verify --no-agents f").0.contains("line 3: error[invalid-value]"));
}

#[test]
fn xml_is_read_between_prompts() {
    let cib = &SHOP[SHOP.find("<cib ").unwrap()..];
    let folder = Folder::with(&[(
        "f",
        &format!("[root@anna ~]# cibadmin --query\n{cib}\n[root@anna ~]#\n"),
    )]);
    assert!(folder.run(0, "u export f").0.contains("shop-web"));
}

#[test]
fn every_command_names_the_limit_of_instances() {
    let clone = |n| {
        format!(
            "resource.p{n}.agent = 'lsb:p'\nresource.c{n} = {{ clone = 'p{n}', meta.clone-max = 2000 }}\n"
        )
    };
    let folder = Folder::with(&[("f", &String::from_iter((0..51).map(clone)))]);
    for (status, command) in [(65, "simulate"), (65, "survey"), (1, "verify"), (1, "export")] {
        folder.reports(status, &format!("u {command} f"), "more than 100000 instances");
    }
}

#[test]
fn other_forms_are_named() {
    for (text, form) in [
        ("[root@anna ~]# pcs property set a=b\r\nyum install pcs\r\n", "line 2: "),
        ("sudo crm status\n", "configure nothing"),
        ("$ pcs config\nCluster Name: shop\n", "`pcs config`"),
        ("<?xml version='1.0'?>\n<crm_mon version='2.1.5'/>", "crm_mon"),
        (&corosync_conf(1), "--corosync-conf"),
        ("PK\x03\x04", "unzip"),
        (&format!("{POLICY}group = ["), "line 5"),
    ] {
        let folder = Folder::with(&[("f", text)]);
        folder.reports(65, "u simulate f", form);
        assert!(folder.run(1, "gzip <f | u verify --json -").0.contains("\"invalid\""));
    }
}

#[test]
fn an_error_has_its_line_and_dot_is_escaped() {
    let folder =
        Folder::with(&[("twice", &SHOP.replace("\"shop-web\"", "\"shop-ip\"")), ("cib", SHOP)]);
    let line = SHOP.lines().position(|line| line.contains("id=\"shop-web\"")).unwrap() + 1;
    folder.reports(1, "u export twice", &format!("line {line}: "));
    let (dot, _) = folder.run(0, r#"u simulate cib -Q -u 'a"b\' -D -"#);
    assert!(dot.contains(r#" a\"b\\" ["#), "{dot}");
}

#[test]
fn no_output_replaces_a_policy_or_a_report() {
    let folder = Folder::with(&[("cib.xml", SHOP), ("policy", POLICY)]);
    folder.run(0, "tar czf report cib.xml; cat policy report >before");
    for (code, command) in [
        (1, "plan --no-agents cib.xml --against cib.xml --save-cib"),
        (1, "survey --single cib.xml --html"),
        (73, "simulate cib.xml --save-output"),
    ] {
        for form in ["policy", "report"] {
            folder.reports(
                code,
                &format!("u {command} {form}"),
                &format!("would overwrite a {form}"),
            );
        }
        folder.run(0, &format!("u {command} output"));
    }
    folder.run(0, "cat policy report | cmp - before");
}

#[test]
fn a_supportconfig_with_multicast_gives_the_cib_and_the_votes() {
    let section = |title: &str, text: &str| format!("\n#==[ Command ]=====#\n# {title}\n{text}\n");
    let sections = |votes: u32| {
        let multicast = format!(
            "totem {{\nversion: 2\ninterface {{\nringnumber: 0\nbindnetaddr: 192.0.2.0\nmcastaddr: 233.252.0.1\n}}\n}}\n\
             quorum {{\nprovider: corosync_votequorum\nexpected_votes: {votes}\n}}"
        );
        [
            section("/usr/sbin/crm_mon -1", "Current DC: anna"),
            section("/etc/corosync/corosync.conf", &multicast),
            section("/usr/sbin/cibadmin -Q", SHOP),
            section("/var/lib/pacemaker/cib/cib.xml", &without_status()),
        ]
        .concat()
    };
    let stopped = section("/usr/sbin/cibadmin -Q", "Could not connect to the CIB");
    let folder = Folder::with(&[
        ("scc/ha.txt", &sections(3)),
        ("five.txt", &sections(5).replace('\n', "\r\n")),
        ("stopped.txt", &stopped),
    ]);
    folder.run(0, "tar -cf scc.tar scc");
    for (input, harmless) in [("scc", 3), ("scc/ha.txt", 3), ("scc.tar", 3), ("five.txt", 0)] {
        let (table, notes) = folder.run(0, &format!("u survey --single {input}"));
        assert!(table.contains(&format!("{harmless} without harm")), "{input}: {table}");
        assert!(
            notes.contains("ha.txt/cib.xml.live") && notes.contains("using the votes"),
            "{notes}"
        );
    }
    folder.reports(65, "u survey stopped.txt", "no supportconfig with a CIB");
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "slow"]
fn a_padded_cib_is_surveyed_within_two_gigabytes() {
    let padded =
        SHOP.replace("<resources>", &format!("<resources><!--{}-->", "x".repeat(250 << 20)));
    let (table, _) = Folder::with(&[("cib.xml", &padded)])
        .run(0, "ulimit -v 2000000; u survey --threads 4 cib.xml");
    assert!(table.contains("3 without harm"), "{table}");
}

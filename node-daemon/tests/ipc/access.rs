//! Who may do what: members of the cluster's group as ACLs allow, others nothing. It needs root, to be
//! other users.
#![expect(clippy::disallowed_methods, reason = "a test is no event loop")]

use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use nix::unistd::{Group, Uid, User};

use super::{Cib, Client, Endpoint, Node, WAIT_LIMIT};

/// A user of this machine while the test runs.
struct Member(User);

impl Member {
    /// Makes a user who is in the cluster's group.
    fn make() -> Member {
        assert!(Uid::effective().is_root(), "needs root, to be other users");
        assert!(Group::from_name("haclient").ok().flatten().is_some(), "needs the group haclient");
        // Process ids do not tell runs apart: each may have a namespace of its own for them.
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
        let name = format!("understudy{:x}", now.as_nanos());
        let end = Instant::now() + WAIT_LIMIT;
        // Another who changes the users of this machine may hold the lock.
        loop {
            let mut useradd = Command::new("useradd");
            if useradd.args(["-M", "-N", "-G", "haclient", &name]).status().unwrap().success() {
                return Member(User::from_name(&name).unwrap().unwrap());
            }
            assert!(Instant::now() < end, "no user {name}");
            std::thread::sleep(Duration::from_millis(500));
        }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        let _ = Command::new("userdel").arg(&self.0.name).status();
    }
}

/// Runs cibadmin as a user; gives its output and code.
fn cibadmin(node: &Node, program: &Path, user: &User, line: &[&str]) -> (String, Option<i32>) {
    let output = Command::new(program)
        .arg0("cibadmin")
        .args(line)
        .uid(user.uid.as_raw())
        .gid(user.gid.as_raw())
        .current_dir("/")
        .env_remove("CIB_file")
        .env("UNDERSTUDY_IPC_DIRECTORY", node.directory())
        .output()
        .unwrap();
    (String::from_utf8_lossy(&output.stdout).into_owned(), output.status.code())
}

#[test]
#[ignore = "needs root and the group haclient"]
fn members_of_the_group_do_what_acls_allow_and_others_nothing() {
    let member = Member::make();
    let node = Node::start("access");
    let mut root = Cib::open(&node, Endpoint::CibWrite);
    let name = &member.0.name;
    let options = r#"<cluster_property_set id="o"><nvpair id="secret" name="enable-acl" value="true"/></cluster_property_set>"#;
    let acls = format!(
        r#"<acls><acl_target id="{name}"><role id="nodes"/></acl_target><acl_role id="nodes"><acl_permission id="p" kind="write" xpath="/cib/configuration/nodes"/></acl_role></acls>"#
    );
    for (operation, section, data) in [
        ("cib_create", "nodes", r#"<node id="1" uname="first"/>"#),
        ("cib_create", "crm_config", options),
        ("cib_modify", "", &format!("<cib><configuration>{acls}</configuration></cib>")),
    ] {
        let (code, reply) = root.call(operation, section, data);
        assert_eq!(code, "0", "{}", reply.root().to_xml());
    }
    // Where it was built others may have no access.
    let program = node.directory().join("node-daemon");
    std::fs::copy(env!("CARGO_BIN_EXE_node-daemon"), &program).unwrap();
    let nobody = User::from_name("nobody").unwrap().unwrap();
    let cases: [(&User, &[&str], Option<i32>); 5] = [
        (&member.0, &["-Q"], Some(0)),
        (&member.0, &["-C", "-o", "nodes", "-X", "<node id='2' uname='second'/>"], Some(0)),
        (
            &member.0,
            &["-C", "-o", "resources", "-X", "<template id='t' class='lsb' type='x'/>"],
            Some(4),
        ),
        (&member.0, &["-E", "--force"], Some(4)),
        (&nobody, &["-Q"], Some(102)),
    ];
    for (user, line, code) in cases {
        let (out, ended) = cibadmin(&node, &program, user, line);
        assert_eq!(ended, code, "{} {line:?}: {out}", user.name);
        assert!(!out.contains("secret"), "{} sees all: {out}", user.name);
        assert_eq!(out.contains("first"), line == ["-Q"] && code == Some(0), "{line:?}: {out}");
    }
    let (_, all) = root.call("cib_query", "", "");
    let text = all.root().to_xml();
    assert!(text.contains("second") && text.contains("secret") && !text.contains("template"));

    // What a group may do, its members may.
    let group = r#"<cib><configuration><acls><acl_group id="haclient"><role id="resources"/></acl_group><acl_role id="resources"><acl_permission id="q" kind="write" xpath="/cib/configuration/resources"/></acl_role></acls></configuration></cib>"#;
    assert_eq!(root.call("cib_modify", "", group).0, "0");
    let line = ["-C", "-o", "resources", "-X", "<template id='t' class='lsb' type='x'/>"];
    assert_eq!(cibadmin(&node, &program, &member.0, &line).1, Some(0));
    // Root may act for others.
    for (user, code) in [(name.as_str(), Some(0)), ("nobody", Some(4))] {
        let line = ["-U", user, "-Q", "-o", "resources"];
        let root = User::from_name("root").unwrap().unwrap();
        assert_eq!(cibadmin(&node, &program, &root, &line).1, code, "{user}");
    }
}

/// Does some work on a thread of its own that has these ids.
fn as_user<R: Send>(uid: u32, gid: u32, work: impl FnOnce() -> R + Send) -> R {
    use rustix::process::{Gid, Uid};
    let thread = || {
        rustix::thread::set_thread_gid(Gid::from_raw(gid)).unwrap();
        rustix::thread::set_thread_uid(Uid::from_raw(uid)).unwrap();
        work()
    };
    std::thread::scope(|scope| scope.spawn(thread).join().unwrap())
}

#[test]
#[ignore = "needs root and the group haclient"]
fn no_user_can_lock_root_out() {
    const NAMELESS: u32 = 3_999_999_999;
    let haclient = Group::from_name("haclient").unwrap().expect("the group haclient").gid.as_raw();
    let node = Node::start("lockout");
    let (socket, place) = (node.directory().join("cib_rw"), node.place());
    for (gid, refusal) in [(NAMELESS, "13"), (haclient, "24")] {
        let held = as_user(NAMELESS, gid, || {
            // Admitted clients stay; idle connections would time out.
            let admitted: Vec<Client> =
                std::iter::from_fn(|| Client::connect(&place, Endpoint::CibWrite).ok()).collect();
            assert_eq!(admitted.len(), if gid == haclient { 256 } else { 0 });
            let idle: Vec<UnixStream> =
                (0..4200).map(|_| UnixStream::connect(&socket).unwrap()).collect();
            // The node closes the oldest of them. On a busy host, the backlog takes longer than a handshake may.
            let mut evicted = &idle[4000];
            evicted.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
            std::io::copy(&mut evicted, &mut std::io::sink()).unwrap();
            let error = Client::connect(&place, Endpoint::CibWrite).unwrap_err();
            assert!(format!("{error:?}").contains(refusal), "{error:?}");
            (admitted, idle)
        });
        assert_eq!(Cib::open(&node, Endpoint::CibWrite).call("cib_query", "nodes", "").0, "0");
        drop(held);
    }
}

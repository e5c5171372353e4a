//! The hosts of the tutorial, on which the guides in `docs/recipes` run word for word.
//!
//! Guides are read at run time. With `LAB_DRAFT=1`, the policy files and our agents also come from the checkout and not
//! from the binary, so that an edit needs no build.

use std::path::Path;
use std::time::Duration;

use regex::Regex;

use crate::lab::install_script;
use crate::{Image, Kind, Lab, Machine, UNPACKED, in_parallel, run_on_all, wait_for};

pub const NODES: [&str; 3] = ["anna", "bert", "cleo"];
/// The guides' 192.0.2.10.
pub const FLOATING_ADDRESS: &str = "10.78.0.10";

/// Nodes with systemd, which boot again after fencing, and a client.
#[derive(Debug)]
pub struct Site<const N: usize = 3> {
    pub lab: Lab,
    pub nodes: [Machine; N],
    pub client: Machine,
}

impl Site {
    /// Hosts with the tutorial's fence agent. corosync and Pacemaker are installed, but do not run.
    pub fn boot() -> Site {
        let (lab, nodes) = boot(NODES);
        Site::prepare(lab, nodes)
    }

    /// The cluster after step 3 of the tutorial: it has no resources, and starts at every boot. These hosts have no
    /// watchdogs, so they lack that part.
    pub fn formed(binary: impl AsRef<Path>) -> Site {
        Site::formed_of(NODES, binary)
    }

    /// The same with `cleo` in a VM, and a longer token timeout. A node that is fenced stays off.
    pub fn formed_with_vm(image: &Image, binary: impl AsRef<Path>) -> Site {
        let lab = Lab::with_image(image);
        let nodes =
            NODES.map(|name| lab.add(name, if name == "cleo" { Kind::Vm } else { Kind::Systemd }));
        nodes.iter().for_each(Machine::wait_for_boot);
        let site = Site::prepare(lab, nodes).install(binary).form();
        site.any_node().run("understudy ring set-token 8000");
        site
    }

    /// The same in VMs, with watchdog fencing. A node that is fenced or reset stays off.
    pub fn formed_in_vms(image: &Image) -> Site {
        let lab = Lab::with_image(image);
        let nodes = NODES.map(|name| lab.add(name, Kind::Vm));
        nodes.iter().for_each(Machine::wait_for_boot);
        let site = Site::prepare(lab, nodes).form();
        site.any_node().run(
            &tutorial_listing("understudy watchdog on").replace("watchdog on", "watchdog on --yes"),
        );
        site
    }
}

impl<const N: usize> Site<N> {
    fn prepare(lab: Lab, nodes: [Machine; N]) -> Self {
        let client = lab.add("client", Kind::Light);
        client.run("fence_ipmilan -o metadata >/share/ipmilan.xml");
        let apt = include_str!("../files/apt.sh").replace("@UNPACKED@", UNPACKED);
        for node in &nodes {
            // As on a new Debian host, its own name resolves to loopback, and no other name resolves.
            node.run("rm /etc/hosts");
            node.write("/etc/hosts", format!("127.0.0.1 localhost\n127.0.1.1 {}\n", node.name()));
            node.write("/usr/sbin/fence_ipmilan", include_str!("../files/ipmi-agent.sh"));
            node.run("chmod +x /usr/sbin/fence_ipmilan");
            install_script(lab.folder(), &format!("{}/bin/apt", node.name()), &apt);
        }
        Site { lab, nodes, client }
    }

    /// [`Site::formed`] with other nodes.
    pub fn formed_of(names: [&str; N], binary: impl AsRef<Path>) -> Self {
        let (lab, nodes) = boot(names);
        Site::prepare(lab, nodes).install(binary).form()
    }

    /// A VM has the package already.
    fn install(self, binary: impl AsRef<Path>) -> Self {
        let nodes =
            Vec::from_iter(self.nodes.iter().filter(|node| node.kind() != Kind::Vm).cloned());
        run_on_all(&nodes, &installation(binary.as_ref()));
        if is_draft() {
            let agents = format!("'{}'/node-daemon/agents/*", project().display());
            let copy = format!("install -Dt /usr/lib/ocf/resource.d/understudy {agents}");
            run_on_all(&nodes, &format!("! ls {agents} || {copy}"));
        }
        self
    }

    fn form(self) -> Self {
        let (anna, others) = self.nodes.split_first().unwrap();
        let mut printed = anna.run("understudy init --token-timeout 2s --name shop");
        printed.extend((NODES.len()..N).map(|_| anna.run("understudy token")));
        let joins = printed.lines().filter(|line| line.trim().starts_with("understudy join"));
        for (node, join) in others.iter().zip(joins) {
            node.run(join);
        }
        self.until_all_online();
        // Every node sees the whole host's load, and would run one action at a time.
        anna.run("crm_attribute --name load-threshold --update 9000%");
        self
    }

    pub(crate) fn add_arbiter(&self, binary: &Path) {
        let (host, node) = (self.lab.add("arbiter", Kind::Systemd), self.any_node());
        host.wait_for_boot();
        host.run(&format!("rm -rf /etc/corosync; {}", installation(binary)));
        let token = node.run("understudy token --quiet");
        host.run(&format!("understudy arbiter --join {} {token}", node.address()));
        self.until_all_online();
    }

    /// Runs the `sh` listings under a heading of a recipe's guide, such as `Set up`, and returns their output.
    #[track_caller]
    pub fn follow(&self, recipe: &str, heading: &str) -> String {
        listings(recipe, heading).iter().map(|listing| self.run_listing(listing)).collect()
    }

    /// Runs a listing in `/root`, at once on the machines that its first line names: `# on every node`, `# on any node`,
    /// `# on a client`, `# on anna` or `# on bert and cleo`.
    pub fn run_listing(&self, listing: &str) -> String {
        let place = listing.lines().next().and_then(|line| line.strip_prefix("# on "));
        let machines = match place.unwrap_or_else(|| panic!("no `# on` line in:\n{listing}")) {
            "every node" => self.nodes.to_vec(),
            "any node" => vec![self.any_node().clone()],
            "a client" => vec![self.client.clone()],
            names => names.split(" and ").map(|name| self.lab.machine(name)).collect(),
        };
        let recipes = project().join("node-daemon/portable/recipes");
        let mut prelude = "";
        if is_draft() {
            self.client.run(&format!("cp -R '{}' /share/", recipes.display()));
            prelude = r#"understudy() { if [ "$1" = example ]; then cat "/share/recipes/$2.toml"; else command understudy "$@"; fi; }"#;
        }
        // The reader would edit the addresses in the policy file, and confirm the plan.
        let example = Regex::new("understudy example [a-z0-9-]+").unwrap();
        let edit = r#"$0 | sed -e s/192.0.2./10.78.0./g -e '1i keep = ["load-threshold"]'"#;
        let listing = example.replace_all(listing, edit);
        let apply = Regex::new(r"(?m)understudy apply \S+$").unwrap();
        let listing = apply.replace_all(&listing, "$0 --yes");
        in_parallel(machines, |machine| machine.run(&format!("cd; {prelude}\n{listing}"))).concat()
    }

    /// The first node that has power.
    #[track_caller]
    pub fn any_node(&self) -> &Machine {
        self.nodes.iter().find(|node| node.is_on()).expect("all nodes are off")
    }

    /// Waits until exactly one node has the floating address.
    #[track_caller]
    pub fn address_holder(&self) -> &Machine {
        let script = format!("ip -o address show to {FLOATING_ADDRESS} | grep -q .");
        wait_for("one node has the floating address", || {
            let mut holders = self.nodes.iter().filter(|node| node.sh(&script).succeeded());
            holders.next().filter(|_| holders.next().is_none())
        })
    }

    /// Waits until all nodes are online, and the cluster has nothing left to do.
    #[track_caller]
    pub fn until_all_online(&self) {
        for node in &self.nodes {
            node.until_online(&self.nodes.each_ref().map(Machine::name).join(" "));
        }
    }
}

/// `install` would leave Debian's tools in place. Purging their packages takes much longer.
fn installation(binary: &Path) -> String {
    format!(
        "dpkg -L corosync pacemaker pacemaker-cli-utils | grep -E 'bin/|/init.d/|[.]service$' | xargs rm -f
         '{}' install",
        binary.canonicalize().expect("the binary does not exist").display()
    )
}

/// Machines with systemd, which boot again 5 s after fencing.
pub fn boot<const N: usize>(names: [&str; N]) -> (Lab, [Machine; N]) {
    let lab = Lab::default();
    lab.fence_device().set_boot_delay(Some(Duration::from_secs(5)));
    let machines = names.map(|name| lab.add(name, Kind::Systemd));
    machines.iter().for_each(Machine::wait_for_boot);
    (lab, machines)
}

/// The `sh` listings under a second-level heading of a recipe's guide, with the lab's addresses.
#[track_caller]
pub fn listings(recipe: &str, heading: &str) -> Vec<String> {
    let path = project().join(format!("docs/recipes/{recipe}.md"));
    let guide = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
    let section = guide.split("\n## ").find(|section| section.lines().next() == Some(heading));
    let blocks = section.unwrap_or_default().split("```").skip(1).step_by(2);
    let scripts = blocks.filter_map(|block| block.strip_prefix("sh\n"));
    let scripts: Vec<String> = scripts.map(with_lab_addresses).collect();
    assert!(!scripts.is_empty(), "{path:?} has no listing under {heading:?}");
    scripts
}

/// The tutorial's first listing that contains `text`, with the lab's addresses.
pub fn tutorial_listing(text: &str) -> String {
    let tutorial =
        std::fs::read_to_string(project().join("docs/tutorial/first-cluster.md")).unwrap();
    let listing = tutorial.split("```").skip(1).step_by(2).find(|block| block.contains(text));
    with_lab_addresses(listing.expect(text).split_once('\n').unwrap().1)
}

pub fn with_lab_addresses(text: &str) -> String {
    text.replace("192.0.2.", "10.78.0.")
}

fn project() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap()
}

fn is_draft() -> bool {
    std::env::var_os("LAB_DRAFT").is_some()
}

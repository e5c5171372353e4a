//! Self-healing, with the defaults of `init`, and never a cleanup.

mod default_monitor;
mod passing_faults;
mod probes;
mod scenarios;
mod second_copies;

use cib_model::Document;
use cib_model::configuration::initial;
use cluster_lab::order::{self, Event};
use cluster_messages::{Body, SubsystemId};

use crate::scene::{Bed, Scene};
use crate::world::id;

const ALL: &[u32] = &[1, 2, 3];

fn primitive(id: &str, agent: &str, more: &str) -> String {
    format!(
        "<primitive id='{id}' class='ocf' provider='virtual' type='{agent}'>{more}<operations>\
         <op id='{id}-m' name='monitor' interval='5s' timeout='20s'/></operations></primitive>"
    )
}

/// Besides `d`, which prefers node2, and `s-clone`: the group `shop` with these of `disk`, `app` and the address `ip`.
fn bed(members: &[&str]) -> Bed {
    let address = "<instance_attributes id='ip-i'><nvpair id='ip-ip' name='ip' value='192.0.2.10'/></instance_attributes>";
    let member = |id: &&str| {
        if *id == "ip" { primitive(id, "IPaddr2", address) } else { primitive(id, "Dummy", "") }
    };
    let bed = Bed { meta: Vec::new(), ..Bed::three() };
    bed.resource(&format!(
        "<group id='shop'>{}</group>",
        members.iter().map(member).collect::<String>()
    ))
}

fn start(bed: &Bed, seed: u64) -> Scene {
    crate::chronicle::listen();
    let mut scene = bed.dark(seed);
    scene.reality().recorder.is_on = true;
    scene.reality().clones.insert("web".to_owned());
    scene.world.trace(id(1), |_| Event::Configured(bed.xml()));
    scene.world.start_all();
    scene.settle();
    let mut defaults = initial::missing_in(&Document::new("cib"));
    let alerts = Document::parse(
        "<alerts><alert id='chat' path='/usr/share/understudy/alerts/alert_webhook'/></alerts>",
    )
    .unwrap();
    defaults.copy_subtree(defaults.root_id(), alerts.root());
    scene.world.modify(id(1), 0, "configuration", &defaults.to_xml());
    scene.run(8.0);
    scene.mark();
    scene
}

impl Scene {
    fn breaks(&mut self, resource: &str, actions: &[&str], nodes: &[u32], code: i32) {
        for node in nodes {
            let keys = actions
                .iter()
                .map(|action| ((id(*node), resource.to_owned(), (*action).to_owned()), code));
            self.reality().broken.extend(keys);
        }
    }

    /// The resource dies, and cannot start on these nodes.
    fn outage(&mut self, resource: &str, nodes: &[u32]) {
        self.breaks(resource, &["start"], nodes, 1);
        let running = self.places(resource).into_iter().filter(|node| nodes.contains(&node.get()));
        self.reality().failing.extend(running.map(|node| (node, resource.to_owned())));
    }

    fn unplug(&mut self, nodes: &[u32]) {
        self.reality().unplugged = nodes.iter().copied().map(id).collect();
        // Any message makes an executor poll its links.
        for node in Vec::from_iter(self.world.nodes.keys().copied()) {
            self.world.deliver(node, SubsystemId::Executor, Body::FencerPeer(Vec::new()));
        }
    }

    fn summaries(&self) -> Vec<String> {
        self.reality()
            .alerts
            .iter()
            .filter(|(kind, _)| kind == "service")
            .map(|(_, text)| text.clone())
            .collect()
    }

    fn findings(&self) -> String {
        let cib = self.world.nodes[&self.dc()].cib.document().clone();
        let now = cib_model::DateTime::from_epoch(0, 0);
        let facts = cluster_policy::health::Facts::of_cib(
            cluster_policy::health::Probe::Known(cib),
            now,
            "understudy",
        );
        let lines = cluster_policy::health::assess(&facts).findings.into_iter();
        Vec::from_iter(lines.map(|finding| format!("{}. {}", finding.title, finding.reason)))
            .join("\n")
    }

    #[track_caller]
    fn assert_finding(&self, text: &str) {
        assert!(self.findings().contains(text), "{}", self.findings());
    }

    fn assert_safe(&self) {
        crate::assert_sound(&self.world);
        let violations = Vec::from_iter(
            order::check(&self.reality().recorder.trace).iter().map(ToString::to_string),
        );
        assert!(violations.is_empty(), "{violations:#?}");
    }
}

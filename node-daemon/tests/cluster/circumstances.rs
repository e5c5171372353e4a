//! Histories of clusters that are out of the ordinary: of another size, with more kinds of resources, slow disks, and
//! faults that are seldom seen.

use std::time::Duration;

use cluster_messages::NodeId;

use crate::configuration;
use crate::world::{Fault, World, id};

/// What is out of the ordinary in a cluster.
#[derive(Debug, Clone, Copy, Default)]
pub struct Circumstances {
    /// Machines stand still and go on.
    pauses: bool,
    /// Nothing gets from one node to another, and the way back is open.
    one_way: bool,
    /// Wall clocks are set wrong.
    clocks: bool,
}

/// A group beside `a`, a promotable clone that draws `c` to where it is promoted, and live migration of `a` and `b`.
fn with_more_resources(configuration: &str) -> String {
    let member = |id: &str| {
        format!(
            "<primitive id='{id}' class='ocf' provider='virtual' type='Virtual'><operations>\
             <op id='{id}-monitor' name='monitor' interval='10s' timeout='20s'/></operations></primitive>"
        )
    };
    let more = format!(
        "<group id='g'>{}{}</group><clone id='s-clone'><meta_attributes id='s-meta'><nvpair id='s-promotable' \
         name='promotable' value='true'/></meta_attributes><primitive id='s' class='ocf' provider='virtual' \
         type='Stateful'><operations><op id='s-promoted' name='monitor' interval='11s' role='Promoted' \
         timeout='20s'/><op id='s-unpromoted' name='monitor' interval='12s' timeout='20s'/></operations></primitive>\
         </clone></resources>",
        member("g1"),
        member("g2"),
    );
    let constraints = "<constraints><rsc_colocation id='g-with-a' rsc='g' with-rsc='a' score='INFINITY'/>\
         <rsc_order id='a-then-g' first='a' then='g'/>\
         <rsc_order id='a-then-b' first='a' then='b' kind='Optional'/>\
         <rsc_colocation id='c-with-s' rsc='c' with-rsc='s-clone' with-rsc-role='Promoted' score='100'/></constraints>";
    let mut text = configuration.replacen("</resources>", &more, 1);
    text = text.replacen("<constraints/>", constraints, 1);
    for id in ["a", "b"] {
        let primitive =
            format!("<primitive id='{id}' class='ocf' provider='virtual' type='Virtual'>");
        let meta = format!(
            "{primitive}<meta_attributes id='{id}-meta'><nvpair id='{id}-migrate' name='allow-migrate' value='true'/>\
             </meta_attributes>"
        );
        text = text.replacen(&primitive, &meta, 1);
    }
    text
}

impl Circumstances {
    /// A cluster that has just been started, and what may befall it.
    pub fn drawn(seed: u64) -> (World, Circumstances) {
        let mut random = fastrand::Rng::with_seed(!seed);
        let nodes = [3, 3, 5, 2][random.usize(0..4)];
        let mut world = World::new(nodes, seed);
        if nodes == 2 {
            world.quorum_options = vec![("two_node", "1")];
        }
        let mut seldom = || random.u8(0..3) == 0;
        let own = Circumstances { pauses: seldom(), one_way: seldom(), clocks: seldom() };
        world.slow_disks = seldom();
        let mut text = configuration(nodes);
        if seldom() {
            text = with_more_resources(&text);
        }
        world.configure(&text);
        world.start_all();
        (world, own)
    }

    /// Now and then one of the faults that only such a cluster has.
    pub fn fault(self, world: &mut World) -> Option<Fault> {
        if !(self.pauses || self.one_way || self.clocks) || world.random.u8(0..3) != 0 {
            return None;
        }
        let most = world.everyone.len() as u32;
        let node = id(world.random.u32(1..=most));
        match world.random.u8(0..3) {
            0 if self.pauses => {
                let longest = if world.random.bool() { 15_000 } else { 2_000 };
                Some(Fault::Pause(node, Duration::from_millis(world.random.u64(100..longest))))
            }
            1 if self.one_way => {
                let others: Vec<NodeId> =
                    world.everyone.iter().copied().filter(|other| *other != node).collect();
                Some(Fault::OneWay(node, others[world.random.usize(0..others.len())]))
            }
            2 if self.clocks => Some(Fault::Clock(node, world.random.i64(-200_000..200_000))),
            _ => None,
        }
    }
}

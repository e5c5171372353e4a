//! The CIB store alone, with a write error, a crash or a power cut at any call to the file system.

use std::sync::{Arc, Mutex};

use cib_model::Document;
use cib_model::patch::{AttributeOrder, Patch};
use cluster_messages::SharedPatch;
use cluster_subsystems::cib::{Loaded, QuorateVersion, Store};

use crate::world::{Disk, VirtualStore};

fn numbered(epoch: u64) -> Document {
    // Long enough for a record to lie in several sectors.
    let name = epoch.to_string().repeat(400);
    let text = format!(
        "<cib admin_epoch='0' epoch='{epoch}' num_updates='0'><configuration><nodes>\
         <node id='1' uname='{name}'/></nodes></configuration></cib>"
    );
    Document::parse(&text).unwrap()
}

/// Each start checks that nothing is lost that was called durable.
pub fn history(seed: u64) {
    let mut random = fastrand::Rng::with_seed(seed);
    let disk = Arc::new(Mutex::new(Disk::new(random.u64(..))));
    disk.lock().unwrap().configure(&numbered(0));
    let mut epoch = 0;
    for _ in 0..20 {
        let mut store = VirtualStore::new(disk.clone());
        let Loaded::Found(mut document, _) = store.load() else { panic!("no CIB") };
        disk.lock().unwrap().errors = random.u32(0..2);
        for _ in 0..random.u8(1..5) {
            epoch += 1;
            let new = numbered(epoch);
            let patch = Patch::between(&document, &new, AttributeOrder::Significant).unwrap();
            let quorate_version = QuorateVersion { ring: epoch, version: [0; 3] };
            store.save(&Arc::new(new.clone()), &SharedPatch::new(patch), quorate_version);
            document = new;
            if random.bool() {
                disk.lock().unwrap().sync();
            }
        }
        let mut disk = disk.lock().unwrap();
        if random.bool() { disk.lose_power() } else { disk.interrupt() }
    }
}

#[test]
fn what_was_called_durable_survives() {
    (0..if cfg!(debug_assertions) { 30 } else { 2000 }).for_each(history);
}

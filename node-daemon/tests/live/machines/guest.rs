//! A guest node that is a virtual machine: libvirt and Debian's agent outside, our remote daemon inside.

use std::fs;

use cluster_lab::cib::pairs;

use super::image::{Image, KERNEL, KERNEL_OPTIONS};
use super::{bridge, hosts};
use crate::bed::{Bed, Cluster};

/// A libvirtd for one node. It listens without authentication, on the lab's own network.
const LIBVIRT: &str = r#"rm -rf /etc/libvirt /var/lib/libvirt; mkdir /etc/libvirt
ip addr add "10.78.0.${LAB_MACHINE#node}/24" dev br0
cat >/etc/libvirt/libvirtd.conf <<END
listen_tls = 0
listen_tcp = 1
auth_tcp = "none"
auth_unix_rw = "none"
auth_unix_ro = "none"
host_uuid = "$(cat /proc/sys/kernel/random/uuid)"
log_outputs = "3:file:$LAB_HOME/libvirt.log"
END
cat >/etc/libvirt/qemu.conf <<END
user = "root"
group = "root"
security_driver = "none"
dynamic_ownership = 0
remember_owner = 0
stdio_handler = "file"
cgroup_controllers = []
namespaces = []
END
libvirtd --daemon --listen
virsh --connect qemu:///system capabilities"#;

fn define(cluster: &Cluster) -> String {
    let image = Image::new(cluster);
    cluster.run("install -m 600 /etc/pacemaker/authkey /share/image/etc/pacemaker");
    let initrd = image.bootable("10.78.0.9", "pacemaker-remoted");
    let (initrd, folder) = (initrd.display(), cluster.folder().display());
    let domain = format!(
        "<domain type='qemu'>
           <name>vm</name>
           <uuid>5d1c7e52-0f0b-4a39-9a55-3c1b6f0e7a01</uuid>
           <memory unit='MiB'>384</memory>
           <os><type arch='x86_64'>hvm</type><kernel>{KERNEL}/vmlinuz</kernel><initrd>{initrd}</initrd>
               <cmdline>{KERNEL_OPTIONS}</cmdline></os>
           <features><acpi/></features>
           <devices>
             <interface type='bridge'>
               <source bridge='br0'/><model type='e1000'/><mac address='02:00:00:00:00:09'/>
             </interface>
             <serial type='file'><source path='{folder}/console' append='on'/></serial>
           </devices>
         </domain>"
    );
    let file = format!("{folder}/vm.xml");
    fs::write(&file, domain).unwrap();
    let parameters = [
        ("config", &*file),
        ("hypervisor", "qemu:///system"),
        ("migration_transport", "tcp"),
        ("force_stop", "true"),
    ];
    let meta = [
        ("remote-node", "guest"),
        ("remote-addr", "10.78.0.9"),
        ("remote-connect-timeout", "120s"),
        ("allow-migrate", "true"),
    ];
    format!(
        "<primitive id='vm' class='ocf' provider='heartbeat' type='VirtualDomain'>
         <instance_attributes id='vm-a'>{}</instance_attributes><meta_attributes id='vm-m'>{}</meta_attributes>
         <operations><op id='vm-monitor' name='monitor' interval='3s' timeout='60s'/>
         <op id='vm-start' name='start' interval='0' timeout='90s'/>
         <op id='vm-migrate' name='migrate_to' interval='0' timeout='90s'/></operations></primitive>",
        pairs("vm", &parameters),
        pairs("vm", &meta)
    )
}

#[test]
#[ignore = "run by .ci/machines: needs root, and minutes of real time"]
fn a_guest_is_started_migrated_live_and_recovered() {
    let cluster = hosts(String::new());
    for node in cluster.nodes() {
        bridge(&node);
        node.run(LIBVIRT);
    }
    cluster.start_all();
    cluster.settle();
    cluster.create("resources", &define(&cluster));
    cluster.until("the guest is connected", |status| status.online.contains("guest"));
    // Only the guest has the agent of this service.
    cluster.create("resources", &Bed::service("r", "", 2));
    let status = cluster.settled_with("it serves", |status| status.places("r") == ["guest"]);
    let starts = || {
        fs::read_to_string(cluster.folder().join("console"))
            .unwrap()
            .matches(" r start (call")
            .count()
    };
    cluster.wait("the guest logs its start", || starts() == 1);

    let target = cluster.other_than(&status.places("vm"));
    cluster.run(&format!("crm_resource --move -r vm --node {target}"));
    cluster.until("it has moved", |status| status.places("vm") == [&target]);
    let status = cluster.settled_with("it serves there", |status| status.places("r") == ["guest"]);
    assert_eq!(
        cluster.machine(&target).run("virsh domstate --reason vm").trim(),
        "running (migrated)"
    );
    assert_eq!((starts(), status.failures), (1, Default::default()));

    cluster.machine(&target).run("kill -KILL $(cat /run/libvirt/qemu/vm.pid)");
    cluster.wait("its service is started anew", || starts() == 2);
    assert_eq!(cluster.fenced(), [] as [&str; 0]);
    cluster.finish();
}

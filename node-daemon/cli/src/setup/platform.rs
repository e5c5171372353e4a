//! Recognizes VMs and clouds, whose hosts can pause a node. It reads only local files, and never a metadata service.

use std::fs;
use std::path::Path;
use std::time::Duration;

use cluster_configuration::program;

const VM: (&str, u64) = ("a VM", 10);

/// A file, a text in it, and the platform with the pause to allow for in seconds. The first match counts.
const SIGNS: [(&str, &str, (&str, u64)); 11] = [
    ("sys/class/dmi/id/chassis_asset_tag", "7783-7084-3265-9085-8269-3286-77", ("on Azure", 30)),
    ("sys/class/dmi/id/sys_vendor", "amazon", ("on AWS", 30)),
    ("sys/class/dmi/id/bios_version", "amazon", ("on AWS", 30)),
    ("sys/class/dmi/id/product_name", "google compute engine", ("on Google Cloud", 20)),
    ("sys/class/dmi/id/sys_vendor", "vmware", VM),
    ("sys/class/dmi/id/sys_vendor", "qemu", VM),
    ("sys/class/dmi/id/product_name", "virtual", VM),
    ("sys/class/dmi/id/product_name", "kvm", VM),
    ("sys/class/dmi/id/product_name", "openstack", VM),
    ("sys/hypervisor/type", "xen", VM),
    ("proc/cpuinfo", " hypervisor", VM),
];

/// The platform of the host below `root`, as in "a VM", and the pause to allow for, if its host can pause it.
pub(crate) fn pause(root: &Path) -> Option<(&'static str, Duration)> {
    let (.., (platform, seconds)) = SIGNS.into_iter().find(|(file, sign, _)| {
        fs::read_to_string(root.join(file)).is_ok_and(|text| text.to_lowercase().contains(sign))
    })?;
    Some((platform, Duration::from_secs(seconds)))
}

/// What `tolerance` risks or costs on such a host.
pub(crate) fn advice(root: &Path, tolerance: Duration) -> Option<String> {
    let (platform, pause) = pause(root)?;
    let (seconds, program) = (pause.as_secs(), program::name());
    let cause =
        format!("This host is {platform}, where snapshots, migration or maintenance can pause it");
    Some(match tolerance < pause {
        true => format!(
            "{cause} for longer, which would get it fenced. To allow for {seconds} s, run `{program} ring set-token {seconds}s`."
        ),
        false => format!(
            "{cause}. Allowing for that delays each failover by the same time. If it is never paused, run \
             `{program} ring set-token 2s`."
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cloud_outranks_its_hypervisor_and_a_long_tolerance_has_its_cost() {
        let root = tempfile::tempdir().unwrap();
        let dmi = root.path().join("sys/class/dmi/id");
        fs::create_dir_all(&dmi).unwrap();
        let advice = |seconds| advice(root.path(), Duration::from_secs(seconds));
        fs::write(dmi.join("product_name"), "PowerEdge R650\n").unwrap();
        assert_eq!(advice(2), None);
        fs::write(dmi.join("product_name"), "Virtual Machine\n").unwrap();
        assert!(advice(2).unwrap().contains("set-token 10s"));
        assert!(advice(10).unwrap().contains("delays each failover"));
        fs::write(dmi.join("chassis_asset_tag"), "7783-7084-3265-9085-8269-3286-77\n").unwrap();
        assert!(advice(10).unwrap().contains("on Azure"));
    }
}

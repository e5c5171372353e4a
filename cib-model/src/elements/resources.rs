//! The `resources` section.

use std::time::Duration;

use super::attribute::elements;
use super::keywords::{OnFail, ResourceClass, Role};

elements! {
    /// A `primitive` or `template`.
    Primitive {
        class: ResourceClass = "class",
        provider = "provider",
        r#type = "type",
        template = "template",
        description = "description",
    } => {
        operations: Operations = "operations",
    }

    /// The `operations` of a primitive.
    Operations {
        id_ref = "id-ref",
    } => {
        ops: Op = "op",
    }

    /// An `op` element: a configured resource operation.
    Op {
        name = "name",
        interval: Duration = "interval",
        description = "description",
        start_delay: Duration = "start-delay",
        interval_origin = "interval-origin",
        timeout: Duration = "timeout",
        enabled: bool = "enabled",
        record_pending: bool = "record-pending",
        role: Role = "role",
        on_fail: OnFail = "on-fail",
    }

    /// A `group` or `clone`.
    Collective {
        description = "description",
    } => {
        primitives: Primitive = "primitive",
    }

    /// A `bundle`.
    Bundle {
        description = "description",
    } => {
        networks: Network = "network",
        storages: Storage = "storage",
        primitives: Primitive = "primitive",
    }

    /// The `docker` or `podman` of a bundle.
    Container {
        image = "image",
        replicas: i32 = "replicas",
        replicas_per_host: i32 = "replicas-per-host",
        promoted_max: i32 = "promoted-max",
        masters: i32 = "masters",
        run_command = "run-command",
        network = "network",
        options = "options",
    }

    /// The `network` of a bundle.
    Network {
        ip_range_start = "ip-range-start",
        control_port: u16 = "control-port",
        host_interface = "host-interface",
        host_netmask: u8 = "host-netmask",
        add_host: bool = "add-host",
    } => {
        mappings: PortMapping = "port-mapping",
    }

    /// A `port-mapping`.
    PortMapping {
        port: u16 = "port",
        internal_port: u16 = "internal-port",
        range = "range",
    }

    /// The `storage` of a bundle.
    Storage {} => {
        mappings: StorageMapping = "storage-mapping",
    }

    /// A `storage-mapping`.
    StorageMapping {
        source_dir = "source-dir",
        source_dir_root = "source-dir-root",
        target_dir = "target-dir",
        options = "options",
    }
}

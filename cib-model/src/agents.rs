//! What well-known resource agents provide.

/// The purpose of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum AgentKind {
    /// An address on a link of the node.
    Address {
        /// The parameter that holds it.
        parameter: &'static str,
    },
    /// Brings clients to the node through a router, a load balancer, DNS or a cloud's API.
    RoutedAddress,
    /// A mount.
    FileSystem,
    /// Assembles a volume from the node's devices.
    Volume,
    /// Attaches a volume over the network.
    RemoteVolume,
    /// Any other agent.
    Service,
}

impl AgentKind {
    /// Looks up an agent's exact `type`.
    pub fn of(agent: &str) -> AgentKind {
        match agent {
            "IPaddr" | "IPaddr2" => AgentKind::Address { parameter: "ip" },
            "IPv6addr" => AgentKind::Address { parameter: "ipv6addr" },
            "aliyun-vpc-move-ip"
            | "aws-vpc-move-ip"
            | "aws-vpc-route53"
            | "awseip"
            | "awsvip"
            | "azure-lb"
            | "gcp-ilb"
            | "gcp-vpc-move-ip"
            | "gcp-vpc-move-route"
            | "gcp-vpc-move-vip"
            | "ocivip"
            | "openstack-floating-ip"
            | "openstack-virtual-ip"
            | "powervs-move-ip"
            | "VIPArip" => AgentKind::RoutedAddress,
            "Filesystem" => AgentKind::FileSystem,
            "crypt" | "drbd" | "LVM" | "LVM-activate" | "mdraid" | "Raid1" | "ZFS" => {
                AgentKind::Volume
            }
            "gcp-pd-move" | "iscsi" | "openstack-cinder-volume" => AgentKind::RemoteVolume,
            _ => AgentKind::Service,
        }
    }

    /// Whether the agent brings clients to its node.
    pub fn is_address(self) -> bool {
        matches!(self, AgentKind::Address { .. } | AgentKind::RoutedAddress)
    }
}

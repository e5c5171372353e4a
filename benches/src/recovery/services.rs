//! nginx and PostgreSQL under the agents of the resource-agents package.

use std::time::Duration;

use crate::live::cluster::executable;
use crate::live::node::Node;
use crate::live::{Cluster, Failure};

pub(super) const MONITOR_INTERVAL: Duration = Duration::from_secs(60);

pub(super) struct Service {
    /// The agent's type, which is also the resource id.
    pub(super) agent: &'static str,
    parameters: &'static [(&'static str, &'static str)],
    pid_file: &'static str,
}

pub(super) const SERVICES: [Service; 2] = [
    Service {
        agent: "nginx",
        parameters: &[("configfile", "/run/web/nginx.conf")],
        pid_file: "/run/web/pid",
    },
    Service {
        agent: "pgsql",
        parameters: &[
            ("pgctl", "/run/db/bin/pg_ctl"),
            ("pgdata", "/run/db/data"),
            ("socketdir", "/run/db"),
            ("logfile", "/run/db/log"),
        ],
        pid_file: "/run/db/data/postmaster.pid",
    },
];

/// Logs `ACTION` before the real agent runs, and `ACTION=STATUS` after it.
const WRAPPER: &str = r#"#!/bin/bash
export OCF_ROOT=/usr/lib/ocf
note() { echo "${EPOCHREALTIME/[.,]/}000 $HOSTNAME $OCF_RESOURCE_INSTANCE $1" >>@EVENTS@; }
agent=$OCF_ROOT/resource.d/heartbeat/${0##*/}
[ "$1" != meta-data ] || exec "$agent" "$1"
note "$1"
"$agent" "$1"
status=$?
note "$1=$status"
exit $status
"#;

const PREPARE: &str = r#"mkdir /run/web
cat >/run/web/nginx.conf <<END
pid /run/web/pid;
error_log /run/web/errors;
events {}
http { access_log off; server { listen 127.0.0.1:80; return 200; } }
END
install -d -o postgres /run/db
ln -s "$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)" /run/db/bin
cd /
runuser -u postgres -- /run/db/bin/initdb -A trust -N -D /run/db/data
echo "unix_socket_directories = '/run/db'" >>/run/db/data/postgresql.conf"#;

pub(super) fn install(cluster: &Cluster) -> Result<(), Failure> {
    let folder = cluster.folder();
    let text = WRAPPER.replace("@EVENTS@", &folder.join("events").to_string_lossy());
    SERVICES
        .iter()
        .try_for_each(|it| executable(&folder.join("resource.d/measured").join(it.agent), &text))
}

/// Starts the services on a node other than the DC, so that results and actions cross the network.
pub(super) fn start(cluster: &Cluster) -> Result<&Node, Failure> {
    let node = cluster.node(&cluster.other(&cluster.settled(&[])?)?)?;
    node.run(&["sh", "-ec", PREPARE])?;
    cluster.set_option("stonith-enabled", "false")?;
    let (mut resources, mut constraints) = (String::new(), String::new());
    for service in &SERVICES {
        resources += &service.primitive();
        constraints += &format!(
            "<rsc_location id='at-{0}' rsc='{0}' node='{1}' score='INFINITY' resource-discovery='exclusive'/>",
            service.agent, node.name
        );
    }
    let both =
        format!("<resources>{resources}</resources><constraints>{constraints}</constraints>");
    cluster.change("configuration", &format!("<configuration>{both}</configuration>"))?;
    cluster.settled(&SERVICES.map(|service| (service.agent, node.name.as_str())))?;
    Ok(node)
}

impl Service {
    fn primitive(&self) -> String {
        let (id, interval) = (self.agent, MONITOR_INTERVAL.as_secs());
        let pair = |(name, value): &(&str, &str)| {
            format!("<nvpair id='{id}-{name}' name='{name}' value='{value}'/>")
        };
        let pairs: String = self.parameters.iter().map(pair).collect();
        format!(
            "<primitive id='{id}' class='ocf' provider='measured' type='{id}'>\
             <instance_attributes id='{id}-parameters'>{pairs}</instance_attributes><operations>\
             <op id='{id}-monitor' name='monitor' interval='{interval}s'/></operations></primitive>"
        )
    }

    /// Sends SIGKILL to the main process's group, and returns the wall-clock time just before. That includes nginx's
    /// workers, which its agent would leave holding the port, but not PostgreSQL's backends.
    pub(super) fn kill(&self, node: &Node) -> Result<u128, Failure> {
        let script =
            r#"read -r pid <"$0"; now=${EPOCHREALTIME/./}000; kill -KILL -- "-$pid"; echo "$now""#;
        Ok(node.run(&["bash", "-ec", script, self.pid_file])?.trim().parse()?)
    }
}

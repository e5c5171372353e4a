//! The server: its data on storage that all nodes see, its resources, and a record of its starts.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use cluster_lab::Machine;
use cluster_lab::cib::pairs;
use cluster_lab::postgresql::binaries;

use super::witness::Servers;
use crate::bed::Cluster;

/// Where clients find the server.
pub const ADDRESS: &str = "10.78.0.50";

pub struct Service {
    programs: PathBuf,
    shared: PathBuf,
}

fn must(output: Output) -> String {
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

impl Service {
    /// The server's programs and agents.
    pub fn find(cluster: &Cluster) -> Service {
        let agents = ["pgsql", "IPaddr2"];
        let agents = agents
            .iter()
            .all(|agent| Path::new("/usr/lib/ocf/resource.d/heartbeat").join(agent).exists());
        assert!(agents, "needs Debian's resource-agents");
        Service { programs: binaries(), shared: cluster.folder().join("storage") }
    }

    /// Where its data is.
    pub fn data(&self) -> PathBuf {
        self.shared.join("data")
    }

    fn starts(&self) -> PathBuf {
        self.shared.join("starts")
    }

    fn wrapper(&self) -> PathBuf {
        self.shared.join("pg_ctl")
    }

    /// A group of server and address.
    pub fn resources(&self, monitor: &str) -> String {
        let text = |path: PathBuf| path.display().to_string();
        let (control, client) = (text(self.wrapper()), text(self.programs.join("psql")));
        let (data, log) = (text(self.data()), text(self.shared.join("log")));
        let server = [
            ("pgctl", control.as_str()),
            ("psql", client.as_str()),
            ("pgdata", data.as_str()),
            ("logfile", log.as_str()),
            ("socketdir", "/run/postgresql"),
        ];
        let address = [("ip", ADDRESS), ("cidr_netmask", "24"), ("nic", "eth0")];
        let primitive = |id: &str, kind: &str, parameters: &[(&str, &str)]| {
            format!(
                "<primitive id=\"{id}\" class=\"ocf\" provider=\"heartbeat\" type=\"{kind}\">\
                 <instance_attributes id=\"{id}-a\">{}</instance_attributes><operations>\
                 <op id=\"{id}-start\" name=\"start\" interval=\"0\" timeout=\"60s\"/>\
                 <op id=\"{id}-stop\" name=\"stop\" interval=\"0\" timeout=\"60s\"/>\
                 <op id=\"{id}-monitor\" name=\"monitor\" interval=\"{monitor}\" timeout=\"30s\"/></operations></primitive>",
                pairs(id, parameters)
            )
        };
        format!(
            "<group id=\"shop\">{}{}</group>",
            primitive("pgsql", "pgsql", &server),
            primitive("address", "IPaddr2", &address)
        )
    }

    /// Makes the data and the record of starts.
    pub fn create(&self, cluster: &Cluster) {
        let shared = &self.shared;
        fs::create_dir(shared).unwrap();
        fs::set_permissions(shared, fs::Permissions::from_mode(0o777)).unwrap();
        fs::write(
            self.wrapper(),
            format!(
                "#!/bin/sh\nfor word; do [ \"$word\" != start ] || echo \"$(date +%s%N) $(uname -n) $$\" \
                 >>{}; done\nexec {} \"$@\"\n",
                self.starts().display(),
                self.programs.join("pg_ctl").display()
            ),
        )
        .unwrap();
        fs::set_permissions(self.wrapper(), fs::Permissions::from_mode(0o755)).unwrap();
        for file in ["starts", "log"] {
            fs::write(shared.join(file), "").unwrap();
            fs::set_permissions(shared.join(file), fs::Permissions::from_mode(0o666)).unwrap();
        }
        let line = format!(
            "{} -D {} -A trust --no-sync",
            self.programs.join("initdb").display(),
            self.data().display()
        );
        must(Command::new("su").args(["postgres", "-c", &line]).current_dir("/").output().unwrap());
        let append = |file: &str, text: &str| {
            let path = self.data().join(file);
            let before = fs::read_to_string(&path).unwrap();
            fs::write(path, before + text).unwrap();
        };
        append("postgresql.conf", "listen_addresses = '*'\nshared_buffers = '16MB'\n");
        append("pg_hba.conf", "host all all 10.78.0.0/24 trust\n");
        self.create_table(&cluster.nodes()[0]);
    }

    /// The table of rows, made by a server that is alone.
    fn create_table(&self, node: &Machine) {
        let sql = "create table rows (place bigserial, number bigint primary key, server timestamptz \
                   default pg_postmaster_start_time());";
        let line = format!(
            "echo \"{sql}\" | {} --single -D {} postgres",
            self.programs.join("postgres").display(),
            self.data().display()
        );
        must(node.command("su").args(["postgres", "-c", &line]).output().unwrap());
    }

    /// Whether every server that was seen is in the record of starts.
    pub fn check_starts(&self, servers: &Servers) {
        let text = fs::read_to_string(self.starts()).unwrap();
        assert_eq!(text.lines().count(), servers.seen.len(), "{text}{servers:?}");
    }
}

//! One file is applied in a loop while a replicated database switches over and fails over.

use std::thread;
use std::time::Duration;

use cluster_lab::{Cluster, Machine, UNPACKED, wait_for, wait_until};

use super::{BASE, assert_unchanged, cluster, run};

/// Shell commands, which run on a node.
struct Database {
    /// Stores the number `$n`.
    write: &'static str,
    /// Prints the stored numbers, one on each line.
    read: &'static str,
    /// Succeeds on a primary that has `$n` replicas and can be replaced.
    is_replicated: &'static str,
    /// Allows a former primary to start as a replica.
    rejoin: &'static str,
}

const CLONE: &str = "
[resource-defaults]
resource-stickiness = 10
[op-defaults]
timeout = '90s'
[resource.db-clone]
clone = 'db'
meta = { promotable = true, notify = true }
[resource.db]
monitor = ['4s', { interval = '3s', role = 'promoted' }]
";

impl Database {
    /// Writes `number` on the primary, and waits until every node has all numbers up to it. Returns the primary.
    fn replicate(&self, cluster: &Cluster, number: usize) -> Machine {
        let nodes = cluster.nodes();
        let is_replicated = format!("n={}; {}", nodes.len() - 1, self.is_replicated);
        let primary = wait_for("all replicas follow a primary", || {
            let primary = cluster.machine(cluster.status()?.promoted("db").first()?);
            primary.sh(&is_replicated).succeeded().then_some(primary)
        });
        primary.run(&format!("n={number}; {}", self.write));
        let all = String::from_iter((1..=number).map(|number| format!("{number}\n")));
        assert_eq!(primary.run(self.read), all);
        for node in &nodes {
            wait_until("the replica has all data", || node.sh(self.read).stdout == all);
        }
        cluster.settle();
        primary
    }

    /// Calls `replace`, which must lead to another primary, and then applies exports from before it.
    fn change_primary(
        &self,
        cluster: &Cluster,
        client: &Machine,
        number: usize,
        replace: impl FnOnce(),
    ) -> Machine {
        let [full, plain] = ["", "--no-run-time-state"]
            .map(|option| client.run(&format!("node-daemon export -L {option}")));
        replace();
        let primary = self.replicate(cluster, number);
        assert_unchanged(run(client, "apply --yes", &plain));
        let refused = run(client, "apply --yes", &full);
        assert_eq!(refused.status, Some(1), "{}", refused.text());
        assert!(refused.stderr.contains("would overwrite run-time state"), "{}", refused.text());
        primary
    }

    fn switch_and_fail_over(&self, cluster: &Cluster, first: &Machine) {
        let second = self.change_primary(cluster, first, 2, || {
            first.run("crm_standby -v on");
            cluster.until("another node is promoted", |status| {
                !status.places("db").contains(&first.name()) && status.promoted("db").len() == 1
            });
            cluster.settle();
            first.run(&format!("{}; crm_standby -D", self.rejoin));
        });
        assert_ne!(second.name(), first.name());
        self.change_primary(cluster, first, 3, || _ = second.power_off());
        assert_eq!(cluster.fence_device().targets(), [second.name()]);
    }

    /// `definition` continues the table of the resource `db`.
    fn check(&self, cluster: &Cluster, definition: &str) {
        for node in cluster.nodes() {
            // These agents call the CLI tools by absolute paths.
            node.run(r#"cp -P --remove-destination "$LAB_HOME"/bin/* /usr/sbin/"#);
            node.write("/run/loop.toml", format!("{BASE}{CLONE}{definition}"));
        }
        let apply = |node: &Machine| node.sh("node-daemon apply --yes /run/loop.toml");
        apply(&cluster.nodes()[0]).unwrap();
        let first = self.replicate(cluster, 1);
        let mut applies = 0;
        thread::scope(|scope| {
            let faults = scope.spawn(|| self.switch_and_fail_over(cluster, &first));
            while !faults.is_finished() {
                assert_unchanged(apply(&first));
                applies += 1;
                thread::sleep(Duration::from_millis(200));
            }
        });
        println!("{applies} applies changed nothing");
    }
}

#[test]
#[ignore = "needs root and Redis"]
fn redis_keeps_its_primary_and_its_data() {
    let cluster = cluster();
    for node in cluster.nodes() {
        let settings = "protected-mode no\ndir /var/lib/redis\nrepl-diskless-sync-delay 0\n";
        node.write("/etc/redis/redis.conf", settings);
        node.run("rm -rf /var/lib/redis/*");
    }
    let redis = Database {
        write: "redis-cli rpush numbers $n",
        read: "redis-cli lrange numbers 0 -1",
        is_replicated: "[ $(redis-cli info replication | grep -c state=online) = $n ]",
        rejoin: "true",
    };
    redis.check(&cluster, "agent = 'ocf:heartbeat:redis'");

    let old = cluster.machine(cluster.status().unwrap().promoted("db")[0]);
    old.run("node-daemon resource move db");
    assert_ne!(redis.replicate(&cluster, 4).name(), old.name());
    assert!(!old.run("cibadmin -Q -o constraints").contains("cli-"));
}

const DATA: &str = "/var/lib/postgresql/lab";
const SQL_WRITE: &str = r#"psql -U postgres -c "insert into numbers values ($n)""#;
const SQL_READ: &str = "psql -U postgres -Atc 'select n from numbers order by n'";

/// The address through which the replicas reach the primary.
const ADDRESS: &str = "
[resource.address]
agent = 'ocf:heartbeat:IPaddr2'
params = { ip = '10.78.0.50', cidr_netmask = 24 }
[[colocation]]
resource = 'address'
with = 'db-clone'
with-role = 'promoted'
[[order]]
first = 'db-clone'
first-action = 'promote'
then = 'address'
then-action = 'start'
symmetrical = false
[[order]]
first = 'db-clone'
first-action = 'demote'
then = 'address'
then-action = 'stop'
symmetrical = false
";

/// Gives all nodes a copy of one stopped database, and returns the folder of PostgreSQL's binaries.
fn install_postgresql(cluster: &Cluster) -> String {
    let nodes = cluster.nodes();
    let bin = nodes[0].run("ls -dv /usr/lib/postgresql/*/bin | tail -n 1").trim().to_owned();
    nodes[0].run(&format!(
        r#"runuser -u postgres -- {bin}/initdb -A trust --no-sync --wal-segsize=1 {DATA}
        cd {DATA}
        printf '%s\n' "listen_addresses='*'" shared_buffers=16MB wal_keep_size=16MB \
            wal_receiver_timeout=10s wal_retrieve_retry_interval=1s >>postgresql.conf
        echo host replication all 10.78.0.0/24 trust >>pg_hba.conf
        echo 'create table numbers (n int)' | runuser -u postgres -- {bin}/postgres --single -D .
        mv {DATA} /share/database"#
    ));
    for node in &nodes {
        node.run(&format!(
            r#"cp -a /share/database {DATA}
            install -d -o postgres -g postgres /run/postgresql
            ln -s {bin}/psql "$LAB_HOME/bin""#
        ));
    }
    bin
}

#[test]
#[ignore = "needs root and PostgreSQL"]
fn pgsql_keeps_its_primary_and_its_data() {
    let cluster = cluster();
    let bin = install_postgresql(&cluster);
    let pgsql = Database {
        write: SQL_WRITE,
        read: SQL_READ,
        is_replicated: "status=$(cibadmin -Q -o status)
            [[ $status = *HS:sync* && $(grep -cE 'HS:(a?sync|potential)' <<<$status) = $n ]]",
        rejoin: "rm -f /var/lib/pgsql/tmp/PGSQL.lock",
    };
    let definition = format!(
        "agent = 'ocf:heartbeat:pgsql'
        [resource.db.params]
        pgctl = '{bin}/pg_ctl'
        psql = '{bin}/psql'
        pgdata = '{DATA}'
        tmpdir = '/var/lib/pgsql/tmp'
        rep_mode = 'sync'
        node_list = 'node1 node2 node3'
        master_ip = '10.78.0.50'
        restore_command = 'false'
        xlog_check_count = 1
        {ADDRESS}"
    );
    pgsql.check(&cluster, &definition);
}

#[test]
#[ignore = "needs root, PostgreSQL and PAF"]
fn paf_keeps_its_primary_and_its_data() {
    let cluster = cluster();
    let bin = install_postgresql(&cluster);
    for node in cluster.nodes() {
        // PAF first promotes the node that did not last run as a standby.
        node.run(&format!(
            r#"dpkg -x {UNPACKED}/resource-agents-paf.deb /
            cd {DATA}
            echo "primary_conninfo='host=10.78.0.50 application_name=$LAB_MACHINE'" >>postgresql.conf
            sed -i "1i host replication all $LAB_MACHINE reject\nhost replication all 10.78.0.50/32 reject" pg_hba.conf
            [ $LAB_MACHINE = node1 ] || runuser -u postgres -- sh -ec \
                'touch standby.signal; {bin}/pg_ctl -D . -l log start; {bin}/pg_ctl -D . stop'"#
        ));
    }
    let paf = Database {
        write: SQL_WRITE,
        read: SQL_READ,
        is_replicated: r#"[ $(psql -U postgres -Atc 'table pg_stat_replication' | grep -c streaming) = $n ]
            [ $(cibadmin -Q -o nodes | grep -cE 'master-db" value="(1000|990)"') = $n ]"#,
        rejoin: "true",
    };
    let definition = format!(
        "agent = 'ocf:heartbeat:pgsqlms'
        params = {{ bindir = '{bin}', pgdata = '{DATA}', pghost = '/run/postgresql' }}
        {ADDRESS}"
    );
    paf.check(&cluster, &definition);
}

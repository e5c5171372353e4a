//! Agents of servers, with the servers.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use cluster_lab::{Kind, reserve_port};
use rustix::process::{Signal, kill_process};

use super::{crash, live, rig};
use crate::rig::{Rig, is_alive, is_on_machine};

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn nginx_serves_while_it_runs() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let needed = ["nginx", "curl", "pgrep"];
    let mut rig = rig(&["heartbeat/nginx"], &needed);
    let (dir, port) = (rig.dir(), reserve_port());
    let config = format!("{dir}/nginx.conf");
    let text = format!(
        "pid {dir}/pid;\nerror_log {dir}/errors;\nevents {{}}\nhttp {{ access_log {dir}/access;\n\
         server {{ listen 127.0.0.1:{port}; location / {{ return 200 \"here\\n\"; }} }} }}\n"
    );
    std::fs::write(&config, text).unwrap();
    let port_text = port.to_string();
    let url = format!("http://127.0.0.1:{port}/");
    let parameters = [
        ("configfile", config.as_str()),
        ("port", port_text.as_str()),
        ("httpd", "/usr/sbin/nginx"),
        ("status10url", url.as_str()),
    ];
    live(&mut rig, "ocf:heartbeat:nginx", &parameters, true, || {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.write_all(b"GET / HTTP/1.0\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        assert!(answer.ends_with("here\n"), "{answer}");
    });
    crash(&mut rig, &parameters, "pid", |rig| {
        rig.signal("pid", Signal::HUP);
        rig.expect_no_monitor();
        // A binary upgrade.
        let (old, old_text) = (rig.pid("pid"), rig.read("pid"));
        rig.signal("pid", Signal::USR2);
        rig.until("a new master", |rig| {
            let text = std::fs::read_to_string(rig.scratch.path().join("pid")).unwrap_or_default();
            text.ends_with('\n') && text != old_text
        });
        kill_process(old, Signal::QUIT).unwrap();
        rig.until("the old master has exited", |_| !is_alive(&old_text));
        rig.expect_no_monitor();
    });
}

/// A directory that a server's user may use, below one that it may enter.
fn directory_of(rig: &Rig, user: &str, name: &str) -> PathBuf {
    let open = Command::new("chmod").arg("755").arg(rig.scratch.path()).status().unwrap();
    assert!(open.success());
    let path = rig.scratch.path().join(name);
    let mut install = Command::new("install");
    let made = install.args(["-d", "-m", "700", "-o", user]).arg(&path).status().unwrap();
    assert!(made.success(), "no user {user}?");
    path
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn redis_answers_while_it_runs() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let needed = ["redis-server", "redis-cli"];
    let mut rig = rig(&["heartbeat/redis"], &needed);
    let data = directory_of(&rig, "redis", "redis").display().to_string();
    let (port, config) = (reserve_port(), format!("{}/redis.conf", rig.dir()));
    let text = format!(
        "port {port}\ndir {data}\nlogfile {data}/log\npidfile {data}/pid\nunixsocket {data}/sock\n"
    );
    std::fs::write(&config, text).unwrap();
    let port_text = port.to_string();
    let parameters = [
        ("bin", "/usr/bin/redis-server"),
        ("client_bin", "/usr/bin/redis-cli"),
        ("user", "redis"),
        ("rundir", data.as_str()),
        ("pidfile_name", "pid"),
        ("socket_name", "sock"),
        ("port", port_text.as_str()),
        ("config", config.as_str()),
    ];
    live(&mut rig, "ocf:heartbeat:redis", &parameters, true, || {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.write_all(b"PING\r\n").unwrap();
        let mut answer = [0; 7];
        stream.read_exact(&mut answer).unwrap();
        assert_eq!(&answer, b"+PONG\r\n");
    });
    // No parameter has the path of the pid file, and the agent starts the server through `su`.
    crash(&mut rig, &parameters, "redis/pid", |_| ());
}

/// Where the newest installed PostgreSQL has its programs.
fn postgresql() -> PathBuf {
    let versions = std::fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let mut bins: Vec<PathBuf> = versions.map(|version| version.path().join("bin")).collect();
    bins.retain(|bin| bin.join("initdb").exists() && bin.join("postgres").exists());
    bins.sort();
    bins.pop().expect("a PostgreSQL server is needed")
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn postgresql_answers_while_it_runs() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = rig(&["heartbeat/pgsql"], &["psql"]);
    let bin = postgresql();
    let base = directory_of(&rig, "postgres", "pg").display().to_string();
    let (data, port) = (format!("{base}/data"), reserve_port().to_string());
    let initdb = format!("{} -D {data} -A trust -N >/dev/null", bin.join("initdb").display());
    let made = Command::new("su").args(["postgres", "-s", "/bin/sh", "-c", &initdb]).status();
    assert!(made.unwrap().success());
    let config = Path::new(&data).join("postgresql.conf");
    let mut config = std::fs::OpenOptions::new().append(true).open(config).unwrap();
    writeln!(config, "unix_socket_directories = '{base}'\nfsync = off").unwrap();
    let (pgctl, log) = (bin.join("pg_ctl").display().to_string(), format!("{base}/log"));
    let parameters = [
        ("pgctl", pgctl.as_str()),
        ("psql", "/usr/bin/psql"),
        ("pgdata", data.as_str()),
        ("pgport", port.as_str()),
        ("socketdir", base.as_str()),
        ("logfile", log.as_str()),
    ];
    live(&mut rig, "ocf:heartbeat:pgsql", &parameters, true, || {
        let mut psql = Command::new("psql");
        let query = ["-h", &base, "-p", &port, "-U", "postgres", "-Atc", "select 6 * 7"];
        let answer = psql.args(query).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&answer.stdout), "42\n");
    });
    crash(&mut rig, &parameters, "pg/data/postmaster.pid", |_| ());
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn apache_serves_while_it_runs() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = rig(&["heartbeat/apache"], &["apache2", "curl"]);
    let (dir, port) =
        (directory_of(&rig, "www-data", "apache").display().to_string(), reserve_port());
    let modules = "/usr/lib/apache2/modules";
    let load = |name: &str| format!("LoadModule {name}_module {modules}/mod_{name}.so\n");
    let loaded: String = ["mpm_event", "authz_core", "authz_host", "status", "alias"]
        .into_iter()
        .map(load)
        .collect();
    let text = format!(
        "{loaded}ServerRoot {dir}\nServerName localhost\nPidFile {dir}/pid\nListen 127.0.0.1:{port}\n\
         ErrorLog {dir}/errors\nUser www-data\nGroup www-data\nDocumentRoot {dir}\n\
         <Location /server-status>\nSetHandler server-status\nRequire local\n</Location>\n"
    );
    let config = format!("{dir}/apache.conf");
    std::fs::write(&config, text).unwrap();
    let url = format!("http://127.0.0.1:{port}/server-status");
    let parameters = [
        ("configfile", config.as_str()),
        ("httpd", "/usr/sbin/apache2"),
        ("statusurl", url.as_str()),
        ("client", "curl"),
    ];
    live(&mut rig, "ocf:heartbeat:apache", &parameters, true, || {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
        stream.write_all(b"GET /server-status?auto HTTP/1.0\r\n\r\n").unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        assert!(answer.contains("BusyWorkers"), "{answer}");
    });
    crash(&mut rig, &parameters, "apache/pid", |_| ());
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn mariadb_answers_while_it_runs() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let needed = ["mariadbd", "mariadb", "mariadb-install-db"];
    let mut rig = rig(&["heartbeat/mysql"], &needed);
    let dir = directory_of(&rig, "mysql", "db").display().to_string();
    let data = format!("{dir}/data");
    let made = Command::new("mariadb-install-db")
        .args([
            "--no-defaults",
            "--user=mysql",
            "--skip-test-db",
            "--auth-root-authentication-method=normal",
        ])
        .arg(format!("--datadir={data}"))
        .output()
        .unwrap();
    assert!(made.status.success(), "{made:?}");
    let (config, socket) = (format!("{dir}/my.cnf"), format!("{dir}/socket"));
    std::fs::write(&config, "[mysqld]\nskip-networking\n").unwrap();
    let (pid, log) = (format!("{dir}/pid"), format!("{dir}/log"));
    let parameters = [
        ("binary", "/usr/bin/mysqld_safe"),
        ("client_binary", "/usr/bin/mariadb"),
        ("config", config.as_str()),
        ("datadir", data.as_str()),
        ("user", "mysql"),
        ("group", "mysql"),
        ("pid", pid.as_str()),
        ("log", log.as_str()),
        ("socket", socket.as_str()),
    ];
    live(&mut rig, "ocf:heartbeat:mysql", &parameters, true, || {
        let mut client = Command::new("mariadb");
        let query = ["--no-defaults", "-uroot", "-S", &socket, "-Ne", "select 6 * 7"];
        let answer = client.args(query).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&answer.stdout), "42\n", "{answer:?}");
    });
}

#[test]
#[ignore = "needs Debian's resource agents and servers"]
fn rsyncd_gives_files_while_it_runs() {
    if !is_on_machine(Kind::Light) {
        return;
    }
    let mut rig = rig(&["heartbeat/rsyncd"], &["rsync"]);
    let (dir, port) = (rig.dir(), reserve_port());
    std::fs::write(format!("{dir}/file"), "kept").unwrap();
    let text = format!(
        "pid file = {dir}/rsyncd.pid\nport = {port}\naddress = 127.0.0.1\nuse chroot = no\n\
         uid = root\ngid = root\n[all]\npath = {dir}\n"
    );
    let config = format!("{dir}/rsyncd.conf");
    std::fs::write(&config, text).unwrap();
    let parameters = [("conffile", config.as_str()), ("binpath", "/usr/bin/rsync")];
    live(&mut rig, "ocf:heartbeat:rsyncd", &parameters, true, || {
        let url = format!("rsync://127.0.0.1:{port}/all/file");
        let copied = Command::new("rsync").args([&url, &format!("{dir}/copy")]).status().unwrap();
        assert!(copied.success());
        assert_eq!(std::fs::read_to_string(format!("{dir}/copy")).unwrap(), "kept");
    });
}

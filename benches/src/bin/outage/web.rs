//! The rows of the floating address.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use benches::process::enter_network;
use cluster_lab::recipe::FLOATING_ADDRESS;
use cluster_lab::{Background, Fault, Machine, TIMEOUT, wait_until};

use crate::cluster::{Cluster, random_pause};
use crate::table::{SLOW_START, Table};

/// The time between two requests, and the timeout for connecting and for the response.
const INTERVAL: Duration = Duration::from_millis(50);
const START_TIME: Duration = Duration::from_secs(60);

fn is_served() -> io::Result<bool> {
    let address = SocketAddr::new(FLOATING_ADDRESS.parse().unwrap(), 80);
    let mut stream = TcpStream::connect_timeout(&address, INTERVAL)?;
    stream.set_read_timeout(Some(INTERVAL))?;
    stream.write_all(b"HEAD / HTTP/1.0\r\n\r\n")?;
    let mut status = [0; 12];
    stream.read_exact(&mut status)?;
    Ok(&status == b"HTTP/1.1 200")
}

pub fn power_loss(cluster: &Cluster, table: &Table, leads: bool, row: &'static str) {
    let slow_start = row == SLOW_START;
    let (victim, note) = cluster.victim(leads);
    let (survivor, agents) = (cluster.next(victim), cluster.site.lab.agents());
    if slow_start {
        agents.inject("slow.start", Fault::Hold);
        add_slow_resource(survivor);
        wait_until("the slow start runs", || agents.is_delayed("slow.start"));
    }
    let started = Instant::now();

    let (pid, (sender, responses)) = (cluster.site.client.pid().unwrap(), channel());
    let _client = Background::start(move || {
        let start = Instant::now();
        enter_network(pid).unwrap();
        if is_served().unwrap_or(false) {
            let _ = sender.send(Instant::now());
        }
        std::thread::sleep(INTERVAL.saturating_sub(start.elapsed()));
    });
    let next = || responses.recv_timeout(TIMEOUT).expect("the address does not answer");
    let mut times = vec![next()];
    random_pause();
    victim.cut_power();
    // A response may have been in flight.
    std::thread::sleep(4 * INTERVAL);
    times.extend(responses.try_iter());
    // Once the address answers again, the rest of the start cannot change the result.
    times.extend(responses.recv_timeout(START_TIME.saturating_sub(started.elapsed())));
    agents.clear("slow.start");
    times.extend((0..20).map(|_| next()));
    let outage = times.windows(2).map(|pair| pair[1] - pair[0]).max();
    table.add(row, cluster.stack, outage, &note);

    if slow_start {
        survivor.run(r#"cibadmin --delete-all --force --xpath '//configuration//*[@id="slow" or @rsc="slow"]'"#);
    }
    victim.power_on();
    victim.until("systemctl is-active nginx");
}

fn add_slow_resource(node: &Machine) {
    node.run(
        r#"cibadmin --modify --allow-create --scope configuration --xml-text "<configuration>
           <resources><primitive id='slow' class='ocf' provider='lab' type='App'><operations>
             <op id='slow-start' name='start' interval='0' timeout='120s'/></operations></primitive></resources>
           <constraints><rsc_location id='slow-at' rsc='slow' node='$HOSTNAME' score='INFINITY'/></constraints>
           </configuration>""#,
    );
}

//! Root logins between machines.

use crate::{Lab, UNPACKED};

impl Lab {
    /// Lets root log in from each machine to the others, until their next boot. All must have booted systemd.
    pub fn start_ssh(&self) {
        for machine in self.machines() {
            machine.run(&format!(
                r#"if [ ! -d /share/ssh ]; then
                       dpkg -x {UNPACKED}/openssh-server.deb /share/ssh
                       ssh-keygen -q -t ecdsa -N '' -f /share/ssh/id_ecdsa
                   fi
                   mkdir -p /root/.ssh /run/sshd; mount -t tmpfs -o mode=700 keys /root/.ssh; cd /root/.ssh
                   cp /share/ssh/id_ecdsa* .; cp id_ecdsa.pub authorized_keys
                   echo "* $(cat id_ecdsa.pub)" >known_hosts
                   # The default key exchange takes much more CPU time.
                   echo KexAlgorithms ecdh-sha2-nistp256 >config
                   # The host's root account may be locked, and its shell may be slow to start.
                   usermod --password '*' root; rm -f /root/.bashrc
                   id sshd || useradd --system sshd
                   systemd-run -p Type=notify /share/ssh/usr/sbin/sshd -D -f /dev/null -h $PWD/id_ecdsa"#
            ));
        }
    }
}

//! The writer of `corosync.conf`.

use std::fmt::{self, Display};

use crate::Machine;

/// A file, or one of its sections.
#[derive(Debug, Clone, Default)]
pub struct CorosyncConf {
    keys: Vec<(String, String)>,
    sections: Vec<(String, CorosyncConf)>,
}

impl CorosyncConf {
    /// The cluster `lab` with votequorum, fast exclusion and no nodes.
    pub fn base() -> CorosyncConf {
        CorosyncConf::default()
            .set("totem.version", 2)
            .set("totem.cluster_name", "lab")
            .set("totem.fast_exclusion", "yes")
            .set("quorum.provider", "corosync_votequorum")
    }

    /// An unencrypted ring of these machines on their first link.
    pub fn of(machines: &[Machine]) -> CorosyncConf {
        let base = CorosyncConf::base().set("totem.crypto_cipher", "none");
        machines.iter().fold(base.set("totem.crypto_hash", "none"), |file, machine| {
            file.node(machine.number(), machine.name(), machine.address())
        })
    }

    /// Adds the section `nodelist.node#ID`.
    pub fn node(self, id: usize, name: &str, address: impl Display) -> CorosyncConf {
        self.set(&format!("nodelist.node#{id}.ring0_addr"), address)
            .set(&format!("nodelist.node#{id}.name"), name)
            .set(&format!("nodelist.node#{id}.nodeid"), id)
    }

    /// Sets a key by its path, such as `quorum.device.net.host`. A label after `#` distinguishes sections of the same
    /// name, as in `totem.interface#1.linknumber`.
    pub fn set(mut self, path: &str, value: impl Display) -> CorosyncConf {
        let (section, key) = self.locate(path);
        *entry(&mut section.keys, key) = value.to_string();
        self
    }

    /// Removes a key or a section.
    pub fn unset(mut self, path: &str) -> CorosyncConf {
        let (section, key) = self.locate(path);
        section.keys.retain(|(name, _)| name != key);
        section.sections.retain(|(name, _)| name != key);
        self
    }

    fn locate<'p>(&mut self, path: &'p str) -> (&mut CorosyncConf, &'p str) {
        match path.split_once('.') {
            Some((section, rest)) => entry(&mut self.sections, section).locate(rest),
            None => (self, path),
        }
    }
}

fn entry<'l, T: Default>(list: &'l mut Vec<(String, T)>, name: &str) -> &'l mut T {
    let index = list.iter().position(|(known, _)| known == name).unwrap_or_else(|| {
        list.push((name.to_owned(), T::default()));
        list.len() - 1
    });
    &mut list[index].1
}

impl Display for CorosyncConf {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (key, value) in &self.keys {
            writeln!(out, "{key}: {value}")?;
        }
        for (name, section) in &self.sections {
            writeln!(out, "{} {{", name.split('#').next().unwrap())?;
            section.to_string().lines().try_for_each(|line| writeln!(out, "    {line}"))?;
            writeln!(out, "}}")?;
        }
        Ok(())
    }
}

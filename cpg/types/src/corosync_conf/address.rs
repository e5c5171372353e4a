//! Parses a node address as written in corosync.conf (`ringX_addr`).

/// A `ringX_addr` value: a host name or a numeric address, the latter perhaps as `[fe80::1%eth0]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct WrittenAddress<'a> {
    /// The host name or numeric address, without brackets and IPv6 zone.
    pub host: &'a str,
    /// The interface of a link-local IPv6 address, by name or index.
    pub zone: Option<&'a str>,
}

impl<'a> WrittenAddress<'a> {
    /// Splits an address into host and IPv6 zone. Does not check that the host resolves.
    pub fn parse(text: &'a str) -> WrittenAddress<'a> {
        if !text.contains(':') {
            return WrittenAddress { host: text, zone: None };
        }
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        match bare.split_once('%') {
            Some((host, zone)) => WrittenAddress { host, zone: Some(zone) },
            None => WrittenAddress { host: bare, zone: None },
        }
    }

    /// The host name; `None` if the address is numeric or is not a valid host name.
    pub fn name(&self) -> Option<&'a str> {
        let possible = self.host.chars().all(|c| c.is_alphanumeric() || "-._".contains(c));
        let numeric = self.host.chars().all(|c| c.is_ascii_digit() || c == '.');
        (possible && !numeric).then_some(self.host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_and_zones_are_split_off_and_numbers_are_no_names() {
        for (text, host, zone, is_name) in [
            ("[fe80::1%eth0]", "fe80::1", Some("eth0"), false),
            ("fd00::1", "fd00::1", None, false),
            ("192.0.2.1", "192.0.2.1", None, false),
            ("anna.example", "anna.example", None, true),
            ("anna%eth0", "anna%eth0", None, false),
        ] {
            let address = WrittenAddress::parse(text);
            assert_eq!(
                (address.host, address.zone, address.name().is_some()),
                (host, zone, is_name)
            );
        }
    }
}

//! The value of the meta attribute `health-check`, which the lint and the executor both read.

use std::fmt;
use std::net::Ipv6Addr;

/// The forms that [`Check::parse`] accepts, for error messages.
pub const FORMS: &str =
    "a port, tcp://HOST:PORT, http[s]://HOST[:PORT][/PATH] without a user name, or command:LINE";

/// A health check. It is displayed without a path or command line, which may contain a secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Check {
    /// The service must answer there.
    Connect(Target),
    /// This line for the shell must exit with 0.
    Command(String),
}

impl Check {
    /// `None` unless the text has one of the [`FORMS`].
    pub fn parse(text: &str) -> Option<Check> {
        match text.trim().strip_prefix("command:").map(str::trim) {
            Some(line) => (!line.is_empty()).then(|| Check::Command(line.to_owned())),
            None => Target::parse(text).map(Check::Connect),
        }
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Check::Connect(target) => write!(f, "health check of {target}"),
            Check::Command(_) => f.write_str("health check by command"),
        }
    }
}

/// What a health check connects to. It is displayed without the path, which may contain a token.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Target {
    /// A name or an address. An IPv6 address has its brackets.
    pub host: String,
    /// The TCP port.
    pub port: u16,
    /// The path and query to request over HTTP; `None` if a connection suffices.
    pub path: Option<String>,
    /// Whether the request is HTTPS.
    pub has_tls: bool,
}

impl Target {
    /// `None` unless the text is a port or URL of the [`FORMS`].
    pub fn parse(text: &str) -> Option<Target> {
        let number = |digits: &str| digits.parse().ok().filter(|port| *port > 0);
        let text = text.trim();
        let Some((scheme, rest)) = text.split_once("://") else {
            return Some(Target {
                host: "localhost".to_owned(),
                port: number(text)?,
                path: None,
                has_tls: false,
            });
        };
        let rest = rest.split('#').next()?;
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let path = match &*scheme.to_ascii_lowercase() {
            "http" | "https" if path.bytes().all(|byte| byte.is_ascii_graphic()) => {
                Some(format!("/{}", path.strip_prefix('/').unwrap_or(path)))
            }
            "tcp" if path.is_empty() => None,
            _ => return None,
        };
        let has_tls = scheme.eq_ignore_ascii_case("https");
        let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
            Some((host, port)) => (host, number(port)?),
            None => (authority, path.as_ref().map(|_| if has_tls { 443 } else { 80 })?),
        };
        let is_valid = match host.strip_prefix('[') {
            Some(address) => address.strip_suffix(']')?.parse::<Ipv6Addr>().is_ok(),
            None => host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte)),
        };
        (is_valid && !host.is_empty()).then(|| Target {
            host: host.to_owned(),
            port,
            path,
            has_tls,
        })
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

#[cfg(test)]
mod tests {
    use super::{Check, Target};

    #[test]
    fn only_the_documented_forms_are_read() {
        for (text, address, path) in [
            ("8080", "localhost:8080", None),
            ("tcp://[::1]:5432", "[::1]:5432", None),
            ("https://shop/up", "shop:443", Some("/up")),
            ("HTTP://shop", "shop:80", Some("/")),
            ("http://[::1]?a=b#c", "[::1]:80", Some("/?a=b")),
            (" http://127.0.0.1:81/up ", "127.0.0.1:81", Some("/up")),
        ] {
            let target = Target::parse(text).unwrap();
            assert_eq!((&*target.to_string(), target.path.as_deref()), (address, path));
        }
        for text in [
            "",
            "0",
            "65536",
            "ftp://a/",
            "command: ",
            "tcp://a",
            "tcp://a:1/b",
            "http://",
            "http://u:p@a/",
            "http://a/b c",
            "http://a/\r\nb",
            "http://::1/",
        ] {
            assert_eq!(Check::parse(text), None, "{text}");
        }
        assert_eq!(Check::parse("command: curl a://b"), Some(Check::Command("curl a://b".into())));
    }
}

//! Access control for the web UI.
//!
//! The web UI shows the cluster with the rights of the user who runs it. On loopback it admits that user, root, and
//! users with at least the same read access, identified by the kernel. All other clients need the token, or the metrics
//! token for `/metrics` and `/health` only. A non-loopback address requires both a token and TLS.
//!
//! Only Linux identifies users. Elsewhere a server without a token generates one: see [`Server::url`](crate::Server::url).

mod tls;

use crate::http::Request;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use tls::Identity;

/// The minimum length of a token, in characters.
pub const SHORTEST_TOKEN: usize = 20;

/// The access policy of the web UI. By default only root and the user of this process may connect, from the same host.
#[derive(Clone, Default)]
pub struct Access {
    token: Option<String>,
    is_token_generated: bool,
    metrics_token: Option<String>,
    tls: Option<Identity>,
    readers: Option<Arc<dyn Fn(u32) -> bool + Send + Sync>>,
    is_health_only: bool,
    is_metrics_only: bool,
}

/// Why an access configuration is invalid.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AccessError {
    /// The token is too short to be secure.
    #[error(
        "the token has {0} characters; at least {SHORTEST_TOKEN} are needed (generate one with 'openssl rand -hex 20')"
    )]
    ShortToken(usize),
    /// The token contains characters that are not allowed in an HTTP header.
    #[error("the token may contain only letters, digits and - . _ ~ + / =")]
    Token,
    /// A file of certificates or keys cannot be used.
    #[error("{path}: {reason}")]
    Pem {
        /// The path of the certificate or key file.
        path: PathBuf,
        /// Why the certificate or key file cannot be used.
        reason: String,
    },
    /// The address is not a loopback address, and the token or TLS is missing.
    #[error(
        "{0} is reachable from other hosts, so the web UI needs {1}; otherwise listen on 127.0.0.1"
    )]
    Open(SocketAddr, &'static str),
    /// The metrics token equals the main token, so it would grant full access.
    #[error("the metrics token must differ from the token")]
    SameTokens,
}

/// Why a request is denied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The `Host` header names another server, as in a DNS rebinding attack.
    #[error(
        "Host header not allowed; use the server's IP address, localhost, or a name in its certificate"
    )]
    Host,
    /// The request is a cross-origin request from another website.
    #[error("cross-origin request rejected")]
    Origin,
    /// The client is not an allowed user and has no valid token.
    #[error(
        "access denied: send this server's token, or connect from its host as root or as the user who started it"
    )]
    Stranger,
    /// The client has only the metrics token, or the server serves only metrics, and another path was requested.
    #[error("only /metrics and /health are allowed")]
    MetricsOnly,
    /// The server answers only the health checks of load balancers.
    #[error("only /health/RESOURCE is served here")]
    HealthOnly,
    /// The server cannot identify users, and the client lacks the token that it generated.
    #[error(
        "access denied: open the URL that the web UI printed when it started, including its token"
    )]
    NoToken,
}

impl std::fmt::Debug for Access {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (token, tls) = (self.token.is_some(), self.tls.is_some());
        f.debug_struct("Access").field("token", &token).field("tls", &tls).finish()
    }
}

impl Access {
    /// Admits clients that present this token.
    ///
    /// # Errors
    /// When the token is too short, contains characters that are not allowed in a header, or equals the metrics token.
    pub fn with_token(self, token: &str) -> Result<Access, AccessError> {
        let token = Some(checked(token, self.metrics_token.as_deref())?);
        Ok(Access { token, ..self })
    }

    /// Admits clients that present this token, for `/metrics`, `/health` and `/health/RESOURCE` only.
    ///
    /// # Errors
    /// When the token is too short, contains characters that are not allowed in a header, or equals the main token.
    pub fn with_metrics_token(self, token: &str) -> Result<Access, AccessError> {
        let metrics_token = Some(checked(token, self.token.as_deref())?);
        Ok(Access { metrics_token, ..self })
    }

    /// On loopback, also admits the users for whom `may_read` returns true, meaning that they may read everything the
    /// web UI shows. It is called with the user id on each request.
    #[must_use]
    pub fn with_readers(self, may_read: impl Fn(u32) -> bool + Send + Sync + 'static) -> Access {
        Access { readers: Some(Arc::new(may_read)), ..self }
    }

    /// Admits everybody to `/health/RESOURCE`, on any address, and nobody to anything else.
    #[must_use]
    pub fn for_health_only(self) -> Access {
        Access { is_health_only: true, ..self }
    }

    /// Admits nobody to more than the metrics token does.
    #[must_use]
    pub fn for_metrics_only(self) -> Access {
        Access { is_metrics_only: true, ..self }
    }

    pub(crate) fn has_tls(&self) -> bool {
        self.tls.is_some()
    }

    /// Adds a random token, unless there is a token or none is needed.
    pub(crate) fn generate_token(&mut self) -> io::Result<()> {
        if self.token.is_none() && !self.is_health_only && !self.is_metrics_only {
            (self.token, self.is_token_generated) = (Some(random_token()?), true);
        }
        Ok(())
    }

    pub(crate) fn generated_token(&self) -> Option<&str> {
        self.token.as_deref().filter(|_| self.is_token_generated)
    }

    /// Checks that this policy is secure enough for listening on `address`.
    ///
    /// # Errors
    /// When the address is not a loopback address, and the token or TLS is missing.
    pub fn suffices(&self, address: SocketAddr) -> Result<(), AccessError> {
        let missing = match (self.token.as_ref().or(self.metrics_token.as_ref()), &self.tls) {
            _ if is_loopback(address.ip()) || self.is_health_only => return Ok(()),
            (Some(_), Some(_)) => return Ok(()),
            (None, None) => "a token and TLS (--token-file, --certificate, --key)",
            (None, _) => "a token (--token-file or --metrics-token-file)",
            (_, None) => "TLS (--certificate, --key)",
        };
        Err(AccessError::Open(address, missing))
    }

    /// Authorises a request. `owner` identifies the user at the other end of a loopback connection.
    ///
    /// # Errors
    /// When the request is denied.
    pub fn admit(
        &self,
        request: &Request,
        here: SocketAddr,
        owner: impl FnOnce() -> Option<u32>,
    ) -> Result<(), Refusal> {
        let is_health = request.path.starts_with(crate::load_balancer::PREFIX);
        if self.is_health_only {
            return if is_health { Ok(()) } else { Err(Refusal::HealthOnly) };
        }
        let given = given_tokens(request, here.port());
        let has = |token: &Option<String>| {
            token.as_ref().is_some_and(|token| given.iter().any(|given| is_same(token, given)))
        };
        let has_metrics_token = has(&self.metrics_token);
        let is_metrics = is_health || matches!(&*request.path, "/metrics" | "/health");
        // A scraper may know the host by any name. The checks below protect browsers, which never get this token.
        if is_metrics && has_metrics_token {
            return Ok(());
        } else if self.is_metrics_only && !is_metrics {
            return Err(Refusal::MetricsOnly);
        }
        if self.is_metrics_only && !is_loopback(here.ip()) {
            return Err(Refusal::Stranger);
        }
        let host = request.header("host").ok_or(Refusal::Host)?;
        if !self.is_called(name_of(host), here.ip()) {
            return Err(Refusal::Host);
        }
        let is_own = |origin: &str| {
            origin.split_once("://").is_some_and(|(_, rest)| rest.eq_ignore_ascii_case(host))
        };
        let from_elsewhere = request.header("origin").is_some_and(|origin| !is_own(origin));
        let cross_site =
            request.header("sec-fetch-site") == Some("cross-site") && request.path != "/";
        if from_elsewhere || cross_site {
            return Err(Refusal::Origin);
        }
        if has(&self.token) {
            return Ok(());
        }
        #[cfg(unix)]
        let trusted = [0, rustix::process::getuid().as_raw()];
        #[cfg(not(unix))]
        let trusted = [];
        let may_read = |user| self.readers.as_ref().is_some_and(|may_read| may_read(user));
        let is_known = is_loopback(here.ip())
            && owner().is_some_and(|user| trusted.contains(&user) || may_read(user));
        match () {
            () if is_known => Ok(()),
            () if has_metrics_token => Err(Refusal::MetricsOnly),
            () if self.is_token_generated => Err(Refusal::NoToken),
            () => Err(Refusal::Stranger),
        }
    }

    /// The token, if the request's URL has it.
    pub(crate) fn token_in_url(&self, request: &Request) -> Option<&str> {
        let given = url_token(request)?;
        self.token.as_deref().filter(|token| is_same(token, &given))
    }

    /// Is this a name or address of the server?
    fn is_called(&self, name: &str, here: IpAddr) -> bool {
        let bare = name.trim_matches(['[', ']']);
        if self.tls.as_ref().is_some_and(|identity| identity.is_valid_for(bare)) {
            return true;
        }
        let address: Option<IpAddr> = bare.parse().ok();
        address.is_some_and(|address| address.to_canonical() == here.to_canonical())
            || (is_loopback(here) && name.eq_ignore_ascii_case("localhost"))
    }
}

fn checked(token: &str, other: Option<&str>) -> Result<String, AccessError> {
    let is_sendable = |c: char| c.is_ascii_alphanumeric() || "-._~+/=".contains(c);
    match token.len() {
        length if length < SHORTEST_TOKEN => Err(AccessError::ShortToken(length)),
        _ if !token.chars().all(is_sendable) => Err(AccessError::Token),
        _ if other == Some(token) => Err(AccessError::SameTokens),
        _ => Ok(token.to_owned()),
    }
}

/// 128 random bits, in hexadecimal.
///
/// # Errors
/// When the system has no random numbers.
pub fn random_token() -> io::Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes)
        .map_err(|error| io::Error::other(format!("no random numbers: {error}")))?;
    Ok(format!("{:032x}", u128::from_ne_bytes(bytes)))
}

pub(crate) fn is_loopback(address: IpAddr) -> bool {
    address.to_canonical().is_loopback()
}

/// The name in a `Host` header, without the port.
fn name_of(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|c| c.is_ascii_digit()) => name,
        _ => host,
    }
}

/// The name of the cookie that holds the access token. It includes the port, because browsers share cookies between all
/// ports of a host.
pub fn cookie(port: u16) -> String {
    format!("cluster-page-{port}")
}

/// A `+` that is pasted into a URL arrives as a space, which no token has.
fn url_token(request: &Request) -> Option<String> {
    request.parameter("token").map(|token| token.replace(' ', "+"))
}

fn given_tokens(request: &Request, port: u16) -> Vec<String> {
    let authorization = request.header("authorization").and_then(|value| value.split_once(' '));
    let bearer = authorization.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    let cookie = cookie(port);
    let mut cookies = request.header("cookie").into_iter().flat_map(|cookies| cookies.split(';'));
    let cookie =
        cookies.find_map(|pair| pair.split_once('=').filter(|(name, _)| name.trim() == cookie));
    let in_headers = bearer.into_iter().chain(cookie).map(|(_, token)| token.trim().to_owned());
    in_headers.chain(url_token(request)).collect()
}

/// Compares in a time that does not tell how much is right.
fn is_same(secret: &str, given: &str) -> bool {
    let differences = secret.bytes().zip(given.bytes()).fold(0, |sum, (a, b)| sum | (a ^ b));
    std::hint::black_box(differences) == 0 && secret.len() == given.len()
}

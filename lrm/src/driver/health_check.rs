//! Checks that a service answers over TCP or HTTP. Every function here blocks.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::{Duration, Instant};

use cib_text::health_check::{FORMS, Target};

use super::process::os_text;
use crate::executor::threshold::HEALTH_CHECK;
use crate::operation::Request;

/// The pause between two checks of a service that is starting.
const PAUSE: Duration = Duration::from_millis(200);
/// The most bytes that are read of a response.
const RESPONSE_LIMIT: usize = 16 * 1024;

#[derive(Debug)]
pub(super) struct HealthCheck {
    target: Target,
    timeout: Duration,
    /// For how long a failed check is repeated.
    startup: Duration,
}

impl HealthCheck {
    /// The check that follows a successful operation. A probe has none: it asks only whether the resource is active.
    pub(super) fn after(request: &Request) -> Option<HealthCheck> {
        let is_start = request.action.is("start");
        let text = request
            .parameters
            .get(HEALTH_CHECK)
            .filter(|_| is_start || request.is_recurring_monitor())?;
        let Some(target) = Target::parse(text) else {
            log::warn!("ignoring the health-check of {}: it must be {FORMS}", request.resource);
            return None;
        };
        let time = |name| {
            request
                .parameters
                .get(name)?
                .parse::<u32>()
                .ok()
                .map(|millis| Duration::from_millis(millis.into()))
        };
        let startup =
            time("CRM_meta_health_check_startup").filter(|_| is_start).unwrap_or_default();
        Some(HealthCheck { target, timeout: time("CRM_meta_health_check_timeout")?, startup })
    }

    /// Takes at most `limit`; `used` shortens the time to come up.
    /// An error of `may_come_up` ends the wait for a starting service.
    pub(super) fn run(
        &self,
        limit: Duration,
        used: Duration,
        may_come_up: impl Fn() -> Result<(), String>,
    ) -> Result<(), String> {
        let started = Instant::now();
        loop {
            let timeout = self.timeout.min(limit.saturating_sub(started.elapsed()));
            let Err(error) = self.attempt(Instant::now() + timeout) else { return Ok(()) };
            if started.elapsed() + 2 * PAUSE >= self.startup.saturating_sub(used).min(limit) {
                let cause = match error.kind() {
                    ErrorKind::TimedOut | ErrorKind::WouldBlock => {
                        format!("no answer within {:.1} s", timeout.as_secs_f32())
                    }
                    _ => os_text(&error),
                };
                return Err(format!("health check of {}: {cause}", self.target));
            }
            may_come_up()?;
            std::thread::sleep(PAUSE);
        }
    }

    fn attempt(&self, deadline: Instant) -> io::Result<()> {
        let left = || {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() { Err(io::Error::from(ErrorKind::TimedOut)) } else { Ok(left) }
        };
        let mut connected = Err(io::Error::other("the name has no address"));
        for address in self.target.to_string().to_socket_addrs()? {
            connected = connected.or_else(|_| TcpStream::connect_timeout(&address, left()?));
        }
        let (mut stream, host) = (connected?, &self.target);
        let Some(path) = &self.target.path else { return Ok(()) };
        stream.set_write_timeout(Some(left()?))?;
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: {host}\r\nUser-Agent: understudy\r\nAccept: */*\r\nConnection: close\r\n\r\n"
        );
        stream.write_all(request.as_bytes())?;
        let (mut received, mut length) = (vec![0; RESPONSE_LIMIT], 0);
        let status = loop {
            stream.set_read_timeout(Some(left()?))?;
            let count = stream.read(&mut received[length..])?;
            length += count;
            match final_status(&received[..length])? {
                Some(status) => break status,
                None if count == 0 => return Err(io::Error::other("no HTTP response")),
                None => {}
            }
        };
        // Closing with unread data resets the connection, which servers log as an error.
        let until = Instant::now() + PAUSE.min(left().unwrap_or_default());
        stream.set_read_timeout(Some(PAUSE))?;
        while Instant::now() < until && stream.read(&mut received).is_ok_and(|count| count > 0) {}
        if status < 400 { Ok(()) } else { Err(io::Error::other(format!("HTTP status {status}"))) }
    }
}

/// Skips informational responses. `None` if more bytes are needed.
fn final_status(mut bytes: &[u8]) -> io::Result<Option<u16>> {
    loop {
        let mut headers = [httparse::EMPTY_HEADER; 32];
        let mut response = httparse::Response::new(&mut headers);
        match (response.parse(bytes), response.code) {
            (_, Some(status @ 200..)) => return Ok(Some(status)),
            (Ok(httparse::Status::Complete(length)), _) => bytes = &bytes[length..],
            (Ok(httparse::Status::Partial), _) => return Ok(None),
            (Err(_), _) => return Err(io::Error::other("the response is not HTTP")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    #[test]
    fn only_a_timely_success_or_redirect_is_healthy() {
        for (response, problem) in [
            (Some("HTTP/1.1 200 OK\r\n\r\nfine"), None),
            (Some("HTTP/1.1 103 Hints\r\nLink: a\r\n\r\nHTTP/1.0 302\r\n\r\n"), None),
            (Some("HTTP/1.1 503 Busy\r\n\r\n"), Some("HTTP status 503")),
            (Some("SSH-2.0\r\n"), Some("the response is not HTTP")),
            (Some(""), Some("no HTTP response")),
            (None, Some("no answer within 0.1 s")),
        ] {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let address = listener.local_addr().unwrap();
            let check = HealthCheck {
                target: Target::parse(&format!("http://{address}/up?token=secret")).unwrap(),
                timeout: Duration::from_millis(if response.is_some() { 60_000 } else { 100 }),
                startup: Duration::ZERO,
            };
            let result = std::thread::scope(|scope| {
                if let Some(response) = response {
                    scope.spawn(|| {
                        let (mut stream, _) = listener.accept().unwrap();
                        assert!(stream.read(&mut [0; 1024]).unwrap() > 0);
                        stream.write_all(response.as_bytes()).unwrap();
                    });
                }
                check.run(Duration::MAX, Duration::ZERO, || Ok(()))
            });
            assert_eq!(
                result.err(),
                problem.map(|text| format!("health check of {address}: {text}"))
            );
        }
    }
}

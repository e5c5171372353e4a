//! A minimal HTTP/1.1 implementation with size limits. A connection serves one request.

use std::borrow::Cow;
use std::io::{self, Read, Write};

/// The maximum size of a request line plus headers, in bytes.
pub const LARGEST_HEAD: usize = 16 << 10;
/// Headers of a request.
const MOST_HEADERS: usize = 64;
/// The maximum size of a request body, in bytes.
pub const LARGEST_BODY: usize = 256 << 10;

/// A parsed HTTP request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// `GET`, `HEAD` or `POST`; for a health check also `OPTIONS`.
    pub method: String,
    /// Path without the query.
    pub path: String,
    query: Vec<(String, String)>,
    /// Names in small letters.
    headers: Vec<(String, String)>,
    /// The request body.
    pub body: Vec<u8>,
}

/// Why a request cannot be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RequestError {
    /// The connection was closed, or timed out.
    #[error("{0}")]
    Connection(#[from] io::Error),
    /// The request is not valid HTTP.
    #[error("malformed HTTP request")]
    Malformed,
    /// The request line and headers are too long.
    #[error("the request headers exceed {LARGEST_HEAD} bytes or {MOST_HEADERS} lines")]
    LongHead,
    /// The body is too long.
    #[error("the request body exceeds {LARGEST_BODY} bytes")]
    LongBody,
    /// The method is unsupported, or the body has no `Content-Length`.
    #[error("only GET, HEAD, and POST with a Content-Length are supported")]
    Unsupported,
}

impl RequestError {
    /// The HTTP status to respond with; `None` if the connection is gone.
    pub fn status(&self) -> Option<u16> {
        match self {
            RequestError::Connection(error) => {
                (error.kind() == io::ErrorKind::TimedOut).then_some(408)
            }
            RequestError::Malformed => Some(400),
            RequestError::LongHead => Some(431),
            RequestError::LongBody => Some(413),
            RequestError::Unsupported => Some(501),
        }
    }
}

impl Request {
    /// Reads one request, subject to the stream's own read timeout.
    ///
    /// # Errors
    /// When the request is malformed or too long.
    pub fn read(stream: &mut impl Read) -> Result<Request, RequestError> {
        let mut bytes = Vec::new();
        let mut buffer = [0; 4096];
        loop {
            let read = stream.read(&mut buffer)?;
            if read == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
            bytes.extend_from_slice(&buffer[..read]);
            if let Some((request, length, head)) = Request::parse(&bytes)? {
                let mut body = bytes.split_off(head);
                body.truncate(length);
                let missing = (length - body.len()) as u64;
                if stream.take(missing).read_to_end(&mut body)? as u64 != missing {
                    return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
                }
                return Ok(Request { body, ..request });
            }
            if bytes.len() > LARGEST_HEAD {
                return Err(RequestError::LongHead);
            }
        }
    }

    /// The request without its body, the length of that, and the length of the head; none if the head has not ended.
    fn parse(bytes: &[u8]) -> Result<Option<(Request, usize, usize)>, RequestError> {
        let mut headers = [httparse::EMPTY_HEADER; MOST_HEADERS];
        let mut parsed = httparse::Request::new(&mut headers);
        let head = match parsed.parse(bytes) {
            Ok(httparse::Status::Complete(head)) => head,
            Ok(httparse::Status::Partial) => return Ok(None),
            Err(httparse::Error::TooManyHeaders) => return Err(RequestError::LongHead),
            Err(_) => return Err(RequestError::Malformed),
        };
        if head > LARGEST_HEAD {
            return Err(RequestError::LongHead);
        }
        let (authority, target) =
            parsed.path.and_then(split_target).ok_or(RequestError::Malformed)?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let headers = parsed.headers.iter().map(|header| {
            let value = String::from_utf8_lossy(header.value).into_owned();
            (header.name.to_ascii_lowercase(), value)
        });
        // The target's authority overrides `Host` (RFC 9112, 3.2.2), and the first header of a name counts.
        let host = authority.map(|authority| ("host".to_owned(), authority.to_owned()));
        let request = Request {
            method: parsed.method.unwrap_or_default().to_owned(),
            path: if path.is_empty() { "/" } else { path }.to_owned(),
            query: parameters(query),
            headers: host.into_iter().chain(headers).collect(),
            body: Vec::new(),
        };
        let length = request.length()?;
        Ok(Some((request, length, head)))
    }

    fn length(&self) -> Result<usize, RequestError> {
        let mut lengths = self.headers.iter().filter(|(name, _)| name == "content-length");
        let length = lengths.next().map(|(_, value)| value.as_str());
        let is_known = ["GET", "HEAD", "POST"].contains(&self.method.as_str())
            // HAProxy's default for health checks.
            || self.method == "OPTIONS" && self.path.starts_with(crate::load_balancer::PREFIX);
        if !is_known || self.header("transfer-encoding").is_some() {
            return Err(RequestError::Unsupported);
        }
        match length {
            None if self.method == "POST" => Err(RequestError::Unsupported),
            None => Ok(0),
            Some(_) if lengths.next().is_some() => Err(RequestError::Malformed),
            Some(text) if text.is_empty() || !text.bytes().all(|c| c.is_ascii_digit()) => {
                Err(RequestError::Malformed)
            }
            Some(text) => text
                .parse()
                .ok()
                .filter(|length| *length <= LARGEST_BODY)
                .ok_or(RequestError::LongBody),
        }
    }

    /// The value of a header. `name` must be in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    pub(crate) fn parameters(&self) -> impl Iterator<Item = (&str, &str)> {
        self.query.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The value of a parameter of the query.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}

/// The authority of a request target if it is an absolute URL, and its path and query.
fn split_target(target: &str) -> Option<(Option<&str>, &str)> {
    if target.starts_with('/') {
        return Some((None, target));
    }
    let (scheme, rest) = target.split_once("://")?;
    let (authority, rest) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let is_http = ["http", "https"].iter().any(|it| scheme.eq_ignore_ascii_case(it));
    (is_http && !authority.is_empty() && !authority.contains('@'))
        .then_some((Some(authority), rest))
}

fn parameters(query: &str) -> Vec<(String, String)> {
    form_urlencoded::parse(query.as_bytes()).into_owned().collect()
}

/// An HTTP response.
#[derive(Debug, Clone)]
pub struct Response {
    /// Status code.
    pub status: u16,
    /// Media type of the body.
    pub media_type: &'static str,
    /// Additional response headers, as name-value pairs.
    pub headers: Vec<(&'static str, String)>,
    /// The response body.
    pub body: Cow<'static, str>,
}

impl Response {
    /// Creates a response with status 200 and this body.
    pub fn new(media_type: &'static str, body: impl Into<Cow<'static, str>>) -> Response {
        Response { status: 200, media_type, headers: Vec::new(), body: body.into() }
    }

    /// An error response with this status and a readable reason.
    pub fn error(status: u16, reason: &str) -> Response {
        let body = serde_json::json!({ "error": reason }).to_string();
        Response { status, ..Response::new("application/json", body) }
    }

    /// Writes the status line and headers. Without a length, closing the connection ends the body.
    ///
    /// # Errors
    /// When writing to the stream fails.
    pub fn write_head(&self, stream: &mut impl Write, length: Option<usize>) -> io::Result<()> {
        let mut head = format!(
            "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nConnection: close\r\nCache-Control: no-store\r\n\
             X-Content-Type-Options: nosniff\r\nX-Frame-Options: DENY\r\nReferrer-Policy: no-referrer\r\n\
             Cross-Origin-Resource-Policy: same-origin\r\nDate: {}\r\n",
            self.status,
            phrase(self.status),
            self.media_type,
            jiff::Timestamp::now().strftime("%a, %d %b %Y %H:%M:%S GMT"),
        );
        if let Some(length) = length {
            head += &format!("Content-Length: {length}\r\n");
        }
        for (name, value) in &self.headers {
            // A line break would start another header.
            head += &format!("{name}: {}\r\n", value.replace(char::is_control, " "));
        }
        head += "\r\n";
        stream.write_all(head.as_bytes())
    }

    /// Writes the whole response, omitting the body unless `with_body` is set, as for `HEAD`.
    ///
    /// # Errors
    /// When writing to the stream fails.
    pub fn write(&self, stream: &mut impl Write, with_body: bool) -> io::Result<()> {
        self.write_head(stream, Some(self.body.len()))?;
        if with_body {
            stream.write_all(self.body.as_bytes())?;
        }
        stream.flush()
    }
}

fn phrase(status: u16) -> &'static str {
    match status {
        200 => "OK",
        303 => "See Other",
        400 => "Bad Request",
        403 => "Forbidden",
        404 => "Not Found",
        405 => "Method Not Allowed",
        408 => "Request Timeout",
        413 => "Content Too Large",
        415 => "Unsupported Media Type",
        431 => "Request Header Fields Too Large",
        501 => "Not Implemented",
        503 => "Service Unavailable",
        _ => "Unprocessable Content",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Request, RequestError> {
        Request::read(&mut text.as_bytes())
    }

    #[test]
    fn a_request_has_path_parameters_headers_and_body() {
        let request = read(
            "POST /api/why?id=a%20b+c&x HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\nabcdef",
        )
        .unwrap();
        assert_eq!((request.path.as_str(), request.parameter("id")), ("/api/why", Some("a b c")));
        assert_eq!((request.header("host"), &request.body[..]), (Some("h"), &b"abc"[..]));
        assert_eq!(parameters("a=%zz%+1%4"), [("a".to_owned(), "%zz% 1%4".to_owned())]);
    }

    #[test]
    fn an_absolute_target_overrides_the_host_header() {
        for (target, host, path, id) in [
            ("http://h:1/a?id=b", "h:1", "/a", Some("b")),
            ("HTTPS://[::1]", "[::1]", "/", None),
            ("http://h?id=/b", "h", "/", Some("/b")),
            ("/a?id=http://h/", "other", "/a", Some("http://h/")),
        ] {
            let it = read(&format!("GET {target} HTTP/1.1\r\nHost: other\r\n\r\n")).unwrap();
            assert_eq!((it.header("host"), &*it.path, it.parameter("id")), (Some(host), path, id));
        }
    }

    #[test]
    fn a_value_stays_in_its_header() {
        let headers = vec![("X", "a\r\nY: b".to_owned())];
        let mut head = Vec::new();
        Response { headers, ..Response::new("text/plain", "") }
            .write_head(&mut head, None)
            .unwrap();
        assert!(head.ends_with(b"\r\nX: a  Y: b\r\n\r\n"));
    }

    #[test]
    fn what_is_too_long_or_unclear_is_refused() {
        let status = |text: &str| read(text).unwrap_err().status();
        let long = format!("GET / HTTP/1.1\r\nX: {}\r\n\r\n", "x".repeat(LARGEST_HEAD));
        let many = format!("GET / HTTP/1.1\r\n{}\r\n", "X: y\r\n".repeat(MOST_HEADERS + 1));
        let body = |length: &str| format!("POST / HTTP/1.1\r\nContent-Length: {length}\r\n\r\n");
        let (large, twice) = ((LARGEST_BODY + 1).to_string(), "1\r\nContent-Length: 2");
        for (text, wanted) in [
            (long.as_str(), 431),
            (&many, 431),
            (&body(&large), 413),
            (&body("99999999999999999999999"), 413),
            (&body("+1"), 400),
            (&body(twice), 400),
            ("POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", 501),
            ("DELETE / HTTP/1.1\r\n\r\n", 501),
            ("GET ftp://h/ HTTP/1.1\r\n\r\n", 400),
            ("GET http:/// HTTP/1.1\r\n\r\n", 400),
            ("GET http://user@h/ HTTP/1.1\r\n\r\n", 400),
            ("GET h/ HTTP/1.1\r\n\r\n", 400),
            ("\u{1}\u{2}\r\n\r\n", 400),
        ] {
            assert_eq!(status(text), Some(wanted), "{text:.80}");
        }
        assert_eq!(status("GET / HT"), None);
    }
}

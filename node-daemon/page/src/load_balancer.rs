//! `/health/RESOURCE`, the health check for load balancers. An answer is its status code: a resource that does not
//! exist looks like one that is stopped.

use percent_encoding::percent_decode_str;

use crate::board::Board;
use crate::http::{Request, Response};

pub(crate) const PREFIX: &str = "/health/";

/// Whether this node serves a resource: promoted, unpromoted, or in any role.
pub(crate) type Serves = Box<dyn Fn(&str, Option<bool>) -> bool + Send + Sync>;

/// The current value of an attribute of this node.
pub(crate) type ReadAttribute = Box<dyn Fn(&str) -> Option<String> + Send + Sync>;

const USAGE: &str =
    "the parameters are role=promoted or role=unpromoted, and attribute=NAME with max=NUMBER\n";

pub(crate) fn answer(board: &Board, request: &Request) -> Response {
    let text = |status, body| Response { status, ..Response::new("text/plain", body) };
    if request.method == "POST" {
        return text(405, "method not allowed; use GET\n");
    }
    let Some(Query { promoted, limit }) = Query::of(request) else { return text(400, USAGE) };
    let resource = percent_decode_str(request.path.strip_prefix(PREFIX).unwrap_or_default())
        .decode_utf8_lossy();
    let is_within = |(name, max)| {
        board.node_attribute(name).as_deref().and_then(number).is_some_and(|value| value <= max)
    };
    if board.serves(&resource, promoted) && limit.is_none_or(is_within) {
        text(200, "up\n")
    } else {
        text(503, "down\n")
    }
}

struct Query<'r> {
    promoted: Option<bool>,
    /// A node attribute, and its largest acceptable value.
    limit: Option<(&'r str, f64)>,
}

impl Query<'_> {
    /// `None` for any other query: a misspelled role must not make every replica look like the primary.
    fn of(request: &Request) -> Option<Query<'_>> {
        let known = ["role", "attribute", "max"].map(|name| request.parameter(name));
        let given = request.parameters().filter(|(name, _)| *name != "token");
        if given.count() != known.iter().flatten().count() {
            return None;
        }
        let [role, attribute, max] = known;
        let promoted = match role {
            None => None,
            Some(role) if role.eq_ignore_ascii_case("promoted") => Some(true),
            Some(role) if role.eq_ignore_ascii_case("unpromoted") => Some(false),
            Some(_) => return None,
        };
        let limit = match (attribute, max) {
            (None, None) => None,
            (Some(name), Some(max)) if !name.is_empty() => Some((name, number(max)?)),
            _ => return None,
        };
        Some(Query { promoted, limit })
    }
}

fn number(text: &str) -> Option<f64> {
    text.trim().parse().ok().filter(|number: &f64| number.is_finite())
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpStream;
    use std::sync::Arc;

    use crate::{Access, Board, Server};

    #[test]
    fn without_a_token_only_health_is_served() {
        let serves = |resource: &str, promoted| resource == "db:1" && promoted != Some(false);
        let attribute = |name: &str| match name {
            "lag" => Some("100".into()),
            "site" => Some("east".into()),
            _ => None,
        };
        let board =
            Arc::new(Board::new("shop").with_health_check(serves).with_node_attributes(attribute));
        let access = Access::default().for_health_only();
        assert!(access.suffices("192.0.2.1:80".parse().unwrap()).is_ok());
        let server = Server::bind("127.0.0.1:0".parse().unwrap(), access, board).unwrap();
        let address = server.address();
        std::thread::spawn(move || server.run());
        for (line, status) in [
            ("GET /health/db:1", "200"),
            ("OPTIONS /health/db%3A1?role=Promoted", "200"),
            ("HEAD /health/db:1?role=unpromoted", "503"),
            ("GET /health/other", "503"),
            ("GET /health/", "503"),
            ("GET /health/../api/state", "503"),
            ("GET /health/db:1?rol=promoted", "400"),
            ("GET /health/db:1?role=primary", "400"),
            ("GET /health/db:1?role=promoted&role=unpromoted", "400"),
            ("GET /health/db:1?attribute=lag&max=100", "200"),
            ("GET /health/db:1?max=100.5&role=promoted&attribute=lag", "200"),
            ("GET /health/db:1?attribute=lag&max=99", "503"),
            ("GET /health/db:1?attribute=site&max=100", "503"),
            ("GET /health/db:1?attribute=missing&max=100", "503"),
            ("GET /health/other?attribute=lag&max=100", "503"),
            ("GET /health/db:1?attribute=lag", "400"),
            ("GET /health/db:1?max=100", "400"),
            ("GET /health/db:1?attribute=lag&max=16MB", "400"),
            ("GET /health/db:1?attribute=lag&max=NaN", "400"),
            ("GET /health/db:1?attribute=lag&max=100&max=1", "400"),
            ("GET http://localhost/health/db:1", "200"),
            ("GET http://localhost/metrics", "403"),
            ("GET /", "403"),
            ("GET /api/state", "403"),
            ("GET /api/events", "403"),
            ("GET /metrics", "403"),
            ("OPTIONS /metrics", "501"),
        ] {
            let mut stream = TcpStream::connect(address).unwrap();
            stream.write_all(format!("{line} HTTP/1.0\r\n\r\n").as_bytes()).unwrap();
            let mut answer = String::new();
            stream.read_to_string(&mut answer).unwrap();
            assert_eq!(answer.split(' ').nth(1), Some(status), "{line}");
            let date = answer.lines().find_map(|line| line.strip_prefix("Date: ")).unwrap();
            assert!(jiff::fmt::rfc2822::parse(date).is_ok() && date.ends_with(" GMT"), "{date}");
        }
    }
}

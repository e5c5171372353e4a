//! `/health/RESOURCE`, the health check for load balancers. An answer is its status code: a resource that does not
//! exist looks like one that is stopped.

use crate::board::Board;
use crate::http::{Request, Response, decoded};

pub(crate) const PREFIX: &str = "/health/";

/// Whether this node serves a resource: promoted, unpromoted, or in any role.
pub(crate) type Serves = Box<dyn Fn(&str, Option<bool>) -> bool + Send + Sync>;

pub(crate) fn answer(board: &Board, request: &Request) -> Response {
    let text = |status, body| Response { status, ..Response::new("text/plain", body) };
    if request.method == "POST" {
        return text(405, "method not allowed; use GET\n");
    }
    let Some(promoted) = role(request) else {
        return text(400, "the only parameter is role=promoted or role=unpromoted\n");
    };
    let resource = decoded(request.path.strip_prefix(PREFIX).unwrap_or_default());
    if board.serves(&resource, promoted) { text(200, "up\n") } else { text(503, "down\n") }
}

/// `None` for any other query: a misspelled role must not make every replica look like the primary.
fn role(request: &Request) -> Option<Option<bool>> {
    match request.parameters().filter(|(name, _)| *name != "token").collect::<Vec<_>>()[..] {
        [] => Some(None),
        [("role", role)] if role.eq_ignore_ascii_case("promoted") => Some(Some(true)),
        [("role", role)] if role.eq_ignore_ascii_case("unpromoted") => Some(Some(false)),
        _ => None,
    }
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
        let board = Arc::new(Board::new("shop").with_health_check(serves));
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
        }
    }
}

//! The libqb-compatible handshake with which a client opens an IPC connection.

use thiserror::Error;

/// The length of a client's handshake request, in bytes.
pub const REQUEST_LENGTH: usize = 24;

/// The length of the server's handshake answer, in bytes.
pub const ANSWER_LENGTH: usize = 12_328;

/// The smallest maximum message size that a server negotiates, in bytes. It equals Pacemaker's IPC buffer size.
pub const MESSAGE_SIZE: u32 = 131_072;

/// Largest message size a client can ask for.
pub const LARGEST_MESSAGE_SIZE: u32 = 16 << 20;

const AUTHENTICATE: i32 = -1;
/// How messages travel, as the client asks for it.
const SOCKETS: i32 = 0;
const SHARED_MEMORY: i32 = 1;
const NAME_LENGTH: usize = 4096;

/// Why a handshake failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum HandshakeError {
    /// The message id is not that of a handshake.
    #[error("invalid IPC handshake: message id {0} (expected -1)")]
    Id(i32),
    /// The handshake has the wrong size: actual and expected.
    #[error("invalid IPC handshake: size {0} (expected {1})")]
    Size(i32, usize),
    /// The server refused the connection with this negative errno.
    #[error("the server refused the connection: {}", std::io::Error::from_raw_os_error(.0.saturating_abs()))]
    Refused(i32),
    /// The server offers a transport that the client does not support.
    #[error("the server offers IPC transport {0}, which this client does not support")]
    Transport(i32),
    /// A file or socket name in the handshake answer is not NUL-terminated text.
    #[error("a name in the handshake is not NUL-terminated text")]
    Name,
}

fn word(bytes: &[u8], at: usize) -> i32 {
    let mut word = [0; 4];
    word.copy_from_slice(&bytes[at..at + 4]);
    i32::from_ne_bytes(word)
}

/// The handshake request that a client sends on a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Request {
    /// The largest message size that the client requests, in bytes.
    pub message_size: u32,
}

impl Request {
    /// Encodes the handshake request in wire format.
    pub fn encode(self) -> [u8; REQUEST_LENGTH] {
        let mut out = [0; REQUEST_LENGTH];
        out[0..4].copy_from_slice(&AUTHENTICATE.to_ne_bytes());
        out[8..12].copy_from_slice(&(REQUEST_LENGTH as i32).to_ne_bytes());
        out[16..20].copy_from_slice(&self.message_size.to_ne_bytes());
        out
    }

    /// Decodes a handshake request.
    ///
    /// # Errors
    /// When the message id or the size is invalid.
    pub fn decode(bytes: &[u8; REQUEST_LENGTH]) -> Result<Request, HandshakeError> {
        match (word(bytes, 0), word(bytes, 8)) {
            (AUTHENTICATE, size) if size as usize == REQUEST_LENGTH => {
                Ok(Request { message_size: word(bytes, 16) as u32 })
            }
            (AUTHENTICATE, size) => Err(HandshakeError::Size(size, REQUEST_LENGTH)),
            (id, _) => Err(HandshakeError::Id(id)),
        }
    }

    /// The message size limit that the server agrees to for this request.
    pub fn agreed_size(self) -> u32 {
        self.message_size.clamp(MESSAGE_SIZE, LARGEST_MESSAGE_SIZE)
    }
}

/// The handshake answer of a server that accepts the client and uses datagram sockets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The maximum message size that the server accepts, in bytes.
    pub message_size: u32,
    /// Identifies the connection; clients ignore it.
    pub token: u64,
    /// Path of the shared control file.
    pub control: String,
    /// The prefix of the datagram sockets' names.
    pub base: String,
}

impl Answer {
    /// Encodes the handshake answer in wire format.
    pub fn encode(&self) -> Vec<u8> {
        accepted(self.message_size, self.token, &[self.control.clone(), self.base.clone()])
    }

    /// Encodes a handshake answer that refuses the client with this errno.
    pub fn refusal(errno: i32) -> Vec<u8> {
        head(-errno.abs())
    }

    /// Decodes a handshake answer.
    ///
    /// # Errors
    /// When it is malformed, refuses the client, or offers another transport.
    pub fn decode(bytes: &[u8; ANSWER_LENGTH]) -> Result<Answer, HandshakeError> {
        let (message_size, token) = read_head(bytes, SOCKETS)?;
        Ok(Answer { message_size, token, control: name(bytes, 0)?, base: name(bytes, 1)? })
    }
}

/// The handshake answer of a server that accepts the client and uses shared-memory ring buffers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemoryAnswer {
    /// The maximum message size that the server accepts, in bytes.
    pub message_size: u32,
    /// Identifies the connection; clients ignore it.
    pub token: u64,
    /// The path prefixes of the ring buffers for requests, responses and events.
    pub names: [String; 3],
}

impl MemoryAnswer {
    /// Encodes the handshake answer in wire format.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = accepted(self.message_size, self.token, &self.names);
        out[24..28].copy_from_slice(&SHARED_MEMORY.to_ne_bytes());
        out
    }

    /// Decodes a handshake answer.
    ///
    /// # Errors
    /// When it is malformed, refuses the client, or offers another transport.
    pub fn decode(bytes: &[u8; ANSWER_LENGTH]) -> Result<MemoryAnswer, HandshakeError> {
        let (message_size, token) = read_head(bytes, SHARED_MEMORY)?;
        let names = [name(bytes, 0)?, name(bytes, 1)?, name(bytes, 2)?];
        Ok(MemoryAnswer { message_size, token, names })
    }
}

/// An answer that accepts, through datagram sockets.
fn accepted(message_size: u32, token: u64, names: &[String]) -> Vec<u8> {
    let mut out = head(0);
    out[28..32].copy_from_slice(&message_size.to_ne_bytes());
    out[32..40].copy_from_slice(&token.to_ne_bytes());
    for (index, name) in names.iter().enumerate() {
        let at = 40 + index * NAME_LENGTH;
        let length = name.len().min(NAME_LENGTH - 1);
        out[at..at + length].copy_from_slice(&name.as_bytes()[..length]);
    }
    out
}

/// Size and token of an answer that accepts, through this transport.
fn read_head(bytes: &[u8; ANSWER_LENGTH], wanted: i32) -> Result<(u32, u64), HandshakeError> {
    match (word(bytes, 0), word(bytes, 16), word(bytes, 24)) {
        (AUTHENTICATE, 0, transport) if transport == wanted => {}
        (AUTHENTICATE, 0, transport) => return Err(HandshakeError::Transport(transport)),
        (AUTHENTICATE, error, _) => return Err(HandshakeError::Refused(error)),
        (id, ..) => return Err(HandshakeError::Id(id)),
    }
    let mut token = [0; 8];
    token.copy_from_slice(&bytes[32..40]);
    Ok((word(bytes, 28) as u32, u64::from_ne_bytes(token)))
}

fn name(bytes: &[u8; ANSWER_LENGTH], index: usize) -> Result<String, HandshakeError> {
    let at = 40 + index * NAME_LENGTH;
    let field = &bytes[at..at + NAME_LENGTH];
    let text = std::ffi::CStr::from_bytes_until_nul(field).map_err(|_| HandshakeError::Name)?;
    text.to_str().map(str::to_owned).map_err(|_| HandshakeError::Name)
}

fn head(error: i32) -> Vec<u8> {
    let mut out = vec![0; ANSWER_LENGTH];
    out[0..4].copy_from_slice(&AUTHENTICATE.to_ne_bytes());
    out[8..12].copy_from_slice(&(ANSWER_LENGTH as i32).to_ne_bytes());
    out[16..20].copy_from_slice(&error.to_ne_bytes());
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_sides_come_back_as_they_went() {
        let request = Request { message_size: 200_000 };
        assert_eq!(Request::decode(&request.encode()), Ok(request));
        let answer = Answer {
            message_size: 200_000,
            token: 7,
            control: "/dev/shm/a/qb-control-x".into(),
            base: "/dev/shm/a/qb-x".into(),
        };
        let bytes: [u8; ANSWER_LENGTH] = answer.encode().try_into().unwrap();
        assert_eq!(Answer::decode(&bytes), Ok(answer));
    }

    #[test]
    fn each_transport_is_told_from_the_other() {
        let names = ["request", "response", "event"].map(|name| format!("/dev/shm/a/qb-{name}-x"));
        let answer = MemoryAnswer { message_size: 1 << 20, token: 7, names };
        let bytes: [u8; ANSWER_LENGTH] = answer.encode().try_into().unwrap();
        assert_eq!(MemoryAnswer::decode(&bytes), Ok(answer));
        assert_eq!(Answer::decode(&bytes), Err(HandshakeError::Transport(SHARED_MEMORY)));
    }

    #[test]
    fn sizes_are_kept_within_bounds() {
        for (asked, agreed) in
            [(0, MESSAGE_SIZE), (200_000, 200_000), (u32::MAX, LARGEST_MESSAGE_SIZE)]
        {
            assert_eq!(Request { message_size: asked }.agreed_size(), agreed);
        }
    }

    #[test]
    fn what_is_no_handshake_is_refused() {
        let mut bytes = Request { message_size: 1 }.encode();
        bytes[8] = 25;
        assert_eq!(Request::decode(&bytes), Err(HandshakeError::Size(25, REQUEST_LENGTH)));
        bytes[0] = 3;
        assert!(matches!(Request::decode(&bytes), Err(HandshakeError::Id(_))));
        let refusal: [u8; ANSWER_LENGTH] = Answer::refusal(111).try_into().unwrap();
        assert_eq!(Answer::decode(&refusal), Err(HandshakeError::Refused(-111)));
    }
}

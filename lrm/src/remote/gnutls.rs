//! Bindings to the GnuTLS functions used for Pacemaker Remote connections. The library is loaded from the system on
//! first use.
//!
//! Pacemaker peers use GnuTLS, usually with a 4096-byte pre-shared key. OpenSSL 3.0 rejects keys longer than 512 bytes,
//! and rustls does not support pre-shared keys.
#![allow(unsafe_code)]

use std::ffi::{CStr, c_char, c_int, c_uint, c_void};
use std::os::fd::RawFd;
use std::ptr;
use std::sync::{Arc, OnceLock};

use libloading::Library;

use super::{PresharedKey, TlsError};

/// The only name that a key is known by.
const IDENTITY: &CStr = c"lrmd";
/// The library's file since 2014.
const FILE: &str = "libgnutls.so.30";

const SERVER: c_uint = 1;
const CLIENT: c_uint = 1 << 1;
const NONBLOCK: c_uint = 1 << 3;
const NO_SIGNAL: c_uint = 1 << 6;
const CREDENTIALS_PSK: c_int = 4;
const KEY_RAW: c_int = 0;
const SECURITY_MEDIUM: c_int = 35;
const SHUT_WRITE: c_int = 1;

const AGAIN: isize = -28;
const INTERRUPTED: isize = -52;
const PREMATURE_TERMINATION: isize = -110;

/// GnuTLS's `gnutls_datum_t`, a pointer with a length.
#[repr(C)]
struct Datum {
    data: *mut u8,
    size: c_uint,
}

type Handle = *mut c_void;
type KeyFunction = unsafe extern "C" fn(Handle, *const c_char, *mut Datum) -> c_int;

macro_rules! functions {
    ($(fn $name:ident($($argument:ty),*) $(-> $result:ty)?;)*) => {
        /// The functions used, by their names in the library.
        struct Functions {
            $($name: unsafe extern "C" fn($($argument),*) $(-> $result)?,)*
            /// GnuTLS's allocator, for memory that GnuTLS later frees itself.
            malloc: unsafe extern "C" fn(usize) -> *mut c_void,
            // Last: the functions are gone with it.
            _library: Library,
        }

        impl Functions {
            fn load() -> Result<Self, libloading::Error> {
                // SAFETY: GnuTLS may be loaded at any time; its constructors need nothing.
                let library = unsafe { Library::new(FILE)? };
                Ok(Self {
                    // SAFETY: the types are those of gnutls.h, which has kept them since 3.0.
                    $($name: *unsafe { library.get(stringify!($name).as_bytes())? },)*
                    // SAFETY: `gnutls_malloc` is a variable that holds a function.
                    malloc: unsafe {
                        **library.get::<*const unsafe extern "C" fn(usize) -> *mut c_void>(b"gnutls_malloc")?
                    },
                    _library: library,
                })
            }
        }
    };
}

functions! {
    fn gnutls_init(*mut Handle, c_uint) -> c_int;
    fn gnutls_deinit(Handle);
    fn gnutls_priority_set_direct(Handle, *const c_char, *mut *const c_char) -> c_int;
    fn gnutls_credentials_set(Handle, c_int, Handle) -> c_int;
    fn gnutls_psk_allocate_client_credentials(*mut Handle) -> c_int;
    fn gnutls_psk_set_client_credentials(Handle, *const c_char, *const Datum, c_int) -> c_int;
    fn gnutls_psk_free_client_credentials(Handle);
    fn gnutls_psk_allocate_server_credentials(*mut Handle) -> c_int;
    fn gnutls_psk_set_server_credentials_function(Handle, KeyFunction);
    fn gnutls_psk_set_server_known_dh_params(Handle, c_int) -> c_int;
    fn gnutls_psk_free_server_credentials(Handle);
    fn gnutls_session_set_ptr(Handle, *mut c_void);
    fn gnutls_session_get_ptr(Handle) -> *mut c_void;
    fn gnutls_transport_set_int2(Handle, c_int, c_int);
    fn gnutls_handshake(Handle) -> c_int;
    fn gnutls_record_send(Handle, *const c_void, usize) -> isize;
    fn gnutls_record_recv(Handle, *mut c_void, usize) -> isize;
    fn gnutls_bye(Handle, c_int) -> c_int;
    fn gnutls_alert_send_appropriate(Handle, c_int) -> c_int;
    fn gnutls_error_is_fatal(c_int) -> c_int;
    fn gnutls_strerror(c_int) -> *const c_char;
}

static LIBRARY: OnceLock<Result<Functions, String>> = OnceLock::new();

fn library() -> Result<&'static Functions, TlsError> {
    let loaded = LIBRARY.get_or_init(|| Functions::load().map_err(|error| error.to_string()));
    loaded.as_ref().map_err(|error| TlsError::NoLibrary(error.clone()))
}

/// Which end of the connection this is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Client,
    Server,
}

/// One TLS session over a socket that does not block. The socket must stay open as long.
pub(super) struct Session {
    gnutls: &'static Functions,
    session: Handle,
    credentials: Handle,
    end: End,
    /// The library has the bytes of a write that could not go out, and wants no others.
    holds_bytes: bool,
    /// The session points to it.
    _key: Arc<PresharedKey>,
}

// SAFETY: GnuTLS sessions may move between threads as long as one at a time uses them, and every
// call here needs `&mut`.
unsafe impl Send for Session {}

impl Session {
    pub(super) fn new(end: End, socket: RawFd, key: &Arc<PresharedKey>) -> Result<Self, TlsError> {
        let gnutls = library()?;
        let kind = if end == End::Client { CLIENT } else { SERVER };
        let mut session = ptr::null_mut();
        // SAFETY: `session` is written before it is read, if the call succeeds.
        check(gnutls, unsafe {
            (gnutls.gnutls_init)(&raw mut session, kind | NONBLOCK | NO_SIGNAL)
        })?;
        // From here on `drop` frees what there is.
        let mut this = Self {
            gnutls,
            session,
            credentials: ptr::null_mut(),
            end,
            holds_bytes: false,
            _key: key.clone(),
        };
        this.prepare(socket, key)?;
        Ok(this)
    }

    fn prepare(&mut self, socket: RawFd, key: &Arc<PresharedKey>) -> Result<(), TlsError> {
        let (gnutls, credentials) = (self.gnutls, &raw mut self.credentials);
        // SAFETY: all pointers are valid during the calls. The library copies the client's key. The
        // key that the session points to lives in an `Arc` that this value holds until after
        // `gnutls_deinit`; `priorities` ends with NUL, as does `IDENTITY`.
        unsafe {
            if self.end == End::Client {
                check(gnutls, (gnutls.gnutls_psk_allocate_client_credentials)(credentials))?;
                let size = c_uint::try_from(key.bytes().len()).unwrap_or(c_uint::MAX);
                let datum = Datum { data: key.bytes().as_ptr().cast_mut(), size };
                check(
                    gnutls,
                    (gnutls.gnutls_psk_set_client_credentials)(
                        self.credentials,
                        IDENTITY.as_ptr(),
                        &raw const datum,
                        KEY_RAW,
                    ),
                )?;
            } else {
                check(gnutls, (gnutls.gnutls_psk_allocate_server_credentials)(credentials))?;
                (gnutls.gnutls_psk_set_server_credentials_function)(self.credentials, give_key);
                check(
                    gnutls,
                    (gnutls.gnutls_psk_set_server_known_dh_params)(
                        self.credentials,
                        SECURITY_MEDIUM,
                    ),
                )?;
            }
            (gnutls.gnutls_session_set_ptr)(self.session, Arc::as_ptr(key).cast_mut().cast());
            let priorities = key.priorities().as_ptr();
            check(
                gnutls,
                (gnutls.gnutls_priority_set_direct)(self.session, priorities, ptr::null_mut()),
            )?;
            check(
                gnutls,
                (gnutls.gnutls_credentials_set)(self.session, CREDENTIALS_PSK, self.credentials),
            )?;
            (gnutls.gnutls_transport_set_int2)(self.session, socket, socket);
        }
        Ok(())
    }

    /// Goes on with the handshake; true once it is done.
    pub(super) fn handshake(&mut self) -> Result<bool, TlsError> {
        loop {
            // SAFETY: the session is valid, and so is its socket.
            let code = unsafe { (self.gnutls.gnutls_handshake)(self.session) };
            match code as isize {
                0 => return Ok(true),
                AGAIN => return Ok(false),
                INTERRUPTED => {}
                // SAFETY: any number may be asked about.
                _ if unsafe { (self.gnutls.gnutls_error_is_fatal)(code) } == 0 => {}
                _ => {
                    // The peer need not wait for its own deadline then.
                    // SAFETY: the session is valid, and so is its socket.
                    unsafe { (self.gnutls.gnutls_alert_send_appropriate)(self.session, code) };
                    return Err(failure(self.gnutls, code));
                }
            }
        }
    }

    /// Reads; `None` when nothing is there, 0 at the end.
    pub(super) fn read(&mut self, bytes: &mut [u8]) -> Result<Option<usize>, TlsError> {
        loop {
            let (data, size) = (bytes.as_mut_ptr().cast(), bytes.len());
            // SAFETY: at most `size` bytes are written to `data`.
            let count = unsafe { (self.gnutls.gnutls_record_recv)(self.session, data, size) };
            match count {
                AGAIN => return Ok(None),
                // The peer died or does not say farewell; frames tell whether something is missing.
                PREMATURE_TERMINATION => return Ok(Some(0)),
                0.. => return Ok(Some(count.unsigned_abs())),
                other => self.go_on(other)?,
            }
        }
    }

    /// Writes some of the bytes; `None` when the socket takes none now. The next call must begin
    /// with the same bytes then.
    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<Option<usize>, TlsError> {
        loop {
            let (data, size) = if self.holds_bytes {
                (ptr::null(), 0)
            } else {
                (bytes.as_ptr().cast(), bytes.len())
            };
            // SAFETY: `size` bytes are read from `data`, or those that the library holds are sent.
            let count = unsafe { (self.gnutls.gnutls_record_send)(self.session, data, size) };
            self.holds_bytes = matches!(count, AGAIN | INTERRUPTED);
            match count {
                AGAIN => return Ok(None),
                0.. => return Ok(Some(count.unsigned_abs())),
                other => self.go_on(other)?,
            }
        }
    }

    /// Says farewell, if that goes at once.
    pub(super) fn close(&mut self) {
        // SAFETY: the session is valid, and so is its socket.
        unsafe { (self.gnutls.gnutls_bye)(self.session, SHUT_WRITE) };
    }

    fn go_on(&self, code: isize) -> Result<(), TlsError> {
        let code = c_int::try_from(code).unwrap_or(c_int::MIN);
        // SAFETY: any number may be asked about.
        match unsafe { (self.gnutls.gnutls_error_is_fatal)(code) } {
            0 => Ok(()),
            _ => Err(failure(self.gnutls, code)),
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // SAFETY: both were made by the library and are not used again; the session goes first.
        unsafe {
            (self.gnutls.gnutls_deinit)(self.session);
            match self.end {
                _ if self.credentials.is_null() => {}
                End::Client => (self.gnutls.gnutls_psk_free_client_credentials)(self.credentials),
                End::Server => (self.gnutls.gnutls_psk_free_server_credentials)(self.credentials),
            }
        }
    }
}

/// Gives the library a copy of the key, for the only identity there is.
unsafe extern "C" fn give_key(session: Handle, name: *const c_char, key: *mut Datum) -> c_int {
    let Ok(gnutls) = library() else { return -1 };
    // SAFETY: the library calls this during a handshake of a session made above, whose pointer is
    // that of a key that still lives; `name` ends with NUL; `key` may be written.
    unsafe {
        if name.is_null() || CStr::from_ptr(name) != IDENTITY {
            return -1;
        }
        let shared = &*(gnutls.gnutls_session_get_ptr)(session).cast::<PresharedKey>();
        let bytes = shared.bytes();
        let copy = (gnutls.malloc)(bytes.len()).cast::<u8>();
        if copy.is_null() {
            return -1;
        }
        ptr::copy_nonoverlapping(bytes.as_ptr(), copy, bytes.len());
        (*key).data = copy;
        (*key).size = c_uint::try_from(bytes.len()).unwrap_or(c_uint::MAX);
    }
    0
}

fn check(gnutls: &Functions, code: c_int) -> Result<(), TlsError> {
    if code < 0 { Err(failure(gnutls, code)) } else { Ok(()) }
}

fn failure(gnutls: &Functions, code: c_int) -> TlsError {
    // SAFETY: the library gives a text of its own for any number, which lives as long as it does.
    let text = unsafe { CStr::from_ptr((gnutls.gnutls_strerror)(code)) };
    TlsError::Refused(text.to_string_lossy().into_owned())
}

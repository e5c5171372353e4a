//! The system calls for namespaces and mounts.
#![allow(unsafe_code)]

use std::ffi::{CString, c_int, c_long, c_ulong};
use std::io;

fn checked(call: &str, result: impl Into<c_long>) -> io::Result<()> {
    let error = io::Error::last_os_error();
    if result.into() == 0 {
        Ok(())
    } else {
        Err(io::Error::new(error.kind(), format!("{call}: {error}")))
    }
}

pub fn unshare(namespaces: c_int) -> io::Result<()> {
    // SAFETY: it takes no pointer, and the threads keep sharing their descriptors.
    checked("unshare", unsafe { libc::unshare(namespaces & !libc::CLONE_FILES) })
}

pub fn mount(
    source: &str,
    target: &str,
    kind: &str,
    flags: c_ulong,
    options: &str,
) -> io::Result<()> {
    let strings = [source, target, kind, options].into_iter().map(CString::new);
    let strings = strings.collect::<Result<Vec<_>, _>>()?;
    let [source, target, kind, options] = std::array::from_fn(|at| strings[at].as_ptr());
    // SAFETY: the pointers are to terminated strings that outlive the call.
    checked("mount", unsafe { libc::mount(source, target, kind, flags, options.cast()) })
}

/// Makes the working directory the root, and releases all mounts outside it.
pub fn pivot_root() -> io::Result<()> {
    rustix::process::pivot_root(".", ".")?;
    // SAFETY: the pointer is to a static, terminated string.
    checked("umount", unsafe { libc::umount2(c".".as_ptr(), libc::MNT_DETACH) })
}

//! Spawns agent processes.
//!
//! A normally forked child gets a copy of every file descriptor and has to close each one. With hundreds of agents
//! running, each with its own pipes, this dominates the cost of starting another. The child therefore first shares the
//! parent's descriptor table, and then copies only the lowest descriptors, which include the few that it needs.
#![allow(unsafe_code)]

use std::collections::BTreeMap;
use std::ffi::{CStr, CString, OsStr, OsString, c_char, c_int, c_uint, c_void};
use std::fmt;
use std::fs::File;
use std::io::{self, Seek, Write};
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::Path;
use std::ptr;

use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::{DupFlags, dup3};
use rustix::pipe::{PipeFlags, pipe_with};
use rustix::process::{Pid, WaitOptions, waitpid};

use crate::exit::ExitSource;
use crate::process::Process;

/// Enough for a handful of system calls.
const STACK: usize = 64 * 1024;
/// The highest signal number of Linux.
const LAST_SIGNAL: c_int = 64;
/// That of Pacemaker: what an agent creates is not readable by everybody.
const UMASK: libc::mode_t = 0o026;
const SHELL: &CStr = c"/bin/sh";

/// A user and group to run as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct User {
    /// User id.
    pub uid: u32,
    /// Group id.
    pub gid: u32,
}

/// A process to start.
///
/// Its debug output shows neither values of variables nor the input, which may be secret.
#[derive(Clone, Copy)]
pub struct Command<'a> {
    /// The path of the executable.
    pub path: &'a Path,
    /// Arguments after the path.
    pub arguments: &'a [String],
    /// Environment variables to set over the inherited ones, in sequence. `None` unsets a variable.
    pub environment: &'a [(String, Option<OsString>)],
    /// The data to write to the process's standard input.
    pub input: &'a [u8],
    /// The user to run as; `None` keeps the user of this process.
    pub user: Option<User>,
    /// Whether a script without a `#!` line is run by the shell, as with `execvp`. Otherwise it fails to start.
    pub shell: bool,
}

impl<'a> Command<'a> {
    /// Creates a command without arguments, extra environment variables or input.
    #[must_use]
    pub fn new(path: &'a Path) -> Self {
        Self { path, arguments: &[], environment: &[], input: &[], user: None, shell: false }
    }
}

impl fmt::Debug for Command<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.environment.iter().map(|(name, _)| &**name).collect();
        f.debug_struct("Command")
            .field("path", &self.path)
            .field("arguments", &self.arguments)
            .field("environment", &names)
            .field("input", &format_args!("{} bytes", self.input.len()))
            .field("user", &self.user)
            .field("shell", &self.shell)
            .finish()
    }
}

/// Spawns agent processes. The stack on which a child starts is reused for the next one.
#[derive(Debug)]
pub struct Launcher {
    null: File,
    /// Descriptors taken early, thus of low numbers, that become a child's input and output.
    places: [OwnedFd; 3],
    stack: Box<[MaybeUninit<u128>]>,
}

impl Launcher {
    /// Creates a launcher, which reserves four file descriptors. Create it early: with low descriptor numbers it starts
    /// agents faster.
    ///
    /// # Errors
    /// Fails if no file descriptors are available.
    pub fn new() -> io::Result<Self> {
        let null = File::open("/dev/null")?;
        let place = || null.try_clone().map(OwnedFd::from);
        let places = [place()?, place()?, place()?];
        Ok(Self { null, places, stack: Box::new_uninit_slice(STACK / size_of::<u128>()) })
    }

    /// Starts a process as the leader of a new process group, with umask 026 and normal scheduling priority. At most
    /// `limit` bytes each of its standard output and standard error are captured.
    ///
    /// # Errors
    /// Fails if the process cannot be created, or the command cannot be executed as specified.
    pub fn launch(&mut self, command: &Command<'_>, limit: usize) -> io::Result<Process> {
        self.launch_with_slack(command, limit, None)
    }

    /// Like [`launch`](Self::launch), and sets the timer slack of the process, which its descendants inherit.
    pub fn launch_with_slack(
        &mut self,
        command: &Command<'_>,
        limit: usize,
        timer_slack_ns: Option<u32>,
    ) -> io::Result<Process> {
        let environment = environment(command)?;
        let mut arguments = vec![c_text(command.path)?];
        for argument in command.arguments {
            arguments.push(c_text(argument)?);
        }
        let input = filled(command.input)?;
        let (stdout, out) = pipe_with(PipeFlags::CLOEXEC)?;
        let (stderr, err) = pipe_with(PipeFlags::CLOEXEC)?;
        for pipe in [&stdout, &stderr] {
            rustix::io::ioctl_fionbio(pipe, true)?;
        }
        for (place, pipe) in self.places.iter_mut().zip([input, Some(out), Some(err)]) {
            if let Some(pipe) = pipe {
                dup3(&pipe, place, DupFlags::CLOEXEC)?;
            }
        }
        let path = arguments[0].clone();
        let made = match self.make(&path, &arguments, &environment, command.user, timer_slack_ns) {
            Err(error) if command.shell && error.raw_os_error() == Some(libc::ENOEXEC) => {
                arguments.insert(0, SHELL.into());
                self.make(SHELL, &arguments, &environment, command.user, timer_slack_ns)
            }
            other => other,
        };
        for place in &mut self.places {
            dup3(&self.null, place, DupFlags::CLOEXEC)?;
        }
        let (pid, exit) = made?;
        Ok(Process::new(pid, exit, [stdout.into(), stderr.into()], limit))
    }

    fn make(
        &mut self,
        path: &CStr,
        arguments: &[CString],
        environment: &[CString],
        user: Option<User>,
        timer_slack_ns: Option<u32>,
    ) -> io::Result<(Pid, ExitSource)> {
        let (arguments, environment) = (pointers(arguments), pointers(environment));
        let mut plan = Plan {
            path: path.as_ptr(),
            arguments: arguments.as_ptr(),
            environment: environment.as_ptr(),
            streams: self.places.each_ref().map(AsRawFd::as_raw_fd),
            user,
            timer_slack_ns,
            error: 0,
        };
        let (pid, exit) = plan.carry_out(&mut self.stack)?;
        if plan.error != 0 {
            let _ = waitpid(Some(pid), WaitOptions::empty());
            return Err(io::Error::from_raw_os_error(plan.error));
        }
        Ok((pid, exit))
    }
}

/// A descriptor to read this from; none for nothing.
fn filled(bytes: &[u8]) -> io::Result<Option<OwnedFd>> {
    /// What every pipe holds.
    const ROOM: usize = 4096;
    if bytes.is_empty() {
        return Ok(None);
    }
    if bytes.len() > ROOM {
        let mut file = File::from(memfd_create("input", MemfdFlags::CLOEXEC)?);
        file.write_all(bytes)?;
        file.rewind()?;
        return Ok(Some(file.into()));
    }
    let (input, filler) = pipe_with(PipeFlags::CLOEXEC)?;
    File::from(filler).write_all(bytes)?;
    Ok(Some(input))
}

/// The inherited environment with the changes of a command, as `execve` takes it.
fn environment(command: &Command<'_>) -> io::Result<Vec<CString>> {
    let changes: BTreeMap<&OsStr, Option<&OsStr>> =
        command.environment.iter().map(|(name, value)| (name.as_ref(), value.as_deref())).collect();
    let entry = |name: OsString, value: &OsStr| {
        let mut text = name.into_vec();
        text.push(b'=');
        text.extend_from_slice(value.as_bytes());
        CString::new(text).map_err(io::Error::from)
    };
    let inherited = std::env::vars_os().filter(|(name, _)| !changes.contains_key(&**name));
    let inherited = inherited.map(|(name, value)| entry(name, &value));
    let set = changes.iter().filter_map(|(name, value)| Some((*name, (*value)?)));
    inherited.chain(set.map(|(name, value)| entry(name.to_owned(), value))).collect()
}

fn c_text(text: impl AsRef<OsStr>) -> io::Result<CString> {
    Ok(CString::new(text.as_ref().as_bytes())?)
}

fn pointers(texts: &[CString]) -> Vec<*const c_char> {
    texts.iter().map(|text| text.as_ptr()).chain([ptr::null()]).collect()
}

/// What a child does before it is the agent.
struct Plan {
    path: *const c_char,
    arguments: *const *const c_char,
    environment: *const *const c_char,
    streams: [c_int; 3],
    user: Option<User>,
    timer_slack_ns: Option<u32>,
    /// Why it could not become the agent; written by the child.
    error: c_int,
}

impl Plan {
    /// Makes the child and waits until it is the agent, or has failed.
    fn carry_out(&mut self, stack: &mut [MaybeUninit<u128>]) -> io::Result<(Pid, ExitSource)> {
        let fallback = ExitSource::fallback()?;
        let flags = libc::CLONE_VM
            | libc::CLONE_VFORK
            | libc::CLONE_FILES
            | if fallback.is_none() { libc::CLONE_PIDFD } else { 0 }
            | libc::SIGCHLD;
        let mut pidfd: c_int = -1;
        let top = stack.as_mut_ptr_range().end;
        // SAFETY: signals are blocked around it, so that no handler runs in the child, in memory
        // that is the parent's. The stack is a buffer of its own, aligned to 16 bytes, entered at
        // its end as stacks grow down. This thread stands still until the child has left this
        // memory, so `self`, all it points to, and the stack outlive their use. `pidfd` is where
        // the kernel puts the descriptor for the flag CLONE_PIDFD.
        let pid = unsafe {
            let mut all = MaybeUninit::uninit();
            let mut before = MaybeUninit::uninit();
            libc::sigfillset(all.as_mut_ptr());
            libc::pthread_sigmask(libc::SIG_BLOCK, all.as_ptr(), before.as_mut_ptr());
            let plan: *mut Self = self;
            let pid = libc::clone(child, top.cast(), flags, plan.cast(), &raw mut pidfd);
            let error = io::Error::last_os_error();
            libc::pthread_sigmask(libc::SIG_SETMASK, before.as_ptr(), ptr::null_mut());
            if pid < 0 { Err(error) } else { Ok(pid) }
        }?;
        // SAFETY: the kernel made this descriptor for this call, and nobody else knows it.
        let exit =
            fallback.unwrap_or_else(|| ExitSource::Pidfd(unsafe { OwnedFd::from_raw_fd(pidfd) }));
        let pid = Pid::from_raw(pid).ok_or(io::ErrorKind::NotFound)?;
        Ok((pid, exit))
    }

    /// Becomes the agent; returns only when that fails, with the error number.
    ///
    /// # Safety
    /// Only in a child that shares the parent's memory while the parent stands still: it may
    /// make system calls, and neither allocate nor lock.
    unsafe fn become_agent(&self) -> c_int {
        // SAFETY: plain system calls on numbers, on pointers that the plan's maker keeps alive,
        // and on this function's own variables.
        unsafe {
            if let Err(error) = self.leave_shared_table() {
                return error;
            }
            for (number, stream) in (0..).zip(self.streams) {
                if libc::dup2(stream, number) < 0 {
                    return errno();
                }
            }
            default_signals();
            libc::setpgid(0, 0);
            libc::umask(UMASK);
            if let Some(User { uid, gid }) = self.user {
                // The C library's own functions would set all threads of the parent.
                let failed = libc::syscall(libc::SYS_setgid, gid) != 0
                    || libc::syscall(libc::SYS_setgroups, 0, ptr::null::<libc::gid_t>()) != 0
                    || libc::syscall(libc::SYS_setuid, uid) != 0;
                if failed {
                    return errno();
                }
            }
            crate::scheduling::back_to_normal();
            // A real-time thread has no timer slack, so this comes second.
            if let Some(slack) = self.timer_slack_ns {
                libc::prctl(libc::PR_SET_TIMERSLACK, libc::c_ulong::from(slack));
            }
            libc::execve(self.path, self.arguments, self.environment);
            errno()
        }
    }

    /// Takes a table of descriptors of its own, with none above those of the plan in it, and all
    /// of it closed on exec but for standard input, output and error.
    unsafe fn leave_shared_table(&self) -> Result<(), c_int> {
        const FIRST: c_uint = 3;
        let last = self.streams.iter().copied().max().unwrap_or(0);
        let last = c_uint::try_from(last).unwrap_or(FIRST).max(FIRST);
        let close_range = |from: c_uint, to: c_uint, flags: c_uint| {
            // SAFETY: numbers only.
            unsafe { libc::syscall(libc::SYS_close_range, from, to, flags) }
        };
        if close_range(last + 1, c_uint::MAX, libc::CLOSE_RANGE_UNSHARE) != 0 {
            // SAFETY: numbers only.
            if unsafe { libc::unshare(libc::CLONE_FILES) } != 0 {
                return Err(errno());
            }
        }
        close_range(FIRST, c_uint::MAX, libc::CLOSE_RANGE_CLOEXEC);
        Ok(())
    }
}

/// What the child runs, on a stack of its own in the parent's memory.
extern "C" fn child(plan: *mut c_void) -> c_int {
    let plan = plan.cast::<Plan>();
    // SAFETY: the pointer is that of `Plan::carry_out`, which waits; nobody else uses the plan.
    unsafe {
        let error = (*plan).become_agent();
        ptr::write_volatile(&raw mut (*plan).error, error);
        libc::_exit(127)
    }
}

/// No handler of the parent may run in the child, and the agent begins with nothing blocked. What
/// the parent ignores stays ignored, but for broken pipes.
unsafe fn default_signals() {
    // SAFETY: the table of handlers is the child's own; all pointers are to local variables.
    unsafe {
        let mut default = MaybeUninit::<libc::sigaction>::zeroed().assume_init();
        default.sa_sigaction = libc::SIG_DFL;
        for signal in 1..=LAST_SIGNAL {
            let mut now = MaybeUninit::<libc::sigaction>::zeroed().assume_init();
            let known = libc::sigaction(signal, ptr::null(), &raw mut now) == 0;
            let handled = ![libc::SIG_DFL, libc::SIG_IGN].contains(&now.sa_sigaction);
            if known && (handled || signal == libc::SIGPIPE) {
                libc::sigaction(signal, &raw const default, ptr::null_mut());
            }
        }
        let mut none = MaybeUninit::uninit();
        libc::sigemptyset(none.as_mut_ptr());
        libc::pthread_sigmask(libc::SIG_SETMASK, none.as_ptr(), ptr::null_mut());
    }
}

/// Undoes the signal settings that this process has inherited: blocked and ignored signals, except SIGPIPE, which Rust
/// ignores, and those in `keep`. Call it before the first thread starts.
pub fn reset_signals(keep: &[c_int]) {
    // SAFETY: all pointers are to local variables, and no handler is replaced.
    unsafe {
        for signal in (1..=LAST_SIGNAL).filter(|signal| !keep.contains(signal)) {
            let mut now = MaybeUninit::<libc::sigaction>::zeroed().assume_init();
            let known = libc::sigaction(signal, ptr::null(), &raw mut now) == 0;
            if known && now.sa_sigaction == libc::SIG_IGN && signal != libc::SIGPIPE {
                libc::signal(signal, libc::SIG_DFL);
            }
        }
        let mut none = MaybeUninit::uninit();
        libc::sigemptyset(none.as_mut_ptr());
        libc::pthread_sigmask(libc::SIG_SETMASK, none.as_ptr(), ptr::null_mut());
    }
}

fn errno() -> c_int {
    io::Error::last_os_error().raw_os_error().unwrap_or(libc::EINVAL)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::process::LeftBehind;
    use crate::scheduling::run_first;

    /// What a shell prints that is launched beside many open descriptors.
    fn printed(launcher: &mut Launcher, script: &str, environment: &[(&str, &str)]) -> String {
        let environment: Vec<_> =
            environment.iter().map(|(n, v)| ((*n).into(), Some(v.into()))).collect();
        let command = Command {
            arguments: &["-c".into(), script.into()],
            environment: &environment,
            ..Command::new("/bin/sh".as_ref())
        };
        output(launcher.launch(&command, 4096).unwrap())
    }

    /// What a process prints that ends by itself.
    fn output(process: Process) -> String {
        while process.try_reap(LeftBehind::RunsOn).unwrap().is_none() {
            std::thread::sleep(Duration::from_millis(1));
        }
        String::from_utf8(process.into_output(&mut [0; 4096]).0).unwrap()
    }

    #[test]
    fn a_child_has_three_descriptors_wherever_the_launchers_own_are() {
        let mut early = Launcher::new().unwrap();
        // Not closed on exec, as a careless library leaves them.
        let open: Vec<OwnedFd> = (0..200).map(|_| rustix::io::dup(&early.null).unwrap()).collect();
        let mut late = Launcher::new().unwrap();
        for launcher in [&mut early, &mut late] {
            let list = "for d in /proc/$$/fd/*; do [ -e $d ] && echo ${d##*/}; done";
            assert_eq!(printed(launcher, list, &[]), "0\n1\n2\n");
        }
        assert!(open.iter().all(|fd| rustix::io::fcntl_getfd(fd).is_ok()), "the parent's are gone");
    }

    #[test]
    fn a_child_begins_with_no_signal_blocked_or_pipe_errors_ignored() {
        let status = printed(&mut Launcher::new().unwrap(), "exec cat /proc/self/status", &[]);
        let mask = |name: &str| {
            let line = status.lines().find(|line| line.starts_with(name)).unwrap();
            u64::from_str_radix(line.split_whitespace().nth(1).unwrap(), 16).unwrap()
        };
        assert_eq!(mask("SigBlk"), 0);
        assert_eq!(mask("SigIgn") >> (libc::SIGPIPE - 1) & 1, 0);
    }

    #[test]
    fn a_child_has_normal_scheduling_whatever_its_parent_has() {
        let in_thread = || {
            run_first().unwrap();
            let stat = "read -r line </proc/$$/stat; set -- ${line##*) }; echo ${17} ${39}";
            printed(&mut Launcher::new().unwrap(), stat, &[])
        };
        let own = rustix::process::getpriority_process(None).unwrap();
        // Nice value and policy. Without privilege a nice value above 0 stays.
        let text = std::thread::spawn(in_thread).join().unwrap();
        assert!(text == "0 0\n" || text == format!("{own} 0\n"), "{text}");
    }

    #[test]
    fn the_environment_is_the_inherited_one_with_changes() {
        let text = printed(
            &mut Launcher::new().unwrap(),
            "echo \"$A-$B-${PATH:+inherited}\"",
            &[("A", "1"), ("B", "first"), ("B", "second")],
        );
        assert_eq!(text, "1-second-inherited\n");
    }

    #[test]
    fn a_child_reads_what_it_is_given_and_the_next_one_nothing() {
        let mut launcher = Launcher::new().unwrap();
        // The second is more than a pipe holds.
        for input in ["one\n".into(), "x".repeat(100_000), String::new()] {
            let command = Command {
                arguments: &["-c".into()],
                input: input.as_bytes(),
                ..Command::new("/usr/bin/wc".as_ref())
            };
            let printed = output(launcher.launch(&command, 4096).unwrap());
            assert_eq!(printed, format!("{}\n", input.len()));
        }
    }

    #[test]
    fn a_failure_to_execute_is_told_and_leaves_no_child() {
        let mut launcher = Launcher::new().unwrap();
        let error = launcher.launch(&Command::new("/dev/null".as_ref()), 0).unwrap_err();
        assert_eq!(error.raw_os_error(), Some(libc::EACCES));
        let error = launcher.launch(&Command::new("/bin/nul\0".as_ref()), 0).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
    }
}

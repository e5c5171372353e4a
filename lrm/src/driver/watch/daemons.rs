//! Finds the processes that a resource's agent left running.
//!
//! The agent starts with a timer slack that is derived from the resource id, and its descendants inherit it. Timer slack
//! is used because nothing resets it on the way: `setsid` and double forks cut a daemon's ancestry, `su` resets its
//! resource limits and environment, and nginx and PostgreSQL overwrite their environment with a process title. If two
//! resources get the same value, the cost is a superfluous monitor.
//!
//! Recent kernels set the timer slack of a real-time process to 0, so the tag is in the agent's environment too.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::ops::Range;

use crate::digest::md5_hex;
use crate::driver::DriverConfig;
use crate::driver::stat::{Stat, all_pids};
use crate::operation::ResourceId;

/// Timer slacks in nanoseconds. The kernel's default is 50,000.
const TAGS: Range<u32> = 50_001..100_000;
/// Daemons that are watched for one resource, newest first.
const MAX_DAEMONS: usize = 8;
pub(in crate::driver) const TAG_VARIABLE: &str = "UNDERSTUDY_WATCH_TAG";
/// Bytes that are read of a process's environment.
const ENVIRONMENT_LIMIT: u64 = 1024 * 1024;

/// A timer slack in nanoseconds.
pub(super) type Tag = u32;

/// Assigns tags that stay the same when the executor restarts, and differ between the executors of a host.
#[derive(Debug)]
pub(in crate::driver) struct Tags {
    executor: Vec<u8>,
}

impl Tags {
    pub(super) fn new(config: &DriverConfig) -> Self {
        let path = config.journal.as_ref().or(config.agent_directory.as_ref());
        Self { executor: path.map_or(Vec::new(), |it| it.as_os_str().as_encoded_bytes().into()) }
    }

    pub(in crate::driver) fn of(&self, resource: &ResourceId) -> Tag {
        let digest = md5_hex(&[&self.executor, resource.as_str().as_bytes()].join(&0));
        let hash = u32::from_str_radix(&digest[..8], 16).unwrap_or_default();
        TAGS.start + hash % (TAGS.end - TAGS.start)
    }
}

/// The tagged processes, except running agents and processes whose parent has the same tag.
pub(super) fn scan() -> io::Result<BTreeMap<Tag, Vec<i32>>> {
    let own = std::process::id();
    let (mut tagged, mut readable, mut denied) = (BTreeMap::new(), false, false);
    for pid in all_pids().filter(|pid| *pid != own) {
        match fs::read_to_string(format!("/proc/{pid}/timerslack_ns")) {
            Ok(text) => {
                readable = true;
                let tag = match text.trim().parse::<Tag>().ok() {
                    Some(0) => tag_in_environment(pid),
                    slack => slack,
                };
                let tag = tag.filter(|tag| TAGS.contains(tag));
                tagged.extend(tag.and_then(|tag| Some((pid, (tag, Stat::of(pid)?)))));
            }
            Err(error) => denied |= error.kind() == io::ErrorKind::PermissionDenied,
        }
    }
    if denied && !readable {
        return Err(io::Error::other("the executor lacks CAP_SYS_NICE"));
    }
    let is_daemon = |tag: Tag, stat: &Stat| {
        stat.parent != own && tagged.get(&stat.parent).is_none_or(|(other, _)| *other != tag)
    };
    let mut daemons: Vec<_> =
        tagged.iter().filter(|(_, (tag, stat))| is_daemon(*tag, stat)).collect();
    daemons.sort_by_key(|(_, (_, stat))| std::cmp::Reverse(stat.start_ns));
    let mut by_tag = BTreeMap::<Tag, Vec<i32>>::new();
    for (pid, (tag, _)) in daemons {
        let pids = by_tag.entry(*tag).or_default();
        if pids.len() < MAX_DAEMONS {
            pids.push(pid.cast_signed());
        }
    }
    Ok(by_tag)
}

fn tag_in_environment(pid: u32) -> Option<Tag> {
    let mut bytes = Vec::new();
    let file = fs::File::open(format!("/proc/{pid}/environ")).ok()?;
    file.take(ENVIRONMENT_LIMIT).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(&bytes);
    text.split('\0').find_map(|it| it.strip_prefix(TAG_VARIABLE)?.strip_prefix('=')?.parse().ok())
}

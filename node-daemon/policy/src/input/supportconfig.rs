//! Reads `ha.txt` of SUSE's supportconfig, which has files and the output of commands as sections.
//!
//! A section starts with a line such as `#==[ Command ]====#`, and a comment with the command or the path.

use std::io::{self, BufRead, Read};

use cib_text::secret::MASK;

const HEADER: &[u8] = b"#==[";
const REMOVED: &str = "*REMOVED BY SUPPORTCONFIG*";
/// Bytes. A longer line is read in parts.
const MAX_LINE: u64 = 1 << 20;

pub(crate) fn starts(start: &[u8]) -> bool {
    start
        .strip_prefix("\u{feff}".as_bytes())
        .unwrap_or(start)
        .trim_ascii_start()
        .starts_with(HEADER)
}

/// Passes each CIB and each corosync.conf to `found`, under the name that other reports have for it.
pub(crate) fn read(
    mut from: impl BufRead,
    found: &mut dyn FnMut(&str, &[u8]) -> io::Result<()>,
) -> io::Result<()> {
    let (mut name, mut content, mut is_title) = (None, Vec::<u8>::new(), false);
    let mut line = Vec::new();
    loop {
        line.clear();
        from.by_ref().take(MAX_LINE).read_until(b'\n', &mut line)?;
        if line.is_empty() || starts(&line) {
            // A command that failed leaves its error message.
            let text = std::mem::take(&mut content);
            let text = text.trim_ascii_start();
            if let Some(name) =
                name.take().filter(|name| *name == "corosync.conf" || text.starts_with(b"<"))
            {
                found(name, text)?;
            }
            if line.is_empty() {
                return Ok(());
            }
            is_title = true;
        } else if std::mem::take(&mut is_title) {
            name = name_of(&String::from_utf8_lossy(&line));
        } else if name.is_some() && content.len() <= crate::input::LARGEST {
            match std::str::from_utf8(&line) {
                Ok(text) => content.extend(text.replace(REMOVED, MASK).bytes()),
                Err(_) => content.extend(&line),
            }
        }
    }
}

fn name_of(title: &str) -> Option<&'static str> {
    let mut words = title.trim_start_matches('#').split_whitespace();
    match (words.next()?.rsplit('/').next()?, &Vec::from_iter(words)[..]) {
        ("corosync.conf", []) => Some("corosync.conf"),
        ("cib.xml", []) => Some("cib.xml"),
        ("cibadmin", options)
            if options
                .iter()
                .all(|option| ["-Q", "-Ql", "-l", "--query", "--local"].contains(option)) =>
        {
            Some("cib.xml.live")
        }
        _ => None,
    }
}

//! Corosync's CLI tools, selected by link name: `corosync-cfgtool`, `corosync-cmapctl`, `corosync-cpgtool` and
//! `corosync-quorumtool`.
//!
//! They act on the node whose state directory is `UNDERSTUDY_STATE_DIRECTORY`, or the default.

use std::ffi::OsString;
use std::fmt::Write;

use anstream::{print, println};
use cluster_client::control::Control;
use cluster_configuration::directories::local_state;

mod cfgtool;
mod cmapctl;
mod cpgtool;
pub mod daemon;
mod quorumtool;

/// The names of these tools.
pub const TOOLS: [&str; 4] =
    ["corosync-cfgtool", "corosync-cmapctl", "corosync-cpgtool", "corosync-quorumtool"];

/// What a tool says and ends with.
struct Said {
    out: String,
    error: String,
    code: u8,
}

fn printed(out: String) -> Said {
    Said { out, error: String::new(), code: 0 }
}

fn failed(error: &str) -> Said {
    Said { out: String::new(), error: format!("{error}\n"), code: 1 }
}

impl FromIterator<Said> for Said {
    /// One after the other, up to the first that fails.
    fn from_iter<I: IntoIterator<Item = Said>>(all: I) -> Said {
        let mut whole = printed(String::new());
        for one in all {
            whole.out += &one.out;
            whole.error += &one.error;
            whole.code = one.code;
            if one.code != 0 {
                break;
            }
        }
        whole
    }
}

/// The letters of one-letter options with the values of those that take one, and the other words.
#[derive(Debug)]
struct Words {
    options: Vec<(char, Option<String>)>,
    rest: Vec<String>,
}

impl Words {
    /// Reads words as `getopt` does; what it says where one is wrong.
    fn read(name: &str, arguments: &[OsString], accepted: &str) -> Result<Words, String> {
        let mut words = Words { options: Vec::new(), rest: Vec::new() };
        let mut arguments = arguments.iter().skip(1).map(|word| word.to_string_lossy());
        while let Some(word) = arguments.next() {
            if word == "--" {
                words.rest.extend(arguments.map(|word| word.into_owned()));
                break;
            }
            let Some(letters) = word.strip_prefix('-').filter(|letters| !letters.is_empty()) else {
                words.rest.push(word.into_owned());
                continue;
            };
            let mut letters = letters.chars();
            while let Some(letter) = letters.next() {
                let Some(at) = accepted.find(letter).filter(|_| letter != ':') else {
                    return Err(format!("{name}: invalid option -- '{letter}'"));
                };
                let mut value = None;
                if accepted[at..].chars().nth(1) == Some(':') {
                    let joined = letters.as_str().to_owned();
                    letters = "".chars();
                    let joined = Some(joined).filter(|joined| !joined.is_empty());
                    value = joined.or_else(|| arguments.next().map(|word| word.into_owned()));
                    if value.is_none() {
                        return Err(format!("{name}: option requires an argument -- '{letter}'"));
                    }
                }
                words.options.push((letter, value));
            }
        }
        Ok(words)
    }

    fn has(&self, letter: char) -> bool {
        self.options.iter().any(|(known, _)| *known == letter)
    }

    /// The last of these letters that is there.
    fn last_of(&self, letters: &str) -> Option<char> {
        let mut given = self.options.iter().rev().map(|(letter, _)| *letter);
        given.find(|letter| letters.contains(*letter))
    }

    fn value(&self, letter: char) -> Option<&str> {
        let found = self.options.iter().rev().find(|(known, _)| *known == letter);
        found.and_then(|(_, value)| value.as_deref())
    }
}

/// Bytes as the tools print them: what cannot be printed as `\xHH`, backslashes doubled.
fn escaped(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        match byte {
            b'\\' => text.push_str("\\\\"),
            b' '..=b'~' => text.push((*byte).into()),
            _ => {
                // Writing to a string does not fail.
                let _ = write!(text, "\\x{byte:02X}");
            }
        }
        text
    })
}

/// Runs the tool of that name; its exit status.
pub fn run(name: &str, arguments: &[OsString]) -> u8 {
    let report = || Control::at(&local_state()).status().ok();
    let accepted = match name {
        "corosync-cfgtool" => "i:sbnRLk:a:hH",
        "corosync-cpgtool" => "d:neh",
        "corosync-cmapctl" => "m:hqsdDtTgbp:C:",
        _ => "smlWapHie:v:n:o:Vh",
    };
    // An orderly stop asks nobody whether it may: it is forced in any case.
    let arguments: Vec<OsString> =
        arguments.iter().filter(|word| *word != "--force").cloned().collect();
    let words = match Words::read(name, &arguments, accepted) {
        Ok(words) => words,
        Err(error) => {
            eprintln!("{error}");
            return 1;
        }
    };
    let said = match name {
        _ if words.last_of(accepted) == Some('h') => None,
        "corosync-cfgtool" => cfgtool::run(&words, report),
        "corosync-cpgtool" => Some(match report() {
            Some(report) => cpgtool::answer(&report, &words),
            None => failed("Could not initialize corosync cpg API error 2"),
        }),
        "corosync-cmapctl" => Some(cmapctl::run(&words, report)),
        _ => return quorumtool::run(&words, report),
    };
    let Some(said) = said else { return usage(name) };
    print!("{}", said.out);
    eprint!("{}", said.error);
    said.code
}

fn usage(name: &str) -> u8 {
    let options = match name {
        "corosync-cfgtool" => "[-s [-b]] [-n] [-a NODEID] [-k NODEID] [-R] [-L] [-H]",
        "corosync-cpgtool" => "[-d DELIMITER] [-n] [-e]",
        "corosync-cmapctl" => {
            "[-b] [-q] [-m icmap|stats] [PREFIX... | -g KEY... | -s KEY TYPE VALUE | -d KEY... | \
             -D PREFIX... | -t KEY... | -T PREFIX... | -p FILE | -C knet|totem|schedmiss|all]"
        }
        _ => {
            "[-s | -l | -m | -W] [-a] [-i] [-p] [-H] [-o a|n|i] [-e EXPECTED] [-v VOTES [-n NODEID]] [-V]"
        }
    };
    println!("usage: {name} {options}");
    0
}

#[cfg(test)]
mod tests {
    use cluster_client::control::{GroupReport, LinkReport, NodeReport, RingReport};

    use super::*;

    fn report() -> RingReport {
        let path = |node, link, connected| LinkReport {
            node,
            link,
            address: format!("10.70.{link}.{node}:5405"),
            connected,
            round_trip_us: 100,
            mtu: 1472,
        };
        let node = |node| NodeReport {
            node,
            name: format!("node{node}"),
            addresses: (0..2).map(|link| (link, format!("10.70.{link}.{node}"))).collect(),
        };
        RingReport {
            node: 1,
            transport: "knet".to_owned(),
            nodes: (1..=3).map(node).collect(),
            links: vec![path(2, 0, true), path(2, 1, false), path(3, 0, false), path(3, 1, false)],
            groups: vec![GroupReport { name: "a\\b\n".to_owned(), members: vec![(1, 77)] }],
            map: [("totem.token", "u32", "3000"), ("totem.version", "u32", "2")]
                .map(|(key, kind, value)| (key.to_owned(), kind.to_owned(), value.to_owned()))
                .to_vec(),
            counters: vec![("stats.srp.mcast_tx".to_owned(), 7)],
            ..RingReport::default()
        }
    }

    fn words(line: &str, accepted: &str) -> Result<Words, String> {
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        Words::read("tool", &words, accepted)
    }

    #[test]
    fn options_are_read_as_getopt_reads_them() {
        let read = words("x -sn3 -k 7 a -- -8", "snk:").unwrap_err();
        assert_eq!(read, "tool: invalid option -- '3'");
        let read = words("x -s -k7 a -- -8", "snk:").unwrap();
        assert_eq!((read.value('k'), read.last_of("sk")), (Some("7"), Some('k')));
        assert_eq!(read.rest, ["a", "-8"]);
        let missing = words("x -k", "snk:").err();
        assert_eq!(missing.as_deref(), Some("tool: option requires an argument -- 'k'"));
    }

    #[test]
    fn the_texts_are_those_of_the_classic_tools() {
        let cfg =
            |line| cfgtool::run(&words(line, "i:sbnRLk:a:hH").unwrap(), || Some(report())).unwrap();
        let head = "Local node ID 1, transport knet\n";
        let first = "LINK ID 0 udp\n\taddr\t= 10.70.0.1\n";
        assert!(cfg("x -s").out.starts_with(&format!(
            "{head}{first}\tstatus:\n\t\tnodeid:          1:\tlocalhost\n\t\tnodeid:          2:\t\
             connected\n\t\tnodeid:          3:\tdisconnected\nLINK ID 1"
        )));
        assert!(cfg("x -sb").out.starts_with(&format!("{head}{first}\tstatus\t= n31\nLINK ID 1")));
        assert_eq!(
            cfg("x -n").out,
            format!(
                "{head}nodeid: 2 reachable\n   LINK: 0 udp (10.70.0.1->10.70.0.2) enabled connected mtu: \
                 1431\n   LINK: 1 udp (10.70.1.1->10.70.1.2) enabled mtu: 1431\n\n"
            )
        );
        assert_eq!(cfg("x -s -a 2").out, "10.70.0.2 10.70.1.2\n", "the last one counts");
        for (line, error) in [
            ("x -a9", "Could not get node address for nodeid 9\n"),
            ("x -a x", "The nodeid was not valid, try a positive number\n"),
            ("x -k 0", "The nodeid was not valid, try a positive number\n"),
        ] {
            let said = cfg(line);
            assert_eq!((said.error.as_str(), said.code), (error, 1));
        }
        let nobody = cfgtool::run(&words("x -k 2", "k:").unwrap(), || None).unwrap();
        let error = "Could not initialize corosync configuration API error 2\n";
        assert_eq!((nobody.out.as_str(), nobody.error.as_str()), ("Killing node 2\n", error));

        let cpg = |line| cpgtool::answer(&report(), &words(line, "d:ne").unwrap()).out;
        let name = "a\\\\b\\x0A";
        assert_eq!(
            cpg("x"),
            format!(
                "Group Name\t       PID\t   Node ID\n{name}\n\t\t        77\t         1 (10.70.0.1 \
                 10.70.1.1)\n"
            )
        );
        assert_eq!(cpg("x -d :"), format!("GRP_NAME:PID:NODEID\n{name}:77:1\n"));
        assert_eq!(cpg("x -n -d:"), format!("{name}:\n"));
        assert_eq!(cpg("x -ne"), "a\\b\n\n");
    }

    #[test]
    fn the_map_is_shown_as_the_classic_tool_shows_it() {
        let map = |line| cmapctl::run(&words(line, "m:hqsdDtTgbp:C:").unwrap(), || Some(report()));
        assert_eq!(map("x totem.t").out, "totem.token (u32) = 3000\n");
        assert_eq!(map("x").out, "totem.token (u32) = 3000\ntotem.version (u32) = 2\n");
        assert_eq!(map("x -m stats").out, "stats.srp.mcast_tx (u64) = 7\n");
        assert_eq!(map("x -q -g totem.version").out, "2\n");
        let both = map("x -g totem.version totem.x totem.token");
        assert_eq!(both.out, "totem.version (u32) = 2\n");
        for (line, error) in [
            ("x -g totem.x", "Can't get key totem.x. Error CS_ERR_NOT_EXIST\n"),
            ("x -g", "Expected key after options\n"),
            ("x -s a.b u8", "At least 3 parameters are expected for set\n"),
            ("x -m stats -s a.b u8 1", "Failed to set key a.b. Error CS_ERR_ACCESS\n"),
            ("x -m foo", "invalid map name, must be 'default', 'icmap' or 'stats'\n"),
            ("x nothing.", ""),
        ] {
            let said = map(line);
            assert_eq!((said.error.as_str(), said.code), (error, 1), "{line}");
        }
    }
}

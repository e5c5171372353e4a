//! `corosync-cmapctl`: the configuration map and the counters, shown, watched and changed.

use std::collections::BTreeMap;
use std::io::{BufRead, Read, Write};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use anstream::println;
use cluster_cli::commands::ring::cli::order;
use cluster_client::control::{Code, Counters, Order, RingReport};
use cluster_configuration::keys::KeyChange;

use super::{Said, Words, failed, local_state, printed};

/// How often keys are looked at that are watched.
const LOOK_AGAIN: Duration = Duration::from_millis(200);

/// Type and value by key.
type Keys = BTreeMap<String, (String, String)>;

/// How keys are shown.
#[derive(Clone, Copy)]
struct Style {
    /// Print values without their keys.
    quiet: bool,
    /// Binary values too.
    binary: bool,
}

impl Style {
    fn line(self, key: &str, (kind, value): &(String, String)) -> String {
        let hidden = kind == "bin" && !self.binary;
        match (self.quiet, hidden) {
            (false, true) => format!("{key} ({kind})\n"),
            (false, false) => format!("{key} ({kind}) = {value}\n"),
            (true, true) => "\n".to_owned(),
            (true, false) => format!("{value}\n"),
        }
    }
}

/// Runs it with these options.
pub(super) fn run(words: &Words, report: impl Fn() -> Option<RingReport>) -> Said {
    if let Some(named) = words.value('C') {
        return clear(named);
    }
    let counters = match words.value('m') {
        None | Some("default" | "icmap") => false,
        Some("stats") => true,
        Some(_) => return failed("invalid map name, must be 'default', 'icmap' or 'stats'"),
    };
    let wish = words.last_of("sdDgtT");
    if wish.is_some() && words.rest.is_empty() {
        return failed("Expected key after options");
    }
    let Some(first) = report() else {
        return failed("Failed to initialize the cmap API. Error CS_ERR_LIBRARY");
    };
    let keys = |report: RingReport| keys(report, counters);
    let style = Style { quiet: words.has('q'), binary: words.has('b') };
    if let Some(path) = words.value('p') {
        return load(path, counters, || keys(report().unwrap_or_default()));
    }
    match wish {
        Some('s') => set(&words.rest, counters),
        Some('d') => words.rest.iter().map(|key| delete(key, counters)).collect(),
        Some('D') => delete_under(&words.rest, &keys(first), counters),
        Some('g') => get(&words.rest, &keys(first), style),
        Some(letter) => {
            let exact = letter == 't';
            watch(&words.rest, exact, style, || Some(keys(report()?)))
        }
        None => {
            let wanted = |key: &str| {
                words.rest.is_empty() || words.rest.iter().any(|prefix| key.starts_with(prefix))
            };
            let shown = keys(first);
            let shown: Vec<_> = shown.iter().filter(|(key, _)| wanted(key)).collect();
            let code = u8::from(shown.is_empty());
            Said {
                code,
                ..printed(shown.iter().map(|(key, value)| style.line(key, value)).collect())
            }
        }
    }
}

fn keys(report: RingReport, counters: bool) -> Keys {
    let map = if counters { report.statistics_map() } else { report.map };
    map.into_iter().map(|(key, kind, value)| (key, (kind, value))).collect()
}

fn get(wanted: &[String], keys: &Keys, style: Style) -> Said {
    let mut out = String::new();
    for key in wanted {
        match keys.get(key) {
            Some(value) => out += &style.line(key, value),
            None => {
                let code = if key.len() > 255 { Code::NameTooLong } else { Code::NotExist };
                return Said { out, ..failed(&format!("Can't get key {key}. Error {code}")) };
            }
        }
    }
    printed(out)
}

/// The value as the map shows it, if the type takes it.
fn value(kind: &str, text: &str) -> Result<String, String> {
    let number = |bounds: (i128, i128)| match text.trim_start().parse::<i128>() {
        Ok(number) if (bounds.0..=bounds.1).contains(&number) => Ok(number.to_string()),
        Ok(_) => Err(format!("{text} is not valid {kind} integer")),
        Err(_) => Err(format!("{text} is not valid {kind} type value")),
    };
    match kind {
        "i8" => number((i8::MIN.into(), i8::MAX.into())),
        "u8" => number((0, u8::MAX.into())),
        "i16" => number((i16::MIN.into(), i16::MAX.into())),
        "u16" => number((0, u16::MAX.into())),
        "i32" => number((i32::MIN.into(), i32::MAX.into())),
        "u32" => number((0, u32::MAX.into())),
        "i64" => number((i64::MIN.into(), i64::MAX.into())),
        "u64" => number((0, u64::MAX.into())),
        "flt" | "dbl" => match text.trim_start().parse::<f64>() {
            Ok(number) => Ok(format!("{number:.6}")),
            Err(_) => Err(format!("{text} is not valid {kind} type value")),
        },
        "str" => Ok(text.to_owned()),
        "bin" => {
            let read = match text {
                "-" => {
                    let mut bytes = Vec::new();
                    std::io::stdin().read_to_end(&mut bytes).map(|_| bytes)
                }
                path => std::fs::read(path),
            };
            let bytes = read.map_err(|error| format!("Can't open input file: {}", said(&error)))?;
            Ok(super::escaped(&bytes))
        }
        _ => Err(format!("Unknown type {kind}")),
    }
}

/// The system's words without the number that is added to them here.
fn said(error: &std::io::Error) -> String {
    let text = error.to_string();
    text.split(" (os error").next().unwrap_or_default().to_owned()
}

fn set(words: &[String], counters: bool) -> Said {
    let [key, kind, text, ..] = words else {
        return failed("At least 3 parameters are expected for set");
    };
    let value = match value(kind, text) {
        Ok(value) => value,
        Err(error) => return failed(&error),
    };
    let unable = format!("Failed to set key {key}.");
    change(key, Some((kind.clone(), value)), counters, &unable)
}

fn delete(key: &str, counters: bool) -> Said {
    change(key, None, counters, &format!("Can't delete key {key}."))
}

fn change(key: &str, value: Option<(String, String)>, counters: bool, unable: &str) -> Said {
    if counters {
        return failed(&format!("{unable} Error {}", Code::Access));
    }
    let order = Order::Key(KeyChange { key: key.to_owned(), value });
    match order::ask(&local_state(), &order).map(|answer| answer.refused) {
        Some(None) => printed(String::new()),
        // Where the classic tool would have taken it, the reason has to be told.
        Some(Some(refused)) if refused.code == Code::InvalidParam => {
            failed(&format!("{unable} Error {}\n{}", refused.code, refused.reason))
        }
        Some(Some(refused)) => failed(&format!("{unable} Error {}", refused.code)),
        None => failed(&format!("{unable} Error CS_ERR_LIBRARY")),
    }
}

/// What cannot be deleted is told, and does not count as a failure.
fn delete_under(prefixes: &[String], keys: &Keys, counters: bool) -> Said {
    let mut all = printed(String::new());
    for prefix in prefixes {
        for key in keys.keys().filter(|key| key.starts_with(prefix.as_str())) {
            all.error += &delete(key, counters).error;
        }
    }
    all
}

/// Makes the changes that a file lists, up to the first that is incomplete.
fn load(path: &str, counters: bool, keys: impl Fn() -> Keys) -> Said {
    let text = match std::fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) => {
            let told = failed(&format!("Couldn't open file.: {}", said(&error)));
            return Said { code: 0, ..told };
        }
    };
    let mut all = printed(String::new());
    for line in text.lines().map(str::trim_start) {
        let done = if line.is_empty() || line.starts_with('#') {
            continue;
        } else if let Some(prefix) = line.strip_prefix("^^") {
            let prefix = prefix.split(' ').take(1).map(str::to_owned).collect::<Vec<_>>();
            delete_under(&prefix, &keys(), counters)
        } else if let Some(key) = line.strip_prefix('^') {
            delete(key.split(' ').next().unwrap_or_default(), counters)
        } else {
            let words: Vec<String> = line.splitn(3, ' ').map(str::to_owned).collect();
            if words.len() < 3 {
                let text = format!("Both type and value for key {} are required", words[0]);
                return Said { error: all.error + &text + "\n", code: 1, ..all };
            }
            set(&words, counters)
        };
        all.error += &done.error;
        if done.code != 0 {
            return Said { code: 1, ..all };
        }
    }
    all
}

/// Tells of keys that come, change and go, until `q` is entered or there is nobody to enter it.
fn watch(wanted: &[String], exact: bool, style: Style, look: impl Fn() -> Option<Keys>) -> Said {
    let (sender, entered) = channel::<()>();
    std::thread::spawn(move || {
        for line in std::io::stdin().lock().lines().map_while(Result::ok) {
            if line.trim_start().starts_with('q') {
                break;
            }
        }
        drop(sender); // which ends the wait below
    });
    let concerned = |key: &str| {
        wanted.iter().any(|word| if exact { key == word } else { key.starts_with(word.as_str()) })
    };
    let look = || {
        look().map(|mut keys| {
            keys.retain(|key, _| concerned(key));
            keys
        })
    };
    // Read first: a script may change a key as soon as it sees the prompt.
    let before = look();
    println!("Type \"q\" to finish");
    let Some(mut before) = before else { return printed(String::new()) };
    while entered.recv_timeout(LOOK_AGAIN) == Err(RecvTimeoutError::Timeout) {
        let Some(now) = look() else {
            return failed("The node has shut down");
        };
        let mut out = std::io::stdout();
        let told = write!(out, "{}", differences(&before, &now, style)).and_then(|()| out.flush());
        if told.is_err() {
            break; // Nobody reads any more.
        }
        before = now;
    }
    printed(String::new())
}

fn differences(before: &Keys, now: &Keys, style: Style) -> String {
    let told = |what: &str, key: &str, value| format!("{what}> {}", style.line(key, value));
    let gone = before.iter().filter(|(key, _)| !now.contains_key(*key));
    let gone = gone.map(|(key, value)| told("delete", key, value));
    let other = now.iter().filter_map(|(key, value)| match before.get(key) {
        None => Some(told("create", key, value)),
        Some(known) if known != value => Some(told("modify", key, value)),
        Some(_) => None,
    });
    gone.chain(other).collect()
}

fn clear(named: &str) -> Said {
    let counters = match named {
        "knet" => Counters::Links,
        "totem" => Counters::Ring,
        "schedmiss" => Counters::Misses,
        "all" => Counters::All,
        // There are no client counters to reset.
        "ipc" => return printed(String::new()),
        _ => {
            let accepted = "'knet', 'totem', 'ipc', 'schedmiss' or 'all'";
            return failed(&format!("argument to -C should be {accepted}"));
        }
    };
    match order::ask(&local_state(), &Order::ClearCounters(counters)) {
        Some(_) => printed(String::new()),
        None => failed("Failed to initialize the cmap API. Error CS_ERR_LIBRARY"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_taken_as_the_classic_tool_takes_them() {
        for (kind, text, expected) in [
            ("u8", "5", Ok("5")),
            ("u8", "300", Err("300 is not valid u8 integer")),
            ("u8", "x", Err("x is not valid u8 type value")),
            ("i8", "-7", Ok("-7")),
            ("u32", "-5", Err("-5 is not valid u32 integer")),
            ("u32", "+5", Ok("5")),
            ("u64", "18446744073709551615", Ok("18446744073709551615")),
            ("flt", "1.5", Ok("1.500000")),
            ("dbl", "1.23456789012", Ok("1.234568")),
            ("flt", "x", Err("x is not valid flt type value")),
            ("zz", "3", Err("Unknown type zz")),
            ("str", "hello world", Ok("hello world")),
            ("bin", "/nonexist", Err("Can't open input file: No such file or directory")),
        ] {
            let expected = expected.map(str::to_owned).map_err(str::to_owned);
            assert_eq!(value(kind, text), expected, "{kind} {text}");
        }
    }

    #[test]
    fn what_is_watched_is_told_as_it_comes_changes_and_goes() {
        let keys = |all: &[(&str, &str, &str)]| -> Keys {
            let key = |(key, kind, value): &(&str, &str, &str)| {
                ((*key).to_owned(), ((*kind).to_owned(), (*value).to_owned()))
            };
            all.iter().map(key).collect()
        };
        let before = keys(&[("t.a", "u8", "5"), ("t.b", "u8", "5"), ("t.c", "u8", "5")]);
        let now = keys(&[("t.a", "u8", "5"), ("t.b", "str", "5"), ("t.d", "u8", "6")]);
        let style = Style { quiet: false, binary: false };
        assert_eq!(
            differences(&before, &now, style),
            "delete> t.c (u8) = 5\nmodify> t.b (str) = 5\ncreate> t.d (u8) = 6\n"
        );
    }
}

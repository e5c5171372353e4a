//! Reads the words of one command from left to right.

use cib_text::secret::is_secret_name;

use super::{Result, is_among};

pub type Pair<'w> = (&'w str, &'w str);

#[derive(Clone, Copy)]
pub struct Words<'w> {
    all: &'w [String],
    at: usize,
}

impl<'w> Words<'w> {
    pub fn new(all: &'w [String]) -> Words<'w> {
        Words { all, at: 0 }
    }

    pub fn at(all: &'w [String], at: usize) -> Words<'w> {
        Words { all, at }
    }

    pub fn rest(&self) -> &'w [String] {
        &self.all[self.at..]
    }

    pub fn peek(&self) -> Option<&'w str> {
        self.rest().first().map(String::as_str)
    }

    /// Takes the next word if `read` accepts it.
    pub fn read<T>(&mut self, read: impl FnOnce(&'w str) -> Option<T>) -> Option<T> {
        read(self.peek()?).inspect(|_| self.at += 1)
    }

    /// Takes one of these words, which are separated by spaces.
    pub fn keyword(&mut self, list: &str) -> Option<&'w str> {
        self.read(|word| is_among(word, list).then_some(word))
    }

    pub fn take(&mut self, list: &str) -> bool {
        self.keyword(list).is_some()
    }

    pub fn any(&mut self, what: &str) -> Result<&'w str> {
        self.read(Some).ok_or_else(|| self.expected(what))
    }

    /// Takes a word that is neither `name=value` nor one of these keywords.
    pub fn name_but(&mut self, keywords: &str) -> Option<&'w str> {
        self.read(|word| (!word.contains('=') && !is_among(word, keywords)).then_some(word))
    }

    pub fn name(&mut self, what: &str) -> Result<&'w str> {
        self.name_but("").ok_or_else(|| self.expected(what))
    }

    /// At least one.
    pub fn names(&mut self, what: &str, keywords: &str) -> Result<Vec<&'w str>> {
        let names = Vec::from_iter(std::iter::from_fn(|| self.name_but(keywords)));
        if names.is_empty() { Err(self.expected(what)) } else { Ok(names) }
    }

    pub fn pair_if(&mut self, accepts: impl FnOnce(&str) -> bool) -> Option<Pair<'w>> {
        self.read(|word| word.split_once('=').filter(|(name, _)| !name.is_empty() && accepts(name)))
    }

    pub fn pairs(&mut self) -> Vec<Pair<'w>> {
        std::iter::from_fn(|| self.pair_if(|_| true)).collect()
    }

    pub fn pairs_named(&mut self, names: &str) -> Vec<Pair<'w>> {
        std::iter::from_fn(|| self.pair_if(|name| is_among(name, names))).collect()
    }

    pub fn end(&self) -> Result {
        self.peek().map_or(Ok(()), |_| Err(self.expected("the end of the command")))
    }

    /// The next word may then be the rest of a password with a space.
    pub fn follows_secret(&self) -> bool {
        let last = self.all[..self.at]
            .iter()
            .rev()
            .take(32)
            .find(|word| word.contains('=') || is_secret_name(word));
        last.is_some_and(|word| word.split('=').next().is_some_and(is_secret_name))
    }

    pub fn expected(&self, what: &str) -> String {
        let Some(word) = self.peek() else { return format!("expected {what} at the end") };
        if self.follows_secret() {
            return format!(
                "expected {what} as word {} of the arguments, after a secret",
                self.at + 1
            );
        }
        let shown = word.split_inclusive(['=', ' ', '@']).next().unwrap_or_default();
        format!(
            "expected {what}, found `{}`",
            String::from_iter(shown.chars().take(60)).escape_debug()
        )
    }
}

/// Removes the pair with this name, and returns its value.
pub fn remove<'w>(pairs: &mut Vec<Pair<'w>>, name: &str) -> Option<&'w str> {
    pairs.extract_if(.., |pair| pair.0 == name).last().map(|pair| pair.1)
}

/// The spelling that a list has for a word in any case.
pub fn spelling(word: &str, list: &'static str) -> Option<&'static str> {
    list.split(' ').find(|it| it.eq_ignore_ascii_case(word))
}

pub fn role(word: &str) -> Option<&'static str> {
    spelling(word, "Started Stopped Promoted Unpromoted Master Slave")
}

pub fn action(word: &str) -> Option<&'static str> {
    spelling(word, "start stop promote demote")
}

pub fn kind(word: &str) -> Option<&'static str> {
    spelling(word, "Mandatory Optional Serialize")
}

pub fn score(word: &str) -> Option<&str> {
    match &*word.to_ascii_lowercase() {
        "inf" | "+inf" | "infinity" | "+infinity" | "mandatory" => Some("INFINITY"),
        "-inf" | "-infinity" => Some("-INFINITY"),
        "advisory" => Some("0"),
        _ => word.parse::<i64>().is_ok().then_some(word),
    }
}

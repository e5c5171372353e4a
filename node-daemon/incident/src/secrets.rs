//! Masks secrets in text that leaves a node: what the web UI serves, and what `crm_report` collects.
//!
//! Secrets are recognised by name, never by value: masking every `admin` would reveal that password. The text need not
//! be well-formed, since it may be a log or a damaged file.

use std::ops::Range;

use cib_model::configuration::is_secret_name;

/// Replaces a secret, as in Pacemaker's reports.
pub const MASK: &str = "****";
/// Stands for a value that `cibsecret` keeps outside the CIB.
const STORED_ELSEWHERE: &str = "lrm://";

/// Masks the secrets that have the usual names.
pub fn mask(text: &str) -> String {
    mask_with(text, &|_| false)
}

/// Masks a sentence. Its first word may be an id such as `secret-store:0`, which does not start a `name: value` line.
pub fn mask_sentence(text: &str) -> String {
    mask(&format!("- {text}")).split_off(2)
}

/// The value of an option or attribute, as it may be shown.
pub fn mask_value(name: &str, value: &str) -> String {
    if is_secret_name(name) { MASK.to_owned() } else { mask(value) }
}

/// Masks secret values in `text`: those with a well-known name, and those whose name `is_also_secret` accepts. It
/// recognises XML with `name` and `value` attributes in any order and quoting, `name=value`, `--name value`, lines with
/// `name: value`, and passwords in URLs.
pub fn mask_with(text: &str, is_also_secret: &dyn Fn(&str) -> bool) -> String {
    let is_secret = |name: &str| is_secret_name(name) || is_also_secret(name);
    let mut masker = Masker { out: String::with_capacity(text.len()), is_secret: &is_secret };
    for piece in text.split_inclusive('<') {
        let rest = masker.attributes(piece);
        masker.plain(rest);
    }
    masker.out
}

struct Masker<'m> {
    out: String,
    is_secret: &'m dyn Fn(&str) -> bool,
}

impl Masker<'_> {
    /// Copies the tag with which a text starts, if it follows a `<`, and returns the rest.
    fn attributes<'t>(&mut self, text: &'t str) -> &'t str {
        if !self.out.ends_with('<') {
            return text;
        }
        let all: Vec<_> =
            std::iter::successors(attribute(text, name_length(text)), |(_, value)| {
                attribute(text, value.end + 1)
            })
            .collect();
        let is_secret_pair = all
            .iter()
            .any(|(name, value)| *name == "name" && (self.is_secret)(&text[value.clone()]));
        let mut copied = 0;
        for (name, range) in all {
            self.out += &text[copied..range.start];
            copied = range.end;
            let value = &text[range];
            let is_secret = is_secret_pair && name == "value" || (self.is_secret)(name);
            if is_secret && value != STORED_ELSEWHERE {
                self.out += MASK;
            } else {
                self.plain(value);
            }
        }
        &text[copied..]
    }

    /// Copies text that is no XML.
    fn plain(&mut self, text: &str) {
        for line in text.split_inclusive('\n') {
            let (mut rest, mut is_first) = (line, true);
            while let Some(start) = rest.find(is_name_char) {
                let (before, after) = rest.split_at(start + name_length(&rest[start..]));
                is_first &= rest[..start].trim_matches([' ', '\t', '*']).is_empty();
                self.out += before;
                rest = after;
                if let Some(secret) = self.secret_after(&before[start..], after, is_first) {
                    self.out += &after[..secret.start];
                    self.out += MASK;
                    rest = &after[secret.end..];
                }
                is_first = false;
            }
            self.out += rest;
        }
    }

    /// Where the secret is in the rest of a line that follows a word.
    fn secret_after(&self, word: &str, rest: &str, is_first: bool) -> Option<Range<usize>> {
        if rest.starts_with("://") {
            return url_password(rest);
        }
        let separated = rest.trim_start_matches([' ', '\t']);
        let value = match separated
            .strip_prefix('=')
            .or(separated.strip_prefix(':').filter(|_| is_first))
        {
            Some(value) => value.trim_start_matches([' ', '\t']),
            None if word.starts_with("--") && separated.len() < rest.len() => separated,
            None => return None,
        };
        if !(self.is_secret)(word) {
            return None;
        }
        let length =
            if separated.starts_with(':') { value.trim_end().len() } else { word_length(value) };
        // The token of corosync.conf is a timeout.
        let is_timeout = word.starts_with("token") && value[..length].parse::<u32>().is_ok();
        let start = rest.len() - value.len();
        (length > 0 && !is_timeout).then_some(start..start + length)
    }
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "_-.".contains(c)
}

fn name_length(text: &str) -> usize {
    text.find(|c| !is_name_char(c)).unwrap_or(text.len())
}

/// The name of the XML attribute at an offset, and where its value is. A value may lack its closing quote.
fn attribute(text: &str, offset: usize) -> Option<(&str, Range<usize>)> {
    let rest = text.get(offset..)?.trim_start();
    let (name, rest) = rest.split_at(name_length(rest));
    let rest = rest.trim_start().strip_prefix('=')?.trim_start();
    let quote = rest.chars().next().filter(|c| ['"', '\''].contains(c))?;
    let start = text.len() - rest.len() + 1;
    let value = &text[start..];
    Some((name, start..start + value.find([quote, '<']).unwrap_or(value.len())))
}

/// The length of a shell word, which may be quoted. A comma does not end it: it may be part of a password.
fn word_length(text: &str) -> usize {
    let quoted = ["\"", "'", "&quot;", "&apos;"].into_iter().find_map(|quote| {
        let inside = text.strip_prefix(quote)?;
        Some(inside.find(quote).map_or(text.trim_end().len(), |end| end + 2 * quote.len()))
    });
    quoted.unwrap_or_else(|| text.find([' ', '\t', '\r', '\n', '<']).unwrap_or(text.len()))
}

/// Where the password is in `://user:password@host`.
fn url_password(text: &str) -> Option<Range<usize>> {
    let start = "://".len();
    let authority = text[start..].split(['/', ' ', '\t']).next()?;
    let end = authority.rfind('@')?;
    Some(start + authority[..end].find(':')? + 1..start + end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_in_every_form() {
        for form in [
            r#"<nvpair id="a" name="passwd" value="%"/>"#,
            r#"<nvpair value="%" id="a" name="passwd"/>"#,
            "<nvpair value='%' name='SNMP_priv_passwd'/>",
            "<nvpair\r\n  description='a > \"b\"'\r\n  value = '%'\r\n  name = \"api-token\" />",
            r#"<attributes CRM_meta_timeout="20000" password="%"/>"#,
            r#"<nvpair name="options" value="username=me,password=% rw"/>"#,
            r#"<nvpair name="options" value="--password % --verbose"/>"#,
            r#"<recipient value="https://me:%@example.org/a:b@c"/>"#,
            r#"12:00 error: rejected <a b="cut <nvpair name="secret" value="%"#,
            "totem {\n\ttoken: 3000\n\tpassword: %\r\n}\n",
            "  * db_password   : %\n",
            "größe DB_PASSWORD=% ü",
        ] {
            assert_eq!(mask(&form.replace('%', "xy&amp;z,zy")), form.replace('%', MASK));
        }
        let quoted = "<a b='-e PASSWORD=&quot;x y&quot; -v'/> passwd='x y' z";
        assert_eq!(mask(quoted), "<a b='-e PASSWORD=**** -v'/> passwd=**** z");
    }

    #[test]
    fn everything_else_stays() {
        for text in [
            r#"<nvpair name="passwd" value="lrm://"/><nvpair name="ip" value="passwd"/>"#,
            r#"<nvpair name="password_script" value="/bin/x"/><op op-secure-params=" passwd "/>"#,
            "notice: lost the token: forming a new ring at https://example.org:443/\n",
            "<<a ='<b c=\"' < = ü",
        ] {
            assert_eq!(mask(text), text);
        }
        assert_eq!(
            mask_with("<p name='pin' value='1'/>", &|name| name == "pin"),
            "<p name='pin' value='****'/>"
        );
    }
}

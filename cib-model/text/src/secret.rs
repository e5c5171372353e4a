//! The definition of a secret for exports, plans, the web UI, reports and logs.
//!
//! Secrets are recognised by name, never by value: masking every `admin` would reveal that password. The text need not
//! be well-formed, since it may be a log or a damaged file.

use std::collections::BTreeSet;
use std::ops::Range;

/// Replaces a secret, as in Pacemaker's reports.
pub const MASK: &str = "****";
/// Replaces a secret in logs.
pub const HIDDEN: &str = "<hidden>";
/// Stands for a secret that is not available to a plan.
pub const MISSING: &str = "(not set)";
/// Stands for a value that `cibsecret` keeps outside the CIB.
pub const STORED_ELSEWHERE: &str = "lrm://";
/// What `op-secure-params` may list for an agent that marks no parameter as private.
pub const SECURE_DEFAULT: &str = "passwd password user";

/// Whether a parameter of this name usually holds a password or a key.
pub fn is_secret_name(name: &str) -> bool {
    // The cluster sets these. The first three are followed by an id, such as `token-server`.
    const PUBLIC_STARTS: [&str; 4] =
        ["understudy-", "fail-count-", "last-failure-", "crm_meta_fencing_token"];
    const PUBLIC_ENDS: [&str; 7] = ["script", "file", "path", "dir", "url", "timeout", "empty"];
    const PARTS: [&str; 6] = ["passw", "passphrase", "secret", "token", "apikey", "community"];
    const ENDS: [&str; 6] = ["cookie", "pwd", "accesskey", "authkey", "privatekey", "sharedkey"];
    const LAST_WORDS: [&str; 4] = ["pass", "pw", "psk", "kg"];
    let name = name.to_ascii_lowercase();
    let joined = name.replace(['-', '_'], "");
    !PUBLIC_STARTS.iter().any(|start| name.starts_with(start))
        && !PUBLIC_ENDS.iter().any(|end| name.ends_with(end))
        && (PARTS.iter().any(|part| joined.contains(part))
            || ENDS.iter().any(|end| joined.ends_with(end))
            || name.rsplit(['-', '_', '.']).next().is_some_and(|word| LAST_WORDS.contains(&word)))
}

/// Whether all of a value is secret.
fn is_secret(name: &str, value: &str) -> bool {
    // A key in Base64 may start with a slash, too.
    const DIRECTORIES: [&str; 8] =
        ["/etc/", "/home/", "/opt/", "/root/", "/run/", "/srv/", "/usr/", "/var/"];
    let name = name.to_ascii_lowercase();
    let scheme = value.trim_start_matches(['"', '\'']).get(..6).unwrap_or_default();
    let is_webhook = (name.contains("webhook") || name.ends_with("recipient"))
        && ["http:/", "https:"].iter().any(|it| it.eq_ignore_ascii_case(scheme));
    let is_path = DIRECTORIES.iter().any(|directory| value.starts_with(directory));
    let is_score = name.starts_with("master-")
        && (value.parse::<i32>().is_ok() || value.ends_with("INFINITY"));
    is_webhook || is_secret_name(&name) && (name.contains("pass") || !is_path && !is_score)
}

/// The parameters in an `op-secure-params` list that the agent has marked as private.
pub fn private_names(list: &str) -> impl Iterator<Item = &str> {
    let is_default =
        list.split_whitespace().all(|name| SECURE_DEFAULT.split(' ').any(|it| it == name));
    list.split_whitespace().filter(move |_| !is_default)
}

/// Where the secrets are in the value of an option, parameter or attribute.
pub fn find(name: &str, value: &str, is_also_secret: &dyn Fn(&str) -> bool) -> Vec<Range<usize>> {
    let mut finder = Finder { found: Vec::new(), is_also_secret };
    finder.value(name, value, 0);
    finder.found
}

/// Whether a value, or a part of a URL or option string, is what some output shows in place of a secret.
pub fn has_placeholder(value: &str) -> bool {
    let mut marks =
        [MASK, HIDDEN, MISSING, "(secret "].into_iter().flat_map(|it| value.match_indices(it));
    let secrets = find("", value, &|_| false);
    marks.any(|(at, mark)| {
        let is_whole =
            at == 0 && value[mark.len()..].chars().all(|c| matches!(c, '0'..='9' | ')' | '*'));
        let before = value[..at].trim_end_matches(['"', '\'']);
        is_whole
            || before.ends_with(['=', ':', '/'])
            || secrets.iter().any(|it| it.start == before.len())
    })
}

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
    masked(value, find(name, value, &|_| false))
}

/// Masks secret values in `text`: those with a well-known name, those that an operation history in the text lists as
/// private, and those whose name `is_also_secret` accepts. It recognises XML with `name` and `value` attributes in any
/// order and quoting, `name=value`, `--name value`, lines with `name: value`, and passwords in URLs.
pub fn mask_with(text: &str, is_also_secret: &dyn Fn(&str) -> bool) -> String {
    let lists = text.match_indices("op-secure-params").filter_map(|(at, _)| attribute(text, at));
    let private: BTreeSet<_> = lists.flat_map(|(_, list)| private_names(&text[list])).collect();
    let is_also_secret = &|name: &str| private.contains(name) || is_also_secret(name);
    let mut finder = Finder { found: Vec::new(), is_also_secret };
    finder.text(text, 0);
    masked(text, finder.found)
}

fn masked(text: &str, secrets: Vec<Range<usize>>) -> String {
    let (mut out, mut copied) = (String::with_capacity(text.len()), 0);
    for secret in secrets {
        out.extend([&text[copied..secret.start], MASK]);
        copied = secret.end;
    }
    out + &text[copied..]
}

/// Each method takes a piece of the input, and its offset `at`.
struct Finder<'f> {
    found: Vec<Range<usize>>,
    is_also_secret: &'f dyn Fn(&str) -> bool,
}

impl Finder<'_> {
    fn is_secret(&self, name: &str, value: &str) -> bool {
        value != STORED_ELSEWHERE && (is_secret(name, value) || (self.is_also_secret)(name))
    }

    fn text(&mut self, text: &str, mut at: usize) {
        let mut is_utilization = false;
        for (index, piece) in text.split('<').enumerate() {
            is_utilization =
                piece.starts_with("utilization ") || is_utilization && piece.starts_with("nvpair ");
            let end = if index == 0 || is_utilization { 0 } else { self.tag(piece, at) };
            self.plain(&piece[end..], at + end, ":");
            at += piece.len() + 1;
        }
    }

    fn value(&mut self, name: &str, value: &str, at: usize) {
        if self.is_secret(name, value) {
            self.found.push(at..at + value.len());
        } else if value.starts_with('<') {
            self.text(value, at);
        } else if !name.starts_with("pcmk_") {
            // Without the space it may be an id, such as `secret-store:0`. The fencer's options map node names.
            self.plain(value, at, ": ");
        }
    }

    /// Searches the tag that follows a `<`, and returns where its attributes end.
    fn tag(&mut self, text: &str, at: usize) -> usize {
        let all: Vec<_> =
            std::iter::successors(attribute(text, name_length(text)), |(_, value)| {
                attribute(text, value.end + 1)
            })
            .collect();
        let tag = &text[..name_length(text)];
        let pair =
            all.iter().find(|(name, _)| *name == "name").map_or(tag, |(_, it)| &text[it.clone()]);
        for (name, range) in &all {
            let name = match *name {
                "value" => pair,
                // A private parameter may share its name with an attribute of the schema.
                "id" | "name" | "type" => "",
                name => name,
            };
            self.value(name, &text[range.clone()], at + range.start);
        }
        all.last().map_or(0, |(_, range)| range.end)
    }

    /// Searches text that is no XML. `colon` separates the first word of a line from its value.
    fn plain(&mut self, text: &str, mut at: usize, colon: &str) {
        for line in text.split_inclusive('\n') {
            at += line.len();
            let (mut rest, mut is_first) = (line, true);
            while let Some(start) = rest.find(is_name_char) {
                let (before, after) = rest.split_at(start + name_length(&rest[start..]));
                is_first &= rest[..start].trim_matches([' ', '\t', '*']).is_empty()
                    && after.trim_start().starts_with(colon);
                rest = after;
                if let Some(secret) = self.secret_after(&before[start..], after, is_first) {
                    self.found.push(at - after.len() + secret.start..at - after.len() + secret.end);
                    rest = &after[secret.end..];
                }
                is_first = false;
            }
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
        if !self.is_secret(word, value) {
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
    quoted.unwrap_or_else(|| text.find([' ', '\t', '\r', '\n']).unwrap_or(text.len()))
}

/// Where the password is in `://user:password@host`.
fn url_password(text: &str) -> Option<Range<usize>> {
    let start = "://".len();
    let url = text[start..].split([' ', '\t']).next()?;
    let first = url.split('/').next()?;
    // A password may have an unescaped slash. A port or an IPv6 address is none.
    let is_cut = !first.contains(['@', '[']) && first.split_once(':')?.1.parse::<u16>().is_err();
    let authority = if is_cut { url } else { first };
    let end = authority.rfind('@')?;
    Some(start + authority[..end].find(':')? + 1..start + end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_in_a_url_may_have_a_slash() {
        assert_eq!(mask("see pg://app:a/b@db/shop"), "see pg://app:****@db/shop");
        assert_eq!(mask("see http://web:80/a@b"), "see http://web:80/a@b");
    }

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
            r#"<recipient value="smtp://me:%@example.org/a:b@c"/>"#,
            r#"<nvpair name="pin" value="%"/><op op-secure-params=" pin name "/> pin=%"#,
            "hexadecimal_kg=% erlang_cookie=% --access-key % user=me,pass=% UID=me;PWD=%",
            r#"12:00 error: rejected <a b="cut <nvpair name="secret" value="%"#,
            "totem {\n\ttoken: 3000\n\tpassword: %\r\n}\n",
            "  * db_password   : %\n",
            "größe DB_PASSWORD=% ü",
        ] {
            assert_eq!(mask(&form.replace('%', "xy&amp;z,zy")), form.replace('%', MASK));
        }
        let hook = "<recipient value='%'/> CRM_alert_recipient=% webhook_url=%";
        assert_eq!(mask(&hook.replace('%', "https://example.org/x")), hook.replace('%', MASK));
        assert_eq!(mask_value("url", "db://me:a<b@anna"), "db://me:****@anna");
        let quoted = "<a b='-e PASSWORD=&quot;x y&quot; -v'/> passwd='x y' z";
        assert_eq!(mask(quoted), "<a b='-e PASSWORD=**** -v'/> passwd=**** z");
    }

    #[test]
    fn everything_else_stays() {
        for text in [
            r#"<nvpair name="passwd" value="lrm://"/><nvpair name="ip" value="passwd"/>"#,
            r#"<nvpair name="password_script" value="/bin/x"/><op op-secure-params=" passwd "/>"#,
            r#"<nvpair name="user" value="me"/><op op-secure-params=" user passwd "/>"#,
            r#"<utilization id="u"><nvpair name="tokens" value="2"/></utilization>"#,
            r#"<nvpair name="master-token-server" value="5"/><lrm_resource id="secret-store:0"/>"#,
            r#"<nvpair name="fail-count-secrets#start_0" value="1"/>"#,
            "CRM_meta_fencing_token=4294967297",
            r#"<nvpair name="pcmk_host_map" value="secret1=1"/><recipient value="me@example.org"/>"#,
            "secret=/etc/varnish/secret cookie_file=c use_cookies=1 private_ip_address=a key=1 bypass=1",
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

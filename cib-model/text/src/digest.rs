//! MD5 digests of text and of operation parameters.

use std::fmt::{self, Write};

use crate::escape::{Place, write_escaped};

/// Names that are never part of a digest, besides all that start with `CRM_meta_`.
const EXCLUDED: [&str; 6] =
    ["id", "crm_feature_set", "op-digest", "on_node", "on_node_uuid", "pcmk_external_ip"];

/// The name of the parameter that holds an operation's timeout in milliseconds. It is included in the digests of
/// recurring operations.
pub const META_TIMEOUT: &str = "CRM_meta_timeout";

/// The MD5 digest of a text or bytes, as 32 lowercase hexadecimal digits.
pub fn md5_hex(input: impl AsRef<[u8]>) -> String {
    let mut digester = Digester(md5::Context::new());
    digester.0.consume(input);
    digester.finish()
}

/// The MD5 digest of the text that `write` produces, computed without buffering the text.
pub fn md5_of_written(write: impl FnOnce(&mut Digester) -> fmt::Result) -> String {
    let mut digester = Digester(md5::Context::new());
    write(&mut digester).expect("a digester accepts every text");
    digester.finish()
}

/// Returns true if digests cover parameters of this name.
pub fn is_digest_parameter(name: &str) -> bool {
    !name.starts_with("CRM_meta_") && !EXCLUDED.contains(&name)
}

/// The text that [`parameter_digest`] hashes: `<parameters …/>` with a leading space and a trailing newline.
pub fn parameters_text<'a>(sorted: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let mut text = String::new();
    write_parameters(sorted, &mut text).unwrap_or_default();
    text
}

/// The digest of exactly these parameters, given sorted by name.
#[must_use]
pub fn parameter_digest<'a>(sorted: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    md5_of_written(|out| write_parameters(sorted, out))
}

fn write_parameters<'a>(
    sorted: impl IntoIterator<Item = (&'a str, &'a str)>,
    out: &mut impl Write,
) -> fmt::Result {
    out.write_str(" <parameters")?;
    for (name, value) in sorted {
        write!(out, " {name}=\"")?;
        write_escaped(value, Place::CibAttribute, out)?;
        out.write_char('"')?;
    }
    out.write_str("/>\n")
}

/// Feeds text to MD5 as it is written.
pub struct Digester(md5::Context);

impl fmt::Debug for Digester {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Digester").finish_non_exhaustive()
    }
}

impl Digester {
    fn finish(self) -> String {
        let bytes = self.0.finalize();
        bytes.iter().fold(String::with_capacity(32), |mut hex, byte| {
            for nibble in [byte >> 4, byte & 15] {
                hex.push(char::from(b"0123456789abcdef"[usize::from(nibble)]));
            }
            hex
        })
    }
}

impl Write for Digester {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0.consume(text);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_match_those_that_pacemaker_records() {
        let cases: [(&[(&str, &str)], &str); 4] = [
            (&[], "f2317cad3d54cec5d7d7aa7d0bf35cf8"),
            (&[("p", "second")], "43f6c11aa02820a66584d88ce6d91e08"),
            (&[("CRM_meta_timeout", "20000"), ("p", "second")], "c7f1f4e93f0793350c931bd74290255f"),
            (&[("CRM_meta_timeout", "20000")], "4811cef7f7f94e3a35a70be7916cb2fd"),
        ];
        for (parameters, expected) in cases {
            assert_eq!(parameter_digest(parameters.iter().copied()), expected, "{parameters:?}");
        }
    }

    #[test]
    fn text_is_escaped_as_in_the_cib() {
        let parameters = [("a", "é"), ("b", "<\"'>&\n")];
        let text = " <parameters a=\"é\" b=\"&lt;&quot;'&gt;&amp;&#x0A;\"/>\n";
        assert_eq!(parameters_text(parameters), text);
        assert_eq!(parameter_digest(parameters), md5_hex(text));
    }

    #[test]
    fn names_that_do_not_describe_the_resource_are_left_out() {
        for name in ["CRM_meta_name", META_TIMEOUT, "id", "op-digest", "pcmk_external_ip"] {
            assert!(!is_digest_parameter(name), "{name}");
        }
        assert!(is_digest_parameter("ip"));
    }
}

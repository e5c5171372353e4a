//! Reads the few parts of DER-encoded certificates that `webpki` does not expose.

/// The common name in the subject of a certificate.
#[must_use]
pub fn subject_name(certificate: &[u8]) -> Option<String> {
    let (subject, _) = super::tls::names(&certificate.into()).ok()?;
    String::from_utf8(common_name(&subject)?.to_vec()).ok()
}

/// The first common name in a subject: a sequence of sets of (object identifier, text).
#[must_use]
pub fn common_name(mut subject: &[u8]) -> Option<&[u8]> {
    const COMMON_NAME: [u8; 3] = [0x55, 0x04, 0x03];
    while let Some((0x31, set, rest)) = element(subject) {
        let (_, pair, _) = element(set)?;
        let (tag, kind, text) = element(pair)?;
        if tag == 0x06 && kind == COMMON_NAME {
            return element(text).map(|(_, text, _)| text);
        }
        subject = rest;
    }
    None
}

/// The first element: its tag, its content, and what follows.
#[must_use]
pub fn element(bytes: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (tag, rest) = bytes.split_first()?;
    let (length, rest) = rest.split_first()?;
    let (length, rest) = match length {
        0..=0x7f => (usize::from(*length), rest),
        0x81 => rest.split_first().map(|(length, rest)| (usize::from(*length), rest))?,
        0x82 => {
            let (length, rest) = rest.split_first_chunk()?;
            (usize::from(u16::from_be_bytes(*length)), rest)
        }
        _ => return None,
    };
    let (content, rest) = rest.split_at_checked(length)?;
    Some((*tag, content, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    const ARBITER: &[u8] = b"Qnetd Server";

    #[test]
    fn the_common_name_is_found_and_nothing_upsets_the_reader() {
        let attribute = |oid: u8, text: &[u8]| {
            let mut pair = vec![0x06, 3, 0x55, 0x04, oid, 0x13, text.len() as u8];
            pair.extend(text);
            let mut set = vec![0x31, pair.len() as u8 + 2, 0x30, pair.len() as u8];
            set.extend(pair);
            set
        };
        let subject = [attribute(10, b"Org"), attribute(3, ARBITER)].concat();
        assert_eq!(common_name(&subject), Some(ARBITER));
        assert_eq!(common_name(&attribute(10, b"Qnetd Server")), None);
        for end in 0..subject.len() {
            assert_eq!(common_name(&subject[..end]), None);
        }
        assert_eq!(common_name(&[0x31, 0x82, 0xff]), None);
        assert_eq!(common_name(&[0x31, 0x84, 0, 0, 0, 1, 0]), None);
    }
}

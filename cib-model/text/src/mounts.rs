//! Mount tables: `/proc/self/mounts` and `/etc/fstab`.

/// One line of a table.
#[derive(Debug)]
pub struct Entry<'t> {
    pub source: &'t str,
    pub point: String,
    pub kind: &'t str,
    options: &'t str,
}

impl Entry<'_> {
    pub fn has_option(&self, name: &str) -> bool {
        self.options.split(',').any(|option| option == name)
    }
}

/// Reads the kernel's table. One space separates its fields, because a source can be empty.
pub fn entries(table: &str) -> impl Iterator<Item = Entry<'_>> {
    table.lines().filter_map(|line| entry(line.split(' ')))
}

pub fn fstab_entries(table: &str) -> impl Iterator<Item = Entry<'_>> {
    let all = table.lines().filter_map(|line| entry(line.split_ascii_whitespace()));
    all.filter(|entry| !entry.source.starts_with('#'))
}

fn entry<'t>(mut fields: impl Iterator<Item = &'t str>) -> Option<Entry<'t>> {
    let source = fields.next()?;
    let point = String::from_utf8_lossy(&unescape(fields.next()?.as_bytes())).into_owned();
    let mut optional = || fields.next().unwrap_or_default();
    Some(Entry { source, point, kind: optional(), options: optional() })
}

/// The kernel writes space, tab, newline and backslash as a backslash and three octal digits.
pub fn unescape(field: &[u8]) -> Vec<u8> {
    let mut parts = field.split(|byte| *byte == b'\\');
    let mut path = parts.next().unwrap_or_default().to_vec();
    for part in parts {
        let octal = |digits| u8::from_str_radix(str::from_utf8(digits).ok()?, 8).ok();
        let escaped =
            part.split_at_checked(3).and_then(|(digits, rest)| Some((octal(digits)?, rest)));
        let (byte, rest) = escaped.unwrap_or((b'\\', part));
        path.push(byte);
        path.extend(rest);
    }
    path
}

#[test]
fn a_mount_point_is_unescaped_and_a_comment_is_no_entry() {
    let table = "# /dev/a /old ext4 rw\n\n  /dev/b\t/my\\040data\\011x  xfs ro,noauto 0 0\n";
    let [entry] = &Vec::from_iter(fstab_entries(table))[..] else { panic!("one entry") };
    assert_eq!((entry.source, &*entry.point, entry.kind), ("/dev/b", "/my data\tx", "xfs"));
    assert!(entry.has_option("noauto") && !entry.has_option("auto"));
}

#[test]
fn a_source_may_be_empty_and_a_backslash_need_not_be_an_escape() {
    let entry = entries(" /mnt/a\\bcde tmpfs rw 0 0\n").next().unwrap();
    assert_eq!((entry.source, &*entry.point, entry.kind), ("", "/mnt/a\\bcde", "tmpfs"));
}

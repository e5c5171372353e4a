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

pub fn entries(table: &str) -> impl Iterator<Item = Entry<'_>> {
    table.lines().filter_map(|line| {
        let mut fields = line.split_ascii_whitespace();
        let source = fields.next().filter(|source| !source.starts_with('#'))?;
        let point = String::from_utf8_lossy(&unescape(fields.next()?.as_bytes())).into_owned();
        let mut optional = || fields.next().unwrap_or_default();
        Some(Entry { source, point, kind: optional(), options: optional() })
    })
}

/// The kernel writes space, tab, newline and backslash as a backslash and three octal digits.
pub fn unescape(field: &[u8]) -> Vec<u8> {
    let mut parts = field.split(|byte| *byte == b'\\');
    let mut path = parts.next().unwrap_or_default().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at(part.len().min(3));
        path.extend(str::from_utf8(digits).ok().and_then(|text| u8::from_str_radix(text, 8).ok()));
        path.extend(rest);
    }
    path
}

#[test]
fn a_mount_point_is_unescaped_and_a_comment_is_no_entry() {
    let table = "# /dev/a /old ext4 rw\n\n  /dev/b\t/my\\040data\\011x  xfs ro,noauto 0 0\n";
    let [entry] = &Vec::from_iter(entries(table))[..] else { panic!("one entry") };
    assert_eq!((entry.source, &*entry.point, entry.kind), ("/dev/b", "/my data\tx", "xfs"));
    assert!(entry.has_option("noauto") && !entry.has_option("auto"));
}

//! Finds the end of the WAL on disk, so that a vote needs neither a running server nor a finished replay.
//!
//! Only the framing is read: page headers, and the length and checksum of records. `pg_waldump` reports the end only
//! in the text of an error, and waits for a missing file.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use crate::rules::history::{History, Lsn, Timeline, Wal};

const SHORT_PAGE_HEADER: u64 = 24;
const LONG_PAGE_HEADER: u64 = 40;
const RECORD_HEADER: usize = 24;
/// Page flag: it begins with the rest of a record.
const CONTINUES: u16 = 1;
/// Page flag: a crash has torn the record that should continue here, and new records follow.
const OVERWRITES: u16 = 8;
/// The record of resource manager 0 after which the segment is unused.
const SWITCH: u8 = 0x40;
/// The bytes that are compared with another copy.
const SAMPLE: u64 = 8192;

pub struct WalDirectory {
    pub path: PathBuf,
    pub segment_size: u64,
    pub page_size: u64,
}

pub struct Tail {
    pub wal: Wal,
    /// The position of an incomplete record that extends into a later segment.
    pub torn: Option<Lsn>,
}

impl WalDirectory {
    /// A segment's file name without the timeline.
    pub fn segment(&self, position: Lsn) -> String {
        format!("{:08X}{:08X}", position >> 32, (position & 0xFFFF_FFFF) / self.segment_size)
    }

    pub fn file(&self, timeline: Timeline, position: Lsn) -> PathBuf {
        self.path.join(format!("{timeline:08X}{}", self.segment(position)))
    }

    /// The file with the byte at this position of a history. A timeline's first file repeats its parent's part of it.
    pub fn file_in(&self, history: &History, position: Lsn) -> PathBuf {
        self.file(history.timeline_at(position | (self.segment_size - 1)), position)
    }

    /// The last bytes before `end` that are not just padding, with their position. `None` if their file is gone.
    pub fn sample(&self, history: &History, end: Lsn) -> io::Result<Option<(Lsn, Vec<u8>)>> {
        let Some(last) = end.checked_sub(1) else { return Ok(None) };
        let Some(file) = optional(File::open(self.file_in(history, last)))? else {
            return Ok(None);
        };
        let first = last - last % self.segment_size;
        for end in (first + 1..=end).rev().step_by(SAMPLE as usize) {
            let begin = end.saturating_sub(SAMPLE).max(first);
            let mut bytes = vec![0; (end - begin) as usize];
            file.read_exact_at(&mut bytes, begin - first)?;
            if bytes.iter().any(|byte| *byte != 0) {
                return Ok(Some((begin, bytes)));
            }
        }
        Ok(None)
    }

    /// The timeline in the name of a segment or history file, and the first position of a segment.
    pub fn parse_name(&self, name: &str) -> Option<(Timeline, Option<Lsn>)> {
        let field = |at: usize| u32::from_str_radix(name.get(at..at + 8)?, 16).ok();
        if name.get(8..) == Some(".history") {
            return Some((field(0)?, None));
        }
        let begin = u64::from(field(8)?) << 32 | (u64::from(field(16)?) * self.segment_size);
        (name.len() == 24).then_some((field(0)?, Some(begin)))
    }

    /// Segments with their first position, and history files, in ascending order.
    pub fn files(&self) -> io::Result<Vec<(Timeline, Option<Lsn>, PathBuf)>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let parsed = entry.file_name().to_str().and_then(|name| self.parse_name(name));
            files.extend(parsed.map(|(timeline, begin)| (timeline, begin, entry.path())));
        }
        files.sort();
        Ok(files)
    }

    /// The last whole record of the latest timeline that has one. A segment is synced before the next one is written,
    /// so earlier segments need not be read.
    pub fn tail(&self) -> io::Result<Option<Tail>> {
        for (timeline, begin, _) in self.files()?.into_iter().rev() {
            let Some(begin) = begin else { continue };
            let file =
                optional(fs::read(self.path.join(history_name(timeline))))?.unwrap_or_default();
            let history = History::parse(timeline, &String::from_utf8_lossy(&file));
            let mut reader = Reader {
                directory: self,
                timeline,
                fork: history.begin(),
                file: None,
                page: Vec::new(),
                at: begin,
            };
            let Some((end, torn)) = reader.scan()? else { continue };
            if end > history.begin() {
                return Ok(Some(Tail { wal: Wal { history, end }, torn }));
            }
        }
        Ok(None)
    }
}

pub fn history_name(timeline: Timeline) -> String {
    format!("{timeline:08X}.history")
}

/// Any other error must not pass for the end of the WAL.
fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof) => {
            Ok(None)
        }
        other => other.map(Some),
    }
}

fn field<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    bytes[at..at + N].try_into().expect("N bytes")
}

enum Read {
    Record { previous: Lsn },
    Overwritten,
    End,
}

struct Reader<'d> {
    directory: &'d WalDirectory,
    timeline: Timeline,
    /// Where the timeline begins; 0 if that is unknown.
    fork: Lsn,
    file: Option<File>,
    page: Vec<u8>,
    at: Lsn,
}

impl Reader<'_> {
    /// Reads the page that begins here, and returns its flags and the bytes that are left of a continued record. A page
    /// of a recycled file has an old address or, after a point-in-time recovery, an old timeline.
    fn enter_page(&mut self) -> io::Result<Option<(u16, u64)>> {
        let offset = self.at % self.directory.segment_size;
        if offset == 0 {
            self.file = optional(File::open(self.directory.file(self.timeline, self.at)))?;
        }
        let Some(file) = &self.file else { return Ok(None) };
        self.page.resize(self.directory.page_size as usize, 0);
        if optional(file.read_exact_at(&mut self.page, offset))?.is_none()
            || u64::from_ne_bytes(field(&self.page, 8)) != self.at
            || (1..=self.at).contains(&self.fork)
                && u32::from_ne_bytes(field(&self.page, 4)) != self.timeline
        {
            return Ok(None);
        }
        self.at += if offset == 0 { LONG_PAGE_HEADER } else { SHORT_PAGE_HEADER };
        Ok(Some((
            u16::from_ne_bytes(field(&self.page, 2)),
            u32::from_ne_bytes(field(&self.page, 16)).into(),
        )))
    }

    fn left_in_page(&self) -> u64 {
        self.at.next_multiple_of(self.directory.page_size) - self.at
    }

    fn rest_of_page(&self) -> &[u8] {
        &self.page[(self.at % self.directory.page_size) as usize..]
    }

    /// Reads from the start of a segment. Returns the end of the last record, and [`Tail::torn`].
    fn scan(&mut self) -> io::Result<Option<(Lsn, Option<Lsn>)>> {
        let size = self.directory.segment_size;
        while self.left_in_page() == 0 {
            let Some((flags, rest)) = self.enter_page()? else { return Ok(None) };
            if flags & CONTINUES != 0 {
                self.at += rest.next_multiple_of(8).min(self.left_in_page());
            }
            if self.at.is_multiple_of(size) {
                return Ok(None);
            }
        }
        let (mut last, mut end, mut torn) = (None, None, None);
        while self.left_in_page() > 0 || self.enter_page()?.is_some() {
            let begin = self.at;
            match self.record()? {
                Read::Record { previous } if last.is_none_or(|last| last == previous) => {
                    (last, end) = (Some(begin), Some(self.at));
                }
                Read::Overwritten => {}
                _ => {
                    torn = (self.at / size > begin / size).then_some(begin);
                    break;
                }
            }
        }
        Ok(end.map(|end| (end, torn)))
    }

    fn record(&mut self) -> io::Result<Read> {
        let mut left = u64::from(u32::from_ne_bytes(field(self.rest_of_page(), 0)));
        let (mut header, mut checksum) = (Vec::with_capacity(RECORD_HEADER), 0);
        if left < RECORD_HEADER as u64 {
            return Ok(Read::End);
        }
        while left > 0 {
            if self.left_in_page() == 0 {
                match self.enter_page()? {
                    Some((flags, _)) if flags & OVERWRITES != 0 => return Ok(Read::Overwritten),
                    Some((flags, rest)) if flags & CONTINUES != 0 && rest == left => {}
                    _ => return Ok(Read::End),
                }
            }
            let length = left.min(self.left_in_page());
            let bytes = &self.rest_of_page()[..length as usize];
            let (head, body) = bytes.split_at(bytes.len().min(RECORD_HEADER - header.len()));
            header.extend_from_slice(head);
            checksum = crc32c::crc32c_append(checksum, body);
            (self.at, left) = (self.at + length, left - length);
        }
        if crc32c::crc32c_append(checksum, &header[..20]) != u32::from_ne_bytes(field(&header, 20))
        {
            return Ok(Read::End);
        }
        let is_switch = header[17] == 0 && header[16] & 0xF0 == SWITCH;
        self.at = self.at.next_multiple_of(if is_switch { self.directory.segment_size } else { 8 });
        Ok(Read::Record { previous: u64::from_ne_bytes(field(&header, 8)) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PAGE: usize = 1024;
    const SEGMENT: usize = 4 * PAGE;

    /// The WAL of records with these lengths, and the end of each.
    fn frame(lengths: &[usize]) -> (Vec<u8>, Vec<usize>) {
        let (mut wal, mut ends, mut previous) = (Vec::new(), Vec::new(), 0);
        for &length in lengths {
            let mut record = vec![7; length];
            record[..4].copy_from_slice(&(length as u32).to_ne_bytes());
            record[8..16].copy_from_slice(&(previous as u64).to_ne_bytes());
            let checksum = crc32c::crc32c_append(crc32c::crc32c(&record[24..]), &record[..20]);
            record[20..24].copy_from_slice(&checksum.to_ne_bytes());
            for (index, byte) in record.into_iter().enumerate() {
                if wal.len() % PAGE == 0 {
                    let mut header = vec![0; if wal.len() % SEGMENT == 0 { 40 } else { 24 }];
                    header[2..4].copy_from_slice(&u16::from(index > 0).to_ne_bytes());
                    header[8..16].copy_from_slice(&(wal.len() as u64).to_ne_bytes());
                    header[16..20].copy_from_slice(&((length - index) as u32).to_ne_bytes());
                    wal.extend(header);
                }
                previous = if index == 0 { wal.len() } else { previous };
                wal.push(byte);
            }
            wal.resize(wal.len().next_multiple_of(8), 0);
            ends.push(wal.len());
        }
        (wal, ends)
    }

    #[test]
    fn a_segment_that_was_recycled_under_its_own_number_is_ignored() {
        let (wal, ends) = frame(&[96; 100]);
        let folder = tempfile::tempdir().unwrap();
        let directory = WalDirectory {
            path: folder.path().into(),
            segment_size: SEGMENT as u64,
            page_size: PAGE as u64,
        };
        fs::write(folder.path().join(history_name(2)), format!("1 0/{:X}", ends[0])).unwrap();
        fs::write(directory.file(2, 0), [&wal[..ends[2]], &[0; PAGE]].concat()).unwrap();
        fs::write(directory.file(2, SEGMENT as u64), &wal[SEGMENT..2 * SEGMENT]).unwrap();
        assert_eq!(directory.tail().unwrap().unwrap().wal.end, ends[2] as u64);
    }

    /// The records end with a page, split their header, and span whole segments.
    #[test]
    fn a_cut_anywhere_leaves_the_last_whole_record() {
        let (wal, ends) = frame(&[PAGE - 40, PAGE - 32, 51, 2 * SEGMENT, 30, 2500, 24]);
        let folder = tempfile::tempdir().unwrap();
        let directory = WalDirectory {
            path: folder.path().into(),
            segment_size: SEGMENT as u64,
            page_size: PAGE as u64,
        };
        for cut in (0..=wal.len()).step_by(8) {
            // The later files are recycled.
            let mut disk = [vec![0; SEGMENT], wal[..SEGMENT].repeat(4)].concat();
            disk[cut..cut.next_multiple_of(PAGE)].fill(0);
            disk[..cut].copy_from_slice(&wal[..cut]);
            for (number, segment) in disk.chunks(SEGMENT).enumerate() {
                let file = File::options()
                    .write(true)
                    .create(true)
                    .truncate(false)
                    .open(directory.file(1, (number * SEGMENT) as u64));
                file.unwrap().write_all_at(segment, 0).unwrap();
            }
            let end = directory.tail().unwrap().map(|tail| tail.wal.end as usize);
            assert_eq!(end, ends.iter().copied().rfind(|end| *end <= cut), "cut at {cut}");
        }
    }
}

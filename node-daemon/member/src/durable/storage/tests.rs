use std::sync::Arc;

use raft::{GetEntriesContext, Storage};

use super::*;
use crate::durable::testing::MemoryDisk;

fn open(disk: &Arc<MemoryDisk>) -> Result<Log, Error> {
    Log::open(disk.clone(), Instance::new(1, 7)).map(|(log, _)| log)
}

fn entry(index: u64, term: u64, data: &[u8]) -> eraftpb::Entry {
    eraftpb::Entry { index, term, data: data.to_vec().into(), ..Default::default() }
}

/// A log with one record for each command.
fn written(commands: &[&[u8]]) -> (Arc<MemoryDisk>, Log) {
    let disk = Arc::default();
    let mut log = open(&disk).unwrap();
    for (command, index) in commands.iter().zip(1..) {
        log.append(vec![entry(index, 1, command)]).unwrap();
    }
    (disk, log)
}

#[test]
fn no_flipped_bit_loses_an_entry_unnoticed() {
    let mut nearly_zeros = [0; 1100];
    (nearly_zeros[600], nearly_zeros[1099]) = (0x10, 0xff);
    for last in [&[7; 600][..], &[0; 1100], &nearly_zeros] {
        let (disk, log) = written(&[b"first", last]);
        let length = log.file.length as usize;
        disk.damage(LOG, |bytes| bytes.truncate(length + 600));
        for at in 0..length + 50 {
            disk.damage(LOG, |bytes| bytes[at] ^= 0x10);
            match LogFile::read(open_log(&*disk).unwrap()) {
                Ok((file, _)) => assert_eq!(file.last, 2, "byte {at}"),
                Err(error) => {
                    assert!(matches!(error, Error::Corrupt(_)) && at < length, "byte {at}")
                }
            }
            disk.damage(LOG, |bytes| bytes[at] ^= 0x10);
        }
    }
}

#[test]
fn a_torn_write_at_any_offset_is_dropped() {
    let mut random = fastrand::Rng::with_seed(1);
    let mut torn = 0;
    for shift in 0..SECTOR as usize {
        let (disk, mut log) = written(&[&vec![7; shift]]);
        disk.damage(LOG, |bytes| bytes.truncate(log.file.length as usize + shift % 2 * 2000));
        disk.set_failing(true);
        log.append(vec![entry(2, 1, &[9; 1200])]).unwrap_err();
        disk.cut_power(&mut random);
        disk.set_failing(false);
        let (log, dropped) = Log::open(disk, log.instance()).unwrap();
        assert!(log.file.last == 1 || (log.file.last, dropped) == (2, 0), "shift {shift}");
        torn += usize::from(dropped > 0);
    }
    assert!(torn > 200, "{torn}");
}

#[test]
fn a_log_that_lacks_more_than_its_last_record_is_refused() {
    let length = written(&[b"one"]).1.file.length;
    let (disk, _) = written(&[b"one", b"two", b"three"]);
    disk.damage(LOG, |bytes| bytes.truncate(length as usize));
    assert!(matches!(open(&disk), Err(Error::Corrupt(reason)) if reason.contains("were synced")));
}

#[test]
fn entries_are_read_from_the_file_as_last_written_and_checked() {
    let (disk, mut log) = written(&[]);
    log.append((1..=3).map(|index| entry(index, 1, b"old")).collect()).unwrap();
    log.meta.commit = 2;
    log.append(vec![entry(2, 2, b"new")]).unwrap();
    let (end, log) = (log.file.length as usize, open(&disk).unwrap());
    let read = || log.entries(1, 3, None, GetEntriesContext::empty(true));
    assert_eq!(read().unwrap(), [entry(1, 1, b"old"), entry(2, 2, b"new")]);
    assert_eq!((log.term(1), log.last_index()), (Ok(1), Ok(2)));
    disk.damage(LOG, |bytes| bytes[end - 1] ^= 1);
    assert!(read().is_err() && matches!(log.read_error.get(), Some(Error::Corrupt(_))));
}

#[test]
fn a_record_recovered_after_a_failed_sync_survives_a_power_cut() {
    let mut random = fastrand::Rng::with_seed(1);
    for size in [1, 500, 5000, CHUNK as usize + 5000] {
        for failed_restarts in 0..3 {
            let (disk, mut log) = written(&[b"first"]);
            disk.set_failing(true);
            log.meta.vote = 3;
            log.append(vec![entry(2, 1, &vec![9; size])]).unwrap_err();
            (0..failed_restarts).for_each(|_| assert!(open(&disk).is_err()));
            disk.set_failing(false);
            assert_eq!(open(&disk).unwrap().file.last, 2);
            disk.cut_power(&mut random);
            let log = open(&disk).unwrap();
            assert_eq!((log.file.last, log.meta.vote), (2, 3), "{size} bytes");
        }
    }
}

#[test]
fn a_power_cut_during_recovery_loses_nothing() {
    for seed in 0..20 {
        let (disk, _) = written(&[b"first", &[9; 5000]]);
        disk.set_failing(true);
        assert!(open(&disk).is_err());
        disk.cut_power(&mut fastrand::Rng::with_seed(seed));
        disk.set_failing(false);
        assert_eq!(open(&disk).unwrap().file.last, 2, "seed {seed}");
    }
}

#[test]
fn other_files_whose_sync_failed_are_not_trusted() {
    for seed in 0..20 {
        let (disk, mut log) = written(&[b"first", &[9; 5000]]);
        disk.set_failing(true);
        for name in [COMPACTED, RECEIVED] {
            let draft = log.draft(name, log.applied_position()).unwrap();
            log.switch_to(name, draft).unwrap_err();
        }
        log.synced.clear().unwrap_err();
        marks::mark_corrupt(&*disk, "reason").unwrap_err();
        disk.set_failing(false);
        open(&disk).unwrap().append(vec![entry(3, 1, b"third")]).unwrap();
        disk.cut_power(&mut fastrand::Rng::with_seed(seed));
        assert_eq!(open(&disk).unwrap().file.last, 3, "seed {seed}");
    }
}

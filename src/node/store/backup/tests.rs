//! The format, byte by byte. Its recorded bytes are in `tests/formats`, and never change.

use data_encoding::HEXLOWER;
use proptest::prelude::*;

use super::*;
use crate::store::MemoryStore;
use gaggle_base::id::{Epoch, Origin, PublicKey, Seq};
use gaggle_engine::dispatch::admission::OperationRequest;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::replica::rows::Rows;
use gaggle_engine::replica::snapshot::Part;
use gaggle_engine::service;
use gaggle_engine::service::{Write as Job, WriteId};
use gaggle_protocol::model::requests::operation::Operation;

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/formats/backup-1.txt");

fn identity() -> StoreIdentity {
    StoreIdentity { cluster: "lenss".into(), host: "lenss3".parse().unwrap() }
}

/// A store with this many posts of this length.
fn store(posts: u64, chars: usize) -> MemoryStore {
    let store = MemoryStore::new();
    let mark = WriterMark { process: "W5".parse().unwrap(), pid: 5, version: 1 };
    let epoch = store.take_epoch(&mark).unwrap().epoch;
    let ask = |id: String, op| {
        Job::Operation(OperationRequest::from_parts(PublicKey([1; 32]), id.parse().unwrap(), op, Default::default()))
    };
    let origin = Origin { host: identity().host, incarnation: 7 };
    let mut jobs = vec![Job::SetOrigin(origin), ask("name".into(), Operation::register("ann".parse().unwrap()))];
    jobs.extend(
        (0..posts).map(|number| ask(format!("p-{number}"), Operation::post("x".repeat(chars).parse().unwrap()))),
    );
    let jobs = jobs.into_iter().map(|job| (WriteId(1), job)).collect();
    store.commit(epoch, Wall(1_000_000), jobs).unwrap();
    store.write(crate::store::suite::formats::reset_version).unwrap();
    store
}

fn backup(store: &dyn Store) -> Vec<u8> {
    write_backup(store, &identity(), Wall(2_000_000), Vec::new(), &|| false).unwrap()
}

/// Reads a whole backup, and counts its frames and rows.
fn read(bytes: &[u8]) -> Result<(BackupHead, u64, u64), InvalidBackup> {
    let mut reader = BackupReader::open(bytes)?;
    let mut frames = 2;
    while reader.step(&mut |_, _, _| {})? == Progress::More {
        frames += 1;
    }
    assert_eq!(reader.bytes(), bytes.len() as u64);
    Ok((reader.head().clone(), frames, reader.rows()))
}

/// The offset of each frame, and of the end.
fn frames(bytes: &[u8]) -> Vec<usize> {
    let mut places = vec![MAGIC.len() + 4];
    while let Some(length) = places.last().and_then(|at| bytes[*at..].first_chunk()) {
        let length = usize::try_from(u32::from_be_bytes(*length)).unwrap();
        places.push(places.last().unwrap() + 4 + length + SUM_BYTES);
    }
    places
}

fn all(store: &dyn Store) -> Vec<(Table, Vec<u8>, Vec<u8>)> {
    let mut found = Vec::new();
    store
        .read(&mut |rows| {
            for table in Table::ALL {
                rows.ascend(table, &[], &[], &mut |key, value| {
                    found.push((table, key.to_vec(), value.to_vec()));
                    Walk::On
                });
            }
        })
        .unwrap();
    found
}

/// The start, and then a line for each frame, with its length, body and checksum.
fn as_text(bytes: &[u8]) -> String {
    let places = frames(bytes);
    let mut text = format!("{}\n", HEXLOWER.encode(&bytes[..places[0]]));
    for frame in places.windows(2) {
        let body = frame[0] + 4;
        let sum = frame[1] - SUM_BYTES;
        let parts =
            [&bytes[frame[0]..body], &bytes[body..sum], &bytes[sum..frame[1]]].map(|part| HEXLOWER.encode(part));
        text += &format!("{}\n", parts.join(" "));
    }
    text
}

#[test]
fn a_backup_has_these_bytes() {
    let text = as_text(&backup(&store(1, 3)));
    assert_eq!(std::fs::read_to_string(GOLDEN).unwrap(), text, "the format has changed, so it needs a new version");
}

#[test]
fn a_backup_can_be_read() {
    let store = store(1_000, 500);
    let bytes = backup(&store);
    let (head, frames, rows) = read(&bytes).unwrap();
    assert_eq!((head.cluster.as_str(), head.entries, rows), ("lenss", 1_001, all(&store).len() as u64));
    assert!(frames > 8, "several frames of a table: {frames}");
}

#[test]
fn every_flipped_bit_is_found() {
    let mut bytes = backup(&store(1, 3));
    for at in 0..bytes.len() {
        for bit in 0..8 {
            bytes[at] ^= 1 << bit;
            assert!(read(&bytes).is_err(), "bit {bit} of byte {at}");
            bytes[at] ^= 1 << bit;
        }
    }
    assert!(read(&bytes).is_ok());
}

#[test]
fn truncated_and_extended_files_are_refused() {
    let mut bytes = backup(&store(1, 3));
    for length in 0..bytes.len() {
        let fault = read(&bytes[..length]).unwrap_err();
        assert!(matches!(fault, InvalidBackup::Truncated { .. }), "{length}: {fault}");
    }
    bytes.push(0);
    assert!(matches!(read(&bytes), Err(InvalidBackup::Damaged { .. })));
}

#[test]
fn removed_moved_and_repeated_frames_are_found() {
    let bytes = backup(&store(1_000, 500));
    let places = frames(&bytes);
    let frame = |number: usize| &bytes[places[number]..places[number + 1]];
    let with = |order: &[usize]| {
        order.iter().fold(bytes[..places[0]].to_vec(), |mut file, number| {
            file.extend(frame(*number));
            file
        })
    };
    let right: Vec<usize> = (0..places.len() - 1).collect();
    assert_eq!(with(&right), bytes);
    for at in 0..right.len() - 1 {
        let mut without = right.clone();
        let mut twice = right.clone();
        let mut swapped = right.clone();
        without.remove(at);
        twice.insert(at, at);
        swapped.swap(at, at + 1);
        for order in [without, twice, swapped] {
            assert!(read(&with(&order)).is_err(), "{order:?}");
        }
    }
}

#[test]
fn other_files_and_newer_formats_are_refused() {
    let bytes = backup(&store(1, 3));
    let newer = [&MAGIC[..], &3_u32.to_be_bytes(), &bytes[16..]].concat();
    let fault = read(&newer).unwrap_err();
    assert!(matches!(fault, InvalidBackup::Newer { what: "backup format", found: 3, newest: 2 }), "{fault}");
    assert!(matches!(read(b"a file that is something else"), Err(InvalidBackup::OtherFile)));
    let head = BackupHead { disk_format: FORMAT + 1, ..read(&bytes).unwrap().0 };
    let fault = read(&Writer::begin(Vec::new(), &head, VERSION_ROWS_ONLY).unwrap().end().unwrap()).unwrap_err();
    assert!(matches!(fault, InvalidBackup::Newer { what: "disk format", .. }), "{fault}");
}

#[test]
fn a_length_over_the_limit_is_refused() {
    let bytes = backup(&store(1, 3));
    let huge = [&bytes[..16], &u32::MAX.to_be_bytes(), &bytes[20..]].concat();
    let fault = read(&huge).unwrap_err().to_string();
    assert_eq!(fault, "it is damaged in the frame at byte 16: its length of 4294967295 bytes is over the limit");
}

/// The error for a file with these rows and valid checksums.
fn fault_of(head: &BackupHead, rows: &[(Table, &[u8], &[u8])]) -> String {
    let mut writer = Writer::begin(Vec::new(), head, VERSION_ROWS_ONLY).unwrap();
    rows.iter().for_each(|(table, key, value)| writer.row(*table, key, value).unwrap());
    read(&writer.end().unwrap()).unwrap_err().to_string()
}

#[test]
fn unordered_rows_and_wrong_headers_are_found() {
    let store = store(1, 3);
    let head = read(&backup(&store)).unwrap().0;
    let rows = all(&store);
    let rows: Vec<_> = rows.iter().map(|(table, key, value)| (*table, key.as_slice(), value.as_slice())).collect();
    let mut swapped = rows.clone();
    swapped.swap(0, 1);
    assert!(fault_of(&head, &swapped).contains("not in order"));
    let mut twice = rows.clone();
    twice.insert(1, rows[0]);
    assert!(fault_of(&head, &twice).contains("not in order"));
    assert!(fault_of(&head, &rows[..rows.len() - 1]).contains("have the digest"));
    assert!(fault_of(&BackupHead { digest: Digest(1), ..head.clone() }, &rows).contains("not 0000"));
    assert!(fault_of(&BackupHead { entries: 9, ..head.clone() }, &rows).contains("the header"));
    let mut unknown = vec![ROWS, 99];
    unknown.extend([0, 1, 0, 0, 0, 0, b'k']);
    let mut writer = Writer::begin(Vec::new(), &head, VERSION_ROWS_ONLY).unwrap();
    writer.frame(&unknown).unwrap();
    assert!(read(&writer.out).unwrap_err().to_string().contains("no table 99"));
}

#[test]
fn wrong_bytes_with_valid_checksums_do_no_harm() {
    let bytes = backup(&store(1, 3));
    let places = frames(&bytes);
    let mut refused = 0;
    let mut read_on = 0;
    for (number, frame) in places.windows(2).enumerate() {
        for at in frame[0] + 4..frame[1] - SUM_BYTES {
            for change in [1, 0x80, 0xff] {
                let mut file = start(VERSION_ROWS_ONLY).to_vec();
                let mut sum = start(VERSION_ROWS_ONLY);
                for (other, frame) in places.windows(2).enumerate() {
                    let length = &bytes[frame[0]..frame[0] + 4];
                    let mut body = bytes[frame[0] + 4..frame[1]].to_vec();
                    body.truncate(body.len() - SUM_BYTES);
                    if other == number {
                        body[at - frame[0] - 4] ^= change;
                    }
                    sum = next_sum(&sum, length.try_into().unwrap(), &body);
                    file.extend([length, &body, &sum].concat());
                }
                match read(&file) {
                    Ok(_) => read_on += 1,
                    Err(_) => refused += 1,
                }
            }
        }
    }
    // Some changes give a valid backup of another store, because no digest covers the log and the host's own state.
    assert!(refused > read_on, "{refused} refused, {read_on} read");
}

#[test]
fn a_cancelled_backup_is_not_written() {
    let outcome = write_backup(&store(1, 3), &identity(), Wall(0), Vec::new(), &|| true);
    assert!(matches!(outcome, Err(CreateError::Cancelled)), "{outcome:?}");
}

#[test]
fn a_host_that_still_fetches_its_data_makes_no_backup() {
    let store = store(1, 3);
    let mark = WriterMark { process: "W6".parse().unwrap(), pid: 6, version: 1 };
    let epoch = store.take_epoch(&mark).unwrap().epoch;
    let mut first = None;
    store.read(&mut |rows| first = Some(service::read_chunk(rows, &[], usize::MAX))).unwrap();
    let vector = [(Origin { host: "lenss4".parse().unwrap(), incarnation: 8 }, Seq(9))].into_iter().collect();
    let part = Part { at: vec![], bytes: first.unwrap().bytes, next: Some(vec![b'z']), vector };
    store.commit(epoch, Wall(1_000_000), vec![(WriteId(1), Job::Snapshot(part))]).unwrap();
    let outcome = write_backup(&store, &identity(), Wall(0), Vec::new(), &|| false);
    assert!(matches!(outcome, Err(CreateError::Unfinished)), "{outcome:?}");
}

#[test]
fn a_restored_store_has_the_same_rows_but_no_origin() {
    let store = store(1_000, 500);
    let bytes = backup(&store);
    let folder = tempfile::tempdir().unwrap();
    restore_rows(folder.path(), BackupReader::open(bytes.as_slice()).unwrap(), &|| false).unwrap();
    let restored = LmdbStore::open(folder.path(), &identity()).unwrap();
    let mut expected = all(&store);
    expected.retain(|(table, key, _)| (*table, key.as_slice()) != (Table::Meta, b"origin"));
    assert_eq!(all(&restored), expected);
    let mut store_state = None;
    restored.read(&mut |rows: &dyn Rows| store_state = Some(gaggle_engine::service::store_state(rows))).unwrap();
    let store_state = store_state.unwrap();
    assert_eq!((store_state.origin, store_state.epoch), (None, Epoch(1)));
    assert_eq!(store_state.vector.iter().map(|(_, seq)| seq).collect::<Vec<_>>(), [Seq(1_001)]);
}

proptest! {
    #[test]
    fn arbitrary_bodies_do_no_harm(kind in 0_u8..4, body in proptest::collection::vec(0_u8.., 0..60)) {
        let head = read(&backup(&store(0, 1))).unwrap().0;
        let mut writer = Writer::begin(Vec::new(), &head, VERSION_ROWS_ONLY).unwrap();
        writer.frame(&[&[kind][..], &body].concat()).unwrap();
        let _ = read(&writer.out);
        let _ = read(&[&start(VERSION_ROWS_ONLY)[..], &body].concat());
    }
}

/// The rows of a small store, and files with these contents, each under the hash of its pair's first part. One
/// more file is missing.
fn with_files(files: &[(&[u8], &[u8])]) -> Vec<u8> {
    let store = store(1, 3);
    let mut writer = Writer::begin(Vec::new(), &read(&backup(&store)).unwrap().0, VERSION).unwrap();
    all(&store).iter().for_each(|(table, key, value)| writer.row(*table, key, value).unwrap());
    writer.flush().unwrap();
    for (named, content) in files {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(content).unwrap();
        files::frames(blake3::hash(named).into(), Some(&file.reopen().unwrap()), |body| writer.frame(body)).unwrap();
    }
    files::frames(blake3::Hash::from_bytes([0xff; 32]).into(), None, |body| writer.frame(body)).unwrap();
    writer.end().unwrap()
}

#[test]
fn a_backup_with_a_file_has_these_bytes() {
    let recorded = std::fs::read_to_string(GOLDEN.replace("backup-1", "backup-2")).unwrap();
    let text = as_text(&with_files(&[(b"picture", b"picture")]));
    assert_eq!(recorded, text, "the format has changed, so it needs a new version");
}

#[test]
fn files_come_back_whole_or_the_backup_is_invalid() {
    let long = vec![7; 2 * limits::BACKUP_CHUNK_BYTES];
    let mut contents: [&[u8]; 3] = [b"", b"short", &long];
    contents.sort_by_key(|content| *blake3::hash(content).as_bytes());
    let bytes = with_files(&contents.map(|content| (content, content)));
    let mut reader = BackupReader::open(&bytes[..]).unwrap();
    let mut found = BTreeMap::<_, Vec<u8>>::new();
    let mut visit = |hash, part: &[u8]| found.entry(hash).or_default().extend(part);
    while reader.step_with_files(&mut |_, _, _| {}, &mut visit).unwrap() == Progress::More {}
    assert!(found.values().eq(contents) && (reader.files(), reader.missing_files()) == (3, 1));
    let [first, second, _] = contents;
    for files in
        [[(first, first), (second, first)], [(first, second), (second, second)], [(second, second), (first, first)]]
    {
        assert!(matches!(read(&with_files(&files)), Err(InvalidBackup::Damaged { .. })));
    }
}

#[test]
fn the_limit_on_metadata_spares_rows_that_grow_with_the_site() {
    let store = store(1, 1);
    let value = vec![0; 1 << 20];
    let before = read(&backup(&store)).unwrap().2;
    let count = (limits::BACKUP_META_BYTES_MAX >> 20) + 1;
    let written = store.write(|rows| {
        (0..count).for_each(|number| rows.put(Table::Meta, format!("m{number}").as_bytes(), &value));
        Ok(())
    });
    written.unwrap();
    assert_eq!(read(&backup(&store)).unwrap().2, before + count);
}

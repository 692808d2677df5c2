//! The decisions, and pruning in each order with another host's backup.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::Duration;

use tokio_util::sync::CancellationToken;

use super::catalog::Series;
use super::destination::Destination;
use super::format::{self, Backup, BackupId, Checksum, INDEX, Manifest, PRUNING};
use super::{plan, prune};
use gaggle_base::topology::BackupTarget;
use gaggle_engine::replica::position::Position;
use gaggle_engine::replica::position::Relation::{self, Ahead, Covered, Forked, Passed};

const DAY: u64 = 86_400;

fn id(number: u64, day: u64, host: &str) -> BackupId {
    BackupId { number, seconds: day * DAY, host: host.parse().unwrap() }
}

/// A series with one backup for each day and number of writes.
fn series(name: &str, backups: &[(u64, u64)]) -> Vec<Backup> {
    let of_origin = |value| [("a.1".to_owned(), value)].into();
    let backup = |(number, (day, writes)): (u64, &(u64, u64))| Backup {
        series: name.to_owned(),
        id: id(number, *day, "a"),
        manifest: Some(Manifest {
            position: Position { vector: of_origin(*writes), timestamps: of_origin(*day) },
            ..Manifest::default()
        }),
    };
    (1..).zip(backups).map(backup).collect()
}

#[test]
fn only_our_names_are_parsed() {
    assert_eq!("12-19700103T000000Z-x-y".parse(), Ok(id(12, 2, "x-y")));
    for text in ["", "012-19700103T000000Z-a", "1-19691231T000000Z-a", "1-19700103T000000Z-../a", "1-2-a"] {
        assert!(text.parse::<BackupId>().is_err(), "{text}");
    }
    assert_eq!(format::parse_media_key("holiday-2026-1"), None);
}

#[test]
fn every_changed_bit_of_an_index_is_noticed() {
    let bytes = format::encode(&["abc"]).unwrap().into_bytes();
    assert_eq!(format::decode(&bytes), Some(["abc".to_owned()]));
    for bit in 0..bytes.len() * 8 {
        let mut changed = bytes.clone();
        changed[bit / 8] ^= 1 << (bit % 8);
        assert_eq!(format::decode::<Vec<String>>(&changed), None);
    }
}

#[test]
fn a_backup_is_due_daily_and_after_a_new_key_whatever_a_wrong_clock_wrote() {
    let backups = series("s", &[(900, 1), (10, 2)]);
    assert_eq!(plan::current(&backups, None, &BTreeSet::new(), 11 * DAY - 1), Some(backups[1].id));
    assert_eq!(plan::current(&backups, None, &BTreeSet::new(), 11 * DAY), None);
    assert_eq!(plan::current(&backups, Some("age1new"), &BTreeSet::new(), 10 * DAY), None);
    assert_eq!([0, 1, 2, 99].map(|failures| plan::pause(DAY, failures, 2 * DAY - 50).as_secs()), [50, 10, 20, 3_600]);
    let is_late = |hours: u64| plan::is_late(&[900 * DAY, DAY], Duration::ZERO, DAY + hours * 3_600);
    assert_eq!([25, 26].map(is_late), [false, true]);
    assert_eq!([60, 7_200].map(|seconds| plan::is_late(&[], Duration::from_secs(seconds), DAY)), [false, true]);
}

#[test]
fn a_backup_without_a_host_is_current_only_while_that_host_is_unreachable() {
    let mut backups = series("s", &[(1, 9), (5, 4), (5, 5)]);
    for backup in &mut backups[1..] {
        backup.manifest.as_mut().unwrap().unreached_hosts.insert("b".to_owned());
    }
    let current = |hosts: &[&str]| {
        plan::current(&backups, None, &hosts.iter().map(|host| host.parse().unwrap()).collect(), 5 * DAY)
    };
    assert_eq!([current(&["a", "c"]), current(&["a", "b"])], [Some(backups[2].id), None]);

    let better = |new: &Backup| plan::much_better(&backups[..1], new.manifest.as_ref().unwrap());
    assert_eq!([better(&backups[1]), better(&backups[2])], [Some(backups[0].id), None]);
    assert_eq!(better(&series("s", &[(5, 1)])[0]), None, "all hosts were restored");
}

#[test]
fn pruning_keeps_the_newest_and_what_they_lack() {
    let expired = |backups: &[Backup], new: usize, keep| -> Vec<u64> {
        plan::expired(backups, &backups[new - 1], keep, backups[new - 1].id.seconds)
            .iter()
            .map(|id| id.number)
            .collect()
    };
    let mut backups = series("s", &[(900, 1), (2, 2), (3, 3), (4, 4)]);
    assert_eq!(expired(&backups, 4, 2), [2, 1]);
    assert_eq!(expired(&backups, 3, 1), [2, 1], "another host finished a later one first");
    backups[2].manifest = None;
    assert_eq!(expired(&backups, 4, 2), [1], "a damaged one does not count");
    assert_eq!(expired(&series("s", &[(1, 8), (2, 9), (3, 1), (4, 1)]), 4, 1), [3, 1], "an isolated host");
    assert_eq!(expired(&series("s", &[(2, 9), (32, 1)]), 2, 1), [1]);
    let unfinished = [id(1, 9, "a"), id(1, 9, "b"), id(1, 2, "b"), id(2, 9, "a")];
    assert_eq!(unfinished.map(|one| plan::is_abandoned(one, id(2, 9, "a"))), [true, false, true, false]);
}

#[test]
fn a_restore_chooses_only_a_backup_that_has_everything() {
    let days = |all: &[Backup]| -> Vec<u64> { plan::candidates(all).iter().map(|one| one.id.seconds / DAY).collect() };
    assert_eq!(days(&series("s", &[(900, 1), (2, 2)])), [2]);
    assert_eq!(days(&series("s", &[(1, 8), (2, 9), (3, 1)])), [3, 2]);
    assert_eq!(days(&[series("restored", &[(5, 3)]), series("lost", &[(1, 1), (2, 2)])].concat()), [5]);
    assert_eq!(days(&[series("drill", &[(5, 1)]), series("real", &[(1, 1), (2, 2)])].concat()), [5, 2]);
}

#[test]
fn a_backup_of_another_history_stays_for_thirty_measured_days_and_a_restore_asks() {
    let mut backups = series("s", &[(1, 120), (400, 160)]);
    backups[1].manifest.as_mut().unwrap().unknown = [id(1, 1, "a").to_string()].into();
    assert_eq!([31 * DAY - 1, 31 * DAY].map(|now| plan::expired(&backups, &backups[1], 1, now).len()), [0, 1]);
    assert_eq!(plan::candidates(&backups).len(), 2);
}

#[test]
fn a_backup_is_unknown_once_no_host_can_have_its_writes_and_stays_so() {
    let mut backups = series("s", &[(900, 120), (2, 160)]);
    let none = BTreeSet::new();
    let first = BTreeSet::from([backups[0].id.to_string()]);
    let away = BTreeSet::from(["b".to_owned()]);
    let compare = |backups: &[Backup], relation: Relation, earlier, unreached| {
        let found = plan::compare(&[(&backups[0], relation), (&backups[1], Passed)], earlier, unreached);
        assert!(found.newest <= 2 * DAY, "it must be possible to accept the backup of a wrong clock");
        (found.unknown.len(), found.undecided.len())
    };
    let all = [Passed, Covered, Ahead, Forked];
    assert_eq!(all.map(|one| compare(&backups, one, &none, &none)), [(0, 0), (0, 0), (1, 0), (1, 0)]);
    assert_eq!(all.map(|one| compare(&backups, one, &none, &away)), [(0, 0), (0, 0), (0, 1), (1, 0)]);
    assert_eq!(all.map(|one| compare(&backups, one, &first, &away)), [(0, 0), (1, 0), (1, 0), (1, 0)]);
    backups[0].manifest.as_mut().unwrap().position.timestamps.clear();
    assert_eq!(compare(&backups, Ahead, &none, &none), (0, 0), "an upgrade after a restore");
    backups[1].manifest.as_mut().unwrap().unknown = first.clone();
    assert_eq!(compare(&backups, Covered, &none, &none), (1, 0), "a new host learns it from the manifest");
}

fn write(root: &Path, key: &str, text: &str) {
    fs::create_dir_all(root.join(key).parent().unwrap()).unwrap();
    fs::write(root.join(key), text).unwrap();
}

/// The bits of `order` say which of six steps are the pruner's.
#[test]
fn a_pruner_never_deletes_a_file_that_a_backup_has_found() {
    let name = format::sum("name");
    let copy = Checksum { blake3: format::sum("x"), bytes: 1 };
    let new = id(2, 1, "b");
    let marker = id(1, 1, "a").key("s", PRUNING);
    let key = format::media_key("s", &name, &copy);
    let others = [format::media_key("s2", &name, &copy), "media/s/x".into()];
    let mut deletions = 0;
    for order in (0_u32..64).filter(|order| order.count_ones() == 3) {
        let root = tempfile::tempdir().unwrap();
        let destination = Destination::open(&BackupTarget::Folder(root.path().into()), Path::new("")).unwrap();
        let series = Series { destination: &destination, name: "s" };
        others.iter().chain([&key]).for_each(|key| write(root.path(), key, "x"));
        let mut steps = [0, 0];
        let mut unused = Vec::new();
        let mut is_found = false;
        for side in (0..6).map(|bit| usize::from(order & (1 << bit) != 0)) {
            match (side, steps[side]) {
                (0, 0) => write(root.path(), &new.key("s", INDEX), &format::encode(&[&name]).unwrap()),
                (0, 1) => assert_eq!(prune::stop_others(series, new).unwrap().is_zero(), steps[1] == 0),
                (0, _) => is_found = series.media().unwrap().contains_key(&name),
                (_, 0) => write(root.path(), &marker, ""),
                (_, 1) => unused = prune::unused_media(series).unwrap(),
                (_, _) => prune::media(series, &marker, &unused, &CancellationToken::new()).unwrap(),
            }
            steps[side] += 1;
        }
        assert_eq!(root.path().join(&key).exists(), is_found, "{order:06b}");
        assert!(others.iter().all(|key| root.path().join(key).exists()));
        deletions += u32::from(!is_found);
        write(root.path(), &new.key("s", INDEX), "[]\ndamaged\n");
        assert!(prune::unused_media(series).unwrap().is_empty());
    }
    assert!(deletions > 0);
}

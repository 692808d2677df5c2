//! Scripted cases: what keeps a file, what releases it, and the interleavings that each condition of consent prevents.

use std::collections::BTreeSet;
use std::time::Duration;

use super::world::{ALL, BYTES, HOSTS, Mutant, World, names, owner};
use crate::files::plan::{self, Listed, Object, Survey};
use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_engine::replica::trim::RetentionLimits;
use gaggle_engine::service::Write;
use gaggle_engine::social::context::Source;
use gaggle_engine::social::posts::uploads::{self, Needed};
use gaggle_protocol::model::media::files::FileHash;
use gaggle_protocol::model::requests::operation::Operation;

const HOUR: Duration = Duration::from_secs(3_600);

/// An upload of a new content that all hosts know and have.
pub(super) fn upload(world: &mut World) -> usize {
    let upload = world.store(&[0, 1, 2], world.uploads.len().try_into().unwrap());
    world.request(0, world.describe(upload)).unwrap();
    world.converge();
    upload
}

/// The uploads whose files are left after all hosts have collected.
pub(super) fn kept(world: &mut World) -> Vec<usize> {
    world.converge();
    world.wait(2 * HOUR);
    (0..HOSTS).for_each(|host| world.collect(host));
    let is_kept = |upload: &usize| world.hosts.iter().any(|host| host.has(world.uploads[*upload].hash));
    (0..world.uploads.len()).filter(is_kept).collect()
}

/// Asserts that a script keeps the guarantee, and breaks it with a mutant.
fn needs_rule(mutant: Mutant, script: impl Fn(&mut World)) {
    let run = |mutant| {
        let mut world = World::new(mutant);
        script(&mut world);
        world.check()
    };
    assert_eq!(run(None), Ok(()));
    assert!(run(Some(mutant)).is_err(), "{mutant:?} survives");
}

#[test]
fn a_late_date_keeps_a_file_only_if_it_has_no_arrival_and_its_folder_was_not_copied() {
    use crate::files::plan::{KnownFiles, Survey};
    let hash = gaggle_protocol::model::media::files::FileHash([1; 32]);
    let hour = |hours: u64| gaggle_base::time::Wall(hours * 3_600_000_000);
    for (arrived, dated_since, is_known) in [(Some(2), 1, true), (Some(9), 9, false), (None, 9, true), (None, 1, false)]
    {
        let arrivals = arrived.map(|hours| KnownFiles::of(hash, hour(hours))).unwrap_or_default();
        let mut survey =
            Survey { arrivals, dated_since: hour(dated_since), unknown: [(hash, hour(9))].into(), ..Survey::default() };
        survey.explain(&[hash], &[Some(hour(2))]);
        assert_eq!(survey.unknown.is_empty(), is_known, "{arrived:?} {dated_since}");
    }
}

#[test]
fn an_upload_expires_on_one_side_while_the_other_has_posted_it() {
    let script = |asked: &'static [usize]| {
        move |world: &mut World| {
            let upload = upload(world);
            world.request(2, world.post(upload)).unwrap();
            world.wait(limits::DAY * 30);
            world.propose(0);
            asked.iter().for_each(|other| world.ask(0, *other));
            if asked.len() == HOSTS {
                world.converge();
            }
            world.confirm(0, asked);
            world.finish(0);
        }
    };
    needs_rule(Mutant::IgnoresSilentHosts, script(&[0, 1]));
    needs_rule(Mutant::IgnoresOwnReferences, script(&ALL));
}

#[test]
fn a_file_stays_until_every_host_has_passed_the_delete() {
    needs_rule(Mutant::IgnoresLag, |world| {
        let upload = upload(world);
        let post = world.request(0, world.post(upload)).unwrap();
        world.request(0, Operation::delete(post)).unwrap();
        world.request(2, world.end(upload)).unwrap();
        world.replicate(2, 0, usize::MAX);
        world.replicate(0, 1, usize::MAX);
        world.wait(2 * HOUR);
        world.collect(0);
        world.replicate(0, 2, 1);
    });
}

#[test]
fn an_upload_that_reaches_a_host_after_its_consent_keeps_its_file() {
    needs_rule(Mutant::IgnoresFingerprint, |world| {
        let upload = world.store(&[2, 0], 0);
        world.request(2, world.describe(upload)).unwrap();
        world.wait(2 * HOUR);
        world.propose(0);
        world.ask(0, 1);
        world.replicate(2, 1, usize::MAX);
        let post = world.request(1, world.post(upload)).unwrap();
        world.request(1, Operation::delete(post)).unwrap();
        world.request(2, world.end(upload)).unwrap();
        world.ask(0, 2);
        (0..2).for_each(|host| world.replicate(2, host, usize::MAX));
        world.confirm(0, &ALL);
        world.finish(0);
        world.replicate(1, 2, 1);
    });
}

/// The post may reach the others without its delete, which a lost disk can then take for good.
#[test]
fn a_file_stays_while_only_another_host_knows_a_post_and_its_delete() {
    needs_rule(Mutant::SkipsSecondRound, |world| {
        let upload = upload(world);
        let post = world.request(2, world.post(upload)).unwrap();
        world.request(2, Operation::delete(post)).unwrap();
        world.wait(limits::DAY * 2);
        world.collect(0);
        world.replicate(2, 1, 1);
    });
}

#[test]
fn an_upload_whose_only_record_was_on_a_lost_disk_stays_unknown() {
    needs_rule(Mutant::RecreatesUploads, |world| {
        let upload = world.store(&[1, 2], 0);
        world.request(1, world.describe(upload)).unwrap();
        world.lose_disk(1);
        world.converge();
        world.wait(2 * HOUR);
        world.collect(2);
        world.change(0, upload);
    });
}

#[test]
fn the_same_content_may_be_uploaded_again_during_a_round() {
    needs_rule(Mutant::SkipsRecheck, |world| {
        world.store(&[0, 1], 0);
        world.wait(2 * HOUR);
        world.propose(0);
        (1..HOSTS).for_each(|other| world.ask(0, other));
        world.confirm(0, &ALL);
        let again = world.store(&[1, 0], 0);
        world.request(1, world.describe(again)).unwrap();
        world.finish(0);
    });
}

/// Gives h0 the bucket, and all consents to delete an unused object of content 0.
fn agree_to_delete_an_object(world: &mut World) {
    world.hosts[0].has_bucket = true;
    world.store(&[0], 0);
    world.wait(2 * HOUR);
    world.propose(0);
    (1..HOSTS).for_each(|other| world.ask(0, other));
    world.confirm(0, &ALL);
}

#[test]
fn the_same_content_may_be_put_in_the_bucket_during_a_round() {
    let script = |world: &mut World| {
        agree_to_delete_an_object(world);
        world.hosts[1].has_bucket = true;
        let again = world.store(&[1], 0);
        world.request(1, world.describe(again)).unwrap();
        world.propose(1);
        world.finish(0);
    };
    needs_rule(Mutant::DeletesByHash, script);
    needs_rule(Mutant::KeepsOldestObject, script);
}

#[test]
fn a_moved_file_does_not_rely_on_an_object_that_is_being_collected() {
    needs_rule(Mutant::MovesToAnyObject, |world| {
        agree_to_delete_an_object(world);
        let again = world.store(&[1, 2], 0);
        world.request(1, world.describe(again)).unwrap();
        world.hosts[1].has_bucket = true;
        world.move_to_bucket(1);
        world.finish(0);
    });
}

#[test]
fn an_object_of_the_wrong_size_supersedes_nothing() {
    let object = |stored, bytes| Object { hash: FileHash([0; 32]), stored: Wall(stored), bytes };
    let needed = [(FileHash([0; 32]), Needed { bytes: BYTES, since: Wall(0) })].into();
    let survey = |objects: [Object; 2]| {
        let mut survey = Survey::default();
        survey.add_objects(&needed, objects.into(), HOUR, Wall(3));
        (survey.missing.len(), survey.superseded)
    };
    assert_eq!(survey([object(2, BYTES), object(1, 7)]), (0, vec![object(1, 7)]));
    assert_eq!(survey([object(2, 7), object(1, BYTES)]), (1, vec![]));
}

#[test]
fn the_cache_keeps_the_most_recently_used_files_that_fit() {
    let file = |used: u8, bytes| (FileHash([used; 32]), Listed { bytes, stored: Wall(used.into()), is_damaged: false });
    let cached = vec![file(1, 4), file(4, 11), file(2, 5), file(3, 5)];
    assert_eq!(plan::evictions(cached.clone(), 10), [file(4, 11), file(1, 4)]);
    assert_eq!(plan::evictions(cached, 25), []);
}

#[test]
fn a_host_with_other_peers_does_not_consent() {
    let mut world = World::new(None);
    let upload = world.store(&[0], 0);
    let rows = &world.hosts[0].rows;
    let hash = world.uploads[upload].hash;
    let now = world.clock(0);
    let proposal = plan::propose(rows, &names(), &[hash], now);
    assert_eq!(plan::consent(rows, &names(), &proposal, now).files, [hash]);
    let more: BTreeSet<_> = names().into_iter().chain(["new".parse().unwrap()]).collect();
    assert_eq!(plan::consent(rows, &more, &proposal, now).files, []);
}

#[test]
fn files_go_with_what_refers_to_them() {
    let world = &mut World::new(None);
    let [unused, first, edited, old_avatar, avatar, trimmed] = [(); 6].map(|()| upload(world));
    world.request(0, world.post(trimmed)).unwrap();
    let post = world.request(0, world.post(first)).unwrap();
    for op in [world.edit(post.clone(), edited), world.avatar(old_avatar), world.avatar(avatar)] {
        world.request(0, op).unwrap();
    }
    (first..=trimmed).for_each(|upload| drop(world.request(0, world.end(upload)).unwrap()));
    assert_eq!(kept(world), [unused, first, edited, avatar, trimmed], "the edit history keeps the first picture");
    assert_eq!(uploads::usage(&world.hosts[1].rows, owner(), world.clock(1)), 5 * BYTES);
    world.wait(limits::DAY);
    assert_eq!(kept(world), [first, edited, avatar, trimmed]);
    world.write(0, Write::Trim(RetentionLimits { since: Hlc::ZERO, posts: Some(1), rows_min: 1 }));
    assert_eq!(kept(world), [first, edited, avatar]);
    world.request(0, Operation::delete(post)).unwrap();
    assert!(!world.serves(0, first) && !world.serves(0, edited) && world.serves(0, avatar));
    assert_eq!(kept(world), [avatar]);
}

#[test]
fn only_a_live_upload_can_be_attached() {
    let world = &mut World::new(None);
    let [ended, expired, forged] = [(); 3].map(|()| upload(world));
    let unrecorded = world.store(&[0], 9);
    let error = world.request_from(Source::User, 0, world.describe(unrecorded)).unwrap_err();
    assert!(error.message.contains("HTTP API"), "{error}");
    // The tombstone wins over a later write on the other side of a partition.
    world.request(0, world.end(ended)).unwrap();
    world.request(2, world.describe(ended)).unwrap();
    world.converge();
    let other = world.uploads[expired].attachment.files.original.clone();
    world.uploads[forged].attachment.files.original = other;
    let is_rejected = |world: &mut World, op| {
        world.request(0, op).is_err_and(|error| error.message.contains("upload the file again"))
    };
    for upload in [ended, forged, unrecorded] {
        for op in [world.post(upload), world.avatar(upload)] {
            assert!(is_rejected(world, op), "upload {upload}");
        }
    }
    world.wait(limits::DAY + Duration::from_secs(60));
    for op in [world.post(expired), world.describe(expired), world.describe(ended)] {
        assert!(is_rejected(world, op));
    }
}

#[test]
fn every_shard_is_scrubbed_once_in_a_period() {
    let period = Duration::from_secs(2_560);
    let start = 1_800_000_000_123_456;
    let at = |second: u64| Wall(start + second * 1_000_000);
    let mut shards: Vec<u8> =
        (0..2_560).flat_map(|second| plan::shards_to_scrub(period, at(second), at(second + 1))).collect();
    shards.sort_unstable();
    assert_eq!(shards, (0..=u8::MAX).collect::<Vec<_>>());
    assert_eq!(plan::shards_to_scrub(period, at(0), at(1_000_000)).count(), 256);
    assert_eq!(plan::shards_to_scrub(period, at(100), at(0)).count(), 0, "the clock was set back");
}

#[test]
fn an_upload_has_a_limit_of_writes_and_counts_while_its_file_must_stay() {
    let world = &mut World::new(None);
    let upload = upload(world);
    (1..limits::UPLOAD_WRITES_MAX).for_each(|_| drop(world.request(0, world.describe(upload)).unwrap()));
    assert!(world.request(0, world.describe(upload)).unwrap_err().message.contains("changed too often"));
    world.request(0, world.end(upload)).unwrap();
    let usage = |world: &World| uploads::usage(&world.hosts[0].rows, owner(), world.clock(0));
    assert_eq!(usage(world), BYTES);
    world.wait(2 * HOUR);
    assert_eq!(usage(world), 0);
}

#[test]
fn the_log_names_each_new_file_once_unless_it_is_truncated() {
    let mut world = World::new(None);
    let mut cursor = VersionVector::new();
    let after = |world: &World, cursor: &mut _| uploads::needed_after(&world.hosts[1].rows, cursor, Wall(0));
    for _ in 0..2 {
        let new = upload(&mut world);
        let (needed, has_more) = after(&world, &mut cursor).unwrap();
        assert_eq!((Vec::from_iter(needed.into_keys()), has_more), (vec![world.uploads[new].hash], false));
    }
    world.write(1, Write::Truncate(cursor));
    assert!(after(&world, &mut VersionVector::new()).is_none());
}

//! Convergence (P5): the tables depend only on the set of entries, not on their order or on repeats.

use proptest::prelude::*;

use crate::replica::digest::Digested;
use crate::replica::digest::digest_of;
use crate::replica::memory_tables::Tables;
use crate::replica::meta::Meta;
use crate::replica::payload::{Cause, Payload as _};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{Rows, Table};
use crate::replica::{keys, request_age};
use crate::service;
use crate::service::testing::entries::{entries, recipes};
use crate::service::testing::host::{entry, follow_payload, user};
use crate::social::tables::schema::Entry;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::payload as model;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::record::Value;

fn apply_all<'a>(rows: &mut Tables, entries: impl IntoIterator<Item = &'a Entry>) {
    entries.into_iter().for_each(|entry| rows.apply(entry));
}

fn merge_chunk(rows: &mut Tables, bytes: &[u8]) -> Result<(), crate::replica::snapshot::ChunkError> {
    let before = Meta::load(rows);
    let mut after = before.clone();
    let mut digested = Digested::new(rows, Table::Posts);
    crate::replica::snapshot::decode_chunk::<model::Payload>(bytes)?.merge(&mut digested, &mut after);
    after.digest = digested.after(before.digest);
    after.save(&before, rows);
    Ok(())
}

/// The largest trim.
fn highest_trim(entries: &[Entry]) -> Hlc {
    let trims = entries.iter().filter_map(|entry| match &entry.payload {
        Payload::Trim(trim) => Some(trim.before),
        Payload::Register(_) | Payload::Record(_) | Payload::Post(_) | Payload::Revision(_) => None,
    });
    trims.max().unwrap_or(Hlc::ZERO)
}

/// Checks that no post is left below the trim, and none whose request id is forgotten.
fn check_trimmed(rows: &Tables, trim: Hlc) {
    for (key, value) in rows.table(Table::Posts) {
        assert!(keys::parse_listed(&key).unwrap().0.hlc >= trim);
        assert!(!request_age::forgotten(&crate::replica::rows::decode_first::<Cause>(&value).unwrap().request, trim));
    }
    for (key, value) in rows.table(Table::Requests) {
        let (user, id) = keys::parse_request(&key).unwrap();
        let row: RequestRow<model::Payload> = crate::replica::rows::decode(&value).unwrap();
        assert!(row.kind != Kind::Post || !request_age::forgotten(&id, trim));
        let Some((table, place)) = row.first_effect(user).map(|effect| model::Payload::locate(&effect)) else {
            continue;
        };
        let is_deleted = row.revisions.iter().any(|revision| revision.change.is_delete());
        let kept = row.kind != Kind::Post || (row.entries[0].hlc >= trim && !is_deleted);
        assert_eq!(rows.get(table, &place).is_some(), kept, "an effect for each element that is kept");
    }
}

/// Generates a set of entries, a permutation of it with repeats, and an index at which to split that.
fn orders() -> impl Strategy<Value = (Vec<Entry>, Vec<Entry>, usize)> {
    recipes().prop_flat_map(|recipes| {
        let set = entries(&recipes);
        let repeats = prop::sample::subsequence(set.clone(), 0..=set.len());
        let shuffled = repeats.prop_flat_map({
            let set = set.clone();
            move |repeats| Just([set.clone(), repeats].concat()).prop_shuffle()
        });
        let length = set.len();
        (Just(set), shuffled, 0..=length)
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(192))]

    #[test]
    fn any_order_and_repetition_gives_the_same_rows((set, shuffled, _) in orders()) {
        let mut one = Tables::default();
        let mut other = Tables::default();
        apply_all(&mut one, &set);
        apply_all(&mut other, &shuffled);
        // Meta is compared decoded: a digest that has returned to zero has a row there, and one that was always zero
        // has none.
        prop_assert_eq!((one.merged(), Meta::load(&one)), (other.merged(), Meta::load(&other)));
        prop_assert_eq!(service::store_state(&one).digest, digest_of(&other));
        prop_assert_eq!(service::store_state(&one).trim, highest_trim(&set));
        check_trimmed(&one, highest_trim(&set));
    }

    #[test]
    fn snapshots_and_entries_merge_in_any_order((set, shuffled, part) in orders(), bytes_max in 1..400_usize) {
        let mut all = Tables::default();
        apply_all(&mut all, &set);
        // One host holds a part, and streams it to another that holds and gets other entries meanwhile.
        let mut source = Tables::default();
        apply_all(&mut source, &shuffled[..part]);
        let mut target = Tables::default();
        apply_all(&mut target, &shuffled[part / 2..]);
        let mut at = Some(Vec::new());
        while let Some(from) = at {
            let chunk = service::read_chunk(&source, &from, bytes_max);
            merge_chunk(&mut target, &chunk.bytes).unwrap();
            at = chunk.next;
        }
        apply_all(&mut target, &shuffled[..part / 2]);
        prop_assert_eq!(all.merged(), target.merged());
        prop_assert_eq!(service::store_state(&all).trim, service::store_state(&target).trim);
        prop_assert_eq!(service::store_state(&target).digest, digest_of(&target));
    }

    #[test]
    fn decoders_reject_random_bytes_and_change_nothing(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
        let _ = Entry::decode(&bytes);
        let mut rows = Tables::default();
        if merge_chunk(&mut rows, &bytes).is_err() {
            prop_assert_eq!(rows, Tables::default());
        }
    }

    #[test]
    fn damaged_chunks_never_leave_half_a_change(recipes in recipes(), at in any::<prop::sample::Index>(), bit in 0..8) {
        let mut rows = Tables::default();
        apply_all(&mut rows, &entries(&recipes));
        let mut bytes = service::read_chunk(&rows, &[], usize::MAX).bytes;
        let at = at.index(bytes.len());
        bytes[at] ^= 1_u8 << bit;
        let before = rows.clone();
        if merge_chunk(&mut rows, &bytes).is_err() {
            prop_assert_eq!(&rows, &before);
        }
        prop_assert_eq!(service::store_state(&rows).digest, digest_of(&rows));
    }

    #[test]
    fn entries_survive_their_encoding(recipes in recipes()) {
        for entry in entries(&recipes) {
            prop_assert_eq!(Entry::decode(&entry.encode()), Ok(entry));
        }
    }
}

#[test]
fn the_earliest_entry_of_a_request_decides_its_effect() {
    let text = |text: &str| Payload::Post(Post::from_parts(text.parse().unwrap(), Default::default()));
    let late = entry("b", 1, 20, 1, "id", text("late"));
    let early = entry("a", 9, 10, 1, "id", follow_payload(user(2), Value::On));
    let mut rows = Tables::default();
    rows.apply(&late);
    assert_eq!(rows.table(Table::Posts).len(), 1);
    rows.apply(&early);
    assert_eq!(rows.table(Table::Posts).len(), 0);
    assert_eq!(rows.table(Table::SettingsBySubject).len(), 1);
    assert_eq!(rows.table(Table::Requests).len(), 1);
}

#[test]
fn a_record_wins_over_a_post_with_the_same_request_id() {
    let join = entry("b", 1, 20 << 12, 1, "id", follow_payload(user(2), Value::On));
    let post =
        entry("a", 1, 10 << 12, 1, "id", Payload::Post(Post::from_parts("hi".parse().unwrap(), Default::default())));
    let mut rows = Tables::default();
    rows.apply(&join);
    let alone = rows.merged();
    rows.apply(&post);
    assert_eq!(rows.merged(), alone);
    let mut rows = Tables::default();
    rows.apply(&post);
    rows.apply(&join);
    assert_eq!(rows.merged(), alone);
}

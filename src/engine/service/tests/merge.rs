//! P5: the state is a function of the set of entries.

use proptest::prelude::*;

use super::*;
use crate::replica::payload::{Cause, Payload as _};
use crate::replica::requests::RequestRow;
use crate::replica::{keys, request_age};
use crate::service::post::PostId;
use crate::service::{commit, digest_of, snapshot};
use gaggle_base::id::PostText;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::record::operator_key;

/// What a random entry is made of: host, user, request, kind, followee or name (or how far a trim reaches).
pub(super) type Recipe = (u8, u8, u8, u8, u8);

/// A step of the clock is a day and a half, so that ids are forgotten within a dozen of them.
const STEP: u64 = 36 * 3_600 * 1_000_000;

/// Ids of every sort: chosen by a person, and made by clients at some time; the last is a UUIDv7 in capitals.
fn id(number: u8) -> String {
    let millis = STEP / 1_000 * u64::from(number);
    let uuid = uuid::Builder::from_unix_timestamp_millis(millis, &[number; 10]).into_uuid();
    match number {
        0 | 1 => format!("id{number}"),
        7 => RequestId::from(uuid).as_str().to_uppercase(),
        _ => RequestId::FORMS[usize::from(number % 2)](uuid).to_string(),
    }
}

/// Entries of several origins with colliding ids, names and pairs, each origin's clock rising.
pub(super) fn entries(recipes: &[Recipe]) -> Vec<Entry> {
    let mut seqs = [0_u64; 3];
    let names = ["ann", "Ann", "bob"];
    let mut made = Vec::new();
    for (at, (host, who, request, kind, detail)) in recipes.iter().enumerate() {
        // Clocks of different hosts collide and run apart; that of one host rises.
        let clock = (at as u64) / 2 + u64::from(*host) * 5 + 1;
        let host = usize::from(*host);
        seqs[host] += 1;
        let hlc = ((clock * STEP) << 12) + seqs[host];
        // Posts are answered, liked and revised whether they are there or not.
        let post = |author| PostId { author: user(author), request: id(*detail).parse().unwrap() };
        let value = if request % 2 == 0 { Value::On } else { Value::Off };
        let text = format!("#tag{} @ann", detail % 2).parse::<PostText>().unwrap();
        let op = match kind {
            5 => Payload::Post(Post { text, reply_to: Some(post(*detail % 3 + 1)), presentation: None }),
            6 => Payload::Set(Set { setting: Setting::Boost, subject: Subject::Post(post(*detail % 3 + 1)), value }),
            7 => Payload::Revision(Revision { post: post(*who), text: Some(text), presentation: None }),
            8 => Payload::Revision(Revision { post: post(*who), text: None, presentation: None }),
            0 => Payload::Register(Register { key: key(*who), name: names[usize::from(detail % 3)].parse().unwrap() }),
            1 => joining(user(*detail), Value::On),
            2 => joining(user(*detail), Value::Off),
            9 => {
                let set = match detail {
                    0 => Set { setting: Setting::Remove, subject: Subject::Post(post(*who)), value },
                    _ => Set { setting: Setting::Suspend, subject: Subject::Person(user(*detail)), value },
                };
                let by = UserId::of(&operator_key());
                let seq = seqs[host];
                made.push(Entry {
                    user: by,
                    ..entry(["a", "b", "c"][host], seq, hlc, 0, &id(*request), Payload::Set(set))
                });
                continue;
            }
            3 if *request > 5 => {
                let before = Hlc((clock * STEP).saturating_sub(u64::from(*detail) * STEP) << 12);
                made.push(own_entry(["a", "b", "c"][host], seqs[host], hlc, Payload::Trim(Trim { before })));
                continue;
            }
            _ => Payload::Post(Post::new(format!("text {}", detail % 2).parse().unwrap())),
        };
        made.push(entry(["a", "b", "c"][host], seqs[host], hlc, *who, &id(*request), op));
    }
    for host in ["a", "b", "c"] {
        let own: Vec<_> = made.iter().filter(|made| made.id.origin == origin(host)).map(|made| made.hlc).collect();
        assert!(own.is_sorted_by(|one, next| one < next));
    }
    made
}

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
fn reach(entries: &[Entry]) -> Hlc {
    let trims = entries.iter().filter_map(|entry| match &entry.payload {
        Payload::Trim(trim) => Some(trim.before),
        Payload::Register(_) | Payload::Set(_) | Payload::Post(_) | Payload::Revision(_) => None,
    });
    trims.max().unwrap_or(Hlc::ZERO)
}

/// Nothing below the trim is left, and no post whose id is forgotten.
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

pub(super) fn recipes() -> impl Strategy<Value = Vec<Recipe>> {
    prop::collection::vec((0..3_u8, 1..4_u8, 0..8_u8, 0..10_u8, 0..5_u8), 1..60)
}

/// A set of entries, an order of them with repeats, and a place that parts them.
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
        let (mut one, mut other) = (Tables::default(), Tables::default());
        apply_all(&mut one, &set);
        apply_all(&mut other, &shuffled);
        // Not the bytes of Meta: a digest that has come back to zero has a row there, and one that always was has none.
        prop_assert_eq!((one.merged(), Meta::load(&one)), (other.merged(), Meta::load(&other)));
        prop_assert_eq!(commit::store_state(&one).digest, digest_of(&other));
        prop_assert_eq!(commit::store_state(&one).trim, reach(&set));
        check_trimmed(&one, reach(&set));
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
            let chunk = snapshot::read_chunk(&source, &from, bytes_max);
            merge_chunk(&mut target, &chunk.bytes).unwrap();
            at = chunk.next;
        }
        apply_all(&mut target, &shuffled[..part / 2]);
        prop_assert_eq!(all.merged(), target.merged());
        prop_assert_eq!(commit::store_state(&all).trim, commit::store_state(&target).trim);
        prop_assert_eq!(commit::store_state(&target).digest, digest_of(&target));
    }

    #[test]
    fn decoders_refuse_random_bytes_and_change_nothing(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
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
        let mut bytes = snapshot::read_chunk(&rows, &[], usize::MAX).bytes;
        let at = at.index(bytes.len());
        bytes[at] ^= 1_u8 << bit;
        let before = rows.clone();
        if merge_chunk(&mut rows, &bytes).is_err() {
            prop_assert_eq!(&rows, &before);
        }
        prop_assert_eq!(commit::store_state(&rows).digest, digest_of(&rows));
    }

    #[test]
    fn entries_survive_their_encoding(recipes in recipes()) {
        for entry in entries(&recipes) {
            prop_assert_eq!(Entry::decode(&entry.encode()), Ok(entry));
        }
    }
}

#[test]
fn the_smallest_timestamp_has_the_effect() {
    let text = |text: &str| Payload::Post(Post::new(text.parse().unwrap()));
    let late = entry("b", 1, 20, 1, "id", text("late"));
    let early = entry("a", 9, 10, 1, "id", joining(user(2), Value::On));
    let mut rows = Tables::default();
    rows.apply(&late);
    assert_eq!(rows.table(Table::Posts).len(), 1);
    rows.apply(&early);
    assert_eq!(rows.table(Table::Posts).len(), 0);
    assert_eq!(rows.table(Table::SettingsBySubject).len(), 1);
    assert_eq!(rows.table(Table::Requests).len(), 1);
}

//! Golden bytes: entries and rows as they are sent and stored. Changing them needs a new format version.

use crate::replica::digest::digest_of;
use crate::replica::memory_tables::Tables;
use crate::replica::rows::Table;
use crate::replica::trim::Trim;
use crate::service;
use crate::service::Write;
use crate::service::testing::host::{Host, entry, follow_payload, key, own_entry, user};
use crate::social::tables::schema::Entry;
use gaggle_base::id::Seq;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::users::account::Register;

/// `user(1)` and `user(2)`.
const ANN: &str = "9515049071ed913149a80d3bb7891fcd";
const BOB: &str = "e4d60b4531b114100aab5f9907d1718c";
/// `key(1)`.
const KEY: &str = "0101010101010101010101010101010101010101010101010101010101010101";
/// The origin `h1.00000007` in a value: length of the host's name, the name, the incarnation.
const H1: &str = "02683107";
/// The same in a key: the host's name in 16 bytes, the incarnation in 4.
const H1_KEY: &str = "6831000000000000000000000000000000000007";

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn one_of_each() -> [Entry; 4] {
    [
        entry("h1", 1, 0x1000, 1, "r1", Payload::Register(Register { key: key(1), name: "Ann".parse().unwrap() })),
        entry("h1", 2, 0x2000, 1, "r2", follow_payload(user(2), Value::On)),
        entry("h1", 3, 0x3000, 1, "r3", follow_payload(user(2), Value::Off)),
        entry("h1", 4, 0x4000, 1, "r4", Payload::Post(Post::from_parts("hé".parse().unwrap(), Default::default()))),
    ]
}

/// A `Collection` is stored as the index of its variant. Reordering the variants would change the meaning of stored rows.
#[test]
fn settings_have_these_numbers() {
    let numbered = (0..=u8::MAX).map_while(|number| crate::replica::rows::decode::<Collection>(&[number]));
    let names: Vec<_> = numbered.map(|setting| format!("{setting:?}")).collect();
    let recorded = "Follow Like Boost Bookmark Pin Mute Block DisplayName About NotificationsRead Device DeviceCode DeviceName \
                    Password App Preferences HomeRead NotificationsCleared FollowTag Invite Suspend Remove";
    assert!(names.join(" ").starts_with(recorded), "{names:?}");
}

#[test]
fn entries_have_these_bytes() {
    let expected = [
        // origin, seq, clock (varint), user, request id with its length, dependencies (none); then the operation's number and what it holds.
        format!("{H1} 01 8020 {ANN} 027231 00 00 {KEY} 03416e6e"),
        format!("{H1} 02 8040 {ANN} 027232 00 02 00 01{BOB} 00"),
        format!("{H1} 03 8060 {ANN} 027233 00 02 00 01{BOB} 01"),
        format!("{H1} 04 808001 {ANN} 027234 00 01 0368c3a9 00 00"),
    ];
    for (entry, expected) in one_of_each().iter().zip(expected) {
        assert_eq!(hex(&entry.encode()), expected.replace(' ', ""));
        assert_eq!(Entry::decode(&entry.encode()).as_ref(), Ok(entry));
    }
}

#[test]
fn rows_have_these_bytes() {
    let mut rows = Tables::default();
    for entry in &one_of_each() {
        rows.apply(entry);
    }
    // The same request taken at a second host: a repeat.
    rows.apply(&entry(
        "h2",
        9,
        0x5000,
        1,
        "r4",
        Payload::Post(Post::from_parts("hé".parse().unwrap(), Default::default())),
    ));
    let expected = [
        // user, timestamp -> seq, repeats, request id, revised, key, name
        (Table::Users, format!("{ANN} 0000000000001000 {H1_KEY}"), format!("01 00 027231 00 {KEY} 03416e6e")),
        // folded name, 0, timestamp, user -> seq, repeats, name
        (Table::Names, format!("616e6e 00 0000000000001000 {H1_KEY} {ANN}"), "01 00 03416e6e".into()),
        // request id, 0, user -> kind, subject (with its length), entries: clock, origin, seq, content; revisions, payload
        (Table::Requests, format!("7231 00 {ANN}"), format!("00 00 01 8020 {H1} 01 ef3a34c07571a673 00 00")),
        (Table::Requests, format!("7232 00 {ANN}"), format!("02 11 00 {BOB} 01 8040 {H1} 02 ddcd5453c09b5538 00 00")),
        (Table::Requests, format!("7233 00 {ANN}"), format!("02 11 00 {BOB} 01 8060 {H1} 03 71b383f9b39be586 00 00")),
        (
            Table::Requests,
            format!("7234 00 {ANN}"),
            format!("01 00 02 808001 {H1} 04 cf77527b8076e8f7 80a001 02683207 09 cf77527b8076e8f7 00 00"),
        ),
        // timestamp, author -> seq, repeats (one: origin, seq), request id, revised, text, parent, presentation
        (Table::Posts, format!("0000000000004000 {H1_KEY} {ANN}"), "04 01 02683207 09 027234 00 0368c3a9 00 00".into()),
        // topic (what Ann did; what concerns Bob), timestamp, person -> seq, repeats, kind, subject
        (Table::Topics, format!("00 {ANN} 0000000000004000 {H1_KEY} {ANN}"), "04 01 02683207 09 01 00".into()),
        (Table::Topics, format!("02 {BOB} 0000000000002000 {H1_KEY} {ANN}"), format!("02 00 02 11 00 {BOB}")),
        // person, setting, subject, timestamp -> seq, repeats, request id, revised, setting, subject, value
        (
            Table::Settings,
            format!("{ANN} 00 {BOB} 0000000000002000 {H1_KEY}"),
            format!("02 00 027232 00 00 01{BOB} 00"),
        ),
        (
            Table::Settings,
            format!("{ANN} 00 {BOB} 0000000000003000 {H1_KEY}"),
            format!("03 00 027233 00 00 01{BOB} 01"),
        ),
    ];
    let expected: Vec<_> =
        expected.into_iter().map(|(table, key, value)| (table, key.replace(' ', ""), value.replace(' ', ""))).collect();
    let mut found = Vec::new();
    for table in Table::ALL.into_iter().filter(|table| table.merged()) {
        found.extend(rows.table(table).into_iter().map(|(key, value)| (table, hex(&key), hex(&value))));
    }
    assert_eq!(found, expected);
    assert_eq!(digest_of(&rows).to_string(), "b8b1e118f6c8e5a23dcacbea681f640b");
}

#[test]
fn a_row_of_settings_by_subject_has_these_bytes() {
    let mut rows = Tables::default();
    rows.apply(&one_of_each()[1]);
    // setting, subject, person -> nothing
    let key = [&[0][..], &user(2).0, &user(1).0].concat();
    assert_eq!(rows.table(Table::SettingsBySubject), vec![(key, Vec::new())]);
}

#[test]
fn host_metadata_has_these_bytes() {
    let mut host = Host::new("h1", 0x10);
    host.register(1, "ann");
    host.write(Write::Truncate([(host.origin, Seq(1))].into_iter().collect()));
    let found: Vec<_> = host.rows.table(Table::Meta).into_iter().map(|(key, value)| (key, hex(&value))).collect();
    let row = |key: &str, value: &str| (key.as_bytes().to_vec(), value.replace(' ', ""));
    let of_origin = |prefix: &str, value: &str| {
        let key = [prefix.as_bytes(), b"h1", &[0; 17], &[7]].concat();
        (key, value.to_owned())
    };
    let digest = found.iter().find(|(key, _)| key == b"digest").unwrap().clone();
    let expected = [
        of_origin("c", "01"),
        digest,
        row("epoch", "01"),
        // The wall clock in microseconds (18), and 12 bits of counter, of which the lowest name the host.
        row("hlc", "87c004"),
        row("kinds", "11"),
        row("m", ""),
        row("origin", H1),
        // The last seq summed up, and the sum over the log's entries so far.
        of_origin("p", "01d1a6d4abb9d689e6d8b18b8eb9e484caebea01"),
        of_origin("v", "01"),
        row("wave rules 3", "80a004"),
        row("writer", "0150 01 12"),
    ];
    assert_eq!(found, expected);
}

#[test]
fn a_chunk_has_these_bytes() {
    let mut rows = Tables::default();
    rows.apply(&one_of_each()[1]);
    // The trim, how many requests; user, request id, its row, with the payload of the first entry.
    let expected = format!("00 01 {ANN} 027232 02 11 00 {BOB} 01 8040 {H1} 02 ddcd5453c09b5538 00 01 02 00 01{BOB} 00");
    assert_eq!(hex(&service::read_chunk(&rows, &[], 1).bytes), expected.replace(' ', ""));
}

#[test]
fn a_trim_has_these_bytes() {
    let trim = own_entry("h1", 5, 0x5000, Payload::Trim(Trim { before: Hlc(0x4001) }));
    let nobody = "00".repeat(16);
    assert_eq!(hex(&trim.encode()), format!("{H1} 05 80a001 {nobody} 047472696d 00 03 818001").replace(' ', ""));
    let mut rows = Tables::default();
    for entry in one_of_each()[3..].iter().chain([&trim]) {
        rows.apply(entry);
    }
    assert_eq!(rows.table(Table::Meta).last().map(|(key, value)| (key.clone(), hex(value))), {
        Some((b"trim".to_vec(), "818001".into()))
    });
    // A snapshot chunk carries the trim, and the request of the trimmed post without its content.
    let post = format!("{ANN} 027234 01 00 01 808001 {H1} 04 cf77527b8076e8f7 00 00");
    let chunk = service::read_chunk(&rows, &[], usize::MAX);
    assert_eq!(hex(&chunk.bytes), format!("818001 01 {post}").replace(' ', ""));
}

//! Builds with different Unicode tables agree on their digests, and accept each other's entries.

use crate::replica::digest::{DigestSum, Digested, LOCAL_LISTS, digests_are_comparable};
use crate::replica::meta::Meta;
use crate::replica::rows;
use crate::replica::rows::{Rows, RowsMut, Table};
use crate::service::testing::host::{batch, entry};
use crate::service::testing::scale::{Site, text};
use crate::service::{Write, WriteOutcome};
use crate::social::tables::derived;
use crate::social::tables::topic::Topic;
use gaggle_base::id::Hashtag;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::record::{Record, RecordKey};
use gaggle_protocol::model::requests::operation::Operation;

/// Indexes the posts with `#café` as a build would that does not know the last letter.
fn misindex(site: &mut Site) {
    let [right, wrong] = ["café", "caf"].map(|tag| Topic::Hashtag(tag.into()).key());
    let before = Meta::load(&site.host.rows);
    let all = site.host.rows.table(Table::Topics);
    let mut rows = Digested::new(&mut site.host.rows, Table::Posts);
    for (key, value) in all.iter().filter(|(key, _)| key.starts_with(&right)) {
        rows.delete(Table::Topics, key);
        rows.put(Table::Topics, &[&wrong, &key[right.len()..]].concat(), value);
    }
    Meta { digest: rows.after(before.digest), ..before.clone() }.save(&before, &mut rows);
}

#[test]
fn another_table_changes_no_digest_and_its_lists_are_rebuilt() {
    let digest = |site: &Site| site.host.store_state().digest;
    let mut site = Site::new(1);
    site.run_all(vec![(0, Operation::post(text("#café @u00000"))); 70]);
    // A store from before version 10 has no derived rows, and its digest covers those lists.
    site.host.rows = site.backup();
    site.host.rows.delete(Table::Meta, b"local digest");
    let mut other = site.copy();
    misindex(&mut other);
    assert!(digest(&site) != digest(&other) && digests_are_comparable(digest(&site), digest(&other)));
    site.settle();
    assert!(!digests_are_comparable(digest(&site), digest(&other)));
    other.settle();
    assert_eq!((digest(&site), site.host.rows.merged()), (digest(&other), other.host.rows.merged()));

    misindex(&mut other);
    assert_eq!(digest(&site), digest(&other));
    assert_ne!(site.host.rows.merged(), other.host.rows.merged());
    let mut state = other.host.rows.get(Table::Meta, derived::STATE_KEY).unwrap();
    // The major version of Unicode follows the format's number.
    state[1] -= 1;
    other.host.rows.put(Table::Meta, derived::STATE_KEY, &state);
    other.settle();
    assert_eq!((digest(&site), site.host.rows.merged()), (digest(&other), other.host.rows.merged()));
    other.assert_exact();
}

#[test]
fn a_check_of_the_store_still_notices_a_lost_row_of_those_lists() {
    let mut site = Site::new(1);
    site.run(0, Operation::post(text("#café @u00000")));
    let is_whole = |site: &Site| {
        let mut sum = DigestSum::default();
        for table in Table::ALL {
            site.host.rows.table(table).iter().for_each(|(key, value)| sum.add(table, key, value));
        }
        sum.digest() == site.host.store_state().digest
    };
    assert!(is_whole(&site));
    let lists = [Topic::Hashtag(String::new()), Topic::Mention(String::new())].map(|topic| topic.key()[0]);
    assert!(LOCAL_LISTS.eq(lists));
    rows::delete_range(&mut site.host.rows, Table::Topics, &[LOCAL_LISTS.start], &[LOCAL_LISTS.end]);
    assert!(!is_whole(&site));
}

#[test]
fn a_hashtag_with_an_unknown_letter_replicates_but_is_not_admitted() {
    let decode = |tag: &str| rows::decode::<Hashtag>(&rows::encode(&tag));
    assert_eq!(["", "Tag", "a b", "a\0", "12", "a\u{85}"].map(decode), [const { None }; 6]);
    let mut site = Site::new(1);
    let tag = decode("a\u{50000}").unwrap();
    let follow =
        Record { collection: Collection::FollowTag, key: RecordKey::Tag(tag.clone()), value: record::Value::On };
    let entries = batch("b", 1, &[entry("b", 1, 10, 1, "id", Payload::Record(follow))]);
    assert_eq!(site.host.write(Write::Batch(entries)), WriteOutcome::Done);
    let write = site.write(0, Operation::set(Collection::FollowTag, RecordKey::Tag(tag), Value::On));
    let WriteOutcome::Request(Err(error)) = site.host.write(write) else { panic!("admitted") };
    assert!(error.to_string().contains("a hashtag must be"), "{error}");
}

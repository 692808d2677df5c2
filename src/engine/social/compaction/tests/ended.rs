//! Records that leave completely: finished scheduled posts, and transient ones.

use std::net::IpAddr;

use super::*;
use crate::replica::rows::Walk;
use gaggle_base::time::Wall;
use gaggle_protocol::model::job::ScheduledPost;

const DRAFT: &str = "second thoughts";

fn has_draft(host: &Host) -> bool {
    let mut is_found = false;
    for table in Table::ALL {
        host.rows.ascend(table, &[], &[], &mut |_, row| {
            is_found |= String::from_utf8_lossy(row).contains(DRAFT);
            Walk::On
        });
    }
    is_found
}

#[test]
fn a_cancelled_draft_leaves_after_six_days_whatever_its_id_and_no_late_copy_brings_it_back() {
    let ids = ["a-bots-key", "5f0c2a9e-3b1d-4c7a-9e2f-6a8b0c1d2e3f", &uuid_at(NOW + 50_000_000, 0).to_string()];
    for id in ids.map(|id| id.parse::<RequestId>().unwrap()) {
        let hosts = cluster();
        let [mut host, mut late, mut waiting] = hosts;
        let write = |value| Operation::set(Collection::ScheduledPost, RecordKey::Id(user(9)), value);
        let post = NewPost::new(DRAFT.parse().unwrap());
        let draft = ScheduledPost { at: Wall(NOW + 40 * DAY), post, media: Vec::new(), created: None, failure: None };
        let schedule = |host: &mut Host| request(host, BOB, &id, write(Value::of(&draft)));
        [&mut host, &mut late, &mut waiting].into_iter().for_each(|host| drop(schedule(host).unwrap()));
        run(&mut host, BOB, write(Value::Off));
        host.wall.0 += DAY - 1_000_000;
        compact_after(&mut host, 5);
        compact_after(&mut waiting, 39);
        assert!(has_draft(&host) && has_draft(&waiting), "{id}");

        host.wall.0 += 2_000_000;
        compact_after(&mut host, 0);
        purge_after(&mut host, 0);
        assert!(!has_draft(&host), "{id}");
        assert_eq!(schedule(&mut host).unwrap_err().code, ErrorCode::BadRequest);
        host.write(Write::Snapshot(snapshot_of(&late)));
        late.write(Write::Snapshot(snapshot_of(&host)));
        assert!(!has_draft(&host), "{id}");
        assert_eq!(host.store_state().digest, late.store_state().digest);
    }
}

#[test]
fn the_address_of_a_sign_up_expires_by_the_steady_clock() {
    let [mut host, ..] = cluster();
    let key = RecordKey::Id(user(BOB));
    let op =
        Operation::set(Collection::SignUpAddress, RecordKey::Id(user(BOB)), Value::of(&IpAddr::from([192, 0, 2, 1])));
    let id = uuid_at(NOW, 0).into();
    let rules = host.rules.clone();
    host.write(Write::Operation(OperationRequest::from_parts(operator_key(), id, op, rules)));
    host.wall.0 += 365 * DAY;
    let left_at = |measured| {
        let step = CompactionStep::first(host.wall, host.store_state().vector).expiring_by(Wall(measured));
        host.write(Write::Compact(step));
        records::history(&host.rows, operator_id(), Collection::SignUpAddress, &key).len()
    };
    assert_eq!([NOW + 30 * DAY - 1, NOW + 30 * DAY].map(left_at), [1, 0]);
}

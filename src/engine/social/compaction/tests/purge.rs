//! The purge removes deleted text from the log.

use super::*;
use crate::replica::rows::Walk;
use crate::social::posts::deleted;
use crate::social::viewer::Viewer;

/// Runs a purge some days later. Returns whether any row still has the text.
pub(super) fn has_text_after(host: &mut Host, days: u64) -> bool {
    purge_after(host, days);
    let mut is_found = false;
    for table in Table::ALL {
        host.rows.ascend(table, &[], &[], &mut |key, row| {
            is_found |= memchr::memmem::find(&[key, row].concat(), b"regret").is_some();
            Walk::On
        });
    }
    is_found
}

fn regret(host: &mut Host) -> PostId {
    let request = run(host, ANN, Operation::Post(NewPost::new("regret #regret".parse().unwrap())));
    PostId { author: user(ANN), request }
}

#[test]
fn a_long_log_loses_a_text_six_days_after_its_delete() {
    let [mut host, ..] = cluster();
    (0..limits::CUT_ENTRIES_MAX).for_each(|_| drop(run(&mut host, BOB, post())));
    let id = regret(&mut host);
    (0..4_200).for_each(|_| drop(run(&mut host, BOB, post())));
    // The search index gets the words too.
    (0..20).for_each(|_| drop(host.write(Write::Index)));
    assert!(has_text_after(&mut host, 30));
    run(&mut host, ANN, Operation::delete(id));
    assert!(has_text_after(&mut host, 5) && host.store_state().cut.is_empty());
    assert!(!has_text_after(&mut host, 2));
    assert_eq!(host.rows.count(Table::Log), 4_201, "later entries stay");
}

#[test]
fn the_log_loses_the_text_of_an_expired_post() {
    let [mut host, ..] = cluster();
    regret(&mut host);
    run(&mut host, BOB, post());
    host.write(Write::Trim(RetentionLimits { since: Hlc::ZERO, posts: Some(1), rows_min: 1 }));
    assert!(has_text_after(&mut host, 5));
    assert!(!has_text_after(&mut host, 2));
}

#[test]
fn a_retried_delete_has_its_text_although_another_log_is_purged_to_its_end() {
    let [mut host, mut quiet, ..] = cluster();
    run(&mut quiet, BOB, post());
    host.pull(&quiet);
    host.write(Write::Truncate(host.store_state().vector));
    let id = regret(&mut host);
    let request = run(&mut host, ANN, Operation::delete(id));
    let held = host.store_state().vector;
    let viewer = Viewer::new(View::new(&host.rows, &held), user(ANN));
    assert_eq!(deleted::by_request(&viewer, &request).unwrap().text, "regret #regret");
}

//! Rules that the primary applies whatever a gateway has checked.

use super::acts::act;
use super::*;
use crate::dispatch::query::QueryRequest;
use crate::service::testing::club::club;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::requests::command::FilterUpdate;
use gaggle_protocol::model::users::admin::{Classification, Report};
use gaggle_protocol::model::users::personal::{FilterAction, FilterContext, FilterSettings};
use gaggle_protocol::reads;

#[test]
fn a_long_report_is_rejected_as_an_act_and_accepted_in_a_released_message() {
    let mut host = club();
    let comment = "x".repeat(limits::REPORT_COMMENT_CHARS_MAX + 1);
    let report = Report { account: user(BOB), posts: Vec::new(), comment, classification: Classification::default() };
    let op = Operation::set(Collection::Report, RecordKey::Id(user(CAT)), Value::of(&report));
    let error = act(&mut host, "a", ActTerms::default(), op.clone()).unwrap_err();
    assert!(error.message.contains("A comment can have at most"), "{error}");
    perform(&mut host, key(ANN), "b", Action::Operations(vec![op])).unwrap();
}

#[test]
fn concurrent_updates_of_a_filter_keep_both_changes_and_do_not_undo_its_deletion() {
    let mut host = club();
    let before = FilterSettings { title: "old".into(), contexts: vec![FilterContext::Home], ..Default::default() };
    let set = |value| Action::Operations(vec![Operation::set(Collection::Filter, numbered::key(7, 0), value)]);
    let update = |after| Action::UpdateFilter(FilterUpdate { id: 7, before: before.clone(), after }, Vec::new());
    let renamed = FilterSettings { title: "new".into(), ..before.clone() };
    perform(&mut host, key(ANN), "create", set(Value::of(&before))).unwrap();
    perform(&mut host, key(ANN), "rename", update(renamed.clone())).unwrap();
    perform(&mut host, key(ANN), "hide", update(FilterSettings { action: FilterAction::Hide, ..before.clone() }))
        .unwrap();
    let stored = View::of_all(&host.rows).value(user(ANN), Collection::Filter, &numbered::key(7, 0));
    assert_eq!(stored.get(), Some(FilterSettings { action: FilterAction::Hide, ..renamed.clone() }));

    perform(&mut host, key(ANN), "delete", set(Value::Off)).unwrap();
    assert_eq!(perform(&mut host, key(ANN), "late", update(renamed)).unwrap_err().code, ErrorCode::UnknownPost);
}

#[test]
fn an_admin_read_needs_a_role() {
    let mut host = club();
    for (id, role, expected) in [("grant", Some(Role::Moderator), None), ("revoke", None, Some(ErrorCode::NotAuthor))] {
        perform(&mut host, operator_key(), id, Action::Operations(vec![Role::change(user(ANN), role).1])).unwrap();
        let request = QueryRequest::new(
            user(ANN),
            reads::admin::account("bob".into()).query,
            Readers::Everybody,
            host.store_state().vector,
        );
        assert_eq!(request.evaluate(&host.rows).err().map(|error| error.code), expected);
    }
}

//! The messages and records of administration, which wire version 7 adds.

use crate::wire::client::RequestBody;
use crate::wire::golden::{Sample, sample, user};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::query::{AdminQuery, Query, TimeRange};
use gaggle_protocol::model::users::admin::{
    AccountFilter, Category, Classification, Event, Report, Role, Text, Triage,
};

pub(super) fn samples() -> Vec<Sample> {
    let query = |name, query| sample(name, RequestBody::Query(Query::Admin(query)));
    let record = |name, collection, key: RecordKey, value| sample(name, Record { collection, key, value });
    let range = TimeRange { before: Some(Hlc(400)), limit: 20, ..TimeRange::ALL };
    let accounts = AccountFilter { roles: Some(vec![Role::Admin]), ..AccountFilter::default() };
    let report = Report {
        account: user(),
        posts: vec![PostId { author: user(), request: "a".parse().unwrap() }],
        comment: "hé".into(),
        classification: Classification { category: Category::Violation, rules: vec![7], wordings: None },
    };
    let triage = Triage { resolved: Some((user(), Hlc(400))), assigned: Some(user()), classification: None };
    let id = || RecordKey::Id(user());
    let event = Event::new("suspend_account").account(user()).detail("hé");
    vec![
        query("Query.Admin.Site", AdminQuery::Site),
        query("Query.Admin.Account", AdminQuery::Account("ann".into())),
        query("Query.Admin.Accounts", AdminQuery::Accounts(accounts, range)),
        query("Query.Admin.Log", AdminQuery::Log(range)),
        query("Query.Admin.Removed", AdminQuery::Removed(user(), range)),
        query("Query.Admin.Post", AdminQuery::Post(user(), Hlc(400))),
        record("Record.Role", Collection::Role, RecordKey::Account(user()), Value::of(&Role::Moderator)),
        record("Record.AuditLog", Collection::AuditLog, id(), Value::of(&event)),
        record("Record.Report", Collection::Report, id(), Value::of(&report)),
        record("Record.ReportTriage", Collection::ReportTriage, id(), Value::of(&triage)),
        record("Record.Announcement", Collection::Announcement, id(), Value::of(&Text { text: "hé".into() })),
    ]
}

//! The messages and entries that wire version 7 adds. `tests/formats/wire-7.txt` holds their bytes.

mod access;
mod admin;
mod imports;
mod jobs;
mod personal;
mod polls;

use super::{Sample, check_except, sample, user};
use crate::wire::client::{RequestBody, Response};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

fn records() -> Vec<Sample> {
    let key = RecordKey::Account(user());
    let page = QueryResponse::Records { found: vec![(key.clone(), Hlc(400), Value::On)], next: Some(key.clone()) };
    vec![
        sample("Query.Records", RequestBody::Query(Query::Records(Collection::Mute, Some(key)))),
        sample("Queried.Records", Response::Queried(page)),
    ]
}

#[test]
fn every_version_7_message_has_its_golden_bytes() {
    let samples = [
        // One list for each feature.
        access::samples(),
        records(),
        jobs::samples(),
        personal::samples(),
        admin::samples(),
        polls::samples(),
        imports::samples(),
    ];
    check_except("wire-7.txt", &["Query.Admin.Reports "], samples.into_iter().flatten().collect());
}

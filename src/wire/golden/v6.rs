//! The messages and entries that wire version 6 adds.

use super::{Sample, sample, unhex, user};
use crate::social::model::collection::Collection;
use crate::social::model::query::Query;
use crate::social::model::record::{RecordKey, Value};
use crate::social::model::response::QueryResponse;
use crate::time::Hlc;
use crate::wire::client::{RequestBody, Response};

fn records() -> Vec<Sample> {
    let key = RecordKey::Account(user());
    let page = QueryResponse::Records { found: vec![(key.clone(), Hlc(400), Value::On)], next: Some(key.clone()) };
    vec![
        sample("Query.Records", RequestBody::Query(Query::Records(Collection::Mute, Some(key)))),
        sample("Queried.Records", Response::Queried(page)),
    ]
}

#[test]
fn every_version_6_message_is_read_from_its_bytes() {
    let samples = [
        // One list for each feature.
        super::access::samples(),
        records(),
        super::v6_jobs::samples(),
        super::v6_personal::samples(),
        super::v6_admin::samples(),
        super::v6_polls::samples(),
        super::imports::samples(),
    ];
    for sample in samples.into_iter().flatten() {
        assert!((sample.reads)(&unhex(sample.line.rsplit(' ').next().unwrap())), "{}", sample.line);
    }
}

//! Golden bytes of version 15.

use super::{check, sample, user};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::standing_query::StandingQuery;

#[test]
fn locks_have_their_golden_bytes() {
    let query = Query::Standing(StandingQuery::Locked(vec![user()]));
    check("wire-15.txt", vec![sample("Collection", Collection::SuspensionLock), sample("Query", Value::of(&query))]);
}

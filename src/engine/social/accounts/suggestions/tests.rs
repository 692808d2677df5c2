//! Suggestions for a user who follows many accounts.

use crate::service::testing::scale::{Site, name, user};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

#[test]
fn suggestions_count_the_oldest_follows_too() {
    let mut site = Site::new(230);
    site.run_all((2..230).flat_map(|who| [(0, Operation::follow(name(who))), (who, Operation::follow(name(1)))]));
    site.run_all((3..230).map(|who| (2, Operation::follow(name(who)))));
    site.run(9, Operation::set_own(Collection::HiddenFollows, Value::On));
    let QueryResponse::Suggestions(found) = site.read(0, Query::Suggestions(9)) else { panic!("not suggestions") };
    assert_eq!(Vec::from_iter(found.iter().map(|(friends, profile)| (*friends, profile.user))), [(227, user(1))]);
}

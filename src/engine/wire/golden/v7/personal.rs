//! The messages and record values of lists, filters and the other personal settings.

use crate::wire::client::{RequestBody, Response};
use crate::wire::golden::{Sample, sample, user};
use gaggle_base::time::Wall;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::personal::{
    AccountOptions, Annotations, FilterContext, FilterMatch, FilterRule, FilterSettings, ListMember, ListSettings,
    NotificationPolicy, PersonalQuery, RequestDecision, Verdict,
};

pub(super) fn samples() -> Vec<Sample> {
    let value = |name, value| sample(name, Response::Queried(QueryResponse::Value(value)));
    let contexts = vec![FilterContext::Home];
    let filter = FilterSettings { title: "Food".into(), contexts, expires: Some(Wall(7)), ..Default::default() };
    let filters = vec![FilterMatch { id: 7, filter, keywords: vec!["tea".into()], names_post: true }];
    let policy = NotificationPolicy { new_accounts: Verdict::Filter, ..Default::default() };
    vec![
        sample("Query.Personal", RequestBody::Query(Query::Personal(PersonalQuery::ListsWith(user())))),
        sample("Query.Posts.List", RequestBody::Query(Query::Posts(PostsQuery::newest(Timeline::List(7), 20)))),
        value("Value.List", Value::of(&ListSettings::titled("Friends"))),
        value("Value.ListMember", Value::of(&ListMember { account: user() })),
        value("Value.FilterRule", Value::of(&FilterRule::Keyword("tea".into(), true))),
        value("Value.Annotations", Value::of(&Annotations { muted: true, filters })),
        value("Value.AccountOptions", Value::of(&AccountOptions::default())),
        value("Value.NotificationPolicy", Value::of(&policy)),
        value("Value.RequestDecision", Value::of(&RequestDecision { accepted: true })),
    ]
}

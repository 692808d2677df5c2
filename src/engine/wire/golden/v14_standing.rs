//! Golden bytes of version 14: strikes, appeals and severed follows.

use super::{check, sample, user};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::Object;
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::query::{Query, TimeRange};
use gaggle_protocol::model::requests::standing_query::StandingQuery;
use gaggle_protocol::model::users::standing::{Cause, Severance, SeveredTie, Tie};
use gaggle_protocol::model::users::strike::{Appeal, Decision, Measure, Strike, StrikeView};

#[test]
fn strikes_and_severed_follows_have_their_golden_bytes() {
    let strike = Strike::of_removal(PostId { author: user(), request: "id".parse().unwrap() }, "t").mailed(Some("b"));
    let view = StrikeView {
        key: user(),
        strike,
        date: Wall(1),
        name: "n".into(),
        is_in_force: true,
        post_text: Some("p".into()),
        appeal: Some((Wall(2), "a".into())),
        is_approved: Some(false),
    };
    let block = Severance { cause: Cause::SiteBlock, account: user(), domain: "d".into(), at: Hlc(3) };
    let tie = Tie { following: true, follower: false };
    let queries = [
        StandingQuery::OwnData(Value::of(&Query::Profile(None))),
        StandingQuery::Strikes,
        StandingQuery::Severed(Some(user())),
        StandingQuery::Appeals(Some(true), TimeRange::ALL),
        StandingQuery::MissingNotices(block.clone()),
        StandingQuery::InactiveAccounts,
        StandingQuery::RemovedMedia(TimeRange::ALL),
        StandingQuery::ServedMedia(vec![(Object::Account(user()), user())]),
    ];
    let samples = vec![
        sample(
            "Collections",
            [
                Collection::Strike,
                Collection::Appeal,
                Collection::AppealDecision,
                Collection::SeveredTie,
                Collection::KeptReports,
            ],
        ),
        sample("Measures", Value::of(&[Measure::Warn, Measure::Silence, Measure::Suspend])),
        sample("StrikeView", Value::of(&view)),
        sample("Appeal", Value::of(&Appeal { account: user(), text: "a".into() })),
        sample("Decision", Value::of(&Decision { is_approved: true, base: "b".into() })),
        sample("SeveredTie", Value::of(&SeveredTie { account: user(), name: "n".into(), tie, cause: Cause::OwnBlock })),
        sample("Task.AnnounceSeverance", Value::of(&Task::AnnounceSeverance(block))),
        sample("Query.Standing", Value::of(&queries.map(Query::Standing))),
    ];
    check("wire-14-standing.txt", samples);
}

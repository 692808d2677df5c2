//! Golden bytes of version 15.

use super::{check, sample, user, vector};
use crate::replica::cutoff;
use crate::wire::files::{CloneHead, ClonePart, FileRequest, FileResponse, Replica};
use gaggle_base::id::RequestId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::delivery::DeferredActivity;
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::media::files::FileHash;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::query::{AdminQuery, PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::standing_query::StandingQuery;
use gaggle_protocol::model::users::auto_delete::{AutoDeleteQuery, Policy};
use gaggle_protocol::model::users::sanction::{Source, Step};
use gaggle_protocol::model::users::wave::{SKETCH_BYTES, Sketch, Wave};

#[test]
fn locks_have_their_golden_bytes() {
    let query = Query::Standing(StandingQuery::Locked(vec![user()]));
    check("wire-15.txt", vec![sample("Collection", Collection::SuspensionLock), sample("Query", Value::of(&query))]);
}

#[test]
fn the_guards_against_deletion_have_their_golden_bytes() {
    let policy = Policy { days: 14, keep: Vec::new(), min_likes: None, min_boosts: None, saved: Wall(1), delay: None };
    let replica = Replica { held: vector(), is_intact: true, is_unfilled: Some(true) };
    let samples = vec![
        sample("AutoDelete", Value::of(&policy.clone().delayed(Wall(2)))),
        sample("Query", Value::of(&Query::AutoDelete(AutoDeleteQuery::Preview(user(), Hlc(3), policy)))),
        sample("FileRequest.Known", Value::of(&FileRequest::Known(vec![FileHash([4; 32])]))),
        sample("FileResponse.Known", Value::of(&FileResponse::Known(vec![None, Some(Wall(5))]))),
        sample("FileResponse.Replica", Value::of(&FileResponse::Replica(replica))),
        sample("FinalCutoff", RequestId::from(cutoff::final_id(Wall(6_000)))),
    ];
    check("wire-15-deletion.txt", samples);
}

#[test]
fn clones_and_deferred_activities_have_their_golden_bytes() {
    let head = CloneHead { bytes: 1, rows: 2, journal: vec![3] };
    let part = ClonePart { database: 9, rows: 1, bytes: vec![1, 4, 0] };
    let deferred = DeferredActivity { signer: "https://b/1".into(), hosts: vec!["c".into()], document: b"{}".into() };
    let samples = vec![
        sample("FileRequest.Clone", Value::of(&FileRequest::Clone)),
        sample("FileResponse.Clone", Value::of(&FileResponse::Clone(head))),
        sample("FileResponse.ClonePart", Value::of(&FileResponse::ClonePart(part))),
        sample("DeferredActivity", Value::of(&deferred)),
    ];
    check("wire-15-absence.txt", samples);
}

#[test]
fn sanctions_and_waves_have_their_golden_bytes() {
    let wave = Wave { id: Hlc(5), found: Wall(6), sketch: Sketch([9; SKETCH_BYTES]), is_remote: Some(true) };
    let id = |step: Step| {
        let id = step.request_id(&"seed".parse().unwrap());
        assert_eq!(Step::of(&id, true), step);
        id
    };
    let samples = vec![
        sample("Step.Block", id(Step::Impose(Source::Block))),
        sample("Step.Origin", id(Step::Impose(Source::Origin))),
        sample("Step.Unblock", id(Step::Unblock)),
        sample("Step.Revoke", id(Step::Revoke(user()))),
        sample("Step.Derive", id(Step::Derive)),
        sample("Task.EndFollows", Value::of(&Task::EndFollows(user(), Hlc(1)))),
        sample("Action.EndFollows", Value::of(&Action::EndFollows(user(), Hlc(1)))),
        sample("StandingQuery.Causes", Value::of(&StandingQuery::Causes(vec![user()]))),
        sample("StandingQuery.FollowCounts", Value::of(&StandingQuery::FollowCounts(vec![user()]))),
        sample("AdminQuery.WaveSenders", Value::of(&AdminQuery::WaveSenders(Hlc(2), Some(Hlc(3))))),
        sample("Wave", Value::of(&wave)),
    ];
    check("wire-15-moderation.txt", samples);
}

#[test]
fn contexts_and_floors_have_their_golden_bytes() {
    let mut query = PostsQuery::newest(Timeline::Context(Hlc(1)), 2);
    query.floor = Some(Hlc(3));
    check("wire-15-reads.txt", vec![sample("PostsQuery", Value::of(&query))]);
}

#[test]
fn languages_and_the_query_of_the_version_have_their_golden_bytes() {
    let collections = sample("Collections", [Collection::Locale, Collection::ReadingLanguages]);
    check("wire-15-languages.txt", vec![collections, sample("Query.Version", Value::of(&Query::Version))]);
}

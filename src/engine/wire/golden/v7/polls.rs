//! Polls, quotes, link previews and trends in wire version 7.

use crate::wire::client::{RequestBody, Response};
use crate::wire::golden::tagged::{post_id, post_view, text};
use crate::wire::golden::{Sample, sample};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::{Poll, PollView, Vote};
use gaggle_protocol::model::posts::post::{Change, NewPost, Post, PostExtension, Revision};
use gaggle_protocol::model::posts::preview::LinkPreview;
use gaggle_protocol::model::posts::quote::{QuotePolicy, QuoteState};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::{QueryResponse, Quote};
use gaggle_protocol::model::requests::trend::{Activity, Trend, TrendKind};
use gaggle_protocol::model::users::account::Profile;

fn poll() -> Box<Poll> {
    Box::new(Poll { multiple: true, ..Poll::new(&["a".into(), "b".into()], 300) })
}

fn preview() -> LinkPreview {
    LinkPreview {
        url: "https://a.example".into(),
        title: "t".into(),
        description: "d".into(),
        site: "s".into(),
        image: None,
    }
}

fn writes() -> Vec<Sample> {
    let quote = Some(post_id());
    let quote_policy = Some(QuotePolicy::Followers);
    let op =
        Operation::Post(NewPost { poll: Some(poll()), quote: quote.clone(), quote_policy, ..NewPost::new(text()) });
    let extension = PostExtension { poll: Some(poll()), quote, quote_policy, ..PostExtension::default() };
    let change = Change { text: Some(text()), poll: Some(poll()), ..Change::default() };
    let record = |collection: Collection, value| {
        let record = Record { collection, key: RecordKey::Post(post_id()), value };
        sample(&format!("Payload.{collection:?}"), Payload::Record(record))
    };
    let job = |name, task| {
        let key = RecordKey::Id(post_id().author);
        let value = Value::of(&Job::new(task, Wall(9)));
        sample(name, Payload::Record(Record { collection: Collection::Job, key, value }))
    };
    vec![
        sample("Execute.Poll", RequestBody::Execute { id: post_id().request, op, ack: None }),
        sample("Payload.Poll", Payload::Post(Post::from_parts(text(), extension))),
        sample("Payload.PollEdit", Payload::Revision(Revision { post: post_id(), change })),
        record(Collection::Vote, Value::of(&Vote { poll: poll().fingerprint(), choices: vec![0, 1] })),
        job("Job.EndPoll", Task::EndPoll(post_id(), post_id().author, Wall(9), Hlc(400))),
        job("Job.Preview", Task::Preview(post_id(), preview().url, Hlc(400))),
        record(Collection::PollEnd, Value::On),
        record(Collection::QuotePolicy, Value::of(&QuotePolicy::Nobody)),
        record(Collection::QuoteRevocation, Value::On),
        record(Collection::LinkPreview, Value::of(&preview())),
    ]
}

fn reads() -> Vec<Sample> {
    let mut post = post_view();
    let view = PollView { poll: *poll(), ends: Wall(9), voters: 1, counts: Some(vec![1, 0]), ..PollView::default() };
    let quote =
        Quote { created: Some(Hlc(400)), post: Some(Box::new(post_view())), ..Quote::from_parts(QuoteState::Accepted) };
    let details = &mut post.details;
    details.poll = Some(Box::new(view));
    details.quote = Some(quote);
    details.preview = Some(Box::new(preview()));
    details.quote_policy = Some(QuotePolicy::Public);
    details.may_quote = Some(true);
    details.quotes = Some(2);
    let days = vec![Activity { start: Wall(1), posts: 2, authors: 3, registrations: 4 }];
    let trend = Trend { preview: Some(preview()), ..Trend::from_parts("tea".into(), days.clone()) };
    let query = |name, query| sample(name, RequestBody::Query(query));
    let response = |name, response| sample(name, Response::Queried(response));
    vec![
        query("Query.Quotes", Query::Posts(PostsQuery::newest(Timeline::Quotes(post_id()), 20))),
        query("Query.Trends", Query::Trends { kind: TrendKind::Links, now: Wall(9), offset: 1, limit: 2 }),
        query("Query.Suggestions", Query::Suggestions(5)),
        query("Query.Activity", Query::Activity(Wall(9))),
        response("Queried.Embeds", QueryResponse::new_posts(vec![post.clone()], false, post.cursor)),
        response("Queried.Trends", QueryResponse::Trends(vec![trend])),
        response("Queried.Suggestions", QueryResponse::Suggestions(vec![(1, Profile::default())])),
        response("Queried.Activity", QueryResponse::Activity(days)),
    ]
}

pub(super) fn samples() -> Vec<Sample> {
    writes().into_iter().chain(reads()).collect()
}

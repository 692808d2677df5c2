//! The messages and entries of background jobs, scheduled posts and Web Push.

use crate::wire::client::{RequestBody, Response};
use crate::wire::golden::{Sample, process, sample, user};
use gaggle_base::id::VersionVector;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{
    Checkpoint, Job, JobPage, PushKey, PushPolicy, PushSubscription, ScheduledPost, Task,
};
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;

fn record(collection: Collection, value: Value) -> Sample {
    sample(&format!("Record.{collection:?}"), Payload::Record(Record { collection, key: RecordKey::Id(user()), value }))
}

pub(super) fn samples() -> Vec<Sample> {
    let push = Job { task: Task::Push(user(), user(), Hlc(400)), due: Wall(500), attempts: 1, by: Some(process()) };
    let page = JobPage {
        due: vec![Job::new(Task::Publish(user(), user()), Wall(400))],
        next_due: Some(Wall(600)),
        leader: Some(process()),
        caused: vec![push.clone()],
        ..JobPage::default()
    };
    let scheduled = ScheduledPost {
        at: Wall(500),
        post: NewPost::new("later".parse().unwrap()),
        media: vec![MediaId(user())],
        created: Some(Hlc(400)),
        failure: Some("no".into()),
    };
    let subscription = PushSubscription {
        endpoint: "https://push.example/1".into(),
        public_key: vec![4, 1],
        auth: vec![2],
        is_standard: true,
        alerts: vec!["mention".into()],
        policy: PushPolicy::Followed,
        sealed_token: vec![3],
        base: "https://social.example".into(),
    };
    let of_account = Query::AccountRecord(user(), Collection::ScheduledPost, RecordKey::Id(user()));
    vec![
        sample("Query.Jobs", RequestBody::Query(Query::Jobs(VersionVector::new(), Wall(500)))),
        sample("Query.AccountRecord", RequestBody::Query(of_account)),
        sample("Queried.Jobs", Response::Queried(QueryResponse::Value(Value::of(&page)))),
        record(Collection::Job, Value::of(&push)),
        record(Collection::JobCheckpoint, Value::of(&Checkpoint { by: process(), upto: VersionVector::new() })),
        record(Collection::ScheduledPost, Value::of(&scheduled)),
        record(Collection::PushKey, Value::of(&PushKey { key: vec![1] })),
        record(Collection::PushSubscription, Value::of(&subscription)),
    ]
}

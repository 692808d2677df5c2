//! The messages and entries that wire version 5 adds. New samples go to the end of a list.

use super::tagged::{post_id, post_view, text};
use super::{Sample, host, process, sample, status, unhex, user, vector};
use crate::id::PublicKey;
use crate::social::model::account::{Profile, Relationship};
use crate::social::model::acme;
use crate::social::model::attachment::{Attachment, Processing};
use crate::social::model::collection::Collection;
use crate::social::model::files::{FileHash, FileRef, MediaFiles, MediaId};
use crate::social::model::host::{ConfigurationPart, Grant, Machine, Member, Removal};
use crate::social::model::operation::Operation;
use crate::social::model::payload::Payload;
use crate::social::model::post::{Change, NewPost, Post, PostExtension, Revision};
use crate::social::model::query::{DirectoryOrder, Query, Related, TimeRange};
use crate::social::model::record::{OperatorRecord, Record, RecordKey, Value};
use crate::social::model::response::QueryResponse;
use crate::social::model::site::SitePictures;
use crate::social::model::tagged;
use crate::social::model::text::Syntax;
use crate::time::{Hlc, Wall};
use crate::wire::client::{RequestBody, Response};
use crate::wire::files::{Consent, Content, Copies, FileRequest, FileResponse, Proposal};
use crate::wire::health::{Alarm, ClusterHealth, GatewayReport, GatewayStatus, Gauge, ProcessReport};
use crate::wire::peer::PeerMessage;

/// The entry that writes one of the cluster's own records.
fn record<T: OperatorRecord>(value: &T) -> Sample {
    let record = Record { collection: T::COLLECTION, key: RecordKey::Id(user()), value: Value::of(value) };
    sample(&format!("Record.{:?}", T::COLLECTION), Payload::Record(record))
}

fn cluster_records() -> Vec<Sample> {
    let issuer = acme::Issuer { der: vec![1, 2] };
    let page =
        QueryResponse::ClusterRecords { found: vec![(user(), Hlc(400), Value::of(&issuer))], next: Some(user()) };
    vec![
        sample("Query.ClusterRecords", RequestBody::Query(Query::ClusterRecords(Collection::AcmeIssuer, Some(user())))),
        sample("Queried.ClusterRecords", Response::Queried(page)),
        record(&acme::Account { url: "https://ca/1".into(), key: vec![3], thumbprint: "t".into() }),
        record(&acme::Certificate { der: vec![1, 2], key: vec![3], issuers: vec![user()] }),
        record(&issuer),
        record(&acme::Attempt { by: process(), retry_at: 500, orders: 1, outages: 2, error: Some("e".into()) }),
    ]
}

fn membership() -> Vec<Sample> {
    let (ip, addr) = ("192.0.2.1".parse().ok(), "[::]:443".parse().ok());
    let machine =
        Machine { address: "a.example".into(), port: 6101, listen: ip, public: ip, http: addr, metrics: addr };
    let keys = [0, 1, 2, 3].map(|byte| PublicKey([byte; 32]));
    vec![
        record(&Member { issued: 400, keys, founder: user(), token: Some(user()), name: host(), machine }),
        record(&Grant { founder: user(), name: host(), issued: 400, expires: 500, configuration: user() }),
        record(&Removal { id: user() }),
        record(&ConfigurationPart { configuration: user(), index: 1, bytes: vec![1, 2] }),
    ]
}

fn lists_and_tokens() -> Vec<Sample> {
    let range = TimeRange { before: Some(Hlc(500)), after: Some(Hlc(400)), from_oldest: true, limit: 20 };
    let query = |name, query| sample(name, RequestBody::Query(query));
    let response = |name, response| sample(name, Response::Queried(response));
    let record = |collection: Collection, key| {
        let record = Record { collection, key, value: Value::Text(text()) };
        sample(&format!("Record.{collection:?}"), Payload::Record(record))
    };
    let familiar = Related::FamiliarFollowers("ann".into());
    let suspended = Relationship { suspended: Some(true), ..Relationship::default() };
    let mut boost = post_view();
    boost.details.boost_visibility = "unlisted".parse().ok();
    vec![
        query("Query.RelatedByTime", Query::RelatedByTime(familiar, range, Some("bob".into()))),
        query("Query.FollowedTagsByTime", Query::FollowedTagsByTime(range)),
        query("Query.Directory", Query::Directory { order: DirectoryOrder::New, offset: 40, limit: 20 }),
        query("Query.AppToken", Query::AppToken(user())),
        response("Queried.DatedProfiles", QueryResponse::DatedProfiles(vec![(Hlc(400), Profile::default())])),
        response("Queried.DatedTags", QueryResponse::DatedTags(vec![(Hlc(400), "tea".into())])),
        response("Queried.Relationships.suspended", QueryResponse::Relationships(vec![suspended])),
        response("Queried.Posts.boost", QueryResponse::Posts { posts: vec![boost], more: false, cursor: vector() }),
        record(Collection::AppToken, RecordKey::Own),
        record(Collection::BoostVisibility, RecordKey::Post(post_id())),
    ]
}

fn health() -> Vec<Sample> {
    let (problem, certificate_expires) = (Some(Alarm::new("code", "problem", "next")), Some(500));
    let report = ProcessReport {
        process: process(),
        gateway: Some(GatewayReport {
            problem: problem.clone(),
            is_listening: true,
            connections: 3,
            certificate_expires,
        }),
        alarms: problem.iter().cloned().collect(),
        gauges: vec![Gauge { name: "bytes".into(), value: 300 }],
        floating_clients: vec![([192, 0, 2, 1], 50_000).into()],
    };
    let gateway = GatewayStatus {
        process: process(),
        host: host(),
        problem,
        is_listening: true,
        connections: 3,
        certificate_expires,
    };
    let health = ClusterHealth { gateways: vec![gateway], processes: vec![report.clone()], hosts_up: vec![host()] };
    vec![
        sample("ProcessReports", PeerMessage::ProcessReports(vec![report])),
        sample("Request.Health", RequestBody::Health),
        sample("Response.Health", Response::Health(Box::new(status()), health)),
    ]
}

fn attachments() -> Vec<Sample> {
    let file = FileRef { hash: FileHash([7; 32]), bytes: 300, content_type: "image/png".into() };
    let files = MediaFiles { id: MediaId(user()), original: Some(file.clone()), preview: Some(file) };
    let attachments = Some(vec![Attachment {
        files: files.clone(),
        size: Some((400, 300)),
        preview_size: Some((40, 30)),
        duration_ms: Some(500),
        blurhash: Some("00TI:j".into()),
        description: Some("hé".into()),
        focus: Some((-50, 25)),
        processing: Some(Processing { deadline: 500, failure: Some("e".into()) }),
    }]);
    let replaced = Some(vec![files.clone()]);
    let extension = PostExtension { attachments: attachments.clone(), replaced, ..PostExtension::default() };
    let new = NewPost { attachments: attachments.clone(), ..NewPost::new(text()) };
    let revision =
        Revision { post: post_id(), change: Change { text: Some(text()), attachments, ..Change::default() } };
    let execute = |op| RequestBody::Execute { id: post_id().request, op, ack: None };
    let profile = Profile { avatar: Some(files.clone().into()), header: Some(files.into()), ..Profile::default() };
    let mut post = post_view();
    post.details.attachments.clone_from(&new.attachments);
    vec![
        sample("Post.attachments", Payload::Post(Post { text: text(), reply_to: None, presentation: None, extension })),
        sample("Revision.attachments", Payload::Revision(revision.clone())),
        sample("Execute.Post.attachments", execute(Operation::Post(new))),
        sample("Execute.Revision.attachments", execute(Operation::Revision(revision))),
        sample(
            "Queried.Posts.attachments",
            Response::Queried(QueryResponse::Posts { posts: vec![post], more: false, cursor: vector() }),
        ),
        sample(
            "Queried.Profiles.pictures",
            Response::Queried(QueryResponse::Profiles { profiles: vec![profile], next: None }),
        ),
    ]
}

fn texts() -> Vec<Sample> {
    let syntax = Some(Syntax::Second);
    let extension = PostExtension { syntax, ..PostExtension::default() };
    let revision = |change| Payload::Revision(Revision { post: post_id(), change });
    let profile = Profile { mentions: Some(vec!["bob".into()]), ..Profile::default() };
    let mut post = post_view();
    (post.details.syntax, post.details.nearest_ancestor) = (Some(Syntax::SecondWithHyphens), Some(post_id()));
    vec![
        sample("Post.syntax", Payload::Post(Post { text: text(), reply_to: None, presentation: None, extension })),
        sample(
            "Revision.notifies",
            revision(Change { text: Some(text()), syntax, notifies: Some(vec![user()]), ..Change::default() }),
        ),
        sample("Revision.parent", revision(Change { parent: Some(post_id()), ..Change::default() })),
        sample(
            "Queried.Posts.syntax",
            Response::Queried(QueryResponse::Posts { posts: vec![post], more: false, cursor: vector() }),
        ),
        sample(
            "Queried.Profiles.mentions",
            Response::Queried(QueryResponse::Profiles { profiles: vec![profile], next: None }),
        ),
    ]
}

fn files() -> Vec<Sample> {
    /// A message of the file protocol, whose body is tagged.
    #[derive(Debug, PartialEq, serde::Serialize, serde::Deserialize)]
    #[serde(bound = "T: minicbor::Encode<()> + for<'a> minicbor::Decode<'a, ()>")]
    struct Body<T>(#[serde(with = "tagged::exact")] T);

    let (hash, id) = (FileHash([7; 32]), MediaId(user()));
    let content = Content { hash, bytes: 300 };
    let original = Some(FileRef { hash, bytes: 300, content_type: "image/png".into() });
    let files = MediaFiles { id, original, preview: None };
    let site = SitePictures { icon: Some(files.clone()), emoji: [("goose".to_owned(), files.clone())].into() };
    let value = Value::of(&Attachment::new(files));
    let record = |collection: Collection, key| {
        sample(&format!("Record.{collection:?}"), Payload::Record(Record { collection, key, value: value.clone() }))
    };
    let proposal = Proposal { hosts: vec![host().to_string()], held: vector(), files: vec![(hash, 500)] };
    let consent = Consent { files: vec![hash], held: proposal.held.clone() };
    vec![
        record(Collection::Upload, id.key()),
        record(Collection::Avatar, RecordKey::Own),
        record(Collection::Header, RecordKey::Own),
        sample("Query.MediaFiles", RequestBody::Query(Query::MediaFiles(user(), id, Wall(400)))),
        sample("Query.MediaUsage", RequestBody::Query(Query::MediaUsage(Wall(400)))),
        record(Collection::SiteIcon, RecordKey::Own),
        record(Collection::Emoji, RecordKey::Tag("goose".parse().unwrap())),
        sample("Query.SitePictures", RequestBody::Query(Query::SitePictures)),
        sample("Queried.SitePictures", Response::Queried(QueryResponse::Value(Value::of(&site)))),
        sample("File.Put", Body(FileRequest::Put(content))),
        sample("File.Get", Body(FileRequest::Get(content))),
        sample("File.Collect", Body(FileRequest::Collect(proposal))),
        sample("File.Stored", Body(FileResponse::Stored)),
        sample("File.Found", Body(FileResponse::Found)),
        sample("File.Consent", Body(FileResponse::Consent(consent))),
        sample("File.Failed", Body(FileResponse::Failed("why".into()))),
        sample("File.Push", Body(FileRequest::Push(content))),
        sample("File.Pull", Body(FileRequest::Pull(content))),
        sample("File.Pushed", Body(FileResponse::Pushed(Copies { synced: 1, rejected: 2 }))),
        sample("File.Unavailable", Body(FileResponse::Unavailable)),
    ]
}

#[test]
fn every_version_5_message_is_read_from_its_bytes() {
    let samples = [
        // One list for each feature.
        cluster_records(),
        lists_and_tokens(),
        health(),
        membership(),
        attachments(),
        files(),
        texts(),
    ];
    for sample in samples.into_iter().flatten() {
        assert!((sample.reads)(&unhex(sample.line.rsplit(' ').next().unwrap())), "{}", sample.line);
    }
}

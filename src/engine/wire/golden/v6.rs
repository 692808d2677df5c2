//! The messages and entries that wire version 6 adds. `tests/formats/wire-6.txt` holds their bytes.

use super::tagged::{post_id, post_view, text};
use super::{Sample, check, host, sample, user, vector};
use crate::wire::client::{RequestBody, Response};
use crate::wire::files::{Consent, Content, Copies, FileRequest, FileResponse, Proposal};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::{Attachment, Processing};
use gaggle_protocol::model::media::files::{FileHash, FileRef, MediaFiles, MediaId};
use gaggle_protocol::model::media::site::SitePictures;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, NewPost, Post, PostExtension, Revision};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{DirectoryOrder, Query, Related, TimeRange};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::text::Syntax;
use gaggle_protocol::model::users::account::{Profile, Relationship};

fn lists_and_tokens() -> Vec<Sample> {
    let range =
        TimeRange { before: Some(Hlc(500)), after: Some(Hlc(400)), from_oldest: true, limit: 20, ..TimeRange::ALL };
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
        response("Queried.Posts.boost", QueryResponse::new_posts(vec![boost], false, vector())),
        record(Collection::AppToken, RecordKey::Own),
        record(Collection::BoostVisibility, RecordKey::Post(post_id())),
    ]
}

fn attachments() -> Vec<Sample> {
    let file = FileRef { hash: FileHash([7; 32]), bytes: 300, content_type: "image/png".into() };
    let files = MediaFiles { id: MediaId(user()), original: Some(file.clone()), preview: Some(file) };
    let attachments = Some(vec![Attachment {
        size: Some((400, 300)),
        preview_size: Some((40, 30)),
        duration_ms: Some(500),
        blurhash: Some("00TI:j".into()),
        description: Some("hé".into()),
        focus: Some((-50, 25)),
        processing: Some(Processing { deadline: 500, failure: Some("e".into()) }),
        ..Attachment::new(files.clone())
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
        sample("Post.attachments", Payload::Post(Post::from_parts(text(), extension))),
        sample("Revision.attachments", Payload::Revision(revision.clone())),
        sample("Execute.Post.attachments", execute(Operation::Post(new))),
        sample("Execute.Revision.attachments", execute(Operation::Revision(revision))),
        sample("Queried.Posts.attachments", Response::Queried(QueryResponse::new_posts(vec![post], false, vector()))),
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
    post.details.syntax = Some(Syntax::SecondWithHyphens);
    post.details.nearest_ancestor = Some(post_id());
    vec![
        sample("Post.syntax", Payload::Post(Post::from_parts(text(), extension))),
        sample(
            "Revision.notifies",
            revision(Change { text: Some(text()), syntax, notifies: Some(vec![user()]), ..Change::default() }),
        ),
        sample("Revision.parent", revision(Change { parent: Some(post_id()), ..Change::default() })),
        sample("Queried.Posts.syntax", Response::Queried(QueryResponse::new_posts(vec![post], false, vector()))),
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

    let hash = FileHash([7; 32]);
    let id = MediaId(user());
    let content = Content { hash, bytes: 300 };
    let original = Some(FileRef { hash, bytes: 300, content_type: "image/png".into() });
    let files = MediaFiles { id, original, preview: None };
    let site = SitePictures {
        icon: Some(files.clone()),
        emoji: [("goose".to_owned(), files.clone())].into(),
        ..SitePictures::default()
    };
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
fn every_version_6_message_has_its_golden_bytes() {
    check("wire-6.txt", [lists_and_tokens(), attachments(), files(), texts()].into_iter().flatten().collect());
}

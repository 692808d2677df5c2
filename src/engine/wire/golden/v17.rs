//! Golden bytes of version 17.

use super::tagged::post_id;
use super::{check, entry, sample, user};
use crate::replica::entry::{Entry, encode};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{PublicKey, VersionVector};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{FederationQuery, FederationSite};
use gaggle_protocol::model::former::{Alias, FormerAccount, FormerKey, Takeover, former_user};
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::{MediaFiles, MediaId};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, NewPost, Post, PostExtension};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::remote::FederatedView;
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::requests::command::{Action, Outcome};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::response::PostDetails;
use gaggle_protocol::model::requests::takeover::{FormerBatch, FormerRequest, replaceable_id};
use gaggle_protocol::model::text::{Markup, Syntax};
use gaggle_protocol::model::users::access::Totp;
use gaggle_protocol::model::users::account::Profile;
use gaggle_protocol::model::users::admin::AccountFilter;
use gaggle_protocol::model::users::preferences::WebVisibility;

#[test]
fn late_acts_and_the_dates_of_remote_edits_have_their_golden_bytes() {
    let late = Entry {
        id: entry(3),
        hlc: Hlc(500),
        user: user(),
        request: post_id().request,
        after: VersionVector::new(),
        payload: Payload::Record(Record { collection: Collection::Locked, key: RecordKey::Own, value: Value::On }),
        backdated: Some(Hlc(400)),
        is_late_act: true,
    };
    let view = FederatedView { unasked_quote: Some("q".into()), updated: Some(Wall(2)), ..FederatedView::default() };
    let samples = vec![
        sample("Entry.late", encode(&late).unwrap()),
        sample("ActTerms", Value::of(&ActTerms { effect_at: Some(Wall(1)), ..ActTerms::default() })),
        sample("FederatedView", Value::of(&view)),
    ];
    check("wire-17-acts.txt", samples);
}

#[test]
fn animations_and_the_time_of_a_read_have_their_golden_bytes() {
    let files = MediaFiles { id: MediaId::new([1; 16]), original: None, preview: None };
    let loops: Record =
        Record { collection: Collection::Loops, key: RecordKey::Post(post_id()), value: Value::of(&vec![user()]) };
    let samples = vec![
        sample("Attachment", Value::of(&Attachment { is_loop: Some(true), ..Attachment::new(files) })),
        sample("Record.loops", loops),
        sample("Task.find_loops", Value::of(&Task::FindLoops(post_id(), Hlc(3)))),
    ];
    // The last release sends a field that this one skips.
    let sent = gaggle_protocol::model::tagged::decode::<ActTerms>(&super::unhex("a301f40200094102"));
    assert_eq!(sent.ok(), Some(ActTerms::default()));
    super::check_except("wire-17-loops.txt", &["ActTerms"], samples);
}

#[test]
fn markdown_and_the_narrow_audiences_have_their_golden_bytes() {
    let (text, markup) = Markup::render(&"**@a** [b](https://c.example/)".parse().unwrap());
    let yes = Some(true);
    let syntax = Some(Syntax::LongNames);
    let extension = PostExtension { markup: markup.clone(), members_only: yes, syntax, ..PostExtension::default() };
    let change = Change { is_markdown: yes, markup: markup.clone(), members_only: yes, ..Change::default() };
    let web_visibility = Some(WebVisibility::None);
    let samples = vec![
        sample("NewPost", Value::of(&NewPost { is_markdown: yes, members_only: yes, ..NewPost::new(text.clone()) })),
        sample("Post", Payload::Post(Post::from_parts(text, extension))),
        sample("Change", Value::of(&change)),
        sample("PostDetails", Value::of(&PostDetails { markup, members_only: yes, ..PostDetails::default() })),
        sample("Profile", Value::of(&Profile { noindex: yes, web_visibility, disabled: yes, ..Profile::default() })),
        sample("AccountFilter", Value::of(&AccountFilter { is_disabled: yes, ..AccountFilter::default() })),
        sample("Collections", [Collection::WebVisibility, Collection::NoIndex, Collection::Disabled]),
        sample(
            "FederationSite",
            Value::of(&FederationSite {
                url: "u".into(),
                key: vec![1],
                handle_domain: Some("d".into()),
                takeover: None,
            }),
        ),
    ];
    check("wire-17-formats.txt", samples);
}

#[test]
fn a_takeover_has_its_golden_bytes() {
    let actor = FormerAccount { uri: "u".into(), id: "1".into(), name: "N".into(), key_id: "k".into() };
    let takeover = Some(Takeover { actor, pass: user(), began: Wall(1), finished: Some(Wall(2)), viewers: None });
    let former = Some(user());
    let samples = vec![
        sample(
            "FederationSite",
            Value::of(&FederationSite { url: "u".into(), key: vec![1], handle_domain: None, takeover }),
        ),
        sample("FormerKey", Value::of(&FormerKey { key: vec![1, 2] })),
        sample("Totp", Value::of(&Totp { former_codes: Some(vec!["h".into()]), ..Totp::new(vec![1]) })),
        sample("NewPost", Value::of(&NewPost { former, ..NewPost::new("a".parse().unwrap()) })),
        sample("PostExtension", Value::of(&PostExtension { former, ..PostExtension::default() })),
        sample("Aliases", Value::of(&FederationQuery::Aliases(vec![user()]))),
        sample("Collections", [Collection::FormerAccount, Collection::FormerKey, Collection::Alias]),
        // Stored records have these hashes as their keys.
        sample(
            "Keys",
            [former_user("https://s.example/users/Ann"), Alias::Token.key("t"), Alias::activity_key(user(), user())],
        ),
    ];
    check("wire-17-takeover.txt", samples);
}

#[test]
fn the_passes_of_a_takeover_have_their_golden_bytes() {
    let key = PublicKey([7; 32]);
    let id = replaceable_id(user());
    let request = FormerRequest { key, id: id.clone(), op: Operation::post("a".parse().unwrap()) };
    let batch = |batch| Value::of(&Action::TakeOver(user(), batch));
    let actor = FormerAccount::default();
    let takeover = Takeover { actor, pass: user(), began: Wall(1), finished: None, viewers: Some(vec![key]) };
    let rejected = Some(vec![(1, Refusal::new(ErrorCode::BadRequest, "no"))]);
    let samples = vec![
        sample("Takeover", Value::of(&takeover)),
        sample("Import", batch(FormerBatch::Import(vec![request]))),
        sample("Erase", batch(FormerBatch::Erase(vec![(user(), id)], VersionVector::new()))),
        sample("Outcome", Value::of(&Outcome { rejected, ..Outcome::default() })),
    ];
    check("wire-17-passes.txt", samples);
}

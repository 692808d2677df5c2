//! Plans the posts of other servers. Each becomes a document again, and is then read as the inbox reads one.

use serde_json::{Value as Json, json};

use super::plan::{Plan, name_of};
use super::state::{Relations, Skip};
use crate::items::{Media, Post, RemotePost, RemoteRule, Version};
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::federation_model::RemoteDraft;
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::remote::{ENDLESS_POLL_SECONDS, Federated, RemoteActor};
use gaggle_client::v2::{Collection, NewPost, Operation, Poll, PostId, RecordKey, Value, Visibility};
use gaggle_federation::{Document, PUBLIC};
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_web::entities::dates::wall_time;
use gaggle_web::federation::drafts::{self, Reception, References, Via};

fn attachment(media: &Media) -> Json {
    json!({
        "type": "Document",
        "url": media.remote_url,
        "mediaType": media.original.content_type,
        "name": media.description,
        "blurhash": media.blurhash,
        "width": media.original.size.map(|(width, _)| width),
        "height": media.original.size.map(|(_, height)| height),
        "focalPoint": media.focus,
    })
}

/// The `interactionPolicy` of a post.
fn policy(author: &RemoteActor, rules: &[RemoteRule]) -> Json {
    let uri = |name: &String| match name.as_str() {
        "public" => Some(PUBLIC.to_owned()),
        "followers" => author.followers.clone(),
        "following" => Some(format!("{}/following", author.uri)),
        other => other.contains("://").then(|| other.to_owned()),
    };
    let uris = |names: &[String]| Json::from_iter(names.iter().filter_map(uri));
    let rule =
        |rule: &RemoteRule| json!({"automaticApproval": uris(&rule.automatic), "manualApproval": uris(&rule.manual)});
    rules.iter().map(|one| (one.name, rule(one))).collect()
}

/// The document of a post. It addresses nobody, because the former server has decided on the audience.
fn document(author: &RemoteActor, post: &Post, remote: &RemotePost, version: &Version) -> Json {
    let mut note = json!({
        "type": "Note",
        "id": remote.uri,
        "url": remote.url,
        "attributedTo": author.uri,
        "inReplyTo": remote.parent_uri,
        "published": wall_time(post.created),
        "updated": (version.at > post.created).then(|| wall_time(version.at)),
        "content": version.text,
        "summary": version.warning,
        "sensitive": version.is_sensitive,
        "language": {"identifier": version.language},
        "tag": remote.tags,
        "interactionPolicy": policy(author, &remote.rules),
        "attachment": Vec::from_iter(version.media.iter().map(attachment)),
    });
    if let Some(poll) = &post.poll {
        let option = |(name, votes): &(String, u32)| json!({"name": name, "replies": {"totalItems": votes}});
        note["type"] = "Question".into();
        note[if poll.is_multiple { "anyOf" } else { "oneOf" }] = poll.options.iter().map(option).collect();
        note["endTime"] = json!(poll.ends.map(wall_time));
        note["votersCount"] = json!(poll.voters);
    }
    note
}

/// Writes what the inbox would write for a post, and returns its id and its poll.
pub(super) fn write(
    plan: &mut Plan,
    (base, began): (&str, Wall),
    (key, author): &(PublicKey, RemoteActor),
    post: &Post,
    remote: &RemotePost,
    with: &Relations,
) -> Result<(PostId, Option<Poll>), Skip> {
    let version = post.versions.last().ok_or("it has no text")?;
    let parsed = gaggle_federation::parse(document(author, post, remote, version).to_string().as_bytes());
    let Document::Object(note) = parsed.map_err(|error| Skip::Omitted(error.to_string()))? else {
        return Err("it is no post".into());
    };
    let now = plan.past(Wall(u64::MAX));
    let reception = Reception { base, now, author, has_media: true };
    let known =
        References { parent: with.parent.clone(), quote: with.quote.clone(), accounts: with.recipients.clone() };
    let (draft, parts) = drafts::of(&reception, &note, known, Via::Fetch).map_err(|_| "it is too large")?;
    let RemoteDraft { post: stored, text, mut presentation, poll, state, .. } = draft;

    let id = PostId { author: UserId::of(key), request: Purpose::Activity.id(stored.key) };
    let alias = Alias::Post.key(&post.id);
    let lasting = |(poll, ends, _): &(Poll, Option<Wall>, _)| {
        let seconds = ends.and_then(|ends| u32::try_from(ends.0.saturating_sub(with.date.0) / 1_000_000).ok());
        Poll { seconds: seconds.unwrap_or(ENDLESS_POLL_SECONDS), ..poll.clone() }
    };
    let stored_poll = poll.as_ref().map(lasting);
    presentation.unlisted = post.visibility == Visibility::Unlisted;
    let federated = Federated { mentions: with.recipients.clone(), remote: Some(stored), fetched: Some(began) };
    let request = NewPost {
        created: Some(Hlc::at(with.date)),
        reply_to: with.parent.clone(),
        presentation: Some(Box::new(presentation)),
        visibility: Some(post.visibility),
        to: with.recipients.iter().filter(|_| post.visibility.is_restricted()).copied().map(name_of).collect(),
        poll: stored_poll.clone().map(Box::new),
        quote: with.quote.clone(),
        federated: Some(Box::new(federated)),
        former: Some(alias),
        ..NewPost::new(text)
    };

    for (part, bytes) in parts {
        plan.set(Some(*key), (Collection::RemotePart, RecordKey::Id(part)), Value::of(&bytes), None);
    }
    plan.push(Some(*key), id.request.clone(), Operation::Post(request), None);
    plan.require();
    if let Some((.., tally)) = &poll {
        plan.set(Some(*key), (Collection::RemoteTally, RecordKey::Post(id.clone())), Value::of(tally), None);
    }
    if let Some((state, _)) = state.filter(|(state, _)| !state.rules.is_empty()) {
        plan.set(Some(*key), (Collection::RemoteState, RecordKey::Post(id.clone())), Value::of(&state), None);
    }
    Ok((id, stored_poll))
}

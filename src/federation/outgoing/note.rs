//! The documents of local posts, votes and authorizations.

use serde_json::{Value, json};

use super::common::{LocalEmoji, emoji, object, timestamp};
use crate::html::escape;

/// The input of [`note`].
#[derive(Clone, Debug, Default)]
pub struct LocalNote {
    /// The post's URI.
    pub id: String,
    /// Its web page.
    pub url: Option<String>,
    /// Its author's URI.
    pub author: String,
    /// The primary recipients.
    pub to: Vec<String>,
    /// The secondary recipients.
    pub cc: Vec<String>,
    /// The post that it replies to.
    pub in_reply_to: Option<String>,
    /// The body as HTML.
    pub html: String,
    /// A BCP 47 language tag.
    pub language: Option<String>,
    /// The content warning as plain text.
    pub warning: Option<String>,
    /// Whether its media should be hidden at first. A warning implies this.
    pub sensitive: bool,
    /// When it was written.
    pub published: u64,
    /// When it was last edited.
    pub updated: Option<u64>,
    /// The mentioned actors, named `user@domain`.
    pub mentions: Vec<LocalTag>,
    /// The hashtags, named without `#`.
    pub hashtags: Vec<LocalTag>,
    /// The custom emoji that it uses.
    pub emojis: Vec<LocalEmoji>,
    /// Its media.
    pub attachments: Vec<LocalAttachment>,
    /// Its poll.
    pub poll: Option<LocalPoll>,
    /// The post that it quotes. A link to it is appended to the body, for servers without quotes.
    pub quote: Option<String>,
    /// The post that it may no longer quote. Mastodon hides that only if the property stays and the authorization goes.
    pub revoked_quote: Option<String>,
    /// The quoted author's authorization, without which Mastodon shows the quote as pending.
    pub quote_authorization: Option<String>,
    /// The actors and collections that may quote it. If empty, only its author may.
    pub can_quote: Vec<String>,
    /// Those that may reply. If empty, it states no rule, and all its readers may.
    pub can_reply: Vec<String>,
    /// The collection of its replies.
    pub replies: Option<String>,
    /// The approval of the author that it replies to, if that needs one.
    pub reply_authorization: Option<String>,
    /// The number of its likes.
    pub likes: u32,
    /// The number of its boosts.
    pub shares: u32,
}

/// A mention or a hashtag.
#[derive(Clone, Debug, Default)]
pub struct LocalTag {
    /// The actor's URI, or the hashtag's page.
    pub href: String,
    /// The name without its leading `@` or `#`.
    pub name: String,
}

/// A media file of a local post.
#[derive(Clone, Debug, Default)]
pub struct LocalAttachment {
    /// The file.
    pub url: String,
    /// Its media type, such as `image/png`.
    pub media_type: String,
    /// The alt text.
    pub description: Option<String>,
    /// The placeholder.
    pub blurhash: Option<String>,
    /// Width and height in pixels.
    pub size: Option<(u32, u32)>,
    /// The point to keep when cropping, with both coordinates between -1 and 1.
    pub focal_point: Option<(f64, f64)>,
}

/// The poll of a local post.
#[derive(Clone, Debug, Default)]
pub struct LocalPoll {
    /// Each option and its votes.
    pub options: Vec<(String, u32)>,
    /// Whether a voter may choose several options.
    pub multiple: bool,
    /// When it ends.
    pub ends: Option<u64>,
    /// When it ended, once it has.
    pub closed: Option<u64>,
    /// The number of voters.
    pub voters: u32,
}

/// A `Note`, or a `Question` if the post has a poll.
pub fn note(note: &LocalNote) -> Value {
    let mut content = note.html.clone();
    if let Some(url) = note.quote.as_deref().map(escape) {
        content += &format!(r#"<p class="quote-inline">RE: <a href="{url}">{url}</a></p>"#);
    }
    let can_quote = if note.can_quote.is_empty() { std::slice::from_ref(&note.author) } else { &note.can_quote };
    let mut document = json!({
        "id": note.id,
        "type": if note.poll.is_some() { "Question" } else { "Note" },
        "url": note.url,
        "attributedTo": note.author,
        "to": note.to,
        "cc": note.cc,
        "inReplyTo": note.in_reply_to,
        "content": content,
        "contentMap": note.language.as_ref().map(|language| json!({ language: content })),
        "summary": note.warning,
        "sensitive": note.sensitive || note.warning.is_some(),
        "published": timestamp(note.published),
        "updated": note.updated.map(timestamp),
        "tag": tags(note),
        "attachment": note.attachments.iter().map(attachment).collect::<Value>(),
        "quote": note.quote.as_ref().or(note.revoked_quote.as_ref()),
        "quoteUri": note.quote,
        "quoteUrl": note.quote,
        "_misskey_quote": note.quote,
        "quoteAuthorization": note.quote_authorization,
        "interactionPolicy": { "canQuote": { "automaticApproval": can_quote } },
        "replies": note.replies.as_deref().map(replies),
        "approvedBy": note.reply_authorization,
        "replyAuthorization": note.reply_authorization,
        "likes": { "type": "Collection", "totalItems": note.likes },
        "shares": { "type": "Collection", "totalItems": note.shares },
    });
    if !note.can_reply.is_empty() {
        document["interactionPolicy"]["canReply"] = json!({ "automaticApproval": note.can_reply });
    }
    if let Some(poll) = &note.poll {
        let option = |(name, votes): &(String, u32)| json!({ "type": "Note", "name": name, "replies": { "type": "Collection", "totalItems": votes } });
        document[if poll.multiple { "anyOf" } else { "oneOf" }] = poll.options.iter().map(option).collect();
        document["endTime"] = json!(poll.ends.map(timestamp));
        document["closed"] = json!(poll.closed.map(timestamp));
        document["votersCount"] = json!(poll.voters);
    }
    object(document)
}

/// GoToSocial follows only an embedded collection with an embedded page. That page is empty, so that it is never outdated.
fn replies(id: &str) -> Value {
    json!({ "id": id, "type": "Collection", "first": replies_page(id, 0, &[], 1) })
}

/// A page of the collection of replies `id`, whose last page has the number `last`.
pub fn replies_page(id: &str, number: usize, items: &[Value], last: usize) -> Value {
    let url = |number| format!("{id}?page={number}");
    let next = (number < last).then(|| url(number + 1));
    object(json!({ "id": url(number), "type": "CollectionPage", "partOf": id, "next": next, "items": items }))
}

fn tags(note: &LocalNote) -> Value {
    let link =
        |kind, sign, tag: &LocalTag| json!({ "type": kind, "href": tag.href, "name": format!("{sign}{}", tag.name) });
    let mentions = note.mentions.iter().map(|tag| link("Mention", '@', tag));
    let hashtags = note.hashtags.iter().map(|tag| link("Hashtag", '#', tag));
    mentions.chain(hashtags).chain(note.emojis.iter().map(emoji)).collect()
}

fn attachment(attachment: &LocalAttachment) -> Value {
    object(json!({
        "type": "Document",
        "mediaType": attachment.media_type,
        "url": attachment.url,
        "name": attachment.description,
        "blurhash": attachment.blurhash,
        "width": attachment.size.map(|(width, _)| width),
        "height": attachment.size.map(|(_, height)| height),
        "focalPoint": attachment.focal_point,
    }))
}

/// A vote for one option, to be sent in a `Create` to the poll's author. Each chosen option needs its own.
pub fn vote(id: &str, voter: &str, poll: &str, poll_author: &str, option: &str) -> Value {
    json!({ "id": id, "type": "Note", "attributedTo": voter, "to": [poll_author], "inReplyTo": poll, "name": option })
}

/// A `QuoteAuthorization` (FEP-044f) or a `ReplyAuthorization`: the proof that `author` lets `post` refer to `target`.
pub fn authorization(kind: &str, id: &str, author: &str, post: &str, target: &str) -> Value {
    json!({
        "id": id,
        "type": kind,
        "attributedTo": author,
        "interactingObject": post,
        "interactionTarget": target,
    })
}

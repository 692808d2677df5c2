//! What apps are shown: the entities of Mastodon's API, each with all its keys. What we do not have is `null`, `[]` or `false`.

use std::collections::BTreeSet;
use std::ops::Range;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::client::text::{Part, parts};
use crate::client::{Notification, NotificationKind, Presentation, Profile, Relation, Setting, ShownPost};
use crate::convert;
use crate::id::{Hashtag, Language, PostText};
use crate::limits;
use crate::time::Hlc;
use crate::web::error::ApiError;
use crate::web::people::Found;
use crate::web::{grouped, ids, tags};

/// What an account says of itself to apps: kept as it was written.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "as the API has them")]
pub(super) struct Preferences {
    pub(super) bot: bool,
    pub(super) discoverable: bool,
    /// How the person's next posts are to be.
    pub(super) privacy: String,
    pub(super) sensitive: bool,
    pub(super) language: Option<String>,
    /// Names and values shown with the profile.
    pub(super) fields: Vec<(String, String)>,
}

impl Default for Preferences {
    fn default() -> Self {
        Self {
            bot: false,
            discoverable: true,
            privacy: "public".to_owned(),
            sensitive: false,
            language: None,
            fields: Vec::new(),
        }
    }
}

impl Preferences {
    pub(super) fn of(profile: &Profile) -> Self {
        let mut read: Self = serde_json::from_str(&profile.preferences).unwrap_or_default();
        // JSON hides control characters from the check of a text, and apps in terminals would obey them.
        for text in read.fields.iter_mut().flat_map(|(name, value)| [name, value]) {
            *text = convert::plain(text);
        }
        read
    }

    /// How the person's posts are shown, if nothing else is said, but for `privacy`.
    pub(super) fn presentation(&self) -> Presentation {
        let language = self.language.as_ref().and_then(|language| language.parse().ok());
        Presentation { sensitive: self.sensitive, language, ..Presentation::default() }
    }
}

/// What cannot fail has failed: a mistake of ours.
pub(super) fn failed(error: impl std::fmt::Display) -> ApiError {
    ApiError::new(axum::http::StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
}

/// A time with milliseconds, as apps read it.
pub(super) fn time(hlc: Hlc) -> String {
    let micros = i64::try_from(hlc.wall().0).unwrap_or_default();
    format!("{:.3}", jiff::Timestamp::from_microsecond(micros).unwrap_or_default())
}

/// The day of a time.
fn day(hlc: Hlc) -> String {
    time(hlc)[..10].to_owned()
}

/// A name as apps show it. In small letters nobody can take `Iena`, with a capital i, for `lena`.
pub(super) fn handle(name: &str) -> String {
    name.to_ascii_lowercase()
}

/// An account.
pub(super) fn account(profile: &Profile, base: &str) -> Value {
    let Profile { user, name, display_name, about, preferences: _, last_post, posts, joined, joined_by, since } =
        profile;
    let (id, name) = (ids::of_person(*user), handle(name));
    let url = format!("{base}/@{name}");
    let avatar = format!("{base}/avatars/{id}.png");
    let header = format!("{base}/header.png");
    let preferences = Preferences::of(profile);
    json!({
        "id": id,
        "username": name,
        "acct": name,
        "display_name": display_name,
        "locked": false,
        "bot": preferences.bot,
        "discoverable": preferences.discoverable,
        "indexable": true,
        "group": false,
        "created_at": format!("{}T00:00:00.000Z", day(*since)),
        "note": html(about, base, &Found::new()),
        "url": url,
        "uri": url,
        "avatar": avatar,
        "avatar_static": avatar,
        "avatar_description": "",
        "header": header,
        "header_static": header,
        "header_description": "",
        "followers_count": joined_by,
        "following_count": joined,
        "statuses_count": posts,
        "last_status_at": last_post.map(day),
        "hide_collections": false,
        "show_media": false,
        "show_media_replies": false,
        "show_featured": false,
        "feature_approval": Approval::DENIED,
        "noindex": !preferences.discoverable,
        "emojis": [],
        "roles": [],
        "fields": fields(&preferences, base),
        "moved": null,
        "suspended": false,
        "limited": false,
        "memorial": false,
    })
}

fn fields(preferences: &Preferences, base: &str) -> Vec<Value> {
    let field = |(name, value): &(String, String)| {
        let value = inline(value, base, &Found::new(), &mut (0..limits::POST_TOPICS_MAX));
        json!({"name": name, "value": value, "verified_at": null})
    };
    preferences.fields.iter().map(field).collect()
}

/// One's own account, with what only oneself sees.
pub(super) fn own_account(profile: &Profile, base: &str) -> Value {
    let preferences = Preferences::of(profile);
    let fields =
        preferences.fields.iter().map(|(name, value)| json!({"name": name, "value": value, "verified_at": null}));
    let source = json!({
        "privacy": preferences.privacy,
        "sensitive": preferences.sensitive,
        // Apps that cannot read `null` here end at the login.
        "language": preferences.language.unwrap_or_default(),
        "quote_policy": "nobody",
        "attribution_domains": [],
        "note": profile.about,
        "fields": fields.collect::<Vec<_>>(),
        "follow_requests_count": 0,
        "hide_collections": false,
        "discoverable": preferences.discoverable,
        "indexable": true,
    });
    let role =
        json!({"id": "-99", "name": "", "permissions": "0", "color": "", "highlighted": false, "collection_limit": 0});
    let mut account = account(profile, base);
    if let Value::Object(account) = &mut account {
        account.insert("source".to_owned(), source);
        account.insert("role".to_owned(), role);
    }
    account
}

/// What there is between oneself and another person.
pub(super) fn relationship(relation: &Relation) -> Value {
    json!({
        "id": ids::of_person(relation.user),
        "following": relation.joined,
        "showing_reblogs": relation.joined,
        "notifying": false,
        "languages": null,
        "followed_by": relation.joined_by,
        "blocking": relation.blocked,
        "blocked_by": false,
        "muting": relation.muted,
        "muting_notifications": relation.muted,
        "muting_expires_at": null,
        "requested": false,
        "requested_by": false,
        "domain_blocking": false,
        "endorsed": false,
        "note": "",
    })
}

/// Who may quote a post or feature a person: nobody can here.
#[derive(Clone, Serialize)]
struct Approval {
    automatic: [(); 0],
    manual: [(); 0],
    current_user: &'static str,
}

impl Approval {
    const DENIED: Self = Self { automatic: [], manual: [], current_user: "denied" };
}

/// A post, or a boost of one.
#[derive(Clone, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "as the API has them")]
pub(super) struct Status<'a> {
    id: String,
    created_at: String,
    in_reply_to_id: Option<String>,
    in_reply_to_account_id: Option<String>,
    sensitive: bool,
    spoiler_text: &'a str,
    visibility: &'static str,
    language: Option<&'a str>,
    uri: String,
    url: String,
    replies_count: u32,
    reblogs_count: u32,
    favourites_count: u32,
    quotes_count: u32,
    edited_at: Option<String>,
    favourited: bool,
    reblogged: bool,
    muted: bool,
    bookmarked: bool,
    pinned: bool,
    content: String,
    filtered: [(); 0],
    reblog: Option<Box<Self>>,
    application: Option<()>,
    account: &'a RawValue,
    media_attachments: [(); 0],
    mentions: Vec<Mention>,
    tags: Vec<Tag>,
    emojis: [(); 0],
    card: Option<()>,
    poll: Option<()>,
    quote: Option<()>,
    quote_approval: Approval,
    tagged_collections: [(); 0],
}

#[derive(Clone, Serialize)]
struct Mention {
    id: String,
    username: String,
    url: String,
    acct: String,
}

#[derive(Clone, Serialize)]
struct Tag {
    name: String,
    url: String,
}

/// The names of all people who appear in a post.
pub(super) fn names<'a>(posts: impl IntoIterator<Item = &'a ShownPost>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for post in posts {
        names.insert(post.author.clone());
        names.extend(post.details.boosted_by.clone());
        names.extend(mentioned(&post.text).map(ToOwned::to_owned));
    }
    names
}

/// The people whom a post tells.
fn mentioned(text: &str) -> impl Iterator<Item = &str> {
    let names =
        parts(text).into_iter().filter_map(|part| if let Part::Mention(name) = part { Some(&name[1..]) } else { None });
    names.take(limits::POST_TOPICS_MAX)
}

/// The status of a post; none if its author is not among the people found.
pub(super) fn status<'a>(post: &'a ShownPost, people: &'a Found, base: &str) -> Option<Status<'a>> {
    let original = original(post, people, base)?;
    let Some(booster) = &post.details.boosted_by else { return Some(original) };
    let id = ids::of_clock(post.timestamp.hlc);
    let url = format!("{base}/@{}/{id}", handle(booster));
    Some(Status {
        id,
        created_at: time(post.timestamp.hlc),
        uri: url.clone(),
        url,
        account: &people.get(&booster.to_lowercase())?.as_ref()?.json,
        mentions: Vec::new(),
        tags: Vec::new(),
        in_reply_to_id: None,
        in_reply_to_account_id: None,
        edited_at: None,
        reblog: Some(Box::new(original.clone())),
        ..original
    })
}

/// The same without who boosted it.
pub(super) fn original<'a>(post: &'a ShownPost, people: &'a Found, base: &str) -> Option<Status<'a>> {
    let (details, how) = (&post.details, post.details.presentation.as_deref());
    let id = ids::of_clock(details.made);
    let url = format!("{base}/@{}/{id}", handle(&post.author));
    let mut tags: Vec<Tag> = Vec::new();
    for name in tags::of_text(&post.text).into_iter().take(limits::POST_TOPICS_MAX) {
        if tags.iter().all(|tag| tag.name != name) {
            tags.push(Tag { url: format!("{base}/tags/{name}"), name });
        }
    }
    let mention = |name: &String| {
        let person = people.get(name)?.as_ref()?;
        let acct = handle(&person.profile.name);
        Some(Mention { id: person.id(), username: acct.clone(), url: format!("{base}/@{acct}"), acct })
    };
    Some(Status {
        in_reply_to_id: details.reply_to_made.map(ids::of_clock),
        in_reply_to_account_id: details.reply_to.as_ref().map(|post| ids::of_person(post.author)),
        created_at: time(details.made),
        sensitive: how.is_some_and(|how| how.sensitive),
        spoiler_text: how.and_then(|how| how.warning.as_ref()).map_or("", PostText::as_str),
        visibility: if how.is_some_and(|how| how.unlisted) { "unlisted" } else { "public" },
        language: how.and_then(|how| how.language.as_ref()).map(Language::as_str),
        uri: url.clone(),
        url,
        replies_count: details.replies,
        reblogs_count: details.boosts,
        favourites_count: details.likes,
        quotes_count: 0,
        edited_at: details.edited.map(time),
        favourited: details.mine.contains(&Setting::Like),
        reblogged: details.mine.contains(&Setting::Boost),
        muted: false,
        bookmarked: details.mine.contains(&Setting::Bookmark),
        pinned: details.mine.contains(&Setting::Pin),
        content: html(&post.text, base, people),
        filtered: [],
        reblog: None,
        application: None,
        account: &people.get(&post.author.to_lowercase())?.as_ref()?.json,
        media_attachments: [],
        mentions: mentioned(&post.text)
            .map(str::to_lowercase)
            .collect::<BTreeSet<_>>()
            .iter()
            .filter_map(mention)
            .collect(),
        tags,
        emojis: [],
        card: None,
        poll: None,
        quote: None,
        quote_approval: Approval::DENIED,
        tagged_collections: [],
        id,
    })
}

/// What a post was at one time.
pub(super) fn version(post: &ShownPost, people: &Found, base: &str) -> Option<Value> {
    let Status { content, spoiler_text, sensitive, account, .. } = original(post, people, base)?;
    let created_at = time(post.details.edited.unwrap_or(post.details.made));
    Some(json!({
        "content": content,
        "spoiler_text": spoiler_text,
        "sensitive": sensitive,
        "created_at": created_at,
        "account": account,
        "media_attachments": [],
        "emojis": [],
    }))
}

/// What apps call a kind of notification.
pub(super) fn notification_kind(kind: NotificationKind) -> &'static str {
    match kind {
        NotificationKind::Mention | NotificationKind::Reply => "mention",
        NotificationKind::Join => "follow",
        NotificationKind::Like => "favourite",
        NotificationKind::Boost => "reblog",
    }
}

/// Whether a post belongs into lists of posts by people whom nobody has chosen.
pub(super) fn is_listed(post: &ShownPost) -> bool {
    !post.details.presentation.as_ref().is_some_and(|how| how.unlisted)
}

/// Whether a post answers somebody else. Who goes on with an own post does not.
pub(super) fn is_answer(post: &ShownPost) -> bool {
    post.details.reply_to.as_ref().is_some_and(|to| to.author != post.post_id().author)
}

/// Whether a post belongs into the list of everybody's, where few would understand an answer.
pub(super) fn is_for_everybody(post: &ShownPost) -> bool {
    is_listed(post) && !is_answer(post)
}

/// A notification. Its id is its clock.
pub(super) fn notification(one: &Notification, people: &Found, base: &str) -> Option<Value> {
    let mut notification = json!({
        "group_key": grouped::key(one),
        "id": ids::of_clock(one.timestamp.hlc),
        "type": notification_kind(one.kind),
        "created_at": time(one.timestamp.hlc),
        "account": people.get(&one.by.to_lowercase())?.as_ref()?.json,
    });
    if let Some(post) = &one.post {
        notification["status"] = json!(original(post, people, base)?);
    }
    Some(notification)
}

/// A text as HTML: paragraphs, and links for what the text refers to.
pub(super) fn html(text: &str, base: &str, people: &Found) -> String {
    let text = text.trim();
    if text.is_empty() {
        return String::new();
    }
    // Further names lead to no list that has this post, and each would take a hundred bytes.
    let mut names = 0..limits::POST_TOPICS_MAX;
    let paragraph = |text: &str| format!("<p>{}</p>", inline(text.trim_matches('\n'), base, people, &mut names));
    text.split("\n\n").filter(|text| !text.trim().is_empty()).map(paragraph).collect()
}

fn inline(text: &str, base: &str, people: &Found, names: &mut Range<usize>) -> String {
    let mut html = String::with_capacity(text.len() * 2);
    for part in parts(text) {
        match part {
            Part::Mention(name) | Part::Hashtag(name) if names.next().is_none() => html.push_str(&escape(name)),
            Part::Plain(text) => html.push_str(&escape(text).replace('\n', "<br />")),
            Part::Mention(mention) => match people.get(&mention[1..].to_lowercase()) {
                Some(Some(person)) => {
                    let name = handle(&person.profile.name);
                    html.push_str(&format!(
                        "<span class=\"h-card\"><a href=\"{base}/@{name}\" class=\"u-url mention\">@<span>{name}</span></a></span>"
                    ));
                }
                Some(None) | None => html.push_str(&escape(mention)),
            },
            Part::Hashtag(tag) => {
                let (name, tag) = (Hashtag::fold(tag), escape(&tag[1..]));
                html.push_str(&format!(
                    "<a href=\"{base}/tags/{name}\" class=\"mention hashtag\" rel=\"tag\">#<span>{tag}</span></a>"
                ));
            }
            Part::Link(link) => {
                let link = escape(link);
                html.push_str(&format!(
                    "<a href=\"{link}\" target=\"_blank\" rel=\"nofollow noopener noreferrer\">{link}</a>"
                ));
            }
        }
    }
    html
}

/// A text without any markup of its own.
pub(super) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for char in text.chars() {
        match char {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            _ => escaped.push(char),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_cannot_bring_markup() {
        let text = "<b>&\n#Tag @nobody\n\nhttp://x.example/?a=\"b\" it's";
        assert_eq!(
            html(text, "http://g", &Found::new()),
            "<p>&lt;b&gt;&amp;<br /><a href=\"http://g/tags/tag\" class=\"mention hashtag\" rel=\"tag\">#<span>Tag</span></a> \
             @nobody</p><p><a href=\"http://x.example/?a=\" target=\"_blank\" rel=\"nofollow noopener \
             noreferrer\">http://x.example/?a=</a>&quot;b&quot; it&#39;s</p>"
        );
    }

    #[test]
    fn a_text_has_no_more_hashtags_than_a_post_may_have() {
        assert_eq!(
            html(&"#a\n\n".repeat(200), "http://g", &Found::new()).matches("<a ").count(),
            limits::POST_TOPICS_MAX
        );
    }

    #[test]
    fn nobody_looks_like_somebody_else_by_a_capital_letter() {
        let profile = Profile {
            user: crate::id::UserId::default(),
            name: "Iena".to_owned(),
            display_name: String::new(),
            about: String::new(),
            preferences: String::new(),
            last_post: None,
            posts: 0,
            joined: 0,
            joined_by: 0,
            since: Hlc::ZERO,
        };
        let account = account(&profile, "http://g");
        assert_eq!([&account["acct"], &account["username"], &account["url"]], ["iena", "iena", "http://g/@iena"]);
    }

    #[test]
    fn a_time_has_milliseconds() {
        assert_eq!(time(Hlc::at(crate::time::Wall(1_000_000))), "1970-01-01T00:00:01.000Z");
    }
}

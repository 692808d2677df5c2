//! The `Status` and `StatusEdit` entities.

use std::collections::BTreeSet;

use maud::html;
use serde::Serialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::entities::account::{Accounts, acct, handle, named, page_url, username};
use crate::entities::approval::Approval;
use crate::entities::attachment;
use crate::entities::content::Renderer;
use crate::entities::dates::wall_time;
use crate::entities::{emoji, interaction_policy, poll, preview, remote, tag};
use crate::former::{account_uri, post_uri};
use crate::ids;
use gaggle_base::convert::folded_handle;
use gaggle_base::id::Language;
use gaggle_base::limits;
use gaggle_client::text::Written;
use gaggle_client::v2::{Collection, PostView, Quote, QuoteState, SitePictures, Visibility};
use gaggle_protocol::model::posts::app::PostApp;

/// A post, or a boost of one.
#[derive(Clone, Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "as the API has them")]
pub struct Status<'a> {
    id: String,
    created_at: String,
    in_reply_to_id: Option<String>,
    in_reply_to_account_id: Option<String>,
    sensitive: bool,
    spoiler_text: &'a str,
    visibility: Visibility,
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
    filtered: Vec<Value>,
    reblog: Option<Box<Self>>,
    application: Option<&'a PostApp>,
    account: &'a RawValue,
    media_attachments: Vec<Value>,
    mentions: Vec<Mention>,
    tags: Vec<Tag>,
    emojis: Vec<Value>,
    card: Option<Value>,
    poll: Option<Value>,
    quote: Option<Value>,
    quote_approval: Approval,
    interaction_policy: interaction_policy::OfStatus,
    tagged_collections: [(); 0],
    /// Apps repeat it in a redraft. It is absent where every new post stays on the site, so that they ask for nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    local_only: Option<bool>,
    /// Set if only the site's accounts may read the post.
    #[serde(skip_serializing_if = "Option::is_none")]
    members_only: Option<bool>,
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

/// The names of all accounts that the statuses of these posts refer to.
pub fn names<'a>(posts: impl IntoIterator<Item = &'a PostView>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for post in posts.into_iter().flat_map(|post| post.quoted().into_iter().chain([post])) {
        names.insert(post.author.clone());
        names.extend(post.details.boosted_by.clone());
        names.extend(post.details.recipient_names.iter().map(|name| name.to_lowercase()));
        names.extend(mentioned(post));
    }
    names
}

/// The lowercase names in a status's `mentions`: the recipients of a restricted post, or else the names in the text, up to
/// the number that are notified. A remote post may have further readers, whom it does not mention.
pub fn mentioned(post: &PostView) -> BTreeSet<String> {
    if post.visibility().is_restricted() && post.details.remote().is_some() {
        return post.mentions().map(str::to_lowercase).collect();
    }
    if post.visibility().is_restricted() {
        return post.details.recipient_names.iter().map(|name| name.to_lowercase()).collect();
    }
    post.mentions().map(str::to_lowercase).take(limits::POST_TOPICS_MAX).collect()
}

/// The name of the account that a mention means. A recipient may have got a suffix that the text lacks.
fn addressee<'a>(post: &'a PostView, mention: &'a str) -> &'a str {
    let recipients = post.details.recipient_names.iter().map(String::as_str);
    let namesakes =
        recipients.filter(|name| name.split('~').next().is_some_and(|name| name.eq_ignore_ascii_case(mention)));
    namesakes.min_by_key(|name| name.len()).unwrap_or(mention)
}

/// The statuses of these posts, in order.
pub fn statuses<'a>(posts: &'a [PostView], accounts: &'a Accounts, base: &str) -> Vec<Status<'a>> {
    posts.iter().filter_map(|post| status(post, accounts, base)).collect()
}

/// The status of a post or boost. `None` if its author is not in `accounts`.
///
/// Gateways cache the result. Only a poll and the viewer's filters may depend on anything but the arguments, such as the time.
pub fn status<'a>(post: &'a PostView, accounts: &'a Accounts, base: &str) -> Option<Status<'a>> {
    let original = original(post, accounts, base)?;
    let Some(booster) = &post.details.boosted_by else { return Some(original) };
    let id = ids::of_timestamp(post.timestamp.hlc);
    let url = format!("{base}/@{}/{id}", handle(booster));
    let account = named(accounts, booster)?;
    Some(Status {
        created_at: wall_time(post.listed_at()),
        // A name can change, and other servers must be able to rely on the URI.
        uri: match post.details.federated {
            Some(_) => format!("{}/boosts/{id}", account_uri(base, account.profile.user)),
            None => url.clone(),
        },
        id,
        url,
        account: &account.json,
        application: None,
        mentions: Vec::new(),
        tags: Vec::new(),
        media_attachments: Vec::new(),
        in_reply_to_id: None,
        in_reply_to_account_id: None,
        edited_at: None,
        card: None,
        poll: None,
        quote: None,
        visibility: post.details.boost_visibility.unwrap_or(original.visibility),
        reblog: Some(Box::new(original.clone())),
        ..original
    })
}

/// The status of the post itself, even if it was delivered as a boost.
pub fn original<'a>(post: &'a PostView, accounts: &'a Accounts, base: &str) -> Option<Status<'a>> {
    let details = &post.details;
    let how = post.details.presentation.as_deref();
    let id = ids::of_timestamp(details.created);
    let tags = tag::of_post(post).into_iter().take(limits::POST_TOPICS_MAX);
    let tags = tags.map(|name| Tag { url: format!("{base}/tags/{name}"), name }).collect();
    let mention = |name: &String| {
        let user = named(accounts, name)?;
        let profile = &user.profile;
        let url = page_url(&user.profile, base);
        Some(Mention { id: user.id(), username: username(profile), url, acct: acct(profile) })
    };
    let author = named(accounts, &post.author)?;
    let spoiler_text = post.warning().unwrap_or_default();
    let mut content = text_as_html(post, accounts, base);
    let remote = details.remote();
    if let Some(quoted) = post.quoted().filter(|_| remote.is_none()) {
        // For apps without quotes. Others hide a paragraph of this class.
        let link = url(quoted, base);
        content.insert_str(0, &html! { p.quote-inline { "RE: " a href=(link) { (link) } } }.into_string());
    } else if let Some(link) =
        details.federated.as_ref().and_then(|own| own.pending_quote.as_ref().or(own.unasked_quote.as_ref()))
        && remote.is_none()
    {
        // The approval may never come, and the text would then have lost its subject.
        content.insert_str(0, &quote_link(link));
    }
    Some(Status {
        in_reply_to_id: details.reply_to_created.map(ids::of_timestamp),
        in_reply_to_account_id: details.reply_to.as_ref().map(|post| ids::of_user(post.author)),
        created_at: wall_time(remote.and_then(|remote| remote.published).unwrap_or(post.created_at())),
        sensitive: how.is_some_and(|how| how.sensitive),
        spoiler_text,
        visibility: post.visibility(),
        language: how.and_then(|how| how.language.as_ref()).map(Language::as_str),
        uri: details.federated.as_ref().map_or_else(|| post_uri(base, &post.post_id()), |known| known.uri.clone()),
        url: url(post, base),
        replies_count: details.replies,
        reblogs_count: details.boosts,
        favourites_count: details.likes,
        quotes_count: details.quotes.unwrap_or(0),
        edited_at: post.edited_at().map(wall_time),
        favourited: details.marks.contains(&Collection::Like),
        reblogged: details.marks.contains(&Collection::Boost),
        muted: details.annotations.as_ref().is_some_and(|annotations| annotations.muted),
        bookmarked: details.marks.contains(&Collection::Bookmark),
        pinned: details.marks.contains(&Collection::Pin),
        content,
        filtered: super::filter::results(post),
        reblog: None,
        application: details.app.as_deref(),
        account: &author.json,
        media_attachments: attachments(post, base),
        mentions: mentioned(post).iter().filter_map(mention).collect(),
        tags,
        emojis: match remote {
            Some(content) => remote::emojis(&content.emojis, &post.post_id().slug(), base),
            None => emoji::used_in(texts_with_emoji(post), &author.site, base),
        },
        card: details.preview.as_deref().map(|found| preview::card(found, base)),
        poll: poll::of_post(post, &author.site, base),
        quote: details.quote.as_ref().map(|one| quote(post, one, accounts, base)),
        quote_approval: Approval::of_quotes(details),
        interaction_policy: interaction_policy::OfStatus::new(details),
        tagged_collections: [],
        local_only: details.federated.as_ref().map(|_| false).or(details.is_local_only().then_some(true)),
        members_only: details.members_only,
        id,
    })
}

/// The text of a post as HTML, without a link to what it quotes.
pub(crate) fn text_as_html(post: &PostView, accounts: &Accounts, base: &str) -> String {
    let details = &post.details;
    let written = post.written();
    let syntax = written.syntax;
    match details.remote() {
        // Its text stands in for HTML of which a part is missing.
        Some(remote) if remote.uri.is_empty() => return Renderer::new(base, syntax, &|_| None).paragraphs(&post.text),
        Some(remote) => return remote.html.clone(),
        None => {}
    }
    let local = |name: &str| Some(handle(&named(accounts, addressee(post, name))?.profile.name));
    let remote = |name: &str| Some(page_url(&named(accounts, &folded_handle(name))?.profile, base));
    let has_remote = details.federated.as_ref().is_some_and(|federated| !federated.mentions.is_empty());
    Renderer::new(base, syntax, &local).with_remote(has_remote.then_some(&remote)).post(written)
}

/// The texts of a local post in which a shortcode is an emoji.
pub(crate) fn texts_with_emoji(post: &PostView) -> impl Iterator<Item = &str> {
    post.warning().into_iter().chain(post.written().words().map(|(_, words)| words))
}

/// The `content` and the `emojis` that a status with this text would have. `accounts` has those that it mentions.
pub fn draft(written: Written<'_>, accounts: &Accounts, site: &SitePictures, base: &str) -> Value {
    let local = |name: &str| Some(handle(&named(accounts, name)?.profile.name));
    let remote = |name: &str| Some(page_url(&named(accounts, &folded_handle(name))?.profile, base));
    json!({
        "content": Renderer::new(base, written.syntax, &local).with_remote(Some(&remote)).post(written),
        "emojis": emoji::used_in(written.words().map(|(_, words)| words), site, base),
    })
}

fn attachments(post: &PostView, base: &str) -> Vec<Value> {
    let Some(content) = post.details.remote() else { return attachment::of_post(post, base) };
    content.media.iter().map(|media| remote::attachment(media, &post.post_id().slug(), base)).collect()
}

/// The URL of a post's page. Clients such as toot take the id from its end, so that stays numeric.
pub fn url(post: &PostView, base: &str) -> String {
    if let Some(remote) = post.details.remote() {
        return remote.url.as_ref().unwrap_or(&remote.uri).clone();
    }
    [base, "/@", &handle(&post.author), "/", &ids::of_timestamp(post.details.created)].concat()
}

/// The paragraph that stands for a quote which cannot be shown.
pub(crate) fn quote_link(link: &str) -> String {
    html! { p { "RE: " a href=(link) { (link) } } }.into_string()
}

/// The `Quote` entity, or the `ShallowQuote` inside a quoted status.
fn quote(quoting: &PostView, Quote { state, created, post, .. }: &Quote, accounts: &Accounts, base: &str) -> Value {
    if quoting.details.federated.as_ref().is_some_and(|federated| federated.pending_quote.is_some()) {
        return json!({"state": "pending", "quoted_status": null, "quoted_status_id": null});
    }
    let status = post.as_deref().and_then(|post| original(post, accounts, base));
    if post.is_some() && status.is_none() {
        return json!({"state": QuoteState::Deleted, "quoted_status": null, "quoted_status_id": null});
    }
    json!({"state": state, "quoted_status": status, "quoted_status_id": created.map(ids::of_timestamp)})
}

/// The `StatusEdit` entity: one version in a post's edit history.
pub fn version(post: &PostView, accounts: &Accounts, base: &str) -> Option<Value> {
    let Status { content, spoiler_text, sensitive, account, emojis, quote, .. } = original(post, accounts, base)?;
    let created_at = wall_time(post.edited_at().unwrap_or(post.created_at()));
    let titles = |options: &[String]| options.iter().map(|title| json!({"title": title})).collect::<Vec<_>>();
    Some(json!({
        "poll": post.details.poll.as_ref().map(|view| json!({"options": titles(&view.poll.options)})),
        "quote": quote,
        "content": content,
        "spoiler_text": spoiler_text,
        "sensitive": sensitive,
        "created_at": created_at,
        "account": account,
        "media_attachments": attachments(post, base),
        "emojis": emojis,
    }))
}

//! Statuses: reading, publishing, editing and deleting posts.

use std::collections::BTreeSet;

use axum::extract::Path;
use axum::http::HeaderMap;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::common::attachments::AttachmentParams;
use crate::common::commands::{perform, perform_as, post_ref, read_scope, returned_post};
use crate::common::formats;
use crate::common::posts::{find, lookup, status_response, statuses_response};
use crate::posts::polls::PollParams;
use crate::posts::quotes::QuoteParams;
use crate::posts::reply_limits::ReplyParams;
use crate::posts::scheduled::{self, ScheduleParams};
use gaggle_base::capability;
use gaggle_base::convert::folded_handle;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{PostText, RequestId};
use gaggle_base::{convert, limits};
use gaggle_client::ClientError;
use gaggle_client::text::{Format, Syntax, TextLimit, Written, remote_mentions};
use gaggle_client::v2::Defaults;
use gaggle_client::v2::{
    Action, Audience, Change, Client, Collection, Draft, Extent, KEYED_PREFIX, NewPost, Operation, PostRef, PostView,
    Revision, Timeline, Value, Visibility,
};
use gaggle_client::{PageOf, PostId, Presentation};
use gaggle_web::entities::account::{Preferences, default_visibility};
use gaggle_web::entities::status;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::site::Site;
use gaggle_web::media::uploads;
use gaggle_web::oauth::apps;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};
use gaggle_web::token::Token;
use gaggle_web::{federation, ids};

/// Reading so many statuses by id counts as one request for the rate limit.
const IDS_PER_REQUEST: usize = 40;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/statuses", Scope("read:statuses"), read_several)
        .post("/api/v1/statuses", Scope("write:statuses"), create)
        .in_one_call()
        .get("/api/v1/statuses/{id}", Scope("read:statuses"), read)
        .in_one_call()
        .put("/api/v1/statuses/{id}", Scope("write:statuses"), edit)
        .delete("/api/v1/statuses/{id}", Scope("write:statuses"), destroy)
        .post("/api/gaggle/statuses/{id}/share", Scope("write:statuses"), share)
        .get("/api/v1/statuses/{id}/history", Scope("read:statuses"), history)
        .get("/api/v1/statuses/{id}/source", Scope("read:statuses"), source)
        .post("/api/gaggle/scheduled_statuses/{id}/replace", Scope("write:statuses"), replace_scheduled)
        .post("/api/gaggle/statuses/preview", Scope("write:statuses"), preview)
}

async fn read(caller: Caller, Path(id): Path<String>) -> ApiResult {
    status_response(&caller, &find(&caller.client, &id).await?).await
}

#[derive(Deserialize)]
struct Ids {
    #[serde(default)]
    id: Vec<String>,
}

async fn read_several(caller: Caller, Params(Ids { id }): Params<Ids>) -> ApiResult {
    id.chunks(IDS_PER_REQUEST).skip(1).try_for_each(|_| caller.gateway.rate_limits.request(caller.principal))?;
    let mut posts = Vec::new();
    for id in id.iter().filter_map(|id| ids::post(id)) {
        // Apps treat an omitted status as deleted, so an error must fail the whole request.
        posts.extend(lookup(&caller.client, &id).await?);
    }
    statuses_response(&caller, &posts).await
}

/// The text of a post as it was written, for editing.
async fn source(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    let id = if post.details.boosted_by.is_some() { post.timestamp.hlc } else { post.details.created };
    json(&json!({
        "id": ids::of_timestamp(id),
        "text": post.source(),
        "spoiler_text": post.warning().unwrap_or_default(),
        "content_type": post.format().media_type(),
    }))
}

/// Renders a text as a post would show it, and stores nothing.
async fn preview(User(caller): User, Params(params): Params<StatusParams>) -> ApiResult {
    let format = params.content_type.as_deref().and_then(Format::named).unwrap_or_default();
    let (source, _) = params.text(&caller, format, params.limit(&caller).await, 1)?;
    let (text, markup) = format.render(&source);
    let written = Written { text: text.as_str(), syntax: Syntax::Second, markup: markup.as_deref() };

    let accounts =
        caller.accounts(mentioned_names(written).into_iter().take(limits::POST_TOPICS_MAX).collect()).await?;
    json(&status::draft(written, &accounts, &*caller.gateway.site().await, &caller.base))
}

/// Every version of a post, oldest first.
async fn history(caller: Caller, Path(id): Path<String>) -> ApiResult {
    let versions = Timeline::Versions(find(&caller.client, &id).await?.post_id());
    let versions = caller.client.page(versions, PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
    let accounts = caller.accounts(status::names(&versions)).await?;
    let versions = versions.iter().filter_map(|version| status::version(version, &accounts, &caller.base));
    json(&versions.collect::<Vec<_>>())
}

type AllParams = (StatusParams, AttachmentParams, PollParams, (QuoteParams, ReplyParams));
type NewParams = (AllParams, ScheduleParams);

/// The parameters of a new or edited post.
#[derive(Default, Deserialize)]
#[serde(default)]
struct StatusParams {
    status: Option<String>,
    content_type: Option<String>,
    spoiler_text: Option<String>,
    sensitive: Option<bool>,
    language: Option<String>,
    visibility: Option<Visibility>,
    in_reply_to_id: Option<String>,
    /// Whether only the site's accounts may read the post.
    members_only: Option<bool>,
    /// The same, as GoToSocial and Hometown call it.
    local_only: Option<bool>,
    /// GoToSocial's older spelling of the opposite.
    federated: Option<bool>,
    /// The ids of the accounts that the app has shown to its user as the recipients.
    #[serde(deserialize_with = "gaggle_web::params::present")]
    allowed_mentions: Option<Vec<String>>,
}

impl StatusParams {
    fn is_for_members(&self) -> bool {
        self.members_only == Some(true) || self.is_local_only()
    }

    fn is_local_only(&self) -> bool {
        self.local_only == Some(true) || self.federated == Some(false)
    }

    /// The post's presentation, with the defaults for whatever the app did not send.
    fn presentation(
        &self,
        warning: Option<PostText>,
        visibility: Option<Visibility>,
        defaults: Presentation,
    ) -> ApiResult<Option<Box<Presentation>>> {
        // A warning that became the text still marks the attachments as sensitive.
        let has_warning = self.spoiler_text.as_ref().is_some_and(|text| !text.trim().is_empty());
        let language = self.language.as_deref().map(str::parse).transpose().map_err(ApiError::invalid)?;
        let presentation = Presentation {
            sensitive: self.sensitive.unwrap_or(defaults.sensitive) || has_warning,
            warning,
            unlisted: visibility == Some(Visibility::Unlisted),
            language: language.or(defaults.language),
        };
        Ok((presentation != Presentation::default()).then(|| Box::new(presentation)))
    }

    /// The visibility that an edit asks for. It may unlist a post, but cannot change who can read it.
    ///
    /// Apps repeat `local_only=false` whatever the status says, so that asks for nothing.
    fn edited_visibility(&self, post: &PostView) -> ApiResult<Visibility> {
        let Audience { visibility: before, extent } = post.details.audience();
        let after = self.visibility.unwrap_or(before);
        let changes_visibility = after != before && after.max(before).is_restricted();
        let changes_members = self.members_only.is_some_and(|wanted| wanted != (extent == Extent::Members));
        let takes_back = self.is_local_only() && !post.details.is_local_only();
        if changes_visibility || takes_back || (changes_members && !before.is_restricted()) {
            return Err(ApiError::invalid("An edit cannot change who can see a post. Delete it and post it again"));
        }
        Ok(after)
    }

    /// The site's limit. A short text needs no lookup of the cluster's version.
    async fn limit(&self, caller: &Caller) -> TextLimit {
        let bytes: usize = self.status.iter().chain(&self.spoiler_text).map(String::len).sum();
        if bytes < limits::POST_CHARS_MAX / 4 { TextLimit::default() } else { caller.gateway.post_limit() }
    }

    /// The validated text and content warning.
    fn text(
        &self,
        caller: &Caller,
        format: Format,
        limit: TextLimit,
        attachments: usize,
    ) -> ApiResult<(PostText, Option<PostText>)> {
        let [text, warning] =
            [&self.status, &self.spoiler_text].map(|text| convert::plain(text.as_deref().unwrap_or_default()));
        // Shortening a much longer text would only waste time.
        let is_local = |host: &str| caller.gateway.is_own_domain(host);
        let text = if text.len() <= 2 * limit.bytes { format.shorten_local_mentions(&text, is_local) } else { text };
        limit.compose(&text, &warning, attachments).map_err(ApiError::invalid)
    }
}

/// The id of a new post. Unlike that of other writes, it derives from the `Idempotency-Key` alone: a second post with that key
/// is rejected.
fn request_id(client: &Client, headers: &HeaderMap) -> RequestId {
    let key =
        headers.get("idempotency-key").filter(|key| !key.is_empty()).map(|key| blake3::hash(key.as_bytes()).to_hex());
    let id = key.and_then(|key| format!("{KEYED_PREFIX}{}", &key[..32]).parse().ok());
    id.unwrap_or_else(|| client.new_request_id())
}

/// Fetches the remote accounts that a text mentions. A restricted post would silently miss one that is not found.
async fn find_mentioned(
    caller: &Caller,
    text: PostText,
    format: Format,
    visibility: Visibility,
) -> ApiResult<PostText> {
    if caller.gateway.federation.is_none() {
        return Ok(text);
    }
    let mentions = Box::pin(federation::resolve::mentions(&caller.gateway, text.as_str(), format)).await;
    match mentions.unknown {
        Some(handle) if visibility.is_restricted() => Err(ApiError::unprocessable(format!(
            "The account {handle} was not found, so it would not get this post. Check the name, or try again later"
        ))),
        Some(_) | None => PostText::stored(mentions.text).map_err(ApiError::invalid),
    }
}

/// The names and handles that a text may mention under any of the rules.
fn mentioned_names(written: Written<'_>) -> BTreeSet<String> {
    let local =
        [Syntax::Second, Syntax::LongNames].into_iter().flat_map(|syntax| written.with_syntax(syntax).mentions());
    let remote = written.handles().map(|handle| folded_handle(handle.trim_start_matches('@')));
    local.map(str::to_lowercase).chain(remote).collect()
}

/// The response that rejects a post for somebody who is not allowed. A reply without a visibility also goes to the
/// participants of its restricted parent.
async fn check_mentions(
    caller: &Caller,
    source: &PostText,
    format: Format,
    parent: Option<&PostRef>,
    allowed: &[String],
) -> ApiResult<Option<Response>> {
    let (text, markup) = format.render(source);
    let mut names = mentioned_names(Written { text: text.as_str(), syntax: Syntax::Second, markup: markup.as_deref() });
    if let Some(parent) = parent
        && let Some(parent) = lookup(&caller.client, parent).await?.filter(|parent| parent.visibility().is_restricted())
    {
        names.extend(status::mentioned(&parent).into_iter().chain([parent.author]));
    }
    let me = caller.user()?;
    let accounts = caller.accounts(names).await?;
    let others = accounts.values().flatten().filter(|one| one.profile.user != me && !allowed.contains(&one.id()));
    let unexpected = Vec::from_iter(others.map(|account| &account.json));
    if unexpected.is_empty() {
        return Ok(None);
    }
    let body = json!({"error": "Post would be sent to unexpected accounts", "unexpected_accounts": unexpected});
    Ok(Some((StatusCode::UNPROCESSABLE_ENTITY, json(&body)?).into_response()))
}

async fn create(User(caller): User, headers: HeaderMap, Params(params): Params<NewParams>) -> ApiResult {
    publish(caller, &headers, params, None).await
}

/// Gives a scheduled post another content, and with that another id.
async fn replace_scheduled(
    User(caller): User,
    Path(id): Path<String>,
    headers: HeaderMap,
    Params(params): Params<NewParams>,
) -> ApiResult {
    params.1.time(&caller)?.ok_or_else(|| ApiError::invalid("scheduled_at must be in the future"))?;
    publish(caller, &headers, params, Some(&id)).await
}

/// Publishes or schedules a post. `replaced` is the id of the scheduled post that it replaces.
async fn publish(
    mut caller: Caller,
    headers: &HeaderMap,
    ((params, media, poll, (quote, replies)), schedule): NewParams,
    replaced: Option<&str>,
) -> ApiResult {
    let later = schedule.time(&caller)?;
    let request = request_id(&caller.client, headers);
    let media = media.choices(caller.gateway.attachments_max())?;
    let parent = params.in_reply_to_id.as_deref().map(post_ref).transpose()?;
    let quoted = quote.quoted()?;
    let is_markdown = formats::flag(params.content_type.as_deref());
    let members_only = params.is_for_members().then_some(true);

    // Where a text has mentions depends on its format, which may be the user's default.
    let has_handles = params.status.as_ref().is_some_and(|text| !remote_mentions(text).is_empty());
    if later.is_some() || has_handles || params.allowed_mentions.is_some() {
        caller = caller.with_profile().await?;
    }
    let format = Format::of(is_markdown.or_else(|| Preferences::of(caller.me().ok()?).markdown));
    let (mut text, warning) = params.text(&caller, format, params.limit(&caller).await, media.len())?;
    if members_only.is_none() && (later.is_some() || has_handles) {
        let visibility = params.visibility.unwrap_or(default_visibility(caller.me()?));
        text = find_mentioned(&caller, text, format, visibility).await?;
    } else if members_only.is_none() {
        // Until a site that has just turned federation on is ready, its posts would stay here.
        Site::when_ready(&caller.gateway).await;
    }
    if let Some(allowed) = &params.allowed_mentions {
        let inherited = parent.as_ref().filter(|_| params.visibility.is_none());
        if let Some(rejection) = Box::pin(check_mentions(&caller, &text, format, inherited, allowed)).await? {
            return Ok(rejection);
        }
    }
    let post = NewPost {
        app: apps::for_post(&caller.gateway, caller.token.as_ref().filter(|_| later.is_none()).and_then(Token::app))
            .await,
        local_only: params.is_local_only().then_some(true),
        presentation: params.presentation(warning, params.visibility, Presentation::default())?,
        visibility: params.visibility,
        poll: poll.for_new()?,
        quote_policy: quote.quote_approval_policy,
        reply_policy: replies.of_new(&caller, params.visibility).await?,
        is_markdown,
        members_only,
        ..NewPost::new(text)
    };
    let is_open = parent.is_none() && params.members_only.or(params.local_only).or(params.federated).is_none();
    // An older primary would reject the field, and nobody can have such a default while there is one.
    let is_open = is_open && caller.client.supports(capability::NARROW_DEFAULTS).await?;
    let defaults = Defaults { sensitive: params.sensitive.is_none(), audience: is_open.then_some(true) };
    let draft = Draft { post, parent, quote: quoted, media, defaults: Some(defaults) };
    if let Some(at) = later {
        let schedule = Action::Schedule(draft, at);
        if let Some(id) = replaced {
            return Box::pin(scheduled::replace(&caller, id, &request, schedule)).await;
        }
        perform_as(&caller, &request, schedule).await?;
        return scheduled::created_by(&caller, &request).await;
    }
    let post = match perform_as(&caller, &request, Action::Publish(draft)).await {
        // A host with a full disk rejects the write without checking for an earlier attempt.
        Err(full) if full.is_disk_full() => {
            let earlier = lookup(&caller.client, &PostRef::Permanent(PostId { author: caller.user()?, request })).await;
            earlier.ok().flatten().ok_or(full)
        }
        outcome => returned_post(&caller, outcome?).await,
    };
    let gone = "The post with this Idempotency-Key was already published, and has since been deleted. \
                Use a new key to post it again";
    let post = post.map_err(|error| if error.is_not_found() { ApiError::unprocessable(gone) } else { error })?;
    status_response(&caller, &post).await
}

async fn edit(
    User(caller): User,
    Path(id): Path<String>,
    Params((params, media, poll, (quote, replies))): Params<AllParams>,
) -> ApiResult {
    let shown = find(&caller.client, &id).await?;
    let post = shown.post_id();
    let visibility = params.edited_visibility(&shown)?;
    // As in Mastodon, an edit without `media_ids` removes the attachments: a form cannot send an empty list.
    let media = media.choices(caller.gateway.attachments_max().max(shown.attachments().len()))?;
    let is_markdown = formats::flag(params.content_type.as_deref());
    let format = Format::of(is_markdown.or(Some(shown.is_markdown())));
    let limit = params.limit(&caller).await.for_edit_of(shown.source(), shown.warning().unwrap_or_default());
    let (text, warning) = params.text(&caller, format, limit, media.len())?;
    let before = shown.details.presentation.as_deref().cloned().unwrap_or_default();
    // Apps remove a content warning by omitting it.
    let before = Presentation { sensitive: false, ..before };
    let presentation = Some(params.presentation(warning, Some(visibility), before)?.unwrap_or_default());
    let poll = poll.for_edit(&shown)?;
    let leaves_site = shown.details.audience().extent == Extent::Everywhere;
    let text = if leaves_site { find_mentioned(&caller, text, format, Visibility::Public).await? } else { text };
    let change = Change { text: Some(text), is_markdown, presentation, poll, ..Change::default() };
    let revision = Revision { post, change };
    let replies = replies.changed(&caller, &shown).await?;
    let outcome = perform(&caller, Action::Edit(revision, media, quote.changed_policy(&shown), replies)).await?;
    status_response(&caller, &returned_post(&caller, outcome).await?).await
}

/// Lets other servers have a post that was imported, or written while the site did not federate.
async fn share(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    caller.check_read_scope(&post)?;
    if post.post_id().author == caller.user()? && post.details.audience().extent == Extent::Site {
        // The accounts that it mentions get the post only if this site knows them.
        let text = PostText::stored(post.source().to_owned());
        if let Ok(text) = text {
            find_mentioned(&caller, text, post.format(), Visibility::Public).await?;
        }
    }

    let outcome = perform(&caller, Action::Share(PostRef::Permanent(post.post_id()), read_scope(&caller))).await?;
    status_response(&caller, &returned_post(&caller, outcome).await?).await
}

#[derive(Deserialize)]
struct DeleteParams {
    /// Unless it is `true`, the attachments are kept for a new post.
    delete_media: Option<bool>,
}

/// Deletes a post or undoes a boost. The response includes the text, for "delete and redraft".
async fn destroy(User(caller): User, Path(id): Path<String>, Params(params): Params<DeleteParams>) -> ApiResult {
    let me = caller.me()?;
    let mut post = match find(&caller.client, &id).await {
        Ok(post) => post,
        Err(error) => match caller.client.deleted_by_earlier_attempt().await? {
            Some(post) => post,
            None => removed(&caller.client, &id).await?.ok_or(error)?,
        },
    };
    caller.check_read_scope(&post)?;
    let accounts = caller.accounts(status::names([&post])).await?;
    match &post.details.boosted_by {
        None => delete_post(&caller, &mut post, &params).await?,
        // The user owns the boost, not the post.
        Some(by) if *by == me.name => {
            caller.client.write(Operation::set_post(Collection::Boost, post.post_id(), Value::Off)).await?;
        }
        Some(_) => return Err(ApiError::not_found()),
    }
    let status = status::status(&post, &accounts, &caller.base).ok_or_else(ApiError::not_found)?;
    let mut status = serde_json::to_value(status).map_err(ApiError::internal)?;
    if let Json::Object(status) = &mut status {
        status.insert("text".to_owned(), post.source().into());
        status.insert("content_type".to_owned(), post.format().media_type().into());
    }
    json(&status)
}

/// Deletes a post. The attachments that are kept get their new ids, because the app's editor loads their URLs.
async fn delete_post(caller: &Caller, post: &mut PostView, params: &DeleteParams) -> ApiResult<()> {
    if params.delete_media != Some(true) && !post.attachments().is_empty() {
        let redraft = Operation::redraft(post.post_id(), uploads::id_for(caller)?);
        // If the attachments cannot be kept, that is an error only if the app asked for it.
        let are_kept = match caller.client.write_all(vec![redraft]).await {
            Ok(()) => true,
            Err(ClientError::Refused(error))
                if error.code == ErrorCode::BadRequest && params.delete_media.is_none() =>
            {
                false
            }
            Err(error) => return Err(error.into()),
        };
        if are_kept {
            for attachment in post.details.attachments.iter_mut().flatten() {
                if let Some(kept) = caller.client.upload(attachment.files.id).await? {
                    *attachment = kept;
                }
            }
            return Ok(());
        }
    }
    caller.client.write_all(vec![Operation::delete(post.post_id())]).await?;
    Ok(())
}

/// The user's own post that a moderator has removed. Its author can still delete it.
async fn removed(client: &Client, id: &str) -> ApiResult<Option<PostView>> {
    let list = Timeline::Marked(Collection::Remove);
    let posts = client.page(list, PageOf::Newest { before: None }, limits::ANSWER_POSTS_MAX).await?;
    let is_named = |post: &PostView| Some(post.details.created) == ids::timestamp(id) || post.post_id().slug() == id;
    Ok(posts.into_iter().find(is_named))
}

//! The admission of new posts, which fixes their audience, and of toggles and replies that refer to a post.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::{audience, federated, reply_limits};
use crate::replica::rows::Rows;
use crate::social::accounts::{namesakes, profile};
use crate::social::blocks;
use crate::social::context::{Context, bad_request};
use crate::social::posts::polls;
use crate::social::posts::quotes;
use crate::social::posts::uploads;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::{names, records};
use crate::social::viewer::{Viewer, consent, unknown_post};
use gaggle_base::capability;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::consent::Interaction;
use gaggle_protocol::model::media::attachment::{Attachment, are_mixed};
use gaggle_protocol::model::posts::app::PostApp;
use gaggle_protocol::model::posts::post::{
    Audience, Extent, NewPost, Post, PostExtension, PostId, Restriction, Visibility,
};
use gaggle_protocol::model::posts::quote::QuotePolicy;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::text::{self, Format, Syntax, Written};

/// Every quote policy that a post can store.
const QUOTE_POLICIES: [Option<QuotePolicy>; 4] =
    [None, Some(QuotePolicy::Public), Some(QuotePolicy::Followers), Some(QuotePolicy::Nobody)];

/// Admits a post.
pub(crate) fn admit(cx: Context<'_>, request: &NewPost) -> Result<Post, Refusal> {
    // The parent of an imported post may be gone. Who may reply to a remote post from elsewhere is for its server to decide.
    let is_checked =
        |parent: &&PostId| !(cx.is_import() || (cx.is_remote() && names::is_remote(cx.rows, parent.author)));
    let parent = request.reply_to.as_ref().filter(is_checked);
    parent.map_or(Ok(()), |parent| check_target(cx, parent).and_then(|()| check_thread(cx, parent)))?;
    reply_limits::check(cx, request, parent)?;
    if request.former.is_some() && !cx.is_import() {
        return Err(bad_request("only a takeover gives a post a former id"));
    }

    let Audience { visibility, extent } = audience::of_new(cx, request);
    let mut post = stored(request, visibility);
    if visibility.is_restricted() {
        let inherits = parent.filter(|_| request.visibility.is_none());
        let participants = inherits.map(|parent| participants(cx.rows, parent)).unwrap_or_default();
        post.extension.restriction = Some(restriction(cx, request, &post, visibility, participants)?);
    } else if !request.to.is_empty() {
        return Err(bad_request("only a private or direct post has recipients: set its visibility"));
    }
    let may_mark = !visibility.is_restricted() || cx.version >= capability::ONE_AUDIENCE;
    post.extension.members_only = (extent == Extent::Members && may_mark).then_some(true);
    post.extension.federated = federated::of_new(cx, request, &post, extent)?;
    post.extension.quote_policy = quote_policy(cx, request, visibility);

    post.extension.has_restricted_parent =
        request.reply_to.as_ref().and_then(|parent| posts::restriction(cx.rows, parent)).map(|_| true);
    post.extension.created = request.created;
    post.extension.syntax = syntax(cx, &post);
    check_text(cx, &post, cx.text_limit())?;
    check_attachments(cx, post.extension.attachments.as_deref().unwrap_or_default(), &[])?;
    post.check(cx.user).map_err(bad_request)?;
    if cx.is_remote() && !cx.is_import() {
        // The post exists on its server in any case, and its text links to what it quotes.
        let dropped = post.extension.quote.take_if(|quoted| quotes::check(cx, quoted, visibility).is_err());
        if let (Some(_), Some(restriction), Some(federated)) =
            (dropped, &mut post.extension.restriction, &request.federated)
        {
            // Its author was a reader only as the approver of the quote.
            restriction.recipients.retain(|user| federated.mentions.contains(user));
        }
    } else {
        check_embeds(cx, request, visibility)?;
    }
    check_leaves_site(cx, &post)?;
    post.extension.app = request.app.as_ref().map(|app| Box::new(PostApp::new(&app.name, app.website.as_deref())));
    post.media_files().try_for_each(|files| uploads::check_attachable(cx, files))?;
    Ok(post)
}

/// The quote policy that a new post stores. It keeps that when its author's default changes.
fn quote_policy(cx: Context<'_>, request: &NewPost, visibility: Visibility) -> Option<QuotePolicy> {
    if cx.is_import() || cx.is_remote() {
        return request.quote_policy;
    }
    // Apps send a policy with a direct message too, which nobody else can quote.
    if visibility.is_restricted() {
        return None;
    }
    profile::preferences(cx.view(), cx.user).quote_policy_of_new(request.quote_policy)
}

/// Rejects more attachments than the site allows, and a video or audio file that is not alone. A post may keep those that it
/// had `before`, and an imported or scheduled one was written under the rules of its own time.
pub(super) fn check_attachments(
    cx: Context<'_>,
    attachments: &[Attachment],
    before: &[Attachment],
) -> Result<(), Refusal> {
    if cx.is_import() || cx.is_job() {
        return Ok(());
    }
    check_attachment_count(cx, attachments.len(), before.len())?;
    if are_mixed(attachments) && !are_mixed(before) {
        return Err(bad_request("a video or audio file must be the only attachment of its post"));
    }
    Ok(())
}

/// Rejects a number of attachments that is above both the site's limit and the number that the post had.
pub(crate) fn check_attachment_count(cx: Context<'_>, count: usize, before: usize) -> Result<(), Refusal> {
    let max = cx.site.settings.attachments.unwrap_or(limits::POST_ATTACHMENTS_MAX);
    if count > max.max(before) {
        Err(bad_request(format!("a post can have at most {max} attachments")))
    } else {
        Ok(())
    }
}

/// Rejects a restricted post that stays on the site although it has a recipient elsewhere, who would get nothing.
fn check_leaves_site(cx: Context<'_>, post: &Post) -> Result<(), Refusal> {
    let restriction =
        post.extension.restriction.as_ref().filter(|_| post.extension.federated.is_none() && !cx.is_import());
    match restriction
        .iter()
        .flat_map(|restriction| &restriction.recipients)
        .find(|user| names::is_remote(cx.rows, **user))
    {
        Some(user) => {
            let name = names::shown_or_id(cx.rows, *user);
            Err(bad_request(format!("this post stays on this site, so it cannot reach {name}")))
        }
        None => Ok(()),
    }
}

/// Rejects a poll or a quote that a new post with this visibility may not have.
pub(crate) fn check_embeds(cx: Context<'_>, request: &NewPost, visibility: Visibility) -> Result<(), Refusal> {
    if let Some(poll) = request.poll.as_deref() {
        poll.check().map_err(bad_request)?;
        polls::check_new(cx, poll, Hlc::at(cx.wall))?;
    }
    // The post that an imported one quotes may be gone, or have another policy by now.
    let quoted = request.quote.as_ref().filter(|_| !cx.is_import());
    quoted.map_or(Ok(()), |quoted| quotes::check(cx, quoted, visibility))
}

/// The accounts that must be able to read a restricted reply that names no visibility.
fn participants(rows: &dyn Rows, parent: &PostId) -> BTreeSet<UserId> {
    let extension = posts::find(rows, parent).and_then(|(_, row)| Some(PostRow::decode(&row)?.extension));
    let PostExtension { restriction, federated, .. } = extension.unwrap_or_default();
    // Somebody whom an edit of a remote post has dropped can still read it, but gets no replies.
    let is_addressed =
        |user: &UserId| federated.as_ref().is_none_or(|one| one.remote.is_none() || one.mentions.contains(user));
    restriction.iter().flat_map(Restriction::named).filter(is_addressed).chain([parent.author]).collect()
}

/// Resolves the recipients of a restricted post to account ids.
fn restriction(
    cx: Context<'_>,
    request: &NewPost,
    post: &Post,
    visibility: Visibility,
    mut recipients: BTreeSet<UserId>,
) -> Result<Restriction, Refusal> {
    let max = limits::POST_RECIPIENTS_MAX;
    let too_many = || bad_request(format!("a post may have up to {max} recipients"));
    // The caller may name itself.
    if request.to.len() > max + 1 {
        return Err(too_many());
    }
    let parent = request.reply_to.as_ref();
    for name in &request.to {
        // A remote post may address an account that only an absent host knows, and recipients cannot be added later.
        let by_id = || name.strip_prefix('~').filter(|_| cx.is_remote())?.parse().ok();
        recipients
            .insert(namesakes::in_thread(cx.rows, parent, name).or_else(by_id).ok_or_else(|| names::unknown(name))?);
    }
    // A mention in an imported text may name another account by now.
    if !cx.is_import() && !cx.is_remote() && request.created.is_none() {
        recipients.extend(mentioned(cx.rows, parent, post.written()));
    }
    recipients.remove(&cx.user);
    if recipients.len() > max {
        return Err(too_many());
    }
    Ok(Restriction::from_parts(visibility, recipients.into_iter().collect()))
}

/// The post of a request, without what depends on the store.
fn stored(request: &NewPost, visibility: Visibility) -> Post {
    let (text, markup) = Format::of(request.is_markdown).render(&request.text);
    let reply_to = request.reply_to.clone();
    let attachments = request.attachments.clone().filter(|attachments| !attachments.is_empty());
    let poll = request.poll.clone();
    let quote = request.quote.clone();
    let quote_policy = request.quote_policy;
    let former = request.former;
    let extension =
        PostExtension { attachments, poll, quote, quote_policy, markup, former, ..PostExtension::default() };
    Post { reply_to, presentation: request.presentation_for(visibility), ..Post::from_parts(text, extension) }
}

/// What an earlier entry with this subject may hold, if it was this request. Defaults and names may have changed since.
pub(crate) fn earlier(cx: Context<'_>, request: &NewPost, subject: &[u8]) -> Vec<Post> {
    let restriction = Post::restriction_in(subject);
    if restriction.as_ref().is_some_and(|restriction| !has_recipients(cx, request, restriction)) {
        return Vec::new();
    }

    let id = PostId { author: cx.user, request: cx.id.clone() };
    let kept = posts::find(cx.rows, &id).and_then(|(_, row)| Some(PostRow::decode(&row)?.extension));
    let visibilities =
        restriction.as_ref().map_or(vec![Visibility::Public, Visibility::Unlisted], |one| vec![one.visibility]);
    let is_allowed = |visibility: &Visibility| request.visibility.is_none_or(|requested| requested == *visibility);
    let mut all = Vec::from_iter(visibilities.into_iter().filter(is_allowed).map(|one| stored(request, one)));
    let Some(federated) = all.first().map(|post| federated::earlier(cx, request, post)) else { return all };

    // A request for members only is never the retry of a post that has left the site.
    let is_marked = posts::is_for_members(cx.rows, &id);
    let has_left = kept.as_ref().is_some_and(|kept| kept.federated.is_some());
    // Release 0.1.17 has stored a local-only post without the mark.
    let must_be_marked = request.members_only == Some(true) && request.local_only.is_none() && restriction.is_none();
    let members_only =
        (is_marked || must_be_marked || (has_left && request.extent() == Extent::Members)).then_some(true);
    // A deleted post no longer says what admission has added to it.
    let (apps, policies) = match kept {
        Some(kept) => (vec![kept.app], vec![kept.quote_policy]),
        None => (vec![None, request.app.clone()], QUOTE_POLICIES.to_vec()),
    };
    let is_requested = |policy: &Option<QuotePolicy>| {
        restriction.is_some() || request.quote_policy.is_none_or(|requested| requested == policy.unwrap_or_default())
    };
    let policies = Vec::from_iter(policies.into_iter().filter(is_requested));
    let syntaxes = Syntax::ALL.map(|syntax| (syntax != Syntax::First).then_some(syntax));

    vary(&mut all, std::slice::from_ref(&restriction), |extension| &mut extension.restriction);
    vary(&mut all, &[members_only], |extension| &mut extension.members_only);
    vary(&mut all, &[None, Some(true)], |extension| &mut extension.has_restricted_parent);
    vary(&mut all, &syntaxes, |extension| &mut extension.syntax);
    vary(&mut all, &federated, |extension| &mut extension.federated);
    vary(&mut all, &apps, |extension| &mut extension.app);
    vary(&mut all, &policies, |extension| &mut extension.quote_policy);
    all
}

/// Replaces each post with one copy for each value that a field may have.
fn vary<T: Clone>(posts: &mut Vec<Post>, values: &[T], field: fn(&mut PostExtension) -> &mut T) {
    let mut varied = Vec::new();
    for post in posts.iter() {
        for value in values {
            let mut copy = post.clone();
            *field(&mut copy.extension) = value.clone();
            varied.push(copy);
        }
    }
    *posts = varied;
}

/// Whether every name in a request may have meant one of these recipients.
fn has_recipients(cx: Context<'_>, request: &NewPost, restriction: &Restriction) -> bool {
    request.to.iter().all(|name| {
        let named = names::resolve_name(cx.rows, name);
        let mut users = restriction.recipients.iter().chain([&cx.user]);
        users.any(|user| named == Some(*user) || names::may_be_called(cx.rows, *user, name))
    })
}

/// The accounts that the text of a restricted post mentions. Entries hold their ids, so the current rules apply at any cluster
/// version.
pub(super) fn mentioned(rows: &dyn Rows, parent: Option<&PostId>, text: Written<'_>) -> impl Iterator<Item = UserId> {
    let names: BTreeSet<&str> = text.with_syntax(Syntax::LongNames).mentions().collect();
    names
        .into_iter()
        .filter_map(move |name| namesakes::in_thread(rows, parent, name))
        .chain(federated::mentioned(rows, text))
}

/// The parsing rules that a new post or edit records. It records none if it is short, and those of the first release read
/// it the same way.
pub(super) fn syntax(cx: Context<'_>, post: &Post) -> Option<Syntax> {
    let text = post.written();
    let is_account = |name: &&str| names::resolve_name(cx.rows, name).is_some();
    let names = Vec::from_iter(text.with_syntax(Syntax::LongNames).mentions());
    let is_long = |name: &&str| name.split('~').next().unwrap_or_default().len() > limits::SHORT_NAME_CHARS_MAX;
    if !cx.is_remote() && names.iter().copied().filter(is_long).any(|name| is_account(&name)) {
        return Some(Syntax::LongNames);
    }

    // A message for `@ann-` must not reach `ann`, even at a host that does not know `ann-` yet.
    let is_hyphenated = |name: &&str| name.ends_with('-') || name.contains("--");
    let keeps_hyphens = post.extension.restriction.is_some()
        || names.iter().copied().filter(is_hyphenated).any(|name| is_account(&name));
    let syntax = if keeps_hyphens { Syntax::SecondWithHyphens } else { Syntax::Second };
    let differs = || text.with_syntax(syntax).parts() != text.with_syntax(Syntax::First).parts();
    (post.is_long() || differs()).then_some(syntax)
}

/// Rejects a text that is too long, or has more mentions and hashtags than are indexed: the last ones would have no effect.
pub(super) fn check_text(cx: Context<'_>, post: &Post, limit: text::TextLimit) -> Result<(), Refusal> {
    limit.check(post.source().as_str(), post.warning()).map_err(|error| bad_request(error.to_string()))?;
    let max = limits::POST_TOPICS_MAX;
    if !cx.is_import() && !cx.is_remote() && posts::named(post).nth(max).is_some() {
        return Err(bad_request(format!("it has more than {max} mentions and hashtags: write several posts")));
    }
    Ok(())
}

/// Rejects a post that is deleted, trimmed or unknown.
pub(crate) fn check_exists(rows: &dyn Rows, post: &PostId) -> Result<(), Refusal> {
    posts::find(rows, post).map(drop).ok_or_else(|| unknown_post(post))
}

/// Rejects a reply to, or a toggle on, a post that the caller may not read.
fn check_target(cx: Context<'_>, post: &PostId) -> Result<(), Refusal> {
    Viewer::new(cx.view(), cx.user).check_known(post)?;
    if blocks::is_blocking(cx.view(), post.author, cx.user) {
        return Err(Refusal::new(ErrorCode::Blocked, "the author of this post has blocked you"));
    }
    Ok(())
}

/// Rejects what the server of a remote post would drop.
fn check_consent(cx: Context<'_>, post: &PostId, interaction: Interaction, verb: &str) -> Result<(), Refusal> {
    match cx.is_remote() || consent::allows(cx.rows, post, interaction, cx.user) {
        true => Ok(()),
        false => Err(bad_request(format!("the author of this post does not allow you to {verb} it"))),
    }
}

/// Rejects new text in or below a post if the nearest other author above it has blocked the caller. A blocked user could
/// otherwise keep writing in the blocker's thread through an earlier reply.
pub(super) fn check_thread(cx: Context<'_>, post: &PostId) -> Result<(), Refusal> {
    let caller = RecordKey::Account(cx.user);
    if cx.is_import() || post.author != cx.user || !records::has_owner(cx.rows, Collection::Block, &caller) {
        return Ok(());
    }
    let parent = |id: &PostId| match posts::find(cx.rows, id) {
        Some((_, row)) => PostRow::decode(&row)?.reply_to,
        None => posts::parent_of_deleted(cx.rows, id),
    };
    let mut chain = std::iter::successors(Some(post.clone()), parent).take(limits::THREAD_POSTS_MAX);
    if chain.find(|id| id.author != cx.user).is_some_and(|id| cx.view().is_on(id.author, Collection::Block, &caller)) {
        let message =
            "the account that you replied to has blocked you: you can delete your reply, but not edit or continue it";
        return Err(Refusal::new(ErrorCode::Blocked, message));
    }
    Ok(())
}

/// Rejects a like, boost, bookmark, pin or removal that the post does not allow.
pub(crate) fn check_toggle(cx: Context<'_>, collection: Collection, post: &PostId) -> Result<(), Refusal> {
    // These have rules of their own, and do not need a readable post.
    if matches!(collection, Collection::PollEnd | Collection::QuoteRevocation) {
        return Ok(());
    }
    // An imported toggle may be older than a block or an unfollow.
    if collection == Collection::Remove || cx.is_import() {
        return check_exists(cx.rows, post);
    }
    check_target(cx, post)?;
    if matches!(collection, Collection::Like | Collection::Boost) {
        let (interaction, verb) =
            if collection == Collection::Like { (Interaction::Like, "like") } else { (Interaction::Boost, "boost") };
        check_consent(cx, post, interaction, verb)?;
    }
    let is_pinned = || cx.view().is_on(cx.user, Collection::Pin, &RecordKey::Post(post.clone()));
    match (collection, posts::restriction(cx.rows, post).map(|restriction| restriction.visibility)) {
        (Collection::Boost, Some(Visibility::Direct)) => Err(bad_request("a direct message cannot be boosted")),
        (Collection::Boost, Some(_)) if post.author != cx.user => {
            Err(bad_request("only its author can boost a followers-only post"))
        }
        (Collection::Pin, Some(Visibility::Direct)) => Err(bad_request("a direct message cannot be pinned")),
        (Collection::Pin, _) if !is_pinned() && pinned_count(cx) >= limits::PINNED_MAX => {
            Err(bad_request(format!("you can pin up to {} posts: unpin one first", limits::PINNED_MAX)))
        }
        (_, _) => Ok(()),
    }
}

/// The number of existing posts that the caller has pinned.
fn pinned_count(cx: Context<'_>) -> usize {
    let pins = cx.view().keys_on(cx.user, Collection::Pin).into_iter();
    pins.filter(|(key, _)| matches!(key, RecordKey::Post(post) if posts::find(cx.rows, post).is_some())).count()
}

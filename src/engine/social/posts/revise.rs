//! The admission of edits and deletes.
//!
//! A revision is stored in the row of the request that created its post. So it may arrive before the post, and a trim
//! removes both together. A delete wins over everything, permanently, and removes the text from all tables.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::{federated, publish};
use crate::replica::payload::{Carrier, KnownRevision};
use crate::replica::requests::RequestRow;
use crate::social::context::{Context, bad_request};
use crate::social::posts::polls;
use crate::social::posts::uploads;
use crate::social::tables::topic::Topic;
use crate::social::tables::{names, posts, remote};
use crate::social::viewer::unknown_post;
use gaggle_base::convert;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, Post, PostId, Revision, Visibility};
use gaggle_protocol::model::text::Markup;

/// The held entry that has already done what a revision asks for.
pub(crate) fn done_before(cx: Context<'_>, Revision { post, change, .. }: &Revision) -> Option<Carrier> {
    let row = RequestRow::<Payload>::get(cx.rows, post.author, &post.request).filter(|_| post.author == cx.user)?;
    let is_shared = change.federated.is_some();
    let is_markdown = change.is_markdown;
    let change = &change.requested();
    let is_done = |known: &&KnownRevision<Change>| {
        let is_retry = known.request == *cx.id && is_stored_as(change, &known.change);
        cx.held.holds(known.entry.id()) && (is_retry || (known.change.is_delete() && change.is_delete()))
    };
    row.revisions.iter().find(is_done).map(|known| known.entry.clone()).or_else(|| {
        // An edit that only lets a post leave the site is a change too.
        let starts_federating = is_shared && remote::federated(cx.rows, post).is_none();
        unchanged_since(cx, row, &Change { is_markdown, ..change.clone() }).filter(|_| !starts_federating)
    })
}

/// Whether a requested change may have been stored as this one. Admission may have kept its post unlisted.
fn is_stored_as(requested: &Change, stored: &Change) -> bool {
    let mut stored = stored.requested();
    if let Some((stored, requested)) = stored.presentation.as_mut().zip(requested.presentation.as_ref()) {
        stored.unlisted &= requested.unlisted;
    }
    stored == *requested
}

/// The entry since which the post says what an edit would make it say.
///
/// An import stores every edit, and the inbox omits repeats itself. A host that is cut off stores every edit because the post
/// may differ elsewhere; but only up to half of the limit, so that a script that repeats one text leaves capacity for real edits.
fn unchanged_since(cx: Context<'_>, row: RequestRow<Payload>, change: &Change) -> Option<Carrier> {
    let may_differ = cx.rules.is_cut_off && row.revisions.len() < limits::POST_EDITS_MAX / 2;
    if may_differ || cx.is_import() || cx.is_remote() || change.is_delete() {
        return None;
    }
    let row = row.with_payload(cx.rows, cx.user);
    let Payload::Post(now) = row.effect()? else { return None };
    let last = row.revisions.last().map(|known| &known.entry).or(row.entries.first())?;
    let change = Change { syntax: now.extension.syntax, ..rendered(cx, change, &now) };
    (now.clone().revised(&change) == now && cx.held.holds(last.id())).then(|| last.clone())
}

/// A requested change with the text that readers see. It keeps the format of its post unless it names one, as each line of an
/// import does. It never makes an unlisted post public.
fn rendered(cx: Context<'_>, requested: &Change, before: &Post) -> Change {
    let mut change = requested.requested();
    let is_markdown = requested.is_markdown.unwrap_or(before.extension.markup.is_some() && !cx.is_import());
    if let Some(source) = change.text.take_if(|_| is_markdown) {
        let (text, markup) = Markup::render(&source);
        change.text = Some(text);
        change.markup = markup;
    }

    let was_unlisted = before.visibility() == Visibility::Unlisted && !cx.is_import() && !cx.is_remote();
    if let Some(presentation) = &mut change.presentation {
        presentation.unlisted |= was_unlisted;
    }
    change
}

/// Admits an edit or a delete, and adds what the indexes need to know about it.
pub(crate) fn admit(cx: Context<'_>, Revision { post, change, .. }: &Revision) -> Result<Revision, Refusal> {
    let PostId { author, request: id } = post;
    if *author != cx.user {
        return Err(Refusal::new(
            ErrorCode::NotAuthor,
            format!("the post {id} is not yours: only its author can change it"),
        ));
    }
    // The delete of a remote post may overtake it.
    if cx.is_remote() && change.is_delete() && posts::find(cx.rows, post).is_none() {
        return Ok(Revision { post: post.clone(), change: Change::default() });
    }
    publish::check_exists(cx.rows, post)?;
    let requested = change.federated.as_deref();
    let row = posts::request(cx.rows, post).ok_or_else(|| unknown_post(post))?.with_payload(cx.rows, *author);
    let Some(Payload::Post(before)) = row.effect() else { return Err(unknown_post(post)) };
    let mut change = rendered(cx, change, &before);
    if change.is_delete() {
        change.parent = before.reply_to;
        change.federated = None;
        change.members_only = before.extension.members_only;
        let guests = before.extension.restriction.and_then(|restriction| restriction.guests);
        change.notifies = guests.map(|all| all.into_iter().take(limits::POST_TOPICS_MAX).collect());
    } else {
        check_repeats(cx, id, &row, &change)?;
        if !(row.revisions.is_empty() && posts::restates_first(&row, &change)) {
            publish::check_thread(cx, post)?;
        }
        let mut after = before.clone().revised(&change);
        change.federated = federated::of_edit(cx, &before, &after, requested)?;
        change.syntax = publish::syntax(cx, &after);
        after.extension.syntax = change.syntax;
        after.extension.federated = change.federated.clone();
        check_edit(cx, &before, &after)?;
        after.extension.poll.as_deref().map_or(Ok(()), |poll| polls::check_edit(cx, post, poll))?;
        change.notifies = if cx.is_import() { None } else { newly_mentioned(cx, &row, &after) };
    }
    change.check().map_err(bad_request)?;
    Ok(Revision { post: post.clone(), change })
}

/// Rejects an edit that reuses the id of another one, or is one too many.
fn check_repeats(cx: Context<'_>, id: &RequestId, row: &RequestRow<Payload>, change: &Change) -> Result<(), Refusal> {
    // It would count as a retry, and change nothing.
    if row.revisions.iter().any(|known| known.request == *cx.id && known.change.text != change.text) {
        let message = format!("the id {} was used for another edit of this post: choose a new one", cx.id);
        return Err(Refusal::new(ErrorCode::IdReused, message));
    }
    let edits = row.revisions.len();
    if edits >= limits::WIDE_EDITS_MAX {
        return Err(bad_request(format!(
            "the post {id} was edited {edits} times, which is the limit: delete it and write a new one"
        )));
    }
    let max = limits::EDIT_HISTORY_BYTES_MAX / cx.site.hosts.max(1);
    if convert::encode(&(&row.revisions, change)).len() > max {
        return Err(bad_request(format!(
            "the edits of the post {id} can have {max} bytes in all: delete it and write a new one"
        )));
    }
    Ok(())
}

/// Rejects the result of an edit.
fn check_edit(cx: Context<'_>, before: &Post, after: &Post) -> Result<(), Refusal> {
    publish::check_text(cx, after, cx.text_limit().for_edit_of(before.source().as_str(), before.warning()))?;
    let [had, has] = [before, after].map(|post| post.extension.attachments.as_deref().unwrap_or_default());
    publish::check_attachments(cx, has, had)?;
    after.check(cx.user).map_err(bad_request)?;
    let mut added = after.media_files().filter(|files| before.media_files().all(|held| held != *files));
    added.try_for_each(|files| uploads::check_attachable(cx, files))?;
    check_mentions(cx, before, after)
}

/// The accounts that the edited post notifies and no earlier version did. The readers of a restricted local post never
/// change, but other servers let an edit add some.
fn newly_mentioned(cx: Context<'_>, row: &RequestRow<Payload>, after: &Post) -> Option<Vec<UserId>> {
    let Some(Payload::Post(first)) = &row.payload else { return None };
    let mentioned = |post: &Post| -> BTreeSet<UserId> {
        let account = |topic| if let Topic::Mention(name) = topic { names::resolve_name(cx.rows, &name) } else { None };
        let by_id = post.extension.federated.iter().filter(|one| one.remote.is_some()).flat_map(|one| &one.mentions);
        posts::named(post).filter_map(account).chain(by_id.copied()).collect()
    };
    if let Some(restriction) = &after.extension.restriction {
        if !cx.is_remote() {
            return None;
        }
        let is_new =
            |user: &UserId| !names::is_remote(cx.rows, *user) && restriction.named().all(|known| known != *user);
        let space = limits::POST_TOPICS_MAX.saturating_sub(restriction.guests.as_ref().map_or(0, Vec::len));
        let guests = Vec::from_iter(mentioned(after).into_iter().filter(is_new).take(space));
        return (!guests.is_empty()).then_some(guests);
    }
    let mut added = mentioned(after);
    added.retain(|user| *user != cx.user && after.reply_to.as_ref().is_none_or(|parent| parent.author != *user));
    let edited = row.revisions.iter().map(|known| first.clone().revised(&known.change));
    for version in edited.chain([first.clone()]) {
        if !added.is_empty() {
            added = &added - &mentioned(&version);
        }
    }
    (!added.is_empty()).then(|| added.into_iter().collect())
}

/// Rejects an edit of a restricted post that adds a mention of a non-recipient, who would get nothing.
fn check_mentions(cx: Context<'_>, before: &Post, after: &Post) -> Result<(), Refusal> {
    let Some(restriction) = before.extension.restriction.as_ref().filter(|_| !cx.is_import() && !cx.is_remote()) else {
        return Ok(());
    };
    let known: BTreeSet<UserId> = publish::mentioned(cx.rows, before.reply_to.as_ref(), before.written())
        .chain(restriction.recipients.iter().copied())
        .collect();
    match publish::mentioned(cx.rows, before.reply_to.as_ref(), after.written())
        .find(|user| *user != cx.user && !known.contains(user))
    {
        Some(user) => {
            let name = names::shown_or_id(cx.rows, user);
            Err(bad_request(format!("an edit cannot add {name} to the recipients of a private post: write a new post")))
        }
        None => Ok(()),
    }
}

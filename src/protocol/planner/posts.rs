//! The commands that publish, schedule, edit, share or vote in a post.

use super::plan::{Condition, Facts, Plan, Target};
use super::{audience, settings};
use crate::model::collection::Collection;
use crate::model::job::ScheduledPost;
use crate::model::media::attachment::Attachment;
use crate::model::media::files::MediaId;
use crate::model::posts::post::{Audience, Change, Extent, NewPost, PostId, Revision};
use crate::model::posts::quote::QuotePolicy;
use crate::model::posts::reply_policy::{ReplyDefaults, ReplyPolicy};
use crate::model::record::{RecordKey, Value, key_of};
use crate::model::requests::command::{Draft, MediaChoice, PostRef};
use crate::model::requests::operation::Operation;
use crate::model::requests::query::Scope;
use crate::model::text::NO_TEXT;
use crate::rejection::bad_request;
use crate::rejection::no_such_post;
use gaggle_base::convert::to_usize;
use gaggle_base::error::{Reason, Refusal};
use gaggle_base::id::PostText;
use gaggle_base::limits;
use gaggle_base::time::Wall;

pub(super) fn publish(facts: &mut dyn Facts, plan: &mut Plan, draft: &Draft) -> Result<(), Refusal> {
    let own = PostRef::Permanent(PostId { author: facts.user()?, request: plan.id.clone() });
    plan.outcome.query = Some(own.query());
    match resolve(facts, plan, draft) {
        Ok((post, _)) => {
            plan.push(Operation::Post(post), Condition::Always);
            end_used_uploads(facts, plan)
        }
        // An earlier attempt has used the uploads, or the parent was deleted after it.
        Err(error) => {
            let earlier = facts.post(&own)?.ok_or(error)?;
            plan.omitted.push(plan.id.clone());
            end_uploads(plan, ids(&earlier.attachments), Condition::UnlessDone);
            Ok(())
        }
    }
}

pub(super) fn schedule(facts: &mut dyn Facts, plan: &mut Plan, draft: &Draft, at: Wall) -> Result<(), Refusal> {
    let key = RecordKey::Id(key_of(plan.id.as_str()));
    let (mut post, sources) = match resolve(facts, plan, draft) {
        Ok(resolved) => resolved,
        Err(error) => {
            let earlier = facts.record(Collection::ScheduledPost, key)?.get::<ScheduledPost>().ok_or(error)?;
            plan.omitted.push(plan.id.clone());
            end_uploads(plan, earlier.media, Condition::UnlessDone);
            return Ok(());
        }
    };
    fix_audience(facts, &mut post, sources)?;

    let attachments = post.attachments.take().unwrap_or_default();
    if attachments.iter().any(|one| one.kind() == "unknown" || (attachments.len() > 1 && one.kind() != "image")) {
        return Err(Reason::MixedAttachments.into());
    }
    // The record comes first, so that no host holds a file without it.
    let value = ScheduledPost { at, post, media: ids(&attachments), created: None, failure: None };
    plan.push(Operation::set(Collection::ScheduledPost, key, Value::of(&value)), Condition::Always);
    for one in &attachments {
        let op = Operation::set(Collection::ScheduledMedia, one.files.id.key(), Value::of(one));
        plan.push(op, Condition::WhileFirstHolds);
    }
    end_uploads(plan, value.media, Condition::WhileFirstHolds);
    Ok(())
}

/// Gives a scheduled post the audience that it would have now, so that no later change of a default widens it.
fn fix_audience(facts: &mut dyn Facts, post: &mut NewPost, [parent, quoted]: Sources) -> Result<(), Refusal> {
    // Whether the site federates is decided when the post is published.
    let default = Audience { visibility: settings::default_visibility(facts)?, extent: Extent::Everywhere };
    let Audience { visibility, extent } = audience::of_post(post, default, parent.into_iter().chain(quoted));

    // Only a reply without a visibility goes to the participants of its restricted parent.
    let is_inherited = visibility.is_restricted() && parent.is_some_and(|parent| parent.visibility == visibility);
    if !is_inherited {
        post.visibility = Some(visibility);
    }
    post.members_only = (extent == Extent::Members).then_some(true);
    post.local_only = None;

    let policy = post.quote_policy.or(settings::preferences(facts)?.quote_policy).unwrap_or_default();
    post.quote_policy = Some(policy).filter(|_| !visibility.is_restricted());
    let defaults = facts.record(Collection::ReplyDefaults, RecordKey::Own)?.get::<ReplyDefaults>();
    post.reply_policy = post.reply_policy.or(defaults.and_then(|defaults| defaults.of(visibility).limit()));
    Ok(())
}

pub(super) fn edit(
    facts: &mut dyn Facts,
    plan: &mut Plan,
    revision: &Revision,
    media: &[MediaChoice],
    quotes: Option<QuotePolicy>,
    replies: Option<ReplyPolicy>,
) -> Result<(), Refusal> {
    let target = returned(facts, plan, &PostRef::Permanent(revision.post.clone()), Scope::All)?;
    let mut revision = revision.clone();
    // An app repeats `local_only=false` in every edit, for which a gateway of release 0.1.17 asks to share the post.
    revision.change.federated = None;
    let attachments = attachments(facts, media, &target.attachments)?;
    // An edit of a post without attachments is stored in the format that all releases read.
    revision.change.attachments = Some(attachments).filter(|now| !now.is_empty() || !target.attachments.is_empty());
    plan.push(Operation::Revision(revision), Condition::Always);
    if let Some(policy) = replies {
        let op = Operation::set_post(Collection::ReplyPolicy, target.id.clone(), Value::of(&policy));
        plan.push(op, Condition::Always);
    }
    if let Some(policy) = quotes {
        plan.push(Operation::set_post(Collection::QuotePolicy, target.id, Value::of(&policy)), Condition::Always);
    }
    end_used_uploads(facts, plan)
}

/// Plans the revision that lets a post leave the site. Admission checks that it may.
pub(super) fn share(facts: &mut dyn Facts, plan: &mut Plan, post: &PostRef, scope: Scope) -> Result<(), Refusal> {
    let target = returned(facts, plan, post, scope)?;
    if target.audience.extent == Extent::Everywhere && target.id.author == facts.user()? {
        plan.omitted.push(plan.id.clone());
        return Ok(());
    }

    let text = if target.source.is_empty() { NO_TEXT.to_owned() } else { target.source };
    let text = PostText::stored(text).map_err(|error| bad_request(error.to_string()))?;
    let change = Change { text: Some(text), federated: Some(Box::default()), ..Change::default() };
    plan.push(Operation::Revision(Revision { post: target.id, change }), Condition::Always);
    Ok(())
}

pub(super) fn vote(target: Target, choices: &[u32]) -> Result<Operation, Refusal> {
    let poll = target.poll.ok_or_else(no_such_post)?;
    if choices.iter().any(|choice| to_usize(*choice) >= poll.options.len()) {
        return Err(Reason::UnknownOption.into());
    }
    if !poll.multiple && choices.iter().any(|choice| *choice != choices[0]) {
        return Err(Reason::SeveralChoices.into());
    }
    Ok(Operation::vote(target.id, &poll, choices.iter().copied()))
}

/// Finds the post that the command returns.
pub(super) fn returned(
    facts: &mut dyn Facts,
    plan: &mut Plan,
    post: &PostRef,
    scope: Scope,
) -> Result<Target, Refusal> {
    let target = find(facts, plan, post)?;
    if scope == Scope::Public && target.audience.visibility.is_restricted() {
        return Err(Reason::RestrictedPost.into());
    }
    plan.outcome.query = Some(PostRef::Permanent(target.id.clone()).query());
    Ok(target)
}

fn find(facts: &mut dyn Facts, plan: &mut Plan, post: &PostRef) -> Result<Target, Refusal> {
    let target = facts.post(post)?.ok_or_else(no_such_post)?;
    if let PostRef::Timestamp(at) = post {
        plan.outcome.resolved.push((*at, target.id.clone()));
    }
    Ok(target)
}

/// The audiences of the post that a draft replies to, and of the one that it quotes.
type Sources = [Option<Audience>; 2];

/// The post of a draft, and the audiences that limit it.
fn resolve(facts: &mut dyn Facts, plan: &mut Plan, draft: &Draft) -> Result<(NewPost, Sources), Refusal> {
    let mut post = draft.post.clone();
    if let Some(defaults) = draft.defaults {
        settings::posting_preferences(facts)?.apply(defaults, &mut post);
    }

    let parent = draft.parent.as_ref().map(|parent| find(facts, plan, parent)).transpose()?;
    if !draft.media.is_empty() {
        post.attachments = Some(attachments(facts, &draft.media, &[])?);
    }
    let quoted = draft.quote.as_ref().map(|quoted| find(facts, plan, quoted)).transpose()?;

    let sources = [&parent, &quoted].map(|source| source.as_ref().map(|source| source.audience));
    post.reply_to = parent.map(|parent| parent.id).or(post.reply_to);
    post.quote = quoted.map(|quoted| quoted.id).or(post.quote);
    Ok((post, sources))
}

/// The chosen attachments. Each is one of the `current` ones, an upload of the caller, or an attachment
/// of one of the caller's scheduled posts, which an app is about to replace.
fn attachments(
    facts: &mut dyn Facts,
    media: &[MediaChoice],
    current: &[Attachment],
) -> Result<Vec<Attachment>, Refusal> {
    let max = limits::WIDE_ATTACHMENTS_MAX;
    if media.len() > max {
        return Err(bad_request(format!("a post can have at most {max} attachments")));
    }
    let resolve = |choice: &MediaChoice| {
        let mut attachment = match current.iter().find(|attachment| attachment.files.id == choice.id) {
            Some(attachment) => attachment.clone(),
            None => match facts.record(Collection::Upload, choice.id.key())?.get() {
                Some(upload) => upload,
                None => {
                    facts.record(Collection::ScheduledMedia, choice.id.key())?.get().ok_or(Reason::UnknownUpload)?
                }
            },
        };
        choice.apply(&mut attachment);
        Ok(attachment)
    };
    media.iter().map(resolve).collect()
}

/// Ends the uploads that the steps so far attach, so that their files go with the post or profile. A delete ends those that
/// an older client has left open, which would be served again.
pub(super) fn end_used_uploads(facts: &mut dyn Facts, plan: &mut Plan) -> Result<(), Refusal> {
    let mut used = Vec::new();
    for step in &plan.steps {
        let attachments = match &step.op {
            Operation::Post(post) => post.attachments.clone(),
            Operation::Revision(Revision { post, change }) if change.is_delete() => {
                facts.post(&PostRef::Permanent(post.clone()))?.map(|post| post.attachments)
            }
            Operation::Revision(revision) => revision.change.attachments.clone(),
            Operation::Record(record) if record.collection != Collection::Upload => {
                record.attachment().map(|attachment| vec![attachment])
            }
            Operation::Record(_) | Operation::Register(_) | Operation::RemoveFollower(_) | Operation::Dated(_) => None,
        };
        // Admission rejects a post with more.
        used.extend(ids(&attachments.unwrap_or_default()).into_iter().take(limits::WIDE_ATTACHMENTS_MAX));
    }
    end_uploads(plan, used, Condition::UnlessDone);
    Ok(())
}

fn end_uploads(plan: &mut Plan, uploads: Vec<MediaId>, condition: Condition) {
    for id in uploads {
        plan.push_derived(Operation::set(Collection::Upload, id.key(), Value::Off), condition);
    }
}

fn ids(attachments: &[Attachment]) -> Vec<MediaId> {
    attachments.iter().map(|attachment| attachment.files.id).collect()
}

//! The commands that publish, schedule, edit or vote in a post.

use super::plan::{Condition, Facts, Plan, Target};
use super::settings;
use crate::model::collection::Collection;
use crate::model::job::ScheduledPost;
use crate::model::media::attachment::Attachment;
use crate::model::media::files::MediaId;
use crate::model::posts::post::{NewPost, PostId, Revision, Visibility};
use crate::model::posts::quote::QuotePolicy;
use crate::model::record::{RecordKey, Value, key_of};
use crate::model::requests::command::{Draft, MediaChoice, PostRef};
use crate::model::requests::operation::Operation;
use crate::model::requests::query::Scope;
use crate::rejection::bad_request;
use crate::rejection::no_such_post;
use gaggle_base::convert::to_usize;
use gaggle_base::error::{Reason, Refusal};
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
    let (mut post, inherited) = match resolve(facts, plan, draft) {
        Ok(resolved) => resolved,
        Err(error) => {
            let earlier = facts.record(Collection::ScheduledPost, key)?.get::<ScheduledPost>().ok_or(error)?;
            plan.omitted.push(plan.id.clone());
            end_uploads(plan, earlier.media, Condition::UnlessDone);
            return Ok(());
        }
    };
    // Ann schedules a post while her default is followers-only, and then makes her default public. The post must stay
    // followers-only, so its visibility is fixed now. Her reply to a direct message stays without one: admission then makes it
    // direct, and adds the participants.
    let default = settings::default_visibility(facts)?;
    if !inherited.is_some_and(|inherited| inherited.is_restricted() && inherited >= default) {
        post.visibility = post.visibility.or(Some(default).max(inherited));
    }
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

pub(super) fn edit(
    facts: &mut dyn Facts,
    plan: &mut Plan,
    revision: &Revision,
    media: &[MediaChoice],
    policy: Option<QuotePolicy>,
) -> Result<(), Refusal> {
    let target = returned(facts, plan, &PostRef::Permanent(revision.post.clone()), Scope::All)?;
    let mut revision = revision.clone();
    let attachments = attachments(facts, media, &target.attachments)?;
    // An edit of a post without attachments is stored in the format that all releases read.
    revision.change.attachments = Some(attachments).filter(|now| !now.is_empty() || !target.attachments.is_empty());
    plan.push(Operation::Revision(revision), Condition::Always);
    if let Some(policy) = policy {
        plan.push(Operation::set_post(Collection::QuotePolicy, target.id, Value::of(&policy)), Condition::Always);
    }
    end_used_uploads(facts, plan)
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
    if scope == Scope::Unrestricted && target.visibility.is_restricted() {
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

/// The post of a draft, and the visibility of its parent.
fn resolve(facts: &mut dyn Facts, plan: &mut Plan, draft: &Draft) -> Result<(NewPost, Option<Visibility>), Refusal> {
    let mut post = draft.post.clone();
    if let Some(defaults) = draft.defaults {
        settings::preferences(facts)?.apply(defaults, &mut post);
    }
    let parent = draft.parent.as_ref().map(|parent| find(facts, plan, parent)).transpose()?;
    let inherited = parent.as_ref().map(|parent| parent.visibility);
    post.reply_to = parent.map(|parent| parent.id).or(post.reply_to);
    if !draft.media.is_empty() {
        post.attachments = Some(attachments(facts, &draft.media, &[])?);
    }
    if let Some(quote) = &draft.quote {
        post.quote = Some(find(facts, plan, quote)?.id);
    }
    if post.visibility.is_none() {
        // Ann chose followers-only before version 4, which stored that only in her preferences. Admission does not read those,
        // so her post gets its visibility here. Her reply to a followers-only or direct post gets none, so that admission gives
        // it the parent's visibility and participants.
        let limit = inherited.filter(|inherited| inherited.is_restricted()).unwrap_or(Visibility::Public);
        post.visibility = settings::legacy_visibility(facts)?.filter(|stored| *stored > limit);
    }
    // Ann's app sends a quote policy with a direct message too. Nobody else can quote that, so the policy is not stored.
    post.quote_policy.take_if(|_| post.visibility.is_some_and(Visibility::is_restricted));
    Ok((post, inherited))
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

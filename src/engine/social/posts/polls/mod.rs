//! The admission of polls, votes and the ends of polls.
//!
//! Only admission looks at the time. A vote that any host has accepted counts everywhere, and an account's latest vote replaces its
//! earlier one, so the result does not depend on the order in which entries arrive.

use crate::replica::rows::Rows;
use crate::social::dates;
use crate::social::declaration::prelude::*;
use crate::social::tables::posts::{self, PostRow};
use crate::social::viewer::{Viewer, embeds, unknown_post};
use gaggle_base::convert::to_usize;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::posts::poll::{Poll, Vote};
use gaggle_protocol::model::posts::post::PostId;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Vote, Post, typed::<Vote>(), Owner(ANY), Private, WithOwner)
        .verb("vote in", "voted in")
        .flags(&[ListedWithValue, SetByActivities, CountedWhileActive, NoText])
        .admission(check_vote)
        .counts(count_vote),
    declare(Collection::PollEnd, Post, Toggle, Owner(ANY), Private, WithOwner)
        .verb("end", "ended")
        .admission(check_end)
        .topics(notify_owner),
];

/// The poll of a stored post, and when it ends.
pub(crate) fn find(rows: &dyn Rows, post: &PostId) -> Option<(Box<Poll>, Wall)> {
    let (at, row) = posts::find(rows, post)?;
    let poll = PostRow::decode(&row)?.extension.poll?;
    let end = poll.end(Hlc::at(dates::of(rows, at.hlc)));
    Some((poll, embeds::early_end(rows, post).map_or(end, |early| early.min(end))))
}

fn has_ended(cx: Context<'_>, post: &PostId, end: Wall) -> bool {
    cx.wall >= end || embeds::is_poll_closed(cx.rows, post)
}

/// Rejects a poll, in a post with this timestamp, that has long options or would stay open for too long.
pub(crate) fn check_new(cx: Context<'_>, poll: &Poll, created: Hlc) -> Result<(), Refusal> {
    if cx.is_import() {
        return Ok(());
    }
    poll.check_length().map_err(bad_request)?;
    // An edit takes its end from the client's clock, which may be a little ahead.
    let slack = if created.wall() < cx.wall { 60 } else { 0 };
    let left = poll.end(created).0.saturating_sub(cx.wall.0) / 1_000_000;
    if poll.seconds == 0 || left > u64::from(limits::POLL_SECONDS_MAX) + slack {
        return Err(bad_request("a poll can stay open for a second to a month"));
    }
    Ok(())
}

/// Rejects an edit that would change a poll that has ended. It may still be removed.
pub(crate) fn check_edit(cx: Context<'_>, post: &PostId, poll: &Poll) -> Result<(), Refusal> {
    let before = find(cx.rows, post);
    if cx.is_import() || cx.is_remote() || before.as_ref().is_some_and(|(before, _)| **before == *poll) {
        return Ok(());
    }
    if before.is_some_and(|(_, end)| cx.wall >= end) || embeds::is_poll_closed(cx.rows, post) {
        return Err(bad_request("the poll has ended and cannot be changed: write a new post"));
    }
    let (at, _) = posts::find(cx.rows, post).ok_or_else(|| unknown_post(post))?;
    check_new(cx, poll, Hlc::at(dates::of(cx.rows, at.hlc)))
}

/// Rejects a vote that the poll does not allow.
fn check_vote(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Post(post), value) = (&record.key, &record.value) else { return Ok(()) };
    // An imported vote was accepted once, and may be older than a block or an edit.
    if cx.is_import() {
        return posts::find(cx.rows, post).map(drop).ok_or_else(|| unknown_post(post));
    }
    Viewer::new(cx.view(), cx.user).check_readable(post)?;
    let (poll, end) = find(cx.rows, post).ok_or_else(|| bad_request("this post has no poll"))?;
    let Vote { poll: seen, choices } = value.get().ok_or_else(|| bad_request("a vote cannot be withdrawn"))?;
    let earlier = cx.view().value(cx.user, Collection::Vote, &RecordKey::Post(post.clone())).get::<Vote>();
    // Other servers send each choice on its own.
    let adds_choice = |earlier: &Vote| cx.is_remote() && poll.multiple && choices.len() > earlier.choices.len();
    if earlier.is_some_and(|earlier| earlier.poll == poll.fingerprint() && !adds_choice(&earlier)) {
        return Err(Refusal::new(ErrorCode::AlreadyJoined, "you have already voted in this poll"));
    }
    let problem = if has_ended(cx, post, end) {
        "the poll has already ended"
    } else if post.author == cx.user {
        "you cannot vote in your own poll"
    } else if seen != poll.fingerprint() {
        "the options of the poll have changed: read it again"
    } else if choices.is_empty() || !choices.is_sorted_by(|one, next| one < next) {
        "a vote needs at least one option, and names each once"
    } else if choices.iter().any(|choice| to_usize(*choice) >= poll.options.len()) {
        "the poll has no such option"
    } else if choices.len() > 1 && !poll.multiple {
        "this poll allows only one choice"
    } else {
        return Ok(());
    };
    Err(bad_request(problem))
}

/// Rejects the end of a poll that is still open, or that the caller has neither written nor voted in.
fn check_end(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Post(post), value) = (&record.key, &record.value) else { return Ok(()) };
    let has_voted = || cx.view().value(cx.user, Collection::Vote, &RecordKey::Post(post.clone())) != Value::Off;
    let takes_part = cx.is_import() || post.author == cx.user || has_voted();
    let found = posts::find(cx.rows, post).filter(|_| takes_part);
    found.ok_or_else(|| unknown_post(post))?;
    let is_over = find(cx.rows, post).is_some_and(|(_, end)| has_ended(cx, post, end));
    match *value == Value::On && (is_over || cx.is_import()) {
        true => Ok(()),
        false => Err(bad_request("a poll ends at its time, and stays ended")),
    }
}

fn count_vote(keys: &mut Keys, write: LastWrite<'_>) {
    let (RecordKey::Post(post), Some(Vote { poll, choices })) = (&write.record.key, write.record.value.get()) else {
        return;
    };
    let votes = Index::Votes(post, poll);
    let chosen = choices.iter().map(|choice| votes.key(&choice.to_be_bytes()));
    keys.push_unless(chosen.chain([votes.key(&[])]), || write.is_hidden());
}

fn notify_owner(owner: UserId, record: &Record) -> Vec<Topic> {
    Vec::from_iter((record.value == Value::On).then_some(Topic::Inbox(owner)))
}

//! Plans what accounts have done to posts and to each other.

use super::plan::Plan;
use super::state::{Skip, Writer, limit_of};
use super::text::fit;
use crate::items::{Act, Follow, Report, Target};
use crate::memo::Effect;
use gaggle_base::id::{Hashtag, PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Collection, PostId, RecordKey, Value, Visibility, admin_model, key_of};
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::posts::poll::Vote;

/// How much later than its request a follow counts as approved, in microseconds.
const APPROVAL_DELAY: u64 = 500;

impl Writer {
    /// The key of a record, and the account that it concerns.
    fn record_key(&self, target: &Target) -> Result<(RecordKey, Option<UserId>), Skip> {
        Ok(match target {
            Target::Own => (RecordKey::Own, None),
            Target::Account(id) => self.account(id).map(|other| (RecordKey::Account(other.user), Some(other.user)))?,
            Target::Post(id) => {
                let (post, _) = self.post(id)?;
                let author = post.author;
                (RecordKey::Post(post), Some(author))
            }
            Target::Tag(name) => {
                let tag: Hashtag = name.parse().map_err(|error| Skip::Omitted(format!("{name:?}: {error}")))?;
                (RecordKey::Tag(tag), None)
            }
            Target::Id(id) => (RecordKey::Id(*id), None),
        })
    }

    /// Writes a record. An `Undo` can name the URI of its activity afterwards, in either direction.
    pub(super) fn act(&self, plan: &mut Plan, act: &Act, value: Value) -> Result<(), Skip> {
        let by = act.by.as_ref().map(|by| self.account(by)).transpose()?;
        let (key, other) = self.record_key(&act.on)?;
        let id = plan.id("activity");
        let write = plan.set(by.map(|by| by.key), (act.collection, key), value, act.at);
        let Some((by, uri)) = by.zip(act.uri.as_ref()) else { return Ok(()) };

        if !self.is_local(by.user) {
            write.request.id = Purpose::Activity.id(key_of(uri));
        } else if act.collection == Collection::Boost || other.is_some_and(|other| !self.is_local(other)) {
            let key = Alias::activity_key(by.user, key_of(id.as_str()));
            write.request.id = id;
            plan.alias_at(key, uri);
        }
        Ok(())
    }

    /// Counts an account's follow, block or mute. The cluster would reject one beyond its limit, which a check must list too.
    pub(super) fn count(&mut self, by: Option<&str>, collection: Collection) -> Result<(), Skip> {
        let Some((by, (max, what))) = by.zip(limit_of(collection)) else { return Ok(()) };
        let user = self.account(by)?.user;
        if !self.has_room(user, collection) {
            return Err(Skip::Omitted(format!("the account {by} has {max} older {what}, which is the limit")));
        }
        self.cause(Effect::Count(user, collection));
        Ok(())
    }

    pub(super) fn follow(&self, plan: &mut Plan, follow: &Follow) -> Result<(), Skip> {
        let by = self.account(&follow.by)?;
        let of = self.account(&follow.of)?;
        if !follow.is_accepted && !of.is_locked {
            return Err("it is a request to an account that is not locked, which would approve it".into());
        }
        let at = Wall(plan.past(follow.at).0 - APPROVAL_DELAY);
        let act = Act::of(&follow.by, Collection::Follow, Target::Account(follow.of.clone()));
        self.act(plan, &act.at(Some(at)).known_as(follow.uri.clone()), Value::On)?;

        if follow.is_accepted && of.is_locked {
            let approval = (Collection::FollowApproval, RecordKey::Account(by.user));
            plan.set(Some(of.key), approval, Value::On, Some(follow.at));
        }
        let Some(uri) = &follow.uri else { return Ok(()) };
        if !self.is_local(by.user) {
            plan.set(Some(by.key), (Collection::FollowActivity, RecordKey::Account(of.user)), Value::of(uri), None);
        } else if !self.is_local(of.user) {
            plan.alias(Alias::Follower, uri, &by.user.to_string());
        }
        Ok(())
    }

    /// The visibility comes first, so that no host has the boost without it.
    pub(super) fn boost(&self, plan: &mut Plan, act: &Act, visibility: Visibility) -> Result<(), Skip> {
        let (Some(by), Target::Post(id)) = (&act.by, &act.on) else { return Err("it boosts no post".into()) };
        let (post, known) = self.post(id)?;
        if visibility == Visibility::Direct {
            return Err("its audience is narrower than that of any boost in Gaggle".into());
        }
        if visibility != known.visibility && !known.visibility.is_restricted() {
            let name = Value::Text(visibility.name().parse().map_err(|_| "its visibility has no name")?);
            let key = (Collection::BoostVisibility, RecordKey::Post(post));
            plan.set(Some(self.account(by)?.key), key, name, act.at);
        }
        self.act(plan, act, Value::On)?;
        plan.require();
        Ok(())
    }

    pub(super) fn vote(&self, plan: &mut Plan, act: &Act, choices: &[u32]) -> Result<(), Skip> {
        let (Some(by), Target::Post(id)) = (&act.by, &act.on) else { return Err("it has no post".into()) };
        let by = self.account(by)?;
        let (post, _) = self.post(id)?;
        let poll = self.polls.get(&key_of(id)).ok_or("its poll was not taken")?;
        let mut choices = choices.to_vec();
        choices.sort_unstable();
        choices.dedup();

        self.act(plan, act, Value::of(&Vote { poll: poll.fingerprint, choices }))?;
        if self.is_local(by.user) {
            self.end_poll(plan, by.key, post, poll.ends);
        }
        Ok(())
    }

    /// Records for an author or a voter that a poll has ended, or stores the job that will.
    pub(super) fn end_poll(&self, plan: &mut Plan, key: PublicKey, post: PostId, ends: Option<Wall>) {
        let Some(ends) = ends else { return };
        if ends == plan.past(ends) {
            plan.set(Some(key), (Collection::PollEnd, RecordKey::Post(post)), Value::On, Some(ends));
        } else {
            let job = Job::new(Task::EndPoll(post, UserId::of(&key), ends, Hlc::ZERO), ends);
            plan.set(None, (Collection::Job, RecordKey::Id(job.task.key())), Value::of(&job), None);
        }
    }

    /// A mute covers the replies below a post, so it is stored for each post that has no parent here.
    pub(super) fn muted_thread(
        &self,
        plan: &mut Plan,
        by: &str,
        posts: &[(String, Option<String>)],
    ) -> Result<(), Skip> {
        let owner = Some(self.account(by)?.key);
        let is_root = |parent: &Option<String>| parent.as_ref().is_none_or(|parent| self.post(parent).is_err());
        for (id, _) in posts.iter().filter(|(_, parent)| is_root(parent)) {
            if let Ok((post, _)) = self.post(id) {
                plan.set(owner, (Collection::MutedThread, RecordKey::Post(post)), Value::On, None);
            }
        }
        if plan.writes.is_empty() { Err("no post of its thread was taken".into()) } else { Ok(()) }
    }

    pub(super) fn report(&self, plan: &mut Plan, report: &Report) -> Result<(), Skip> {
        let by = self.account(&report.by)?;
        let account = self.account(&report.about)?.user;
        let known = report.posts.iter().filter_map(|id| self.post(id).ok());
        let posts = Vec::from_iter(known.map(|(post, _)| post).take(limits::REPORT_POSTS_MAX));
        if posts.len() < report.posts.len() {
            plan.narrow(format!("it keeps {} of its {} posts", posts.len(), report.posts.len()));
        }

        let comment = fit(plan, "comment", &report.comment, limits::REPORT_COMMENT_CHARS_MAX);
        let comment = comment.map(String::from).unwrap_or_default();
        let stored = admin_model::Report { account, posts, comment, classification: report.classification.clone() };
        let key = (Collection::Report, RecordKey::Id(plan.key("report")));
        plan.set(Some(by.key), key, Value::of(&stored), Some(report.at));
        Ok(())
    }
}

//! What a client needs for an older primary during a rolling upgrade, and for one that takes no writes.
//!
//! Before cluster version 9 the client plans a command itself, with the primary's planner, and sends the steps one by one.
//! They have the same ids, so either way completes an attempt of the other. It is not atomic: if a step is rejected, only
//! the records that would be wrong without it are withdrawn.
//!
//! A primary rejects a command before planning it if the account is over its quota or the disk is full. Apps save the
//! same markers and profile repeatedly, so the client then plans those two commands itself, and succeeds if they change
//! nothing.

use std::sync::atomic::Ordering;

use super::handle::Client;
use super::read::PageOf;
use crate::error::ClientError;
use gaggle_base::error::{ErrorCode, Reason, Refusal};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::posts::quote::QuotePolicy;
use gaggle_protocol::model::record::{OperatorRecord, Record, RecordKey, Value};
use gaggle_protocol::model::requests::command::{Action, Outcome, PostRef, ProfileUpdate};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;
use gaggle_protocol::model::requests::response::PostView;
use gaggle_protocol::model::users::access::InviteTerms;
use gaggle_protocol::planner;
use gaggle_protocol::planner::plan::{Condition, Facts, Plan, Step, Target};
use gaggle_protocol::reads;
use gaggle_protocol::wire::client::Written;
use gaggle_protocol::wire::health::VERSION_GAUGE;

/// The result of a request that needs a newer cluster version, or `None` if the cluster is too old for it.
pub fn if_upgraded<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match result {
        Err(ClientError::Refused(error)) if error.code.may_need_upgrade() => Ok(None),
        result => result.map(Some),
    }
}

impl Client {
    /// The values of all records of a type; none if the server is too old to know it.
    #[doc(hidden)]
    pub async fn values_if_supported<T: OperatorRecord>(&self) -> Result<Vec<T>, ClientError> {
        match self.records::<T>().await {
            Err(ClientError::Refused(error)) if error.code == ErrorCode::NeedsUpgrade => Ok(Vec::new()),
            records => Ok(records?.into_iter().map(|record| record.value).collect()),
        }
    }

    /// Whether the cluster has a [capability](gaggle_base::capability) of version 10 or later. Earlier releases do not report
    /// their version. It only rises, so this asks the primary only until the result has been `true` once.
    #[doc(hidden)]
    pub async fn supports(&self, capability: u16) -> Result<bool, ClientError> {
        let known = &self.session.version;
        let is_primary_older = || self.session.shared.read(|now| now.wire_version.is_some_and(|own| own < capability));
        if known.load(Ordering::Relaxed) < capability && !is_primary_older() {
            known.fetch_max(Box::pin(self.read_version()).await?, Ordering::Relaxed);
        }
        Ok(known.load(Ordering::Relaxed) >= capability)
    }

    /// Fails unless the cluster [supports](Self::supports) a capability.
    #[doc(hidden)]
    pub async fn require(&self, capability: u16) -> Result<(), ClientError> {
        if self.supports(capability).await? { Ok(()) } else { Err(ClientError::Refused(Reason::OldCluster.into())) }
    }

    async fn read_version(&self) -> Result<u16, ClientError> {
        let process = self.as_process();
        if let Some(version) = process.read(reads::site::version()).await? {
            return Ok(version);
        }
        let (_, health) = process.health().await?;
        Ok(health.gauge(VERSION_GAUGE).max().and_then(|version| version.try_into().ok()).unwrap_or_default())
    }

    /// Stores a password and a registration in one transaction, so that a rejected sign-up stores nothing. A primary of
    /// version 9 gets them one by one.
    #[doc(hidden)]
    pub async fn sign_up(&self, password: Option<Operation>, registration: Operation) -> Result<(), ClientError> {
        if let Some(password) = password {
            let both = Action::Operations(vec![password.clone(), registration.clone()]);
            match self.perform_as(self.new_request_id(), both, Some(AckLevel::All)).await {
                Err(ClientError::Refused(error))
                    if matches!(error.code, ErrorCode::NotRegistered | ErrorCode::BadRequest) => {}
                result => return result.map(drop),
            }
            self.write(password).await?;
        }
        self.write(registration).await.map(drop)
    }

    /// Updates the profile together with writes that need cluster version 9. If an older cluster rejects those, the rest
    /// still takes effect: apps hide the error, and the update may lock the account.
    #[doc(hidden)]
    pub async fn update_profile_with(
        &self,
        update: ProfileUpdate,
        extras: Vec<Operation>,
    ) -> Result<Outcome, ClientError> {
        let whole = ProfileUpdate { ops: [&extras[..], &update.ops[..]].concat(), ..update.clone() };
        let outcome = self.perform(Action::UpdateProfile(whole)).await;
        if !extras.is_empty() && matches!(&outcome, Err(ClientError::Refused(error)) if error.code.may_need_upgrade()) {
            self.perform(Action::UpdateProfile(update)).await?;
        }
        outcome
    }
}

/// Performs a command without sending it.
pub(super) async fn perform(
    client: &Client,
    id: RequestId,
    mut action: Action,
    ack: Option<AckLevel>,
) -> Result<(Option<Written>, Outcome), ClientError> {
    // The gateway has checked the role.
    let client = &if matches!(action, Action::Moderate(..)) { client.as_itself().into() } else { client.clone() };
    if action == Action::DeleteAccount {
        // A write leads away from a host that is catching up, and does not know all posts.
        client.write_unless(ErrorCode::NotJoined, Operation::set_own(Collection::About, Value::Off)).await?;
    }
    loop {
        let mut plan = with_facts(client, |facts| planner::plan(facts, &id, &action)).await?;
        // That primary does not end the follow by itself, and cannot look up a boost.
        if let Action::Block(name) = &action {
            plan.push_derived(Operation::RemoveFollower(name.clone()), Condition::UnlessDone);
        } else if let Action::Boost(post, ..) = &action {
            plan.outcome.query = Some(post.query());
        }
        match send_steps(client, &mut plan, ack).await {
            Err(ClientError::Refused(error)) if error.code.may_need_upgrade() && simplify(&mut action) => {}
            // The caller repeats the command, not its step.
            Err(ClientError::OutcomeUnknown { why, .. } | ClientError::Unreachable { why }) => {
                return Err(ClientError::OutcomeUnknown { id, why });
            }
            written => return Ok((written?, plan.outcome)),
        }
    }
}

/// The outcome of a command that would store nothing, and so needs neither quota nor disk space. Apps save the same markers
/// and settings repeatedly, but a primary that takes no writes rejects a command before it plans it.
pub(super) async fn outcome_if_unchanged(client: &Client, id: &RequestId, action: &Action) -> Option<Outcome> {
    if !matches!(action, Action::MarkRead { .. } | Action::UpdateProfile(_)) {
        return None;
    }
    let plan = with_facts(client, |facts| planner::plan(facts, id, action)).await.ok()?;
    let is_unchanged = with_facts(client, |facts| are_stored(facts, &plan.steps)).await.ok()?;
    is_unchanged.then_some(plan.outcome)
}

/// Whether every step writes a record with the value that it has.
fn are_stored(facts: &mut dyn Facts, steps: &[Step]) -> Result<bool, Refusal> {
    for step in steps {
        let Operation::Record(record) = &step.op else { return Ok(false) };
        if facts.record(record.collection, record.key.clone())? != record.value {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Changes a command to what has the same effect in an older cluster. Returns whether there is such a form.
fn simplify(action: &mut Action) -> bool {
    // Before cluster version 4 the default visibility is one of the preferences.
    if let Action::UpdateProfile(update) = action
        && let Some(visibility) = update.visibility.take_if(|visibility| !visibility.is_restricted())
    {
        update.preferences.push(format!(r#"{{"privacy":"{}"}}"#, visibility.name()));
        return true;
    }
    // Before cluster version 7 nobody can quote.
    let Action::Publish(draft) = action else { return false };
    draft.post.quote_policy.take_if(|policy| *policy == QuotePolicy::Nobody).is_some()
}

/// Whether a command does without a step that got this error.
fn is_dispensable(step: &Step, error: &Refusal) -> bool {
    let Operation::Record(Record { collection, value, .. }) = &step.op else { return false };
    // Before cluster version 7 there is no audit log and an invite has one use,
    // and before 9 there are no extras to clear.
    let is_optional = *collection == Collection::AuditLog
        || (*collection == Collection::ProfileExtras && *value == Value::Off)
        || (*collection == Collection::InviteTerms
            && value.get::<InviteTerms>().is_some_and(|terms| terms.max_uses == 1));
    // An upload that is not ended expires in a day.
    (is_optional && error.code.may_need_upgrade()) || (*collection == Collection::Upload && *value == Value::Off)
}

async fn send_steps(client: &Client, plan: &mut Plan, ack: Option<AckLevel>) -> Result<Option<Written>, ClientError> {
    let mut all = Vec::new();
    let mut stored = Vec::new();
    for step in &plan.steps {
        if !with_facts(client, |facts| plan.applies(facts, step)).await? {
            continue;
        }
        let is_first = step.id == plan.id;
        let seen = client.token().vector;
        match client.write(step.op.clone()).id(step.id.clone()).ack(ack).await {
            Ok(written) => {
                // What an earlier use of the id has stored is not withdrawn.
                stored.extend((!seen.holds(written.accepted.entry)).then_some(step));
                all.insert(if is_first { 0 } else { all.len() }, written);
            }
            Err(ClientError::Refused(error)) if step.is_skipped_by(&error) => {
                if is_first {
                    plan.outcome.unchanged = Some(error);
                }
            }
            Err(ClientError::Refused(error)) if is_dispensable(step, &error) => {}
            Err(ClientError::Refused(error)) if error.code == ErrorCode::IdReused && !is_first => {}
            Err(error @ ClientError::Refused(_)) => return withdraw(client, &stored).await.and(Err(error)),
            Err(error) => return Err(error),
        }
    }
    let copies = all.iter().map(|written| written.copies).min();
    Ok(all.into_iter().next().zip(copies).map(|(first, copies)| Written { copies, ..first }))
}

/// Removes the audit events of an action that did not happen, and a scheduled post that lacks an attachment.
async fn withdraw(client: &Client, stored: &[&Step]) -> Result<(), ClientError> {
    for step in stored.iter().rev() {
        let Operation::Record(Record { collection, key, .. }) = &step.op else { break };
        if *collection != Collection::AuditLog && !collection.is_scheduled() {
            // A part of the action has happened.
            break;
        }
        client.write_unless(ErrorCode::NotJoined, Operation::set(*collection, key.clone(), Value::Off)).await?;
    }
    Ok(())
}

/// Runs a function on facts from queries. It cannot await, so it runs again after each fact that it lacked.
async fn with_facts<T>(client: &Client, run: impl Fn(&mut dyn Facts) -> Result<T, Refusal>) -> Result<T, ClientError> {
    let mut facts = Fetched { now: client.time(), ..Fetched::default() };
    loop {
        let result = run(&mut facts);
        let Some(lookup) = facts.missing.take() else { return Ok(result?) };
        facts.fetch(client, lookup).await?;
    }
}

enum Lookup {
    User,
    Post(PostRef),
    Record(Collection, RecordKey<String>),
    OwnPosts,
    Scheduled,
}

/// The facts that were queried so far, and the first one that was needed besides.
#[derive(Default)]
struct Fetched {
    now: Wall,
    user: Option<UserId>,
    posts: Vec<(PostRef, Option<PostView>)>,
    records: Vec<Record<String>>,
    own_posts: Option<Vec<PostId>>,
    scheduled: Option<Vec<UserId>>,
    missing: Option<Lookup>,
}

impl Fetched {
    async fn fetch(&mut self, client: &Client, lookup: Lookup) -> Result<(), ClientError> {
        let newest = |of, limit| client.page(of, PageOf::Newest { before: None }, limit);
        match lookup {
            Lookup::User => self.user = Some(client.who_am_i().await?.user),
            Lookup::Post(post) => {
                let found = newest(post.timeline(), 1).await?.pop();
                self.posts.push((post, found));
            }
            // The version 1 protocol has only this way to read a block.
            Lookup::Record(collection @ Collection::Block, RecordKey::Account(name)) => {
                let is_on = client.relationships(vec![name.clone()]).await?.iter().any(|other| other.blocked);
                let value = if is_on { Value::On } else { Value::Off };
                self.records.push(Record::from_parts(collection, RecordKey::Account(name), value));
            }
            Lookup::Record(collection, key) => {
                let value = if_upgraded(client.read(reads::records::value(collection, key.clone())).await)?;
                self.records.push(Record::from_parts(collection, key, value.unwrap_or(Value::Off)));
            }
            Lookup::OwnPosts => {
                let name = client.profile(None).await?.name;
                let mut posts = newest(Timeline::By(name), limits::ANSWER_POSTS_MAX).await?;
                posts.extend(newest(Timeline::Marked(Collection::Remove), limits::ANSWER_POSTS_MAX).await?);
                self.own_posts = Some(posts.iter().map(PostView::post_id).collect());
            }
            Lookup::Scheduled => {
                let records = client.own_records(Collection::ScheduledPost).await?.into_iter();
                let keys = records.filter_map(|(key, ..)| if let RecordKey::Id(key) = key { Some(key) } else { None });
                self.scheduled = Some(keys.collect());
            }
        }
        Ok(())
    }

    fn or_fetch<T>(&mut self, known: Option<T>, lookup: Lookup) -> Result<T, Refusal> {
        known.ok_or_else(|| {
            self.missing.get_or_insert(lookup);
            Refusal::new(ErrorCode::Busy, "a query is pending")
        })
    }
}

impl Facts for Fetched {
    fn now(&self) -> Wall {
        self.now
    }

    fn user(&mut self) -> Result<UserId, Refusal> {
        self.or_fetch(self.user, Lookup::User)
    }

    fn post(&mut self, post: &PostRef) -> Result<Option<Target>, Refusal> {
        let known =
            self.posts.iter().find(|(known, _)| known == post).map(|(_, found)| found.clone().map(Target::from));
        self.or_fetch(known, Lookup::Post(post.clone()))
    }

    fn record(&mut self, collection: Collection, key: RecordKey<String>) -> Result<Value, Refusal> {
        let known = self.records.iter().find(|known| known.collection == collection && known.key == key);
        self.or_fetch(known.map(|known| known.value.clone()), Lookup::Record(collection, key))
    }

    fn is_stored(&mut self, _: &RequestId) -> bool {
        false
    }

    fn own_posts(&mut self, limit: usize) -> Result<Vec<PostId>, Refusal> {
        Ok(self.or_fetch(self.own_posts.clone(), Lookup::OwnPosts)?.into_iter().take(limit).collect())
    }

    fn scheduled(&mut self) -> Result<Vec<UserId>, Refusal> {
        self.or_fetch(self.scheduled.clone(), Lookup::Scheduled)
    }
}

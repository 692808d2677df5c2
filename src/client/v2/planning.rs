//! Plans a command in the client, with the primary's planner. Two cases need that.
//!
//! A primary rejects a command before planning it if the account is over its quota or the disk is full. Apps save the
//! same markers and profile repeatedly, so those two commands succeed if their plans change nothing.
//!
//! A primary of the last release has no command for a boost, and its block leaves the blocked account a follower. During a
//! rolling upgrade it gets the steps of these one by one. They have the same ids, so either way completes the other.

use super::read::PageOf;
use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Wall;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::command::{Action, Outcome, PostRef};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::response::PostView;
use gaggle_protocol::planner;
use gaggle_protocol::planner::plan::{Condition, Facts, Step, Target};
use gaggle_protocol::reads;
use gaggle_protocol::wire::client::Written;

/// The outcome of a command that would store nothing, and so needs neither quota nor disk space.
pub(super) async fn outcome_if_unchanged(client: &Client, id: &RequestId, action: &Action) -> Option<Outcome> {
    if !matches!(action, Action::MarkRead { .. } | Action::UpdateProfile(_)) {
        return None;
    }
    let plan = with_facts(client, |facts| planner::plan(facts, id, action)).await.ok()?;
    let is_unchanged = with_facts(client, |facts| are_stored(facts, &plan.steps)).await.ok()?;
    is_unchanged.then_some(plan.outcome)
}

/// Performs a boost or a block at a primary of the last release. If a step fails, those before it show nobody more.
pub(super) async fn perform_in_steps(
    client: &Client,
    id: RequestId,
    action: &Action,
    ack: Option<AckLevel>,
) -> Result<(Option<Written>, Outcome), ClientError> {
    let mut plan = with_facts(client, |facts| planner::plan(facts, &id, action)).await?;
    if let Action::Block(name) = action {
        plan.push_derived(Operation::RemoveFollower(name.clone()), Condition::WhileFirstHolds);
    } else if let Action::Boost(post, ..) = action {
        // That primary cannot look up a boost.
        plan.outcome.query = Some(post.query());
    }

    let mut main = None;
    for step in &plan.steps {
        if !with_facts(client, |facts| plan.applies(facts, step)).await? {
            continue;
        }
        let is_main = step.id == id;
        match client.write(step.op.clone()).id(step.id.clone()).ack(ack).await {
            Ok(written) if is_main => main = Some(written),
            Ok(_) => {}
            Err(ClientError::Refused(error)) if is_main && step.is_skipped_by(&error) => {
                plan.outcome.unchanged = Some(error);
            }
            Err(ClientError::Refused(error)) if step.is_skipped_by(&error) => {}
            // An earlier attempt has written this record with another value.
            Err(ClientError::Refused(error)) if error.code == ErrorCode::IdReused && !is_main => {}
            // The caller repeats the command, not its step.
            Err(ClientError::OutcomeUnknown { why, .. } | ClientError::Unreachable { why }) => {
                return Err(ClientError::OutcomeUnknown { id, why });
            }
            Err(error) => return Err(error),
        }
    }
    Ok((main, plan.outcome))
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
}

/// The facts that were queried so far, and the first one that was needed besides.
#[derive(Default)]
struct Fetched {
    now: Wall,
    user: Option<UserId>,
    posts: Vec<(PostRef, Option<PostView>)>,
    records: Vec<Record<String>>,
    missing: Option<Lookup>,
}

impl Fetched {
    async fn fetch(&mut self, client: &Client, lookup: Lookup) -> Result<(), ClientError> {
        match lookup {
            Lookup::User => self.user = Some(client.who_am_i().await?.user),
            Lookup::Post(post) => {
                let found = client.page(post.timeline(), PageOf::Newest { before: None }, 1).await?.pop();
                self.posts.push((post, found));
            }
            Lookup::Record(collection, key) => {
                let value = client.read(reads::records::value(collection, key.clone())).await?;
                self.records.push(Record { collection, key, value });
            }
        }
        Ok(())
    }

    fn or_fetch<T>(&mut self, known: Option<T>, lookup: Lookup) -> Result<T, Refusal> {
        known.ok_or_else(|| {
            self.missing.get_or_insert(lookup);
            not_fetched()
        })
    }
}

fn not_fetched() -> Refusal {
    Refusal::new(ErrorCode::Busy, "the client does not have this fact")
}

/// These plans need only the user, posts and records.
impl Facts for Fetched {
    fn now(&self) -> Wall {
        self.now
    }

    fn user(&mut self) -> Result<UserId, Refusal> {
        self.or_fetch(self.user, Lookup::User)
    }

    fn record(&mut self, collection: Collection, key: RecordKey<String>) -> Result<Value, Refusal> {
        let known = self.records.iter().find(|known| known.collection == collection && known.key == key);
        self.or_fetch(known.map(|known| known.value.clone()), Lookup::Record(collection, key))
    }

    fn is_stored(&mut self, _: &RequestId) -> bool {
        false
    }

    fn post(&mut self, post: &PostRef) -> Result<Option<Target>, Refusal> {
        let known = self.posts.iter().find(|(known, _)| known == post);
        self.or_fetch(known.map(|(_, found)| found.clone().map(Target::from)), Lookup::Post(post.clone()))
    }

    fn own_posts(&mut self, _: usize) -> Result<Vec<PostId>, Refusal> {
        Err(not_fetched())
    }

    fn scheduled(&mut self) -> Result<Vec<UserId>, Refusal> {
        Err(not_fetched())
    }
}

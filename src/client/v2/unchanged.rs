//! Lets a command that changes nothing succeed at a primary that takes no writes.
//!
//! A primary rejects a command before planning it if the account is over its quota or the disk is full. Apps save the
//! same markers and profile repeatedly, so the client then plans those two commands itself, with the primary's planner.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::command::{Action, Outcome, PostRef};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::planner;
use gaggle_protocol::planner::plan::{Facts, Step, Target};
use gaggle_protocol::reads;

/// The outcome of a command that would store nothing, and so needs neither quota nor disk space.
pub(super) async fn outcome(client: &Client, id: &RequestId, action: &Action) -> Option<Outcome> {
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
    Record(Collection, RecordKey<String>),
}

/// The facts that were queried so far, and the first one that was needed besides.
#[derive(Default)]
struct Fetched {
    now: Wall,
    user: Option<UserId>,
    records: Vec<Record<String>>,
    missing: Option<Lookup>,
}

impl Fetched {
    async fn fetch(&mut self, client: &Client, lookup: Lookup) -> Result<(), ClientError> {
        match lookup {
            Lookup::User => self.user = Some(client.who_am_i().await?.user),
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

/// The plans of markers and profiles need only the user and records.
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

    fn post(&mut self, _: &PostRef) -> Result<Option<Target>, Refusal> {
        Err(not_fetched())
    }

    fn own_posts(&mut self, _: usize) -> Result<Vec<PostId>, Refusal> {
        Err(not_fetched())
    }

    fn scheduled(&mut self) -> Result<Vec<UserId>, Refusal> {
        Err(not_fetched())
    }
}

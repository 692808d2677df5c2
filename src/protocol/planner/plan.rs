//! The steps of a command, their ids, and what planning may read.
//!
//! Entries replicate one by one, so another host may hold only the first steps of a command. A step's id derives from the
//! command's id and from what the step writes, not from its position. A retry there finds those steps, and adds the rest.

use crate::model::activity_id::Purpose;
use crate::model::collection::Collection;
use crate::model::media::attachment::Attachment;
use crate::model::posts::poll::Poll;
use crate::model::posts::post::{Audience, PostId};
use crate::model::record::{RecordKey, Value, key_of};
use crate::model::requests::command::{Outcome, PostRef};
use crate::model::requests::credentials::step_id;
use crate::model::requests::operation::Operation;
use crate::model::requests::response::PostView;
use crate::model::tagged;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::time::{Hlc, Wall};

/// What planning may read, all of it as the caller.
pub trait Facts {
    fn now(&self) -> Wall;
    /// When the entry with this timestamp was written.
    fn date(&self, hlc: Hlc) -> Wall {
        hlc.wall()
    }
    /// The caller's account.
    fn user(&mut self) -> Result<UserId, Refusal>;
    /// A post, if the caller may read it.
    fn post(&mut self, post: &PostRef) -> Result<Option<Target>, Refusal>;
    /// The value of one of the caller's records.
    fn record(&mut self, collection: Collection, key: RecordKey<String>) -> Result<Value, Refusal>;
    /// Whether the caller's request with this id is known to be stored.
    fn is_stored(&mut self, id: &RequestId) -> bool;
    /// Up to `limit` of the caller's posts, removed ones included. Empty only if there are none.
    fn own_posts(&mut self, limit: usize) -> Result<Vec<PostId>, Refusal>;
    /// The keys of the caller's scheduled posts.
    fn scheduled(&mut self) -> Result<Vec<UserId>, Refusal>;
}

/// A post that a command refers to.
pub struct Target {
    pub id: PostId,
    pub audience: Audience,
    /// Its text, as its author has written it.
    pub source: String,
    pub poll: Option<Poll>,
    pub attachments: Vec<Attachment>,
}

impl From<PostView> for Target {
    fn from(post: PostView) -> Self {
        let id = post.post_id();
        let audience = post.details.audience();
        let source = post.source().to_owned();
        let attachments = post.attachments().to_vec();
        Self { id, audience, source, attachments, poll: post.details.poll.as_ref().map(|view| view.poll.clone()) }
    }
}

/// When a step is skipped. Any other error rejects the whole command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// Never.
    Always,
    /// If it would change nothing.
    UnlessDone,
    /// Also if the first step's record has another value by now: a late retry must not complete what the user has undone.
    WhileFirstHolds,
    /// If it would change nothing, or its post is gone.
    UnlessGone,
}

/// One operation of a command.
#[derive(Debug)]
pub struct Step {
    pub id: RequestId,
    pub op: Operation,
    condition: Condition,
}

impl Step {
    /// Whether this error only skips the step.
    pub fn is_skipped_by(&self, error: &Refusal) -> bool {
        let is_done = error.code.is_no_change() && !matches!(self.op, Operation::Post(_));
        match self.condition {
            Condition::Always => false,
            Condition::UnlessDone | Condition::WhileFirstHolds => is_done,
            Condition::UnlessGone => is_done || error.code == ErrorCode::UnknownPost,
        }
    }
}

/// What a command does.
#[derive(Debug)]
pub struct Plan {
    /// The command's id.
    pub id: RequestId,
    pub steps: Vec<Step>,
    /// The ids of steps that are not needed, perhaps because an earlier attempt has committed them. The acknowledgement must
    /// then wait for their replicas.
    pub omitted: Vec<RequestId>,
    pub outcome: Outcome,
}

impl Plan {
    pub fn new(id: RequestId) -> Self {
        Self { id, steps: Vec::new(), omitted: Vec::new(), outcome: Outcome::default() }
    }

    /// Adds a step. The first one has the command's id, as if it had been sent alone.
    pub fn push(&mut self, op: Operation, condition: Condition) {
        if self.has(&self.id) {
            return self.push_derived(op, condition);
        }
        self.steps.push(Step { id: self.id.clone(), op, condition });
    }

    /// Adds a step of a sign-up. An invite dictates its id, by which the invite's uses are counted.
    pub(super) fn push_login(&mut self, op: Operation) {
        match op.fixed_id() {
            Some(id) => self.steps.push(Step { id, op, condition: Condition::UnlessDone }),
            None => self.push(op, Condition::UnlessDone),
        }
    }

    /// Adds a step that never has the command's id, because a retry may plan other steps before it.
    pub fn push_derived(&mut self, op: Operation, condition: Condition) {
        self.steps.push(Step { id: self.id_of(&op), op, condition });
    }

    /// [`Self::push_derived`] for a record of a remote account, which must have an id that expiry can erase.
    pub fn push_erasable(&mut self, op: Operation, condition: Condition) {
        self.push_as(Purpose::Activity.id(key_of(self.id_of(&op).as_str())), op, condition);
    }

    /// Adds a step whose id follows from its cause, and not from the command.
    pub fn push_as(&mut self, id: RequestId, op: Operation, condition: Condition) {
        self.steps.push(Step { id, op, condition });
    }

    /// Notes a step of [`Self::push_derived`] that would change nothing.
    pub(super) fn omit(&mut self, op: &Operation) {
        self.omitted.push(self.id_of(op));
    }

    /// Whether a step applies, after those before it.
    pub fn applies(&self, facts: &mut dyn Facts, step: &Step) -> Result<bool, Refusal> {
        match (step.condition, self.steps.first().map(|first| &first.op)) {
            (Condition::WhileFirstHolds, Some(Operation::Record(first))) => {
                Ok(facts.record(first.collection, first.key.clone())? == first.value)
            }
            (_, _) => Ok(true),
        }
    }

    /// Whether an earlier step writes the same record as this one.
    pub fn rewrites(&self, step: &Step) -> bool {
        let Operation::Record(record) = &step.op else { return false };
        let is_same = |other: &Step| matches!(&other.op, Operation::Record(other) if other.collection == record.collection && other.key == record.key);
        self.steps.iter().take_while(|other| other.id != step.id).any(is_same)
    }

    fn has(&self, id: &RequestId) -> bool {
        self.omitted.contains(id) || self.steps.iter().any(|step| step.id == *id)
    }

    fn id_of(&self, op: &Operation) -> RequestId {
        // A record's value may depend on the state, and so differ in a retry.
        let label = if let Operation::Record(record) = op {
            tagged::encode(&(record.collection, &record.key))
        } else {
            tagged::encode(op)
        };
        let mut id = step_id(&self.id, &label);
        while self.has(&id) {
            id = step_id(&id, &label);
        }
        id
    }
}

//! Planning at a primary, on the rows of the transaction that commits the command.

use super::staff;
use crate::dispatch::admission::{Accepted, OperationRequest};
use crate::dispatch::query;
use crate::replica::requests::RequestRow;
use crate::replica::rows::Rows;
use crate::social::auth::devices;
use crate::social::context::{AdmissionRules, Intent, SiteRules, Source};
use crate::social::dates;
use crate::social::tables::by_time;
use crate::social::tables::lists::{self, Merged};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{jobs, names};
use crate::social::viewer::Viewer;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{PublicKey, RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::Received;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id, operator_key};
use gaggle_protocol::model::remote::is_remote_key;
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::requests::command::{Action, Command, Outcome, PostRef};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::planner::plan::{Facts, Step, Target};

/// A command, before its entries have a place in any log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandRequest {
    /// The key that the caller proved.
    pub key: PublicKey,
    /// The idempotency key.
    pub id: RequestId,
    /// What is requested.
    pub command: Command,
    /// What the topology and the primary say.
    pub rules: AdmissionRules,
    /// Set if it is an app's act.
    pub terms: Option<ActTerms>,
    pub(crate) site: SiteRules,
}

/// A command that is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Performed {
    /// Its first operation, but its latest entry: a host that holds that holds the others. `None` if it has no entry.
    pub accepted: Option<Accepted>,
    /// The number of entries that this attempt created.
    pub created: u64,
    /// The rest of the response.
    pub outcome: Box<Outcome>,
}

impl CommandRequest {
    /// The command that performs one operation.
    pub(crate) fn of_operation(request: &OperationRequest) -> Self {
        let OperationRequest { key, id, op, rules, terms, site, .. } = request.clone();
        Self { key, id, command: Command::write(vec![op]), rules, terms, site }
    }

    /// The account that the steps write as, if the caller may send this command.
    pub(crate) fn authorize(&self, rows: &dyn Rows, held: &VersionVector) -> Result<UserId, Refusal> {
        let user = devices::authenticate_writer(rows, &self.key, self.rules.source)?;
        if let Action::Receive(received) = &*self.command.0 {
            // The actor says when a suspension by its own server ends.
            if !received.is_retraction() && !matches!(received, Received::Actor(_)) {
                crate::social::moderation::check_active(rows, user)?;
            }
            return if is_remote_key(&self.key) { Ok(user) } else { Err(not_allowed()) };
        }
        if matches!(
            *self.command.0,
            Action::ExpireRemote(..) | Action::AdvanceBulk(_) | Action::EndFollows(..) | Action::TakeOver(..)
        ) && user != operator_id()
        {
            return Err(not_allowed());
        }
        if matches!(*self.command.0, Action::CheckpointInbox(_)) && self.rules.source != Source::Gateway {
            return Err(not_allowed());
        }
        if let Action::Moderate(events, ops) = &*self.command.0
            && (user, self.rules.source) == (operator_id(), Source::Gateway)
        {
            let mut staff = events.iter().filter_map(|event| event.by);
            staff.try_for_each(|by| staff::authorize_delegated(View::new(rows, held), by, ops))?;
        }
        // A gateway limits sign-ups per address.
        if user == operator_id() || (self.command.0.is_sign_up() && self.rules.source == Source::Gateway) {
            return Ok(user);
        }
        names::registration(rows, user).ok_or_else(devices::not_registered)?;
        let Action::Moderate(_, ops) = &*self.command.0 else { return Ok(user) };
        // A gateway words the events. Staff must not write their own audit log.
        if self.rules.source != Source::Gateway {
            return Err(Refusal::new(ErrorCode::NotOperator, "moderate through the web UI or the HTTP API"));
        }
        staff::authorize(View::new(rows, held), user, ops).map(|()| operator_id())
    }

    /// A step as a request of its own.
    pub(crate) fn of_step(&self, Step { id, op, .. }: &Step) -> OperationRequest {
        let is_form = self.terms.is_some() && matches!(*self.command.0, Action::UpdateProfile(_));
        let intent = if is_form { Intent::FormField } else { Intent::of(self.terms) };
        let request = OperationRequest { terms: self.terms, intent, ..self.of_operators(id.clone(), op.clone()) };
        if matches!(*self.command.0, Action::Moderate(..)) {
            return request;
        }
        OperationRequest { key: self.key, rules: self.rules.clone(), site: self.site, ..request }
    }

    /// The request that stores the job that finishes the deletion of an account.
    pub(crate) fn deletion_job(&self, user: UserId, now: Wall) -> OperationRequest {
        let job = Job::new(Task::DeleteAccount(user), Wall(now.0.saturating_add(micros(limits::DELETION_TAKEOVER))));
        let op = Operation::set(Collection::Job, RecordKey::Id(job.task.key()), Value::of(&job));
        let mut request = self.of_operators(job.task.enqueue_id(), op);
        // The operators' quota must not keep a user from leaving.
        request.rules.in_debt = Box::default();
        request
    }

    pub(crate) fn of_operators(&self, id: RequestId, op: Operation) -> OperationRequest {
        let rules = AdmissionRules { source: Source::User, ..self.rules.clone() };
        OperationRequest { readers: Readers::People, ..OperationRequest::from_parts(operator_key(), id, op, rules) }
    }
}

fn not_allowed() -> Refusal {
    Refusal::new(ErrorCode::NotOperator, "only a gateway may send this")
}

/// All that a host holds, as one account sees it.
pub(crate) struct StoredFacts<'a> {
    pub(crate) view: View<'a>,
    pub(crate) user: UserId,
    pub(crate) now: Wall,
}

impl StoredFacts<'_> {
    /// The held entry with one of the account's request ids.
    pub(crate) fn earlier(&self, id: &RequestId) -> Option<Accepted> {
        let row = RequestRow::<Payload>::get(self.view.rows, self.user, id)?;
        let entry = row.entries.iter().find(|entry| self.view.upto.holds(entry.id()))?;
        Some(Accepted { entry: entry.id(), hlc: entry.hlc, user: self.user, name: id.to_string() })
    }
}

impl Facts for StoredFacts<'_> {
    fn now(&self) -> Wall {
        self.now
    }

    fn date(&self, hlc: Hlc) -> Wall {
        dates::of(self.view.rows, hlc)
    }

    fn user(&mut self) -> Result<UserId, Refusal> {
        Ok(self.user)
    }

    fn post(&mut self, post: &PostRef) -> Result<Option<Target>, Refusal> {
        let items = match post {
            PostRef::Timestamp(at) => by_time::items_at(self.view, *at),
            PostRef::Permanent(post) => Vec::from_iter(self.view.post(post)),
        };
        let viewer = Viewer::new(self.view, self.user);
        Ok(items.iter().find_map(|item| viewer.peek(item)).map(Target::from))
    }

    fn record(&mut self, collection: Collection, key: RecordKey<String>) -> Result<Value, Refusal> {
        query::read_record(self.view, self.user, collection, &key)
    }

    fn is_stored(&mut self, id: &RequestId) -> bool {
        self.earlier(id).is_some()
    }

    fn own_posts(&mut self, limit: usize) -> Result<Vec<PostId>, Refusal> {
        let items = Merged::new(self.view, &[lists::Source::all(Topic::By(self.user))], None);
        let causes = items.filter(|item| item.kind == Kind::Post).filter_map(|item| item.cause(self.view.rows));
        Ok(causes.take(limit).map(|cause| PostId { author: self.user, request: cause.request }).collect())
    }

    fn scheduled(&mut self) -> Result<Vec<UserId>, Refusal> {
        Ok(Vec::from_iter(jobs::live_keys(self.view.rows, self.user, Collection::ScheduledPost)))
    }
}

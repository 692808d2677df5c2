//! Admission: a write request becomes an entry, turns out to be a retry, or is rejected.
//!
//! It runs in the transaction that commits the entry, on all that the host holds, so no other request can come between
//! the check and the write. Users read the error messages: each says what happened and what to do.

use std::borrow::Cow;

use super::act_order;
use crate::hosts::enrolment;
use crate::replica::payload::Payload as _;
use crate::replica::requests::RequestRow;
use crate::replica::rows::Rows;
use crate::replica::{entry, request_age};
use crate::social::accounts::register;
use crate::social::admission::implied_writes::{self, Implied};
use crate::social::admission::record_admission;
use crate::social::auth::devices;
use crate::social::auth::sign_up_defences;
use crate::social::compaction::removed;
use crate::social::context::{AdmissionRules, Context, Intent, SiteRules, Source};
use crate::social::posts::backdate::{self, NextEntry};
use crate::social::posts::{publish, revise};
use crate::social::posts::{scheduled, withdrawal};
use crate::social::tables::names;
use crate::social::tables::schema;
use crate::social::tables::schema::Entry;
use crate::social::transfer::{dated_writes, imported_ids};
use crate::social::{graph, standing};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, PublicKey, RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::record::{Record, RecordKey, operator_id};
pub use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::requests::credentials;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::account::Register;
pub use gaggle_protocol::rejection::needs_upgrade;

/// A write request, before it has a place in any log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperationRequest {
    /// The key that the caller proved.
    pub key: PublicKey,
    /// The idempotency key.
    pub id: RequestId,
    /// What is requested.
    pub op: Operation,
    /// What the topology and the primary say.
    pub rules: AdmissionRules,
    /// Who may read the site, and so learn from an error that a name exists.
    pub(crate) readers: Readers,
    /// Set if it is an app's act.
    pub(crate) terms: Option<ActTerms>,
    pub(crate) intent: Intent,
    pub(crate) site: SiteRules,
}

impl OperationRequest {
    /// The request for an operation, from the holder of a key.
    pub fn from_parts(key: PublicKey, id: RequestId, op: Operation, rules: AdmissionRules) -> Self {
        Self {
            key,
            id,
            op,
            rules,
            readers: Readers::Everybody,
            terms: None,
            intent: Intent::Change,
            site: SiteRules::default(),
        }
    }
}

/// The state of the host that admits a request.
#[derive(Debug, Clone, Copy)]
pub struct AdmissionContext<'a> {
    /// The id of the next entry. It is used only if the request creates one.
    pub next: EntryId,
    /// The host's highest timestamp so far.
    pub hlc: Hlc,
    /// The time at which the batch of writes was made.
    pub wall: Wall,
    /// Posts before this timestamp are not kept.
    pub trim: Hlc,
    /// The entries that the host holds. A snapshot may have brought rows of more, which may never arrive.
    pub held: &'a VersionVector,
    /// The version that every process of the cluster understands.
    pub version: u16,
}

/// The outcome of a request that is not rejected.
pub(crate) enum Admitted {
    /// A new entry, the account that requested it, and the records to write before it. After the entry is applied,
    /// [`accepted`] gives the response.
    New(Box<Entry>, UserId, Vec<Implied>),
    /// An earlier entry has had the effect.
    Known(Accepted),
}

/// Turns a request into an entry, or finds the earlier one. The timestamp is as close to `stamp` as the log allows.
pub(crate) fn admit(
    rows: &dyn Rows,
    host: &AdmissionContext<'_>,
    stamp: Wall,
    request: &OperationRequest,
) -> Result<Admitted, Refusal> {
    let is_import = request.rules.source == Source::Import;
    let dated = if let Operation::Dated(dated) = &request.op { Some(&**dated) } else { None };
    let mut request = Cow::Borrowed(request);
    if is_import {
        let OperationRequest { key, id, op, .. } = request.to_mut();
        imported_ids::localize(rows, UserId::of(key), id, op)?;
    }
    let OperationRequest { key, id, op, rules, readers, terms, intent, site } = request.as_ref();
    // An export names an account by its first key, which may be revoked by now.
    let user = if is_import { UserId::of(key) } else { writer(rows, key, rules.source, op)? };
    let AdmissionContext { held, wall, version, .. } = *host;
    let cx = Context {
        rows,
        held,
        user,
        key: *key,
        id,
        wall,
        rules,
        site: *site,
        readers: *readers,
        version,
        intent: *intent,
    };
    let caller = caller(cx, op);
    let (owner, entry_id) = entry_key(cx, caller, op)?;
    if let Some(accepted) = done_before(cx, op) {
        return Ok(Admitted::Known(accepted));
    }
    // The content of a login is its proof, so it is always compared.
    let is_keyed = terms.is_some_and(|terms| terms.is_keyed) && op.fixed_id().is_none();
    if let Some(row) = RequestRow::get(rows, owner, &entry_id).filter(|row| row.first_in(host.held).is_some()) {
        let cx = Context { user: caller, ..cx };
        return match (earlier(cx, owner, &row, op), op) {
            (Err(_), Operation::Record(record)) if is_keyed => keyed_retry(cx, host, stamp, &request, record, &row),
            (found, _) => found.map(Admitted::Known),
        };
    }
    if !is_import {
        check_age(host, id)?;
    }
    if let Some(id) = removed::check_id(cx, op)? {
        return admit(rows, host, stamp, &OperationRequest { id, ..request.as_ref().clone() });
    }
    if needs_account(op, rules.source) {
        register::check_writer(cx, caller)?;
    }
    let hlc = host.hlc.tick_at(stamp, host.next.origin);
    let next = NextEntry { hlc, origin: host.next.origin, trim: host.trim };
    let mut payload =
        dated.and_then(|dated| dated_writes::tombstone(cx, dated, op)).map_or_else(|| placed(cx, op, next), Ok)?;
    let backdated = dated
        .map_or_else(|| withdrawal::place(cx, next, &payload), |dated| dated_writes::place(cx, dated, next, &payload));
    terms.iter().try_for_each(|terms| act_order::check(cx, terms, owner, hlc, &payload))?;
    let late = terms.and_then(|terms| act_order::place(cx, &terms, owner, next, &payload));
    check_debt(cx, caller, op)?;
    let mut implied = implied_writes::records(cx, host.next, op, &payload, dated);
    implied.extend(implied_writes::exclusions(cx, &mut payload));
    implied.extend(terms.and_then(|terms| implied_writes::attempt(cx, host.next, &payload, terms.attempt)));
    if payload.since() > host.version || implied.iter().any(|one| one.payload.since() > host.version) {
        return Err(needs_upgrade());
    }
    let after = VersionVector::new();
    let is_late_act = late.is_some();
    let backdated = late.or(backdated);
    let entry = Entry { id: host.next, hlc, user: owner, request: entry_id, after, payload, backdated, is_late_act };
    implied.extend(implied_writes::for_others(cx, &entry, &implied));
    implied.extend(implied_writes::for_late_act(cx, &entry));
    implied.extend(implied_writes::for_federation(cx, &entry));
    implied.extend(implied_writes::for_standing(cx, &entry));
    Ok(Admitted::New(Box::new(entry), caller, implied))
}

/// The account that a key writes for. A suspended or disabled one can only name or revoke that key.
fn writer(rows: &dyn Rows, key: &PublicKey, source: Source, op: &Operation) -> Result<UserId, Refusal> {
    let user = devices::authenticate_writer(rows, key, source);
    user.or_else(|error| standing::of_own_device(rows, key, source, op).ok_or(error))
}

/// Rejects the write of an account that is far over its quota, unless it takes something back.
fn check_debt(cx: Context<'_>, caller: UserId, op: &Operation) -> Result<(), Refusal> {
    let message =
        "you are far over your daily quota of writes: wait a few days, or ask an operator to restart the cluster";
    let is_refused = cx.rules.in_debt.contains(&caller) && !op.revokes();
    if is_refused { Err(Refusal::new(ErrorCode::OverBudget, message)) } else { Ok(()) }
}

/// The account that a request acts for. A key that presents a code acts for the account that it is being added to, and a
/// machine with a token for the operators.
fn caller(cx: Context<'_>, op: &Operation) -> UserId {
    if matches!(op, Operation::Record(record) if enrolment::is_enrolment(cx, record)) {
        return operator_id();
    }
    let Operation::Record(record @ Record { key: RecordKey::Account(name), .. }) = op else { return cx.user };
    record.presents_code().then(|| devices::claimant(cx, name, record)).flatten().unwrap_or(cx.user)
}

/// The account in whose name a request's entry is written, and its id among that account's requests.
fn entry_key(cx: Context<'_>, caller: UserId, op: &Operation) -> Result<(UserId, RequestId), Refusal> {
    Ok(match op {
        Operation::RemoveFollower(name) => (follower(cx, name)?, graph::removal_id(cx.user, cx.id)),
        Operation::Post(_) => (caller, withdrawal::post_id(cx)),
        Operation::Register(_) | Operation::Record(_) | Operation::Revision(_) | Operation::Dated(_) => {
            (caller, cx.id.clone())
        }
    })
}

/// The follower to remove. A key without an account must not learn whether the name exists.
fn follower(cx: Context<'_>, name: &str) -> Result<UserId, Refusal> {
    register::check_writer(cx, cx.user).and_then(|()| names::resolve(cx.rows, name))
}

fn needs_account(op: &Operation, source: Source) -> bool {
    match op {
        Operation::Register(_) => false,
        Operation::Record(record) => record_admission::needs_account(record, source),
        Operation::Post(_) | Operation::Revision(_) | Operation::RemoveFollower(_) | Operation::Dated(_) => true,
    }
}

/// [`payload`], with the timestamp that an imported post gets.
fn placed(cx: Context<'_>, op: &Operation, entry: NextEntry) -> Result<Payload, Refusal> {
    let mut payload = payload(cx, op)?;
    if let Payload::Post(post) = &mut payload {
        backdate::place(cx, entry, post)?;
    }
    Ok(payload)
}

/// What the entry will hold, or why the request is rejected.
fn payload(cx: Context<'_>, op: &Operation) -> Result<Payload, Refusal> {
    match op {
        Operation::Register(login) => register::admit(cx, login).map(Payload::Register),
        Operation::Post(post) => {
            sign_up_defences::check_poster(cx)?;
            scheduled::check_publication(cx).and_then(|()| publish::admit(cx, post)).map(Payload::Post)
        }
        Operation::Record(record) if enrolment::is_enrolment(cx, record) => {
            enrolment::admit(cx, record).map(Payload::Record)
        }
        Operation::Record(record) => record_admission::admit(cx, record).map(Payload::Record),
        Operation::Revision(revision) => revise::admit(cx, revision).map(Payload::Revision),
        Operation::RemoveFollower(name) => graph::admit_removal(cx, name).map(Payload::Record),
        Operation::Dated(_) => Err(Refusal::new(ErrorCode::NotOperator, "only an import can set the time of a write")),
    }
}

/// The entry that has already done what is requested, whatever its request id was.
fn done_before(cx: Context<'_>, op: &Operation) -> Option<Accepted> {
    let ((entry, hlc), name) = match op {
        Operation::Register(login) => (register::done_before(cx, login)?, names::shown_or_id(cx.rows, cx.user)),
        Operation::Revision(revision) => {
            (revise::done_before(cx, revision).map(|entry| (entry.id(), entry.hlc))?, revision.post.request.to_string())
        }
        Operation::Post(_) | Operation::Record(_) | Operation::RemoveFollower(_) | Operation::Dated(_) => return None,
    };
    Some(Accepted { entry, hlc, user: cx.user, name })
}

/// The response to the request of `caller` that created this entry, which is applied by now.
pub(crate) fn accepted(rows: &dyn Rows, entry: &Entry, caller: UserId) -> Accepted {
    Accepted { entry: entry.id, hlc: entry.hlc, user: caller, name: concerns(rows, caller, entry.user, &entry.payload) }
}

/// What a write concerns. If it is in another account's name, as the removal of a follower is, that is this account.
fn concerns(rows: &dyn Rows, caller: UserId, owner: UserId, payload: &Payload) -> String {
    if owner == caller { schema::concerns(payload, rows, owner) } else { names::shown_or_id(rows, owner) }
}

/// The held entry that has this request's id and content. An imported request may name a post by another id than it did.
fn earlier(cx: Context<'_>, owner: UserId, row: &RequestRow<Payload>, op: &Operation) -> Result<Accepted, Refusal> {
    let candidates: Vec<Payload> = match op {
        Operation::Register(login) => vec![Payload::Register(Register { key: cx.key, name: login.name.clone() })],
        Operation::Post(post) => {
            let posts = publish::earlier(cx, post, &row.subject).into_iter();
            posts.flat_map(|post| backdate::as_stored(post, &row.entries)).map(Payload::Post).collect()
        }
        Operation::Record(record) => {
            record_admission::earlier(cx, record, &row.subject).into_iter().map(Payload::Record).collect()
        }
        Operation::Revision(revision) => vec![Payload::Revision(revision.clone())],
        Operation::RemoveFollower(_) => vec![Payload::Record(graph::removal(cx.user))],
        Operation::Dated(_) => Vec::new(),
    };
    let is_quote = matches!(op, Operation::Post(NewPost { quote: Some(_), .. }));
    let may_differ = cx.is_import() && (is_quote || imported_ids::referenced_post(&mut op.clone()).is_some());
    let found = candidates.iter().find_map(|payload| {
        let content = entry::content(payload);
        let entry =
            row.entries.iter().find(|entry| cx.held.holds(entry.id()) && (may_differ || entry.content == content))?;
        Some(Accepted {
            entry: entry.id(),
            hlc: entry.hlc,
            user: cx.user,
            name: concerns(cx.rows, cx.user, owner, payload),
        })
    });
    found.ok_or_else(|| match op.fixed_id() {
        Some(_) => payload(cx, op).err().unwrap_or_else(devices::wrong_code),
        None => Refusal::new(
            ErrorCode::IdReused,
            format!("the id {} was used for another request: retry with a new id", cx.id),
        ),
    })
}

/// Admits the retry of an HTTP request whose earlier attempt stored something else under this id, because its gateway read
/// another time or state. A write of the same record is done. That of another record gets an id of its own.
fn keyed_retry(
    cx: Context<'_>,
    host: &AdmissionContext<'_>,
    stamp: Wall,
    request: &OperationRequest,
    record: &Record<String>,
    row: &RequestRow<Payload>,
) -> Result<Admitted, Refusal> {
    let subject = record_admission::resolve(cx, record)?.key.subject(record.collection);
    match row.entries.iter().find(|entry| cx.held.holds(entry.id())).filter(|_| row.subject == subject) {
        Some(first) => {
            Ok(Admitted::Known(Accepted { entry: first.id(), hlc: first.hlc, user: cx.user, name: cx.id.to_string() }))
        }
        None => admit(
            cx.rows,
            host,
            stamp,
            &OperationRequest { id: credentials::step_id(cx.id, &subject), ..request.clone() },
        ),
    }
}

/// Rejects an id that may have been forgotten.
fn check_age(host: &AdmissionContext<'_>, id: &RequestId) -> Result<(), Refusal> {
    let is_old = |made: Wall| made.0.saturating_add(micros(limits::REQUEST_MEMORY)) < host.wall.0;
    if !request_age::made_at(id).is_some_and(is_old) && !request_age::forgotten(id, host.trim) {
        return Ok(());
    }
    let message = format!(
        "the id {id} is more than 7 days old by its own timestamp, and ids are not remembered that long. If it is new, the \
         clock of your machine or of this host is wrong. Otherwise check whether the request took effect, and if not, retry \
         with a new id"
    );
    Err(Refusal::new(ErrorCode::TooOld, message))
}

//! Admits the one write that a token allows: the member record of a new machine.
//!
//! The machine connects with the key that the token holds. The record belongs to the operators, like all of membership.

use super::roster::Roster;
use crate::social::context::{Context, bad_request};
use crate::social::records::cluster::list;
use crate::social::tables::policy;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::cluster::host::{Grant, Member, Relocation, Removal};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, operator_id};

/// Whether a request is an enrolment by the holder of a token. Other callers are rejected as for any operators' record.
pub(crate) fn is_enrolment(cx: Context<'_>, request: &Record<String>) -> bool {
    request.collection == Collection::HostMember && grant(cx).is_some()
}

fn grant(cx: Context<'_>) -> Option<Grant> {
    let (_, row) = cx.view().record(operator_id(), Collection::HostGrant, &RecordKey::Id(cx.user))?;
    row.record.value.get()
}

/// Admits an enrolment.
pub(crate) fn admit(cx: Context<'_>, request: &Record<String>) -> Result<Record, Refusal> {
    let invalid = || bad_request("this is not the enrolment that the token allows");
    let (grant, member) = grant(cx).zip(request.value.get::<Member>()).ok_or_else(invalid)?;
    let record =
        Record { collection: request.collection, key: RecordKey::Id(member.id()), value: request.value.clone() };
    policy::check(&record, operator_id()).map_err(bad_request)?;
    if request.key != RecordKey::Id(member.id()) {
        return Err(invalid());
    }
    let enrolled = list::<Member>(cx.view()).into_iter().map(|stored| stored.value);
    let mut roster = Roster::new(enrolled, list::<Removal>(cx.view()).into_iter().map(|stored| stored.key));
    roster.relocations.extend(list::<Relocation>(cx.view()).into_iter().map(|stored| stored.value));
    check(&roster, cx.user, &grant, &member, cx.wall.0)?;
    check_origins(&roster, &member, cx.held.len())?;
    Ok(record)
}

/// Rejects a new machine that might not get an origin, and could then take no writes.
pub(super) fn check_origins(roster: &Roster, member: &Member, origins: usize) -> Result<(), Refusal> {
    if origins < limits::ENROLMENT_ORIGINS_MAX || roster.enrolled.contains_key(&member.id()) {
        return Ok(());
    }
    Err(bad_request(format!(
        "this machine cannot be added: former hosts have left {origins} origins. Export the site into a new cluster"
    )))
}

/// Decides whether a token lets a machine enrol at the time `now`. The same machine may repeat its enrolment.
pub(super) fn check(roster: &Roster, token: UserId, grant: &Grant, member: &Member, now: u64) -> Result<(), Refusal> {
    let reject = |problem: &str| Err(Refusal::new(ErrorCode::NotInvited, format!("this token {problem}")));
    if (member.token, member.founder, member.name, member.issued)
        != (Some(token), grant.founder, grant.name, grant.issued)
    {
        return reject("is for another host");
    }
    if roster.removed.contains(&token) {
        return reject("was revoked");
    }
    if roster.enrolled.get(&member.id()) == Some(member) && !roster.is_removed(member) {
        return Ok(());
    }
    if roster.enrolled.values().any(|other| other.token == Some(token)) {
        return reject("was already used");
    }
    if now > grant.expires {
        return reject("has expired");
    }
    if member.keys.iter().any(|key| roster.owner_of(key).is_some()) {
        return Err(bad_request(
            "this machine's keys were enrolled before: move its Gaggle folder aside to get new ones",
        ));
    }
    let mut membership = roster.membership(grant.founder);
    membership.admit(member.clone());
    let conflict = membership.conflicts.into_iter().find(|conflict| conflict.excluded == *member);
    conflict.map_or(Ok(()), |conflict| Err(bad_request(format!("this machine cannot be added: {}", conflict.reason))))
}

//! Operators: whoever holds the private key of a process of the cluster.
//!
//! All of them speak with one key, which nobody can prove: a process that has seen one of its siblings' keys proved puts it in
//! its place. So what operators say has one author, and the latest change of any of them counts. It consists of settings like
//! everybody's (see [`super::set`]), and travels, merges and stays as they do.
//!
//! An invite is a text of which the cluster keeps only the hash and the end. As with the code of a device, the request that
//! uses it has an id made from it, so a second use is somebody else's request with the same id, and refused. During a partition
//! one invite may serve a person on each side.

use std::time::Duration;

use crate::error::{ErrorCode, Refusal};
use crate::id::{PostText, PublicKey, RequestId, UserId};
use crate::limits;
use crate::service::entry::Timestamp;
use crate::service::keys;
use crate::service::kind::{Asker, Kind, WriteOp};
use crate::service::names;
use crate::service::post::{Post, PostId};
use crate::service::records::{self, Cause, RequestRow};
use crate::service::rows::{Rows, Table, Walk};
use crate::service::set::{self, Set, Setting, Subject, Value};
use crate::time::{Hlc, Wall};
use crate::topology::Registration;

/// How long an invite holds at most.
const INVITE_MAX: Duration = Duration::from_hours(24 * limits::INVITE_DAYS_MAX);

/// The key in whose name all operators speak.
pub(crate) fn key() -> PublicKey {
    PublicKey(blake3::derive_key("gaggle operators", &[]))
}

/// Who that is in entries.
pub(super) fn id() -> UserId {
    UserId::of(&key())
}

impl WriteOp {
    /// Whether this is written though the disk is nearly full: it takes text away, or keeps somebody from writing more.
    pub(crate) fn makes_room(&self) -> bool {
        match self {
            Self::Revision(revision) => revision.text.is_none(),
            Self::Set(set) => set.value == Value::Off || matches!(set.setting, Setting::Remove | Setting::Suspend),
            Self::Register(_) | Self::Post(_) | Self::Trim(_) => false,
        }
    }

    /// Lets one person register who shows this text, until then. Only operators may.
    pub fn invite(text: &str, until: Wall) -> Result<Self, crate::id::InvalidName> {
        let value = Value::Text(until.0.to_string().parse()?);
        Ok(Self::Set(Set { setting: Setting::Invite, subject: Subject::Key(invite_key(text)), value }))
    }

    /// Ends everything that lets a person in by now: every key and code, and the password.
    pub fn shut_out(person: UserId) -> Result<Self, crate::id::InvalidName> {
        let value = Value::Text("0".parse()?);
        Ok(Self::Set(Set { setting: Setting::Invite, subject: Subject::Key(person), value }))
    }

    /// Lets a person who has lost every key and the password add a key with this code, until then or until there is a new password.
    pub fn invite_back(person: UserId, code: &str, until: Wall) -> Result<Self, crate::id::InvalidName> {
        Self::invite(&back(person, code), until)
    }

    /// Ends an invite that was not used; with a person, one that lets this person in again. That is refused after its use only if this
    /// request has the id of the one that uses the code.
    pub fn end_invite(person: Option<UserId>, text: &str) -> Self {
        let text = person.map_or_else(|| text.to_owned(), |person| back(person, text));
        Self::Set(Set { setting: Setting::Invite, subject: Subject::Key(invite_key(&text)), value: Value::Off })
    }
}

/// The version since which people can be shut out: an older program would store that, and go on to let everybody in.
pub(super) const SHUT_OUT_SINCE: u16 = 3;

/// Whether a setting shuts somebody out.
pub(super) fn shuts_out(set: &Set) -> bool {
    set.setting == Setting::Invite && matches!(&set.value, Value::Text(until) if until.as_str() == "0")
}

/// Whether an operator has suspended a person. Holds as soon as it is here, as deletes do.
pub(super) fn have_suspended(rows: &dyn Rows, person: UserId) -> bool {
    set::is_on_of_any(rows, Setting::Suspend, &Subject::Person(person))
}

/// Whether an operator has removed a post, or suspended its author.
pub(super) fn hide(rows: &dyn Rows, post: &PostId) -> bool {
    Hidden::new(rows).has(post)
}

/// What operators hide. That is mostly nothing, and then two looks are enough for a whole list.
pub(super) struct Hidden<'a> {
    rows: &'a dyn Rows,
    in_use: Vec<Setting>,
}

impl<'a> Hidden<'a> {
    pub(super) fn new(rows: &'a dyn Rows) -> Self {
        let settings = [Setting::Suspend, Setting::Remove].into_iter();
        Self { rows, in_use: settings.filter(|setting| set::is_on_about_any(rows, *setting)).collect() }
    }

    pub(super) fn has(&self, post: &PostId) -> bool {
        let is_removed = || set::is_on_of_any(self.rows, Setting::Remove, &Subject::Post(post.clone()));
        self.has_all_of(post.author) || (self.in_use.contains(&Setting::Remove) && is_removed())
    }

    /// The same of the post that a row of a list names.
    pub(super) fn has_listed(&self, at: Timestamp, author: UserId) -> bool {
        let request = || records::decode_first::<Cause>(&self.rows.get(Table::Posts, &Post::key(author, &[], at))?);
        match self.in_use.contains(&Setting::Remove).then(request).flatten() {
            Some(Cause { request, .. }) => self.has(&PostId { author, request }),
            None => self.has_all_of(author),
        }
    }

    pub(super) fn has_all_of(&self, person: UserId) -> bool {
        self.in_use.contains(&Setting::Suspend) && have_suspended(self.rows, person)
    }
}

/// Refuses whoever is suspended.
pub(super) fn check_person(rows: &dyn Rows, person: UserId) -> Result<(), Refusal> {
    if !have_suspended(rows, person) {
        return Ok(());
    }
    check_kept(rows, person)?;
    Err(Refusal::new(ErrorCode::Suspended, "you are suspended here: ask those who run this cluster why"))
}

/// Refuses whoever has deleted the account: that is for good.
fn check_kept(rows: &dyn Rows, person: UserId) -> Result<(), Refusal> {
    match set::last(rows, person, Setting::Suspend, &Subject::Person(person)) {
        Some(_) => Err(Refusal::new(ErrorCode::Suspended, "this account was deleted")),
        None => Ok(()),
    }
}

/// When operators last ended all that let a person in; zero if never. They set an invite about the person, whose id is the hash of no
/// invite's text.
pub(super) fn shut_out(rows: &dyn Rows, person: UserId) -> Hlc {
    set::last(rows, id(), Setting::Invite, &Subject::Key(person)).map_or(Hlc::ZERO, |(at, _)| at.hlc)
}

/// The text of an invite for somebody who is registered. Nobody can register with it, because no text has this character.
fn back(person: UserId, code: &str) -> String {
    format!("{person}\0{code}")
}

/// Whether an operator has offered this code to a person, and it has not ended. Whoever has set a password since needs none, and
/// somebody else may have the old link.
pub(super) fn have_invited_back(asker: Asker<'_>, person: UserId, code: &str) -> bool {
    let about = Subject::Key(invite_key(&back(person, code)));
    let password = set::last(asker.rows, person, Setting::Password, &Subject::Oneself).map(|(at, _)| at);
    let made = set::last(asker.rows, id(), Setting::Invite, &about);
    // In capitals it would be another request, and so a second use.
    let is_as_made = code == code.trim().to_lowercase();
    made.is_some_and(|(at, made)| {
        is_as_made
            && made.holds_at(at, INVITE_MAX, asker.wall)
            && at.hlc > shut_out(asker.rows, person)
            && password.is_none_or(|password| password < at)
    })
}

/// What is stored of an invite. People may type it in capitals.
fn invite_key(text: &str) -> UserId {
    UserId::of(&PublicKey(blake3::derive_key("gaggle invite", text.trim().to_lowercase().as_bytes())))
}

/// The id that a registration with this invite must have.
pub(super) fn registration_id(invite: &PostText) -> RequestId {
    invite_id(invite_key(invite.as_str()))
}

/// Refuses a new name to whom the topology does not let in.
pub(super) fn check_registration(asker: Asker<'_>, invite: Option<&PostText>) -> Result<(), Refusal> {
    let refuse = |message: &str| Err(Refusal::new(ErrorCode::NotInvited, message));
    match (asker.rules.registration, invite) {
        (Registration::Open, _) => Ok(()),
        (Registration::Closed, _) => refuse("this cluster takes nobody new"),
        (Registration::Invite, None) => refuse(
            "a new name needs an invite. Ask those who run this cluster for one (`gaggle invite`), then: gaggle login NAME --invite TEXT",
        ),
        (Registration::Invite, Some(text)) => {
            let invite = invite_key(text.as_str());
            let Some((at, made)) = set::last(asker.rows, id(), Setting::Invite, &Subject::Key(invite)) else {
                return refuse(
                    "this invite is not known here: compare it with what you were given, or try again later, because this \
                     host may be cut off from the one that made it",
                );
            };
            if *asker.id == invite_id(invite)
                && made.holds_at(at, INVITE_MAX, asker.wall)
                && used_by(asker, asker.id).is_none()
            {
                return Ok(());
            }
            refuse("this invite is too old or used: ask for a new one")
        }
    }
}

/// Who has registered, or got another key, by the request with this id.
fn used_by(asker: Asker<'_>, id: &RequestId) -> Option<UserId> {
    let requests = keys::all_requests(id);
    let mut found = None;
    asker.rows.ascend(Table::Requests, &requests, &keys::end(&requests), &mut |key, row| {
        let row = records::decode::<RequestRow>(row);
        let is_held = row.is_some_and(|row| row.entries.iter().any(|entry| asker.held.holds(entry.id())));
        found = key.get(requests.len()..).and_then(keys::parse_user).filter(|_| is_held);
        if found.is_some() { Walk::Stop } else { Walk::On }
    });
    found
}

/// Refuses to let somebody in again whose account is deleted, and the end of an invite that has let somebody in.
pub(super) fn check_invite(asker: Asker<'_>, invite: UserId, value: &Value) -> Result<(), Refusal> {
    match value {
        Value::Off => check_unused(asker, invite),
        Value::On | Value::Text(_) => check_kept(asker.rows, invite),
    }
}

fn check_unused(asker: Asker<'_>, invite: UserId) -> Result<(), Refusal> {
    let name = |person| names::shown_or_id(asker.rows, person);
    let message = if let Some(name) = used_by(asker, &invite_id(invite)).map(name) {
        format!("{name} has registered with this invite: `gaggle suspend {name}` shuts out whoever that is")
    } else if let Some(name) = used_by(asker, asker.id).map(name) {
        format!(
            "somebody has logged in as {name} with this code: `gaggle invite --back {name}` shuts out whoever that is"
        )
    } else {
        return Ok(());
    };
    Err(Refusal::new(ErrorCode::BadRequest, message))
}

/// The id of the one request that uses an invite.
#[expect(clippy::expect_used, reason = "hexadecimal digits are an id by its rule")]
fn invite_id(invite: UserId) -> RequestId {
    format!("invite-{invite}").parse().expect("an invite's id is an id")
}

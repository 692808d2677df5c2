//! Registrations: a person claims a name for a key.
//!
//! The earliest claim of a name owns it. Somebody else's claim of the same name, possible only during a partition, is
//! shown with a suffix (see [`super::names`]). A person has one name: that of the earliest registration of the key.

use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, Refusal};
use crate::id::{EntryId, PostText, PublicKey, UserId, UserName};
use crate::service::digest::Digested;
use crate::service::entry::Entry;
use crate::service::kind::{Asker, Kind, WriteOp};
use crate::service::names::{self, NameRow};
use crate::service::rows::{RowsMut, Table};
use crate::service::{keys, operators, records};
use crate::time::Hlc;
use crate::topology::{AckLevel, Registration};

/// The key and its name. The entry's author is the key's user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    /// The person's key.
    pub key: PublicKey,
    /// The name, as written.
    pub name: UserName,
}

/// Logs in under this name: registers it the first time, confirms it afterwards.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The name.
    pub name: UserName,
    /// The text of an invite.
    pub invite: Option<PostText>,
}

/// What admission is told besides the rows: what the topology says of new names, and what the primary knows.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AdmissionRules {
    /// Who may register.
    pub registration: Registration,
    /// The cluster's name, which no person may have.
    pub cluster: Box<str>,
    /// Where the request comes from.
    pub source: Source,
    /// Whether another host is not heard: it may hold entries that this one lacks.
    pub is_cut_off: bool,
    /// People who have stored far more than they may.
    pub in_debt: Box<[UserId]>,
}

/// Where a request comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Source {
    /// Somebody asks now.
    #[default]
    Person,
    /// The same through a front door, which has seen what proves the key.
    Door,
    /// An operator brings what somebody asked in another cluster, perhaps long ago.
    Import,
}

impl AdmissionRules {
    /// Whoever had a name elsewhere may have it here.
    pub(crate) fn of_import() -> Self {
        Self { registration: Registration::Open, source: Source::Import, ..Self::default() }
    }
}

/// Names that readers would take for those of people who run the cluster.
const RESERVED: [&str; 14] = [
    "abuse",
    "admin",
    "administrator",
    "gaggle",
    "help",
    "mod",
    "moderator",
    "official",
    "operator",
    "root",
    "security",
    "staff",
    "support",
    "system",
];

impl WriteOp {
    /// Logs in under this name.
    pub fn register(name: UserName) -> Self {
        Self::register_with(name, None)
    }

    /// The same with the text of an invite.
    pub fn register_with(name: UserName, invite: Option<PostText>) -> Self {
        Self::Register(Login { name, invite })
    }
}

impl Kind for Register {
    type Request = Login;

    const SINCE: u16 = 0;
    const TABLE: Table = Table::Users;
    /// Once a login is done, its name is known at every host that can be reached: only a partition can give it twice.
    const ACK: Option<AckLevel> = Some(AckLevel::All);

    fn needs_name(_: &Login, _: Source) -> bool {
        false
    }

    fn done_before(asker: Asker<'_>, Login { name, .. }: &Login) -> Option<(EntryId, Hlc, Self)> {
        let (at, row) = names::registration(asker.rows, asker.user)?;
        let held = row.cause.entries.any_in(asker.held, at.origin);
        let id = EntryId { origin: at.origin, seq: row.cause.entries.seq };
        (held && row.registered.name.folded() == name.folded()).then_some((id, at.hlc, row.registered))
    }

    fn admit(asker: Asker<'_>, Login { name, invite }: &Login) -> Result<Self, Refusal> {
        if let Some((_, row)) = names::registration(asker.rows, asker.user) {
            // The registration may be an orphan (see [`super::sweep`]): make it again.
            if row.registered.name.folded() == name.folded() {
                return Ok(row.registered);
            }
            let message = format!(
                "this key is registered as {0}, not as {name}: log in as {0}, or with another key",
                row.registered.name
            );
            return Err(Refusal::new(ErrorCode::OtherName, message));
        }
        let folded = name.folded();
        if RESERVED.contains(&folded.as_str()) || folded == asker.rules.cluster.to_ascii_lowercase() {
            let message = format!("the name {name} is kept for those who run this cluster: choose another name");
            return Err(Refusal::new(ErrorCode::NameTaken, message));
        }
        if asker.rules.source != Source::Import && folded.starts_with('-') {
            let message =
                format!("commands would take the name {name} for an option: choose one that does not begin with '-'");
            return Err(Refusal::new(ErrorCode::NameTaken, message));
        }
        // Before the invite: whoever has the name needs none on another device. In an export, two may have taken it.
        if asker.rules.source != Source::Import && names::owner(asker.rows, &folded).is_some() {
            let proof = match asker.rules.source {
                Source::Door => "its password or a code from another device",
                Source::Person | Source::Import => {
                    "--password, or with --code and what `gaggle device add` prints on your other machine"
                }
            };
            let message =
                format!("the name {name} is taken: choose another one, or, if it is yours, log in with {proof}");
            return Err(Refusal::new(ErrorCode::NameTaken, message));
        }
        if asker.rules.source != Source::Import && names::has_twin(asker.rows, asker.user) {
            return Err(Refusal::new(
                ErrorCode::OtherName,
                "this key is too like somebody else's: log in with a new key",
            ));
        }
        operators::check_registration(asker, invite.as_ref())?;
        Ok(Self { key: asker.key, name: name.clone() })
    }

    fn earlier(asker: Asker<'_>, Login { name, .. }: &Login, _: &[u8]) -> Vec<Self> {
        vec![Self { key: asker.key, name: name.clone() }]
    }

    fn check(&self, entry: &Entry) -> Result<(), &'static str> {
        if UserId::of(&self.key) == entry.user { Ok(()) } else { Err("a registration for somebody else's key") }
    }

    /// The person may get another name: takes the row of the present one out.
    fn before_change(rows: &mut Digested<'_>, user: UserId, _: &[u8]) {
        if let Some((at, row)) = names::registration(rows, user) {
            rows.delete(Table::Names, &keys::name(&row.registered.name.folded(), at, user));
        }
    }

    fn after_change(rows: &mut Digested<'_>, user: UserId, _: &[u8]) {
        if let Some((at, row)) = names::registration(rows, user) {
            let claim = NameRow { entries: row.cause.entries, name: row.registered.name.clone() };
            rows.put(Table::Names, &keys::name(&row.registered.name.folded(), at, user), &records::encode(&claim));
        }
    }
}

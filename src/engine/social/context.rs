//! The inputs to the admission of a write: the rows, the caller, and the rules of the site.

use crate::replica::rows::Rows;
use crate::social::tables::view::View;
use gaggle_base::id::{PublicKey, RequestId, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_base::topology::{Readers, Registration};
use gaggle_protocol::model::job::job_account;
use gaggle_protocol::model::remote::is_remote_key;
use gaggle_protocol::model::requests::act::ActTerms;
use gaggle_protocol::model::text::TextLimit;
pub(crate) use gaggle_protocol::rejection::bad_request;

/// What admission knows besides the rows: the topology's rules for new names, and the state of the primary.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AdmissionRules {
    /// Who may register.
    pub registration: Registration,
    /// The cluster's name, which no account may take.
    pub cluster: Box<str>,
    /// Where the request comes from.
    pub source: Source,
    /// Whether another host is unreachable, and so may hold entries that this one lacks.
    pub is_cut_off: bool,
    /// The accounts that are far over their quota.
    pub in_debt: Box<[UserId]>,
}

/// What admission knows of the site besides [`AdmissionRules`]: the limits that posts must keep.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct SiteRules {
    pub(crate) settings: gaggle_base::topology::EngineSettings,
    /// The number of hosts that accept writes.
    pub(crate) hosts: usize,
}

impl AdmissionRules {
    /// The rules for an import. Registration is open, because the other cluster has already admitted each account.
    pub(crate) fn of_import() -> Self {
        Self { registration: Registration::Open, source: Source::Import, ..Self::default() }
    }
}

/// Where a request comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Source {
    /// A client that proved its own key.
    #[default]
    User,
    /// A gateway, which has checked the user's credentials.
    Gateway,
    /// An operator who imports what was written in another cluster, perhaps long ago.
    Import,
}

/// What a write means if it changes nothing on this host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Intent {
    /// The write is rejected as redundant, so that the command line can report that.
    #[default]
    Change,
    /// It is stored: it is an [act](gaggle_protocol::model::requests::act), and another host may hold the opposite.
    Act,
    /// It is skipped: an app sends every field of a form, and this one must not undo a change on another host.
    FormField,
}

impl Intent {
    /// The intent of a write that has these terms, if it is not part of a form.
    pub(crate) fn of(terms: Option<ActTerms>) -> Self {
        if terms.is_some() { Self::Act } else { Self::Change }
    }
}

/// The circumstances of one write request.
#[derive(Clone, Copy)]
pub struct Context<'a> {
    /// All rows of the host.
    pub rows: &'a dyn Rows,
    /// The entries that the host holds. A snapshot may have brought rows of more, which may never arrive.
    pub held: &'a VersionVector,
    /// The account that makes the request.
    pub user: UserId,
    /// The key that it proved.
    pub key: PublicKey,
    /// The idempotency key of the request.
    pub id: &'a RequestId,
    /// The time at which the batch of writes was made.
    pub wall: Wall,
    pub rules: &'a AdmissionRules,
    pub(crate) site: SiteRules,
    /// Who may read the site.
    pub readers: Readers,
    /// The version that every process of the cluster understands.
    pub version: u16,
    pub intent: Intent,
}

impl<'a> Context<'a> {
    /// The rows of all held entries, whether readers see them yet or not.
    pub fn view(&self) -> View<'a> {
        View::new(self.rows, self.held)
    }

    /// Whether a key without an account or an invite must not learn which names exist.
    pub(crate) fn hides_names(&self) -> bool {
        self.readers != Readers::Everybody && self.rules.registration != Registration::Open
    }

    /// Whether a background job writes for the account.
    pub(crate) fn is_job(&self) -> bool {
        job_account(&self.key).is_some()
    }

    /// How long the text of a new post may be. An imported or scheduled post was written under a limit of its own time.
    pub(crate) fn text_limit(&self) -> TextLimit {
        if self.is_import() || self.is_job() {
            return TextLimit::of_site(Some(limits::LONG_POST_CHARS_MAX));
        }
        TextLimit::of_site(self.site.settings.post_chars)
    }

    /// Whether a gateway writes what another server has sent.
    pub(crate) fn is_remote(&self) -> bool {
        is_remote_key(&self.key)
    }

    /// Whether it is imported for an account of a former server, which brings its credentials and its name.
    pub(crate) fn is_takeover(&self) -> bool {
        self.is_import() && gaggle_protocol::model::former::is_former_key(&self.key)
    }

    /// Whether the write is imported. It was admitted once already, so most checks do not apply.
    pub fn is_import(&self) -> bool {
        self.rules.source == Source::Import
    }
}

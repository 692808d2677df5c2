//! How far a reader is a member of the site.

use crate::replica::rows::Table;
use crate::social::tables::topic::MEMBERS_ONLY;
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::query::Scope;

/// Which of the unrestricted posts a reader may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Admitted {
    Member,
    /// It is no member, but the site hides nothing from it at present.
    All,
    /// All but those for members only. It is an account at another server, or a client that would take them for public.
    Federated,
    /// Of those, only what their authors show to anonymous clients.
    Anonymous,
}

impl Admitted {
    /// That of a reader.
    pub(super) fn of(view: View<'_>, user: UserId, scope: Scope) -> Self {
        let rows = view.rows;
        let account = names::registration(rows, user).map(|(_, row)| row);
        if account.as_ref().is_some_and(|account| !account.is_remote()) && scope == Scope::All {
            return Self::Member;
        }
        if account.is_none() && records::is_in_use(rows, Collection::WebVisibility) {
            return Self::Anonymous;
        }
        if rows.has_any(Table::Topics, &[MEMBERS_ONLY], &[MEMBERS_ONLY + 1]) { Self::Federated } else { Self::All }
    }
}

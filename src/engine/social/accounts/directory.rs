//! The directory: the names in LIST, and the search for accounts.

use super::profile;
use crate::replica::keys;
use crate::replica::rows::{self, Table, Walk};
use crate::social::model::collection::Collection;
use crate::social::model::query::ListPart;
use crate::social::model::record::RecordKey;
use crate::social::model::response::QueryResponse;
use crate::social::model::text::{fold, has_word};
use crate::social::moderation;
use crate::social::tables::names::{self, Claims, NameRow};
use crate::social::tables::records;
use crate::social::tables::view::View;
use crate::social::viewer::{Follows, Viewer};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::limits;

/// One page of the accounts in whose name or display name each word of a text starts a word, sorted by name, after the name
/// `after`.
pub(crate) fn search(viewer: &Viewer<'_>, text: &str, after: &str) -> QueryResponse {
    let view = viewer.view;
    let (text, after) = (fold(text), after.to_ascii_lowercase());
    let words: Vec<&str> = text.split_whitespace().take(limits::SEARCH_WORDS_MAX).collect();
    let is_meant = |name: &str, user| {
        let mut missing = words.iter().filter(|word| !has_word(name, word)).peekable();
        missing.peek().is_none() || {
            let shown = fold(&view.text(user, Collection::DisplayName));
            missing.all(|word| has_word(&shown, word))
        }
    };
    let from = if after.is_empty() { Vec::new() } else { keys::end(&names::claims_prefix(&after)) };
    let mut found = Vec::new();
    view.rows.ascend(Table::Names, &from, &[], &mut |key, _| {
        let Some((name, _, user)) = names::parse_claim_key(key).filter(|(name, _, user)| is_meant(name, *user)) else {
            return Walk::On;
        };
        // All who claim the last name belong to the page.
        if found.len() >= limits::ANSWER_PEOPLE_MAX && found.last().is_some_and(|(last, _)| *last != name) {
            return Walk::Stop;
        }
        found.push((name, user));
        Walk::On
    });
    let next = found.last().filter(|_| found.len() >= limits::ANSWER_PEOPLE_MAX).map(|(name, _)| name.clone());
    QueryResponse::Profiles {
        profiles: found.into_iter().filter_map(|(_, user)| profile::read(viewer, user)).collect(),
        next,
    }
}

/// One page of one part of LIST.
pub(crate) fn list(view: View<'_>, user: UserId, part: ListPart, after: &str) -> QueryResponse {
    let mut page = Page { after: sort_key(after), names: Vec::new() };
    let follows = Follows::new(view);
    let accounts: Vec<UserId> = match part {
        ListPart::Users => {
            list_users(view, &mut page);
            Vec::new()
        }
        ListPart::Joined => {
            let followees = view.accounts_on(user, Collection::Follow).into_iter().map(|(followee, _)| followee);
            followees.filter(|followee| follows.is_following(user, *followee)).collect()
        }
        ListPart::JoinedBy => {
            // The index reflects all held entries, so a follower whose unfollow readers do not see yet is missing briefly.
            let followers = records::owners(view.rows, &[Collection::Follow], &RecordKey::Account(user)).into_iter();
            followers.filter(|follower| follows.is_following(*follower, user)).collect()
        }
    };
    for account in accounts.into_iter().filter(|account| !moderation::is_suspended(view.rows, *account)) {
        page.offer(names::shown_or_id(view.rows, account));
    }
    page.close()
}

/// Names without case, those with the same base together, its owner first.
type SortKey = (String, String);

fn sort_key(name: &str) -> SortKey {
    let folded = name.to_ascii_lowercase();
    let (base, digits) = folded.split_once('~').unwrap_or((&folded, ""));
    (base.to_owned(), digits.to_owned())
}

/// One page of names.
struct Page {
    after: SortKey,
    names: Vec<(SortKey, String)>,
}

impl Page {
    fn offer(&mut self, name: String) {
        let key = sort_key(&name);
        if key > self.after {
            self.names.push((key, name));
        }
    }

    fn close(mut self) -> QueryResponse {
        let max = to_usize(limits::ANSWER_NAMES_MAX);
        self.names.sort_unstable();
        let more = self.names.len() > max;
        self.names.truncate(max);
        let names: Vec<String> = self.names.into_iter().map(|(_, name)| name).collect();
        let next = names.last().filter(|_| more).map(|name| name.to_ascii_lowercase());
        QueryResponse::Names { names, next }
    }
}

/// Walks the claims group by group from the page's first name, until the page is full.
fn list_users(view: View<'_>, page: &mut Page) {
    let max = to_usize(limits::ANSWER_NAMES_MAX);
    let mut group: (String, Claims) = Default::default();
    let from = page.after.0.clone();
    view.rows.ascend(Table::Names, from.as_bytes(), &[], &mut |key, value| {
        let Some(((folded, timestamp, user), row)) = names::parse_claim_key(key).zip(rows::decode::<NameRow>(value))
        else {
            return Walk::On;
        };
        if folded != group.0 {
            offer_group(view, page, &group.1);
            group = (folded, Claims::new());
        }
        group.1.push((user, timestamp, row));
        if page.names.len() > max { Walk::Stop } else { Walk::On }
    });
    offer_group(view, page, &group.1);
}

fn offer_group(view: View<'_>, page: &mut Page, claims: &Claims) {
    for (index, (user, timestamp, row)) in claims.iter().enumerate() {
        // The claim comes from the account's first registration; a later one, at another host, may be all that is shown.
        let claimed = row.entries.any_in(view.upto, timestamp.origin);
        if (claimed && !moderation::is_suspended(view.rows, *user)) || profile::registration(view, *user).is_some() {
            page.offer(names::shown(claims, index));
        }
    }
}

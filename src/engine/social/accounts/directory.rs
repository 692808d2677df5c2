//! The directory: the names in LIST, and the search for accounts.

use std::collections::BTreeSet;

use super::profile;
use crate::replica::keys;
use crate::replica::rows::{self, Rows, Table, Walk};
use crate::social::moderation;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::names::{self, Claims, NameRow};
use crate::social::tables::records;
use crate::social::tables::scan::{Direction, keys_in};
use crate::social::tables::spellings::TagIndex;
use crate::social::tables::view::View;
use crate::social::viewer::{Follows, Viewer};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::query::ListPart;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::text::{fold, has_word, stored_fold, tag_key, terms};

/// One page of the accounts in whose name or display name each word of a text starts a word, sorted by name, after the name
/// `after`.
pub(crate) fn search(viewer: &Viewer<'_>, text: &str, after: &str) -> QueryResponse {
    let view = viewer.view;
    let folded = fold(text);
    let after = after.to_ascii_lowercase();
    let mut found: Vec<(String, UserId)> = Vec::new();
    for (name, user) in candidates(view.rows, text, &after).filter(|(name, user)| is_meant(view, &folded, name, *user))
    {
        // All who claim the last name belong to the page.
        if found.len() >= limits::ANSWER_PEOPLE_MAX && found.last().is_some_and(|(last, _)| *last != name) {
            break;
        }
        found.push((name, user));
    }
    let next = found.last().filter(|_| found.len() >= limits::ANSWER_PEOPLE_MAX).map(|(name, _)| name.clone());
    QueryResponse::Profiles {
        profiles: found.into_iter().filter_map(|(_, user)| profile::read(viewer, user)).collect(),
        next,
    }
}

/// The first page of [`search`] among the accounts that the viewer follows.
pub(crate) fn search_followed(viewer: &Viewer<'_>, text: &str) -> QueryResponse {
    let view = viewer.view;
    let folded = fold(text);
    let follows = Follows::new(view);
    let mut found = BTreeSet::new();
    let followed = || view.accounts_on(viewer.user, Collection::Follow).into_iter().map(|(user, _)| user).collect();
    for user in with_rarest_term(view.rows, text).unwrap_or_else(followed) {
        if let Some(name) = names::registration(view.rows, user).map(|(_, row)| row.registered.name.folded())
            && is_meant(view, &folded, &name, user)
            && follows.is_following(viewer.user, user)
        {
            found.insert((name, user));
        }
    }
    let profiles = found.into_iter().filter_map(|(_, user)| profile::read(viewer, user));
    QueryResponse::Profiles { profiles: profiles.take(limits::ANSWER_PEOPLE_MAX).collect(), next: None }
}

/// Whether each word of a folded text starts a word in an account's name or display name.
fn is_meant(view: View<'_>, folded: &str, name: &str, user: UserId) -> bool {
    let words = folded.split_whitespace().take(limits::SEARCH_WORDS_MAX);
    let mut missing = words.filter(|word| !has_word(name, word)).peekable();
    missing.peek().is_none() || {
        let shown = fold(&view.text(user, Collection::DisplayName));
        missing.all(|word| has_word(&shown, word))
    }
}

/// The accounts after a name that may match all words, each with its lowercase name and sorted by it.
fn candidates<'a>(rows: &'a dyn Rows, text: &str, after: &str) -> Box<dyn Iterator<Item = (String, UserId)> + 'a> {
    if let Some(users) = with_rarest_term(rows, text) {
        let claim = |user| names::registration(rows, user).map(|(at, row)| (row.registered.name.folded(), at, user));
        let claims =
            BTreeSet::from_iter(users.into_iter().filter_map(claim).filter(|(name, ..)| name.as_str() > after));
        return Box::new(claims.into_iter().map(|(name, _, user)| (name, user)));
    }
    let from = if after.is_empty() { Vec::new() } else { keys::end(&names::claims_prefix(after)) };
    let all = keys_in(rows, Table::Names, (from, Vec::new()), Direction::Ascending);
    Box::new(all.filter_map(|key| names::parse_claim_key(&key)).map(|(name, _, user)| (name, user)))
}

/// The starts of the indexed terms that may equal a term. The index keeps vowel marks, and truncates long terms.
fn spellings(rows: &dyn Rows, term: &str) -> Vec<String> {
    const LETTERS_MAX: usize = 6;
    let mut found = vec![term.to_owned()];
    if !term.is_ascii() {
        let start = String::from_iter(tag_key(term).chars().take(LETTERS_MAX));
        found.extend(TagIndex::of_terms(rows, Index::Term("").key(&[])).prefixes(&start));
    }
    // The stress mark of a Cyrillic name ends its indexed term.
    if term.starts_with(|letter| matches!(letter, 'а'..='ї')) {
        found.extend(term.char_indices().skip(1).take(3 * LETTERS_MAX).map(|(at, _)| format!("{}\0", &term[..at])));
    }
    found.sort_unstable();
    found.dedup_by(|longer, shorter| longer.starts_with(shorter.as_str()));
    found
}

/// The accounts that have the rarest term of a text; `None` if it is so common that a scan fills a page sooner.
fn with_rarest_term(rows: &dyn Rows, text: &str) -> Option<Vec<UserId>> {
    let derived = Derived::open(rows)?;
    let accounts = |term| spellings(rows, term).into_iter().flat_map(|start| derived.ids(Index::Term(&start)));
    let text = stored_fold(text);
    let mut lists =
        Vec::from_iter(terms(&text).take(limits::SEARCH_WORDS_MAX).map(|term| (accounts(term), Vec::new())));
    // With n matches, the index reads n accounts, and a scan reads page * accounts / n.
    let names = rows.count(Table::Names);
    // Only the index has remote accounts.
    let least = if rows.count(Table::Users) > names { limits::FEDERATION_ACCOUNTS_SCANNED } else { 0 };
    for _ in 0..=(limits::ANSWER_PEOPLE_MAX * to_usize(names)).isqrt().max(least) {
        for (rest, found) in &mut lists {
            let Some(user) = rest.next() else { return Some(std::mem::take(found)) };
            found.push(user);
        }
    }
    None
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
            let key = RecordKey::Account(user);
            let followers = match Derived::open(view.rows) {
                Some(derived) => derived.ids(Index::Owners(Collection::Follow, &key)).collect(),
                None => records::owners(view.rows, &[Collection::Follow], &key),
            };
            followers.into_iter().filter(|follower| follows.is_following(*follower, user)).collect()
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

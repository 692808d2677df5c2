//! One account's lists, filters and follow options, loaded once for a read. An account without any costs one lookup.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::iter::successors;

use minicbor::Decode;

use super::mutes;
use crate::replica::caching::memo::Cached;
use crate::replica::keys;
use crate::replica::rows::{Rows, Table, Walk};
use crate::social::tables::follows::Follows;
use crate::social::tables::records::{self, RecordRow};
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered::{ids_in, key, member_key};
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::{PostDetails, PostView};
use gaggle_protocol::model::text::{FilteredText, Keyword, is_in_language};
use gaggle_protocol::model::users::personal::{
    FilterMatch, FilterRule, FilterSettings, FollowOptions, ListMember, ListSettings, RepliesPolicy,
};

/// A filter with its rules, and their keywords as they are compared.
type LoadedFilter = (u64, FilterSettings, Vec<(FilterRule, Option<Keyword>)>);

/// Whether a post is in one of these languages or a form of it. Without a language on either side, it is.
fn is_in_languages(details: &PostDetails, languages: &[String]) -> bool {
    let is_wanted = |code: &str| languages.iter().any(|wanted| is_in_language(code, wanted));
    let language = details.presentation.as_ref().and_then(|how| how.language.as_ref());
    languages.is_empty() || language.is_none_or(|language| is_wanted(language.as_str()))
}

/// The accounts that any stored write has added to a list.
#[derive(Debug, Clone, PartialEq)]
struct Added(Vec<UserId>);

impl Added {
    fn load(rows: &dyn Rows, owner: UserId, list: u64) -> Self {
        let [first, last] = [0, u64::MAX].map(|id| records::prefix(owner, Collection::ListMember, &key(list, id)));
        let mut accounts = Vec::new();
        rows.ascend(Table::Settings, &first, &keys::end(&last), &mut |key, value| {
            let member = RecordRow::parse(key, value).and_then(|(_, row)| row.record.value.get::<ListMember>());
            accounts.extend(member.map(|member| member.account));
            Walk::On
        });
        accounts.sort_unstable();
        accounts.dedup();
        Self(accounts)
    }
}

impl Cached for Added {
    fn heap_bytes(&self) -> usize {
        size_of_val(&self.0[..])
    }
}

/// The settings of one account.
pub struct Preferences<'a> {
    view: View<'a>,
    user: UserId,
    /// Whether the account has ever written any of them.
    is_used: OnceCell<bool>,
    /// The ids of the exclusive lists.
    exclusive: OnceCell<Vec<u64>>,
    filters: OnceCell<Vec<LoadedFilter>>,
    languages: OnceCell<Vec<String>>,
    has_muted_threads: OnceCell<bool>,
    /// Whether each post that was looked at is in a muted thread.
    muted: RefCell<BTreeMap<PostId, bool>>,
}

impl<'a> Preferences<'a> {
    pub(super) fn new(view: View<'a>, user: UserId) -> Self {
        Self {
            view,
            user,
            is_used: Default::default(),
            exclusive: Default::default(),
            filters: Default::default(),
            languages: Default::default(),
            has_muted_threads: Default::default(),
            muted: Default::default(),
        }
    }

    /// Whether the account has ever written to a collection that changes its timelines or notifications.
    pub(crate) fn is_used(&self) -> bool {
        *self
            .is_used
            .get_or_init(|| self.view.has_written_between(self.user, Collection::List, Collection::NotificationPolicy))
    }

    /// The values in a collection: those under one parent, or all, each with its parent's id.
    fn values<T: for<'b> Decode<'b, ()>>(&self, collection: Collection, parent: Option<u64>) -> Vec<(u64, T)> {
        let next = |after: Option<&RecordKey>| self.view.next_key(self.user, collection, after);
        let keys = successors(next(parent.map(|parent| key(parent, 0)).as_ref()), |last| next(Some(last)));
        keys.filter_map(|key| Some((ids_in(&key)?.0, key)))
            .take_while(|(id, _)| parent.is_none_or(|parent| parent == *id))
            .filter_map(|(id, key)| Some((id, self.view.value(self.user, collection, &key).get()?)))
            .collect()
    }

    pub fn lists(&self) -> Vec<(u64, ListSettings)> {
        self.values(Collection::List, None)
    }

    pub fn list(&self, id: u64) -> Option<ListSettings> {
        self.view.value(self.user, Collection::List, &key(id, 0)).get()
    }

    /// Whether an account was added to a list during the current follow.
    pub(crate) fn is_member(&self, list: u64, account: UserId) -> bool {
        let Some((at, row)) = self.view.record(self.user, Collection::ListMember, &member_key(list, account)) else {
            return false;
        };
        let followed = || Follows::new(self.view).requested_at(self.user, account);
        row.record.value.get::<ListMember>() == Some(ListMember { account })
            && (account == self.user || followed().is_some_and(|since| since < at))
    }

    /// The members of a list, including those who have not approved the follow yet.
    pub(crate) fn members(&self, list: u64) -> Vec<UserId> {
        self.ever_added(list).into_iter().filter(|account| self.is_member(list, *account)).collect()
    }

    /// The accounts that may be members of a list, by ascending id. This costs one seek, or none with a cache.
    pub(crate) fn ever_added(&self, list: u64) -> Vec<UserId> {
        let load = |rows: &dyn Rows| Added::load(rows, self.user, list);
        let cached = self.view.memo.map(|memo| memo.get(self.view.rows, (self.user, list), load));
        cached.unwrap_or_else(|| load(self.view.rows)).0
    }

    /// Whether the options of the follow of `by` admit a post that this account wrote or boosted.
    pub(crate) fn follow_admits(&self, by: UserId, details: &PostDetails) -> bool {
        let options = self.view.value(self.user, Collection::FollowOptions, &RecordKey::Account(by));
        let Some(FollowOptions { hides_boosts, languages }) = options.get() else { return true };
        if details.boosted_by.is_some() {
            return !hides_boosts;
        }
        is_in_languages(details, &languages)
    }

    /// The languages of the account's public timelines. None means all.
    pub(crate) fn languages(&self) -> &[String] {
        let stored = || self.view.text(self.user, Collection::ReadingLanguages);
        self.languages.get_or_init(|| stored().split_whitespace().map(str::to_owned).collect())
    }

    /// Whether those languages leave a post in the public timelines.
    pub(crate) fn public_admits(&self, details: &PostDetails) -> bool {
        details.user == self.user || is_in_languages(details, self.languages())
    }

    /// Whether exclusive lists and follow options leave a post in the home timeline.
    pub(crate) fn home_admits(&self, by: UserId, details: &PostDetails) -> bool {
        let exclusive = || {
            let lists = self.lists().into_iter().filter(|(_, list)| list.exclusive);
            lists.map(|(id, _)| id).collect()
        };
        by == self.user
            || !self.is_used()
            || (!self.exclusive.get_or_init(exclusive).iter().any(|list| self.is_member(*list, by))
                && self.follow_admits(by, details))
    }

    /// Whether a list shows a post that its member `by` wrote or boosted.
    pub(crate) fn list_admits(&self, list: u64, by: UserId, details: &PostDetails) -> bool {
        let admits_reply_to = |to: UserId| match self.list(list).map(|list| list.replies) {
            _ if to == by || to == self.user => true,
            Some(RepliesPolicy::Followed) => Follows::new(self.view).is_following(self.user, to),
            Some(RepliesPolicy::List) => self.is_member(list, to),
            Some(RepliesPolicy::None) | None => false,
        };
        let fits = match details.boosted_by {
            Some(_) => !mutes::hides_posts(self.view, self.user, details.user),
            None => {
                !details.has_unknown_parent()
                    && details.reply_to.as_ref().is_none_or(|parent| admits_reply_to(parent.author))
            }
        };
        fits && details.visibility() != Visibility::Direct && self.follow_admits(by, details)
    }

    /// Whether any post of a chain from a post up to its root is muted.
    pub(super) fn is_thread_muted(&self, chain: impl Iterator<Item = PostId>) -> bool {
        if !self.has_muted_threads.get_or_init(|| self.view.has_written(self.user, Collection::MutedThread)) {
            return false;
        }
        let mut known = self.muted.borrow_mut();
        let mut passed = Vec::new();
        let mut is_muted = false;
        for post in chain {
            let cached = known.get(&post).copied();
            let is_on = || self.view.is_on(self.user, Collection::MutedThread, &RecordKey::Post(post.clone()));
            is_muted = cached.unwrap_or_else(is_on);
            passed.push(post);
            if is_muted || cached.is_some() {
                break;
            }
        }
        known.extend(passed.into_iter().map(|post| (post, is_muted)));
        is_muted
    }

    fn load_filters(&self) -> Vec<LoadedFilter> {
        let prepare = |(_, rule): (u64, FilterRule)| {
            let keyword = if let FilterRule::Keyword(text, _) = &rule { Some(Keyword::new(text)) } else { None };
            (rule, keyword)
        };
        let rules = |id| self.values(Collection::FilterRule, Some(id)).into_iter().map(prepare).collect();
        let filters = self.values::<FilterSettings>(Collection::Filter, None).into_iter();
        let filters = filters.filter(|(_, filter)| !filter.expires.is_some_and(|end| mutes::is_past(self.view, end)));
        filters.map(|(id, filter)| (id, filter, rules(id))).collect()
    }

    /// The filters that match a post's text, content warning or descriptions.
    pub(super) fn matches(&self, post: &PostView) -> Vec<FilterMatch> {
        let filters = self.filters.get_or_init(|| self.load_filters());
        if filters.is_empty() {
            return Vec::new();
        }
        let descriptions = post.attachments().iter().filter_map(|one| one.description.as_deref());
        let descriptions =
            descriptions.chain(post.details.poll.iter().flat_map(|view| &view.poll.options).map(String::as_str));
        let remote = Vec::from_iter(post.details.remote().into_iter().flat_map(|content| content.texts()));
        let descriptions = descriptions.chain(remote.iter().map(String::as_str));
        let text = FilteredText::new(post.warning().into_iter().chain([post.text.as_str()]).chain(descriptions));
        let post_id = post.post_id();
        let matching = |(id, filter, rules): &LoadedFilter| {
            let keywords = rules.iter().filter_map(|rule| {
                let (FilterRule::Keyword(typed, is_whole), Some(keyword)) = rule else { return None };
                let is_found = if *is_whole { text.has_word(keyword) } else { text.contains(keyword) };
                is_found.then(|| typed.to_lowercase())
            });
            let keywords: Vec<String> = keywords.take(limits::FILTER_MATCHES_MAX).collect();
            let names_post =
                rules.iter().any(|(rule, _)| matches!(rule, FilterRule::Post(named, _) if *named == post_id));
            (names_post || !keywords.is_empty()).then(|| FilterMatch {
                id: *id,
                filter: filter.clone(),
                keywords,
                names_post,
            })
        };
        filters.iter().filter_map(matching).take(limits::FILTER_MATCHES_MAX).collect()
    }
}

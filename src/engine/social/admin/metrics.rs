//! Counts about the site and about another server. Restricted posts are in none of them.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::{posts, selection};
use crate::replica::rows::Walk;
use crate::social::accounts::ranking;
use crate::social::counts::Counter;
use crate::social::moderation;
use crate::social::tables::follows::Follows;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::names;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{calendar, journal, records};
use gaggle_base::id::UserId;
use gaggle_base::time::{DAY, Hlc, micros};
use gaggle_protocol::model::cluster::calendar::Calendar;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::admin_views::{Listing, ModeratedPost};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::admin::{Report, Triage};
use gaggle_protocol::model::users::metrics::{Metric, Series};

/// The posts on a server's page.
const NEWEST_POSTS: usize = 20;

/// Counts for the accounts that a rule for a domain would cover, or for the local ones.
pub(super) fn read(view: View<'_>, metrics: &[Metric], domain: Option<&str>, (first, last): (u64, u64)) -> Vec<Series> {
    let accounts = match domain {
        Some(domain) => selection::covered_by(view, domain).into_iter().collect(),
        None => ranking::registered(view.rows, "", TimeRange::ALL).map(|(_, user)| user).collect(),
    };
    let census = Census { view, accounts, calendar: calendar::load(view.rows), days: first..=last };
    metrics.iter().map(|metric| census.series(*metric)).collect()
}

struct Census<'a> {
    view: View<'a>,
    accounts: BTreeSet<UserId>,
    calendar: Calendar,
    days: RangeInclusive<u64>,
}

impl Census<'_> {
    fn series(&self, metric: Metric) -> Series {
        let view = self.view;
        let accounts = self.accounts.iter().copied();
        let follows = &Follows::new(self.view);
        let registered = |user| view.registration(user).map(|(at, _)| at.hlc);
        let is_active = |user: &UserId| !moderation::is_suspended(view.rows, *user);
        let within_days = |series: Series| Series { total: series.days.values().sum(), ..series };
        match metric {
            Metric::NewUsers => within_days(self.count(accounts.filter_map(registered))),
            Metric::OpenedReports => within_days(self.count(reports(view, |filed, _, _| Some(filed)))),
            Metric::ResolvedReports => within_days(self.count(reports(view, |_, _, triage| Some(triage.resolved?.1)))),
            Metric::InstanceAccounts => {
                let is_counted = |user: &UserId| is_active(user) || names::is_remote(view.rows, *user);
                self.count(accounts.filter(is_counted).filter_map(registered))
            }
            Metric::InstanceReports => {
                self.count(reports(view, |filed, about, _| self.accounts.contains(&about).then_some(filed)))
            }
            Metric::InstanceFollows => self.count(accounts.flat_map(|user| {
                let followers = records::owners(view.rows, &[Collection::Follow], &RecordKey::Account(user));
                followers.into_iter().filter(is_active).filter_map(move |one| Some(follows.since(one, user)?.hlc))
            })),
            Metric::InstanceFollowers => {
                let followees = accounts.flat_map(|user| follows.followees(user));
                self.count(followees.filter(|(user, _)| is_active(user)).map(|(_, at)| at.hlc))
            }
            Metric::InstanceStatuses => {
                let counter = Counter::new(view.rows);
                let total = accounts.clone().map(|user| u64::from(counter.account(user).posts)).sum();
                Series { total, ..self.count(accounts.flat_map(|user| self.posted(user))) }
            }
            Metric::ActiveUsers => {
                let mut active = Vec::from_iter(accounts.map(|user| self.posted(user)).filter(|all| !all.is_empty()));
                active.iter_mut().for_each(|times| times.dedup_by_key(|at| self.day(*at)));
                Series { total: active.len() as u64, ..self.count(active.concat()) }
            }
        }
    }

    fn day(&self, at: Hlc) -> u64 {
        self.calendar.date(at).0 / micros(DAY)
    }

    fn count(&self, times: impl IntoIterator<Item = Hlc>) -> Series {
        let mut series = Series::default();
        for day in times.into_iter().map(|at| self.day(at)) {
            series.total += 1;
            if self.days.contains(&day) {
                *series.days.entry(day).or_default() += 1;
            }
        }
        series
    }

    /// The times of an account's posts on the requested days.
    fn posted(&self, user: UserId) -> Vec<Hlc> {
        let posts = unrestricted_posts(self.view, user, |at| self.day(at) >= *self.days.start());
        posts.map(|item| item.timestamp.hlc).filter(|at| self.days.contains(&self.day(*at))).collect()
    }
}

/// The time that a function picks for each report, given when it was filed and whom it is about.
fn reports(view: View<'_>, pick: impl Fn(Hlc, UserId, Triage) -> Option<Hlc>) -> Vec<Hlc> {
    let mut times = Vec::new();
    journal::walk(view, Collection::Report, TimeRange::ALL, &mut |item, record| {
        if let (RecordKey::Id(key), Some(report)) = (&record.key, record.value.get::<Report>()) {
            let triage =
                view.value(operator_id(), Collection::ReportTriage, &RecordKey::Id(Triage::key(item.user, *key)));
            times.extend(pick(item.timestamp.hlc, report.account, triage.get().unwrap_or_default()));
        }
        Walk::On
    });
    times
}

/// An account's recent public and unlisted posts, the newest first. The subject of any other post is its restriction.
fn unrestricted_posts(view: View<'_>, user: UserId, is_recent: impl Fn(Hlc) -> bool) -> impl Iterator<Item = Item> {
    let items = Merged::new(view, &[Source::all(Topic::By(user))], None);
    let recent = items.take_while(move |item| is_recent(item.timestamp.hlc));
    recent.filter(|item| item.kind == Kind::Post && item.subject.is_empty())
}

/// What a server has sent last, also if it is hidden by now.
pub(super) fn newest_posts(view: View<'_>, domain: &str) -> Listing<ModeratedPost> {
    let mut newest: Vec<(Hlc, PostId)> = Vec::new();
    for user in selection::covered_by(view, domain) {
        let oldest = newest.get(NEWEST_POSTS - 1).map(|(at, _)| *at);
        let dated =
            |item: Item| Some((item.timestamp.hlc, PostId { author: user, request: item.cause(view.rows)?.request }));
        newest.extend(unrestricted_posts(view, user, |at| Some(at) > oldest).take(NEWEST_POSTS).filter_map(dated));
        newest.sort_by(|one, other| other.cmp(one));
        newest.truncate(NEWEST_POSTS);
    }
    let found = newest.iter().filter_map(|(at, post)| Some((*at, posts::reveal(view, post)?)));
    Listing { found: found.filter(|(_, one)| !one.post.visibility().is_restricted()).collect(), is_full: false }
}

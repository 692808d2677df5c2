//! Pagination as Mastodon defines it: `max_id` selects older items, `since_id` the newest items after an id, and `min_id`
//! the items directly after it.

use std::time::Duration;

use axum::http::{HeaderValue, Uri, header};
use axum::response::Response;
use serde::Deserialize;

use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, micros};
use gaggle_client::v2::{Client, ClientError, TimeRange};
use gaggle_web::ids;
use gaggle_web::params::{Cursor, Number};
use gaggle_web::server::caller::Caller;

/// How much later than a newer post an older post from another host may arrive.
const LATE: Duration = Duration::from_millis(500);

/// The parameters of a paginated endpoint.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct PageParams {
    pub(crate) max_id: Cursor,
    pub(crate) since_id: Cursor,
    pub(crate) min_id: Cursor,
    limit: Number,
}

/// The number of items on a page.
#[derive(Clone, Copy)]
pub(crate) struct PageSize {
    pub(crate) default: u32,
    pub(crate) max: u32,
}

impl PageSize {
    /// For posts, and for search results.
    pub(crate) const POSTS: Self = Self { default: 20, max: 40 };
    /// For accounts.
    pub(crate) const ACCOUNTS: Self = Self { default: 40, max: 80 };
    /// For followed hashtags.
    pub(crate) const TAGS: Self = Self { default: 100, max: 200 };
    /// For the notifications that an unread count includes.
    pub(crate) const UNREAD: Self = Self { default: 100, max: 1_000 };
    /// For notifications and their groups.
    pub(crate) const NOTIFICATIONS: Self = Self { default: 40, max: 80 };
}

impl PageParams {
    /// The parameters of the largest page that a route allows.
    pub(crate) fn largest() -> Self {
        Self { limit: Number(Some(u64::MAX)), ..Self::default() }
    }

    /// The requested number of items, within the bounds of `size`.
    pub(crate) fn limit(&self, size: PageSize) -> u32 {
        self.limit.0.map_or(size.default, |limit| u32::try_from(limit).unwrap_or(u32::MAX)).clamp(1, size.max)
    }

    /// The requested page of a list that is ordered by time.
    pub(crate) fn page(&self, size: PageSize) -> Page {
        self.page_by(size, ids::timestamp_of)
    }

    /// [`Self::page`] with the cluster's calendar applied to the ids that a client has built from dates.
    pub(crate) async fn dated_page(&self, client: &Client, size: PageSize) -> Result<Page, ClientError> {
        if [self.max_id.0, self.since_id.0, self.min_id.0].into_iter().all(|id| id.and_then(ids::date_in).is_none()) {
            return Ok(self.page(size));
        }
        let calendar = client.calendar().await?;
        Ok(self.page_by(size, |id| ids::date_in(id).map_or(Hlc(id), |date| calendar.timestamp(date))))
    }

    fn page_by(&self, size: PageSize, timestamp_of: impl Fn(u64) -> Hlc) -> Page {
        let timestamp = |id: &Cursor| id.0.map(&timestamp_of);
        let min = timestamp(&self.min_id);
        // `min_id` overrides `since_id`.
        let since = timestamp(&self.since_id).filter(|_| min.is_none());
        let lower = if min.is_some() { self.min_id } else { self.since_id };
        let before_account = self.max_id.1;
        let after_account = lower.1.map(ids::last_user);
        Page {
            max: timestamp(&self.max_id),
            since,
            min,
            until: None,
            before_account,
            after_account,
            limit: self.limit(size),
        }
    }
}

/// A range of timestamps, and the most items to return from it.
#[derive(Clone, Copy)]
pub(crate) struct Page {
    max: Option<Hlc>,
    since: Option<Hlc>,
    min: Option<Hlc>,
    /// An inclusive upper bound, set by [`Page::upto`].
    until: Option<Hlc>,
    /// As in [`TimeRange`].
    before_account: Option<UserId>,
    after_account: Option<UserId>,
    pub(crate) limit: u32,
}

impl Page {
    /// The items strictly between two timestamps.
    pub(crate) fn between(since: Hlc, max: Hlc, limit: u32) -> Self {
        Self {
            max: Some(max),
            since: Some(since),
            min: None,
            until: None,
            before_account: None,
            after_account: None,
            limit,
        }
    }

    /// The same range read from its newest end, and only below `before`, for a list that cannot be read otherwise.
    pub(crate) fn downwards(self, before: Option<Hlc>, limit: u32) -> Self {
        Self { max: before.or(self.max), since: self.since.or(self.min), min: None, limit, ..self }
    }

    /// The page as the cluster takes it.
    pub(crate) fn range(&self) -> TimeRange {
        let until = self.until.filter(|until| Some(*until) != self.max);
        let before = until.map(|until| Hlc(until.0.saturating_add(1))).or(self.max);
        TimeRange {
            before,
            after: self.min.or(self.since),
            from_oldest: self.is_upwards(),
            limit: self.limit,
            before_account: self.before_account.filter(|_| until.is_none()),
            after_account: self.after_account,
        }
    }

    /// The links of the items that [`Self::range`] selected. The last page has no `next`.
    pub(crate) fn links<T>(&self, items: &[(Hlc, T)]) -> Links {
        let has_older = items.len() >= to_usize(self.limit) || self.min.or(self.since).is_some();
        let at = |(at, _): &(Hlc, T)| *at;
        Links::of_timestamps(items.first().map(at), items.last().filter(|_| has_older).map(at))
    }

    /// The exclusive upper bound.
    pub(crate) fn before(&self) -> Option<Hlc> {
        self.max
    }

    /// Whether it asks for the newest items, without any bound.
    pub(crate) fn is_first(&self) -> bool {
        self.max.or(self.since).or(self.min).is_none()
    }

    /// Whether the page is read from its oldest end.
    pub(crate) fn is_upwards(&self) -> bool {
        self.min.is_some()
    }

    /// Whether a timestamp is in the range.
    pub(crate) fn contains(&self, timestamp: Hlc) -> bool {
        self.since.is_none_or(|since| timestamp > since)
            && self.min.is_none_or(|min| timestamp > min)
            && self.max.is_none_or(|max| timestamp < max)
            && self.until.is_none_or(|until| timestamp <= until)
    }

    /// The same page without the items after a timestamp.
    pub(crate) fn upto(&self, last: Hlc) -> Self {
        Self { until: Some(last), ..*self }
    }

    /// Whether an app polls with it, and will continue from the newest item that it gets.
    fn is_poll(&self) -> bool {
        self.is_upwards() || (self.since.is_some() && self.max.is_none())
    }

    /// An app that polls would never see an older item that arrives late. If `newest` is that recent, waits for such items,
    /// and returns the page to read again.
    pub(crate) async fn wait_for_late_items(&self, client: &Client, newest: Option<Hlc>) -> Option<Self> {
        let newest = newest.filter(|_| self.is_poll())?;
        self.wait_at_age(newest, client.cluster_time().0.saturating_sub(client.recent_date(newest).await.0)).await
    }

    async fn wait_at_age(&self, newest: Hlc, age_us: u64) -> Option<Self> {
        let wait = micros(LATE).checked_sub(age_us).filter(|_| self.is_poll())?;
        tokio::time::sleep(Duration::from_micros(wait)).await;
        Some(self.upto(newest))
    }

    /// Whether this timestamp, and every older one, is before the range.
    pub(crate) fn is_past(&self, timestamp: Hlc) -> bool {
        self.since.max(self.min).is_some_and(|begin| timestamp <= begin)
    }
}

/// The ids at the ends of a page, from which the neighbouring pages continue.
#[derive(Default)]
pub(crate) struct Links {
    pub(crate) newest: Option<String>,
    pub(crate) oldest: Option<String>,
    /// A further parameter of `prev`, with which the [home timeline](crate::feeds::home) finds late posts.
    pub(crate) arrived: Option<String>,
}

impl Links {
    /// The links of a page that is ordered by time.
    pub(crate) fn of_timestamps(newest: Option<Hlc>, oldest: Option<Hlc>) -> Self {
        Self { newest: newest.map(ids::of_timestamp), oldest: oldest.map(ids::of_timestamp), arrived: None }
    }
}

/// Adds the `Link` header: `prev` leads to newer items, and `next` to older ones.
pub(crate) fn with_links(
    mut response: Response,
    caller: &Caller,
    uri: &Uri,
    Links { newest, oldest, arrived }: Links,
) -> Response {
    let link = |name: &str, id: &str, rel: &str| {
        let query = uri.query().unwrap_or_default().as_bytes();
        let kept = form_urlencoded::parse(query)
            .filter(|(name, _)| !["max_id", "since_id", "min_id", "arrived", "access_token"].contains(&name.as_ref()));
        let arrived = arrived.iter().filter(|_| rel == "prev").map(|position| ("arrived", position));
        // The id comes last, for apps that take it from the end of the URL.
        let mut query = form_urlencoded::Serializer::new(String::new());
        let query = query.extend_pairs(kept).extend_pairs(arrived).append_pair(name, id).finish();
        format!("<{}{}?{query}>; rel=\"{rel}\"", caller.base, uri.path())
    };
    let links = [oldest.map(|id| link("max_id", &id, "next")), newest.map(|id| link("min_id", &id, "prev"))];
    let links = links.into_iter().flatten().collect::<Vec<_>>().join(", ");
    if let Some(links) = HeaderValue::from_str(&links).ok().filter(|links| !links.is_empty()) {
        response.headers_mut().insert(header::LINK, links);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::time::Wall;

    #[tokio::test(start_paused = true)]
    async fn a_page_read_upwards_waits_for_late_items() {
        let now = u64::try_from(jiff::Timestamp::now().as_microsecond()).unwrap();
        let fresh = Hlc::at(Wall(now));
        let old = Hlc::at(Wall(now - micros(LATE)));
        let upwards = Page { min: Some(Hlc(1)), ..PageParams::default().page(PageSize::POSTS) };
        let again = upwards.wait_at_age(fresh, 0).await.unwrap();
        assert!(again.contains(fresh) && !again.contains(Hlc(fresh.0 + 1)), "or it would have to wait again");
        assert!(upwards.wait_at_age(old, micros(LATE) + 1).await.is_none());
        assert!(PageParams::default().page(PageSize::POSTS).wait_at_age(fresh, 0).await.is_none());
    }
}

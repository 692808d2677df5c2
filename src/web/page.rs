//! Pages of a list, as apps ask for them: `max_id` gives what is older, `since_id` the newest after an id, `min_id` what comes next
//! after it.

use std::cmp::Reverse;
use std::time::Duration;

use axum::http::{HeaderValue, Uri, header};
use axum::response::Response;

use crate::client::{PageOf, PostList, ShownPost};
use crate::convert::to_usize;
use crate::time::{Hlc, micros};
use crate::web::caller::Caller;
use crate::web::error::ApiResult;
use crate::web::ids;
use crate::web::params::Params;

/// Posts of a page, unless asked otherwise.
const LIMIT: u64 = 20;
/// At most so many.
const LIMIT_MAX: u64 = 40;
/// A post of another host may arrive this much later than a newer one.
const LATE: Duration = Duration::from_millis(500);
/// After so many answers, a page that has something ends early. An empty one goes on: apps would take it for the end. Each answer may have
/// twice as many posts as the one before.
const ANSWERS_MAX: u32 = 10;

/// Which part of a list.
#[derive(Clone, Copy)]
pub(super) struct Page {
    max: Option<Hlc>,
    since: Option<Hlc>,
    min: Option<Hlc>,
    /// Nothing is later than this.
    until: Option<Hlc>,
    pub(super) limit: u32,
}

impl Page {
    pub(super) fn of(params: &Params) -> Self {
        Self::of_at_most(params, LIMIT, LIMIT_MAX)
    }

    /// With other limits.
    pub(super) fn of_at_most(params: &Params, default: u64, max: u64) -> Self {
        let id = |name| params.filled(name).and_then(ids::clock);
        let (min, limit) = (id("min_id"), limit(params, default, max));
        // Beside `min_id`, `since_id` says nothing.
        let since = id("since_id").filter(|_| min.is_none());
        Self { max: id("max_id"), since, min, until: None, limit }
    }

    /// What lies between two clocks.
    pub(super) fn between(since: Hlc, max: Hlc, limit: u32) -> Self {
        Self { max: Some(max), since: Some(since), min: None, until: None, limit }
    }

    /// The same for a list that can only be read from its newest end.
    pub(super) fn downwards(self) -> Self {
        Self { since: self.since.or(self.min), min: None, ..self }
    }

    /// The part of a list that is older than this.
    pub(super) fn before(&self) -> Option<Hlc> {
        self.max
    }

    /// Whether the page begins at its oldest end.
    pub(super) fn is_upwards(&self) -> bool {
        self.min.is_some()
    }

    /// Whether something belongs to the page that is older than its end.
    pub(super) fn holds(&self, clock: Hlc) -> bool {
        self.since.is_none_or(|since| clock > since)
            && self.min.is_none_or(|min| clock > min)
            && self.max.is_none_or(|max| clock < max)
            && self.until.is_none_or(|until| clock <= until)
    }

    /// Whoever asks for what came after a post goes on from the newest that he gets, and would never see an older one that arrives late.
    /// So if this is very new, waits for these. Then the page must be read again, up to here.
    pub(super) async fn after_late_ones(&self, newest: Option<Hlc>) -> Option<Self> {
        let newest = newest.filter(|_| self.is_upwards())?;
        let now = u64::try_from(jiff::Timestamp::now().as_microsecond()).unwrap_or_default();
        let wait = micros(LATE).checked_sub(now.saturating_sub(newest.wall().0))?;
        tokio::time::sleep(Duration::from_micros(wait)).await;
        Some(Self { until: Some(newest), ..*self })
    }

    /// Whether everything that is older than this is before the beginning of the page.
    pub(super) fn is_past(&self, clock: Hlc) -> bool {
        self.since.max(self.min).is_some_and(|begin| clock <= begin)
    }

    /// Reads the page from these lists together, newest first, without what is not wanted. Also returns the newest and the oldest
    /// clock that was looked at: the list goes on there.
    pub(super) async fn read(
        &self,
        caller: &Caller,
        of: &[PostList],
        is_wanted: impl Fn(&ShownPost) -> bool,
    ) -> ApiResult<(Vec<ShownPost>, Option<(Hlc, Hlc)>)> {
        let found = self.read_once(caller, of, &is_wanted).await?;
        match self.after_late_ones(found.1.map(|(newest, _)| newest)).await {
            Some(page) => page.read_once(caller, of, &is_wanted).await,
            None => Ok(found),
        }
    }

    async fn read_once(
        &self,
        caller: &Caller,
        of: &[PostList],
        is_wanted: &impl Fn(&ShownPost) -> bool,
    ) -> ApiResult<(Vec<ShownPost>, Option<(Hlc, Hlc)>)> {
        let (limit, mut found, mut ends) = (to_usize(self.limit), Vec::new(), None);
        let mut part = self.min.map_or(PageOf::Newest { before: self.max }, PageOf::After);
        for count in 0.. {
            if count > 0 {
                // A page that leaves out most posts costs as much as many others.
                of.iter().try_for_each(|_| caller.door.budgets.request(caller.payer))?;
            }
            let posts = self.answer(caller, of, part, self.limit.saturating_mul(1 << count.min(ANSWERS_MAX))).await?;
            let Some(last) = posts.last().map(|post| post.timestamp.hlc) else { break };
            part = if self.is_upwards() { PageOf::After(last) } else { PageOf::Newest { before: Some(last) } };
            let mut is_whole = of.len() == 1;
            for post in posts.into_iter().filter(|post| self.holds(post.timestamp.hlc)) {
                if found.len() == limit {
                    break;
                }
                let clock = post.timestamp.hlc;
                ends = Some(ends.map_or((clock, clock), |(newest, oldest)| (clock.max(newest), clock.min(oldest))));
                if is_wanted(&post) { found.push(post) } else { is_whole = false }
            }
            let is_enough = found.len() == limit || count + 1 >= ANSWERS_MAX && !found.is_empty();
            if is_whole || is_enough || !self.holds(last) {
                break;
            }
        }
        found.sort_by_key(|post| Reverse(post.timestamp.hlc));
        Ok((found, ends))
    }

    /// The next posts of these lists, in the order in which the page is read.
    async fn answer(&self, caller: &Caller, of: &[PostList], part: PageOf, count: u32) -> ApiResult<Vec<ShownPost>> {
        let place = |post: &ShownPost| {
            let clock = post.timestamp.hlc.0;
            if self.is_upwards() { clock } else { u64::MAX - clock }
        };
        let (mut posts, mut end) = (Vec::new(), u64::MAX);
        for list in of {
            let answer = caller.client.page(list.clone(), part, count).await?;
            // What comes behind it in this list is not known yet.
            end = answer.iter().map(place).max().map_or(end, |last| end.min(last));
            posts.extend(answer);
        }
        posts.retain(|post| place(post) <= end);
        posts.sort_by_key(place);
        posts.dedup_by_key(|post| post.timestamp.hlc);
        Ok(posts)
    }
}

/// How many things are asked for.
pub(super) fn limit(params: &Params, default: u64, max: u64) -> u32 {
    u32::try_from(params.number("limit").unwrap_or(default).clamp(1, max)).unwrap_or(u32::MAX)
}

/// Tells where the list goes on: `prev` is newer than the first of these ids, `next` is older than the second.
pub(super) fn with_links(
    mut response: Response,
    caller: &Caller,
    uri: &Uri,
    (newest, oldest): (Option<String>, Option<String>),
) -> Response {
    let link = |name: &str, id: &str, rel: &str| {
        let query = uri.query().unwrap_or_default().as_bytes();
        let kept = form_urlencoded::parse(query)
            .filter(|(name, _)| !["max_id", "since_id", "min_id", "access_token"].contains(&name.as_ref()));
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(kept).append_pair(name, id).finish();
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
    use crate::time::Wall;

    #[tokio::test(start_paused = true)]
    async fn a_page_that_is_read_upwards_waits_for_what_may_come_late() {
        let now = u64::try_from(jiff::Timestamp::now().as_microsecond()).unwrap();
        let (fresh, old) = (Hlc::at(Wall(now)), Hlc::at(Wall(now - micros(LATE))));
        let upwards = Page { min: Some(Hlc(1)), ..Page::of(&Params::default()) };
        let again = upwards.after_late_ones(Some(fresh)).await.unwrap();
        assert!(again.holds(fresh) && !again.holds(Hlc(fresh.0 + 1)), "or it would have to wait again");
        assert!(upwards.after_late_ones(Some(old)).await.is_none());
        assert!(Page::of(&Params::default()).after_late_ones(Some(fresh)).await.is_none());
    }
}

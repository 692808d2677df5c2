//! Walks the replies below a remote post: its author's own first, and then level by level.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use tokio::sync::Notify;
use url::Url;

use super::fetch::{Bounds, Fetcher};
use super::site::Site;
use super::{accounts, posts};
use crate::error::{ApiError, ApiResult};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::v2::remote::remote_id;
use gaggle_federation::{Collection, Document, Note, Reference, same_origin};

/// The replies after which the request that has opened the thread gets its response.
const FIRST_PAGE: usize = 20;
/// The documents that are fetched at a time.
const AT_ONCE: usize = 4;
/// The posts and pages that one walk considers.
const STEPS_MAX: usize = 10 * limits::THREAD_POSTS_MAX;
/// The replies and pages that wait with their content. Of further ones only a URL is kept, which bounds the memory.
const EMBEDDED_MAX: usize = 16;

/// What a step reads, in the order of priority.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    /// A reply that seems to be the author's.
    OwnReply,
    /// A page of the replies to one of the author's posts.
    OwnPage,
    /// A reply on the author's server. It may be the author's, if URIs do not show that.
    NearReply,
    Reply,
    Page,
}

struct Step {
    target: Target,
    reference: Reference,
    /// The post whose replies these are.
    parent: Url,
}

enum Found {
    Page(Collection),
    Reply(Box<Note>),
    /// A reply that is stored: its URI, its author and the collection of its replies.
    Known(Url, UserId, Option<Url>),
}

struct Walk<'a> {
    author: &'a Url,
    waiting: BTreeMap<(Target, usize), Step>,
    seen: BTreeSet<Url>,
    steps: usize,
    /// How many of the waiting steps hold a document.
    embedded: usize,
}

/// Stores as many replies as a thread can show. What cannot be fetched is skipped.
pub(super) async fn store_replies(site: &Site, root: &Note, first_page: &Notify) {
    let mut fetcher = Fetcher::within(site, Bounds::THREAD);
    let mut count = 0;
    let mut walk =
        Walk { author: &root.author, waiting: BTreeMap::new(), seen: [root.id.clone()].into(), steps: 0, embedded: 0 };
    walk.add(Target::OwnPage, root.replies.clone(), &root.id);
    while count < limits::THREAD_POSTS_MAX && !fetcher.is_exhausted() && !walk.waiting.is_empty() {
        let steps = walk.next_steps();
        let reads = Vec::from_iter(steps.iter().map(|step| read(fetcher.clone(), step)));
        // Recent posts are listed by their arrival, so they are stored one by one.
        for (step, found) in steps.iter().zip(join_all(reads).await) {
            let (uri, author, replies) = match found {
                Ok(Found::Page(page)) => {
                    walk.add_page(step, page);
                    continue;
                }
                Ok(Found::Known(uri, author, replies)) => (uri, author, replies.map(Reference::Link)),
                Ok(Found::Reply(note)) => match posts::store_fetched(&mut fetcher, &note).await {
                    Ok(post) => (note.id, post.author, note.replies),
                    Err(_) => continue,
                },
                Err(_) => continue,
            };
            walk.add(
                if author == remote_id(root.author.as_str()) { Target::OwnPage } else { Target::Page },
                replies,
                &uri,
            );
            count += 1;
            if count == FIRST_PAGE {
                first_page.notify_one();
            }
        }
    }
}

impl Walk<'_> {
    fn add(&mut self, target: Target, reference: Option<Reference>, parent: &Url) {
        let Some(mut reference) = reference.filter(|_| self.steps < STEPS_MAX) else { return };
        // A page may have no URL, so the author's get more space.
        let is_full = self.embedded >= if target == Target::OwnPage { 2 * EMBEDDED_MAX } else { EMBEDDED_MAX };
        let link = match reference.embedded() {
            Some(Document::Collection(page)) if page.items.is_empty() => match (&page.first, &page.next) {
                (Some(first), _) if first.id().is_some() || !is_full => {
                    return self.add(target, Some(first.clone()), parent);
                }
                (None, Some(next)) => Some(next),
                // An embedded collection may give only its size.
                (None, None) if page.total.unwrap_or_default() == 0 => return,
                (_, _) => reference.id(),
            },
            Some(_) | None => reference.id().filter(|_| is_full),
        };
        match link.cloned() {
            Some(link) => reference = Reference::Link(link),
            None if is_full => return,
            None => {}
        }
        // An embedded page may have the id of the page that it leads to.
        let is_page = matches!(reference.embedded(), Some(Document::Collection(_)));
        if is_page || reference.id().is_some_and(|id| self.seen.insert(id.clone())) {
            self.steps += 1;
            self.embedded += usize::from(reference.embedded().is_some());
            self.waiting.insert((target, self.steps), Step { target, reference, parent: parent.clone() });
        }
    }

    fn add_page(&mut self, step: &Step, page: Collection) {
        for item in page.items {
            let target = match (item.embedded(), item.id()) {
                (Some(Document::Object(note)), _) if note.author == *self.author => Target::OwnReply,
                (_, Some(id)) if id.as_str().starts_with(&format!("{}/", self.author)) => Target::OwnReply,
                (_, Some(id)) if same_origin(id, self.author) => Target::NearReply,
                (_, _) => Target::Reply,
            };
            self.add(target, Some(item), &step.parent);
        }
        // With more replies in sight than fit, further pages can wait.
        let target = if self.waiting.len() > limits::THREAD_POSTS_MAX { Target::Page } else { step.target };
        self.add(target, page.first.or(page.next.map(Reference::Link)), &step.parent);
    }

    /// The next steps of the highest priority.
    fn next_steps(&mut self) -> Vec<Step> {
        let Some(&(target, _)) = self.waiting.keys().next() else { return Vec::new() };
        let taken = self.waiting.extract_if(..=(target, usize::MAX), |_, _| true).take(AT_ONCE);
        let steps = Vec::from_iter(taken.map(|(_, step)| step));
        self.embedded -= steps.iter().filter(|step| step.reference.embedded().is_some()).count();
        steps
    }
}

async fn read(mut fetcher: Fetcher<'_>, Step { target, reference, parent }: &Step) -> ApiResult<Found> {
    let site = fetcher.site;
    if matches!(target, Target::OwnPage | Target::Page) {
        return fetcher.page(reference, parent).await.map(Found::Page);
    }
    if let Some(uri) = reference.id()
        && let Some(post) = posts::stored(site, uri).await?
    {
        let view = site.client.federated_post(UserId::NOBODY, post.clone()).await?;
        return Ok(Found::Known(
            uri.clone(),
            post.author,
            view.and_then(|view| view.details.remote()?.replies.as_ref()?.parse().ok()),
        ));
    }
    let Document::Object(note) = fetcher.follow(reference, parent).await? else { return Err(ApiError::not_found()) };
    // A collection can name any post.
    if note.vote().is_some() || note.in_reply_to.is_none() {
        return Err(ApiError::not_found());
    }
    accounts::find(&mut fetcher, &note.author).await?;
    Ok(Found::Reply(note))
}

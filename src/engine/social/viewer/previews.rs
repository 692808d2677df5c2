//! The preview of a link to one of this site's posts is a copy of that post's text, so it has that post's readers.
//!
//! A site that has never federated does not store its own address. There, the address of a post that is gone is recognised by
//! its form and by its account's name. At worst, a namesake's post on another Gaggle loses its preview.

use super::access::Viewer;
use super::admitted::Admitted;
use crate::replica::rows;
use crate::social::tables::item::Item;
use crate::social::tables::records::RecordRow;
use crate::social::tables::view::View;
use crate::social::tables::{by_time, names, posts, remote};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::former::Alias;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::RecordKey;

/// Gaggle's timestamps since 1979 are larger than this, and the ids of other servers are smaller.
const TIMESTAMP_MIN: u64 = 1 << 60;

/// The post of this site that a link leads to.
pub(crate) enum Linked {
    /// Its page, or that of a boost of it.
    Post(PostId),
    Gone,
}

impl Linked {
    /// `None` if the link leads to anything else.
    pub(crate) fn of(view: View<'_>, url: &str) -> Option<Self> {
        let (host, path) = url.split_once("://")?.1.split(['?', '#']).next()?.split_once('/')?;
        let mut segments = path.split('/').filter(|segment| !segment.is_empty());
        let (name, id) = match segments.next()? {
            "users" => (segments.next()?, segments.nth(1)?),
            first => (first.strip_prefix('@').or_else(|| first.strip_prefix("%40"))?, segments.next()?),
        };

        let view = view.unbounded();
        if let Some(post) = PostId::from_slug(id) {
            return posts::request(view.rows, &post).map(|_| Self::Post(post));
        }
        let at = id.parse().ok().filter(|at| *at >= TIMESTAMP_MIN).map(Hlc);
        if let Some(post) = at.and_then(|at| post_of(view, by_time::items_at(view, at).first()?)) {
            return Some(Self::Post(post));
        }

        let Some(site) = remote::site(view.rows) else {
            return at.and(names::resolve_name(view.rows, name)).map(|_| Self::Gone);
        };
        let is_own = site.url.split_once("://").is_some_and(|(_, own)| own.eq_ignore_ascii_case(host));
        let former = || remote::post_by_key(view.rows, Alias::Post.key(id)).map_or(Self::Gone, Self::Post);
        (is_own && id.starts_with(|first: char| first.is_ascii_digit())).then(former)
    }
}

/// The post that an item is, or boosts.
fn post_of(view: View<'_>, item: &Item) -> Option<PostId> {
    if item.kind == Kind::Post {
        return Some(PostId { author: item.user, request: item.cause(view.rows)?.request });
    }
    let RecordKey::Post(post) = rows::decode::<RecordRow>(&item.row(view.rows)?)?.record.key else { return None };
    Some(post)
}

/// The account of another server whose post a link leads to.
fn remote_author(view: View<'_>, url: &str) -> Option<UserId> {
    let (host, rest) = url.split_once("://")?.1.split_once("/@")?;
    names::resolve_name(view.rows, &format!("{}@{host}", rest.split_once('/')?.0))
}

impl Viewer<'_> {
    /// Whether the viewer may see the preview of a link.
    pub(crate) fn may_see_preview(&self, url: &str) -> bool {
        match Linked::of(self.view, url) {
            None => {
                self.admitted() != Admitted::Anonymous
                    || remote_author(self.view, url).is_none_or(|one| self.admits_author(one))
            }
            Some(Linked::Post(post)) => self.check_readable(&post).is_ok(),
            Some(Linked::Gone) => false,
        }
    }
}

//! Which posts of a timeline a request wants. The primary picks its lists by this, and streams test each post with it.

use minicbor::{Decode, Encode};

use super::response::PostView;
use crate::model::posts::post::Visibility;
use crate::model::text::{Part, tag_key};
use gaggle_base::id::UserId;

/// The most items in each list of a selection.
pub const CONDITIONS_MAX: usize = 8;

/// Something that a selection leaves out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Omitted {
    /// Replies to other accounts. Continuing one's own thread does not count.
    #[n(0)]
    Replies,
    /// Boosts.
    #[n(1)]
    Boosts,
    /// What has no attachment. A boost has none of its own.
    #[n(2)]
    WithoutMedia,
    /// What shows no quoted post.
    #[n(3)]
    WithoutQuote,
    /// In a context: the opened post, if it is local and unrestricted, and has neither a parent nor replies.
    #[n(4)]
    LonePost,
}

/// Where a post comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PostOrigin {
    /// This site.
    #[n(0)]
    Local,
    /// Another server.
    #[n(1)]
    Remote,
    /// This site, which shares it with other servers.
    #[n(2)]
    Shared,
}

/// The conditions that a post must meet. The default has none.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct PostSelection {
    /// What is left out.
    #[n(0)]
    pub omitted: Vec<Omitted>,
    /// Only posts with this visibility or a wider one.
    #[n(1)]
    pub narrowest: Option<Visibility>,
    /// Only posts from there.
    #[n(2)]
    pub origin: Option<PostOrigin>,
    /// Only posts with all of these hashtags, in any spelling. A boost has none of its own.
    #[n(3)]
    pub all_tags: Vec<String>,
    /// Only posts with none of these hashtags.
    #[n(4)]
    pub no_tags: Vec<String>,
    /// Only posts whose first link is this one.
    #[n(5)]
    pub link: Option<String>,
    /// Only the posts that this account wrote.
    #[n(6)]
    pub author: Option<UserId>,
}

impl PostSelection {
    /// Every post.
    pub const ALL: Self = Self {
        omitted: Vec::new(),
        narrowest: None,
        origin: None,
        all_tags: Vec::new(),
        no_tags: Vec::new(),
        link: None,
        author: None,
    };

    /// The posts with this visibility or a wider one.
    pub fn within(narrowest: Visibility) -> Self {
        Self { narrowest: Some(narrowest), ..Self::ALL }
    }

    /// The same selection, which also leaves these out.
    #[must_use]
    pub fn without(mut self, omitted: impl IntoIterator<Item = Omitted>) -> Self {
        self.omitted.extend(omitted);
        self
    }

    /// Whether it leaves something out.
    pub fn omits(&self, what: Omitted) -> bool {
        self.omitted.contains(&what)
    }

    /// Whether a boost can meet it.
    pub fn admits_boosts(&self) -> bool {
        !self.omits(Omitted::Boosts)
            && !self.omits(Omitted::WithoutMedia)
            && self.all_tags.is_empty()
            && self.link.is_none()
            && self.author.is_none()
    }

    /// Whether a post meets it, as a reader gets that post.
    pub fn admits(&self, post: &PostView) -> bool {
        self.admits_content(post) && self.admits_references(post)
    }

    /// The conditions that give the same result for every reader.
    pub fn admits_content(&self, post: &PostView) -> bool {
        let details = &post.details;
        let is_from = |origin| match origin {
            PostOrigin::Local => details.remote().is_none(),
            PostOrigin::Remote => details.remote().is_some(),
            PostOrigin::Shared => details.remote().is_none() && details.federated.is_some(),
        };
        (details.boosted_by.is_none() || self.admits_boosts())
            && (!self.omits(Omitted::WithoutMedia) || has_media(post))
            && self.narrowest.is_none_or(|narrowest| post.visibility() <= narrowest)
            && self.origin.is_none_or(is_from)
            && self.author.is_none_or(|author| author == details.user)
            && self.link.as_deref().is_none_or(|link| post.written().first_link() == Some(link))
            && self.admits_tags(post)
    }

    /// The conditions on its parent and its quote, which a reader may not be allowed to know of.
    pub fn admits_references(&self, post: &PostView) -> bool {
        !self.omits_as_reply(post) && (!self.omits(Omitted::WithoutQuote) || post.quoted().is_some())
    }

    /// Whether it leaves a post out for being a reply. The boost of a reply is none.
    fn omits_as_reply(&self, post: &PostView) -> bool {
        let details = &post.details;
        self.omits(Omitted::Replies)
            && details.boosted_by.is_none()
            && (details.has_unknown_parent() || details.reply_to.as_ref().is_some_and(|to| to.author != details.user))
    }

    fn admits_tags(&self, post: &PostView) -> bool {
        if self.all_tags.is_empty() && self.no_tags.is_empty() {
            return true;
        }
        let key = |part| if let Part::Hashtag(tag) = part { Some(tag_key(tag)) } else { None };
        let keys = Vec::from_iter(post.parts().into_iter().filter_map(key));
        let has = |tag: &String| keys.contains(&tag_key(tag));
        self.all_tags.iter().all(has) && !self.no_tags.iter().any(has)
    }
}

fn has_media(post: &PostView) -> bool {
    !post.attachments().is_empty() || post.details.remote().is_some_and(|content| !content.media.is_empty())
}

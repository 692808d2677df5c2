//! Turns the items of a list into the posts that one viewer gets.

use super::access::Viewer;
use super::interests::Interests;
use super::reach;
use super::render::Renderer;
use crate::social::tables::item::Item;
use crate::social::tables::names;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{Post, Visibility};
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::post_selection::PostSelection;
use gaggle_protocol::model::requests::response::PostView;

/// What a list omits, besides what the viewer may not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Filter {
    /// Nothing: the viewer asks for exactly these posts.
    Nothing,
    /// The list of removed posts: nothing for operators, and other accounts' posts for everybody else.
    Removed,
    /// Boosts.
    Boosts,
    /// Boosts of other accounts that are muted or blocked. A mute does not hide the profile that the viewer opens.
    MutedBoosts,
    /// Muted and blocked accounts.
    Muted,
    /// Those, posts that are not public, and silenced accounts that the viewer does not follow.
    Public,
    /// Those and the languages that the viewer does not read.
    Languages,
    /// Those and the posts of other servers.
    Local,
    /// What [`Self::Public`] omits, and the posts of accounts that opted out of search, except posts that the viewer wrote, received or marked.
    Search,
    /// What does not belong in the home timeline.
    Home,
    /// The same, where the home timeline includes what was posted before a follow.
    HomeWithHistory,
    /// What the list with this id does not show.
    List(u64),
    /// Muted and blocked accounts, and messages that do not [reach] the viewer.
    Messages,
}

impl Filter {
    /// Whether it omits the accounts that the viewer has muted or blocked.
    pub(crate) fn omits_muted(self) -> bool {
        !matches!(self, Self::Nothing | Self::Removed | Self::Boosts | Self::MutedBoosts)
    }
}

/// Reads items for one viewer.
pub(crate) struct Reader<'a> {
    pub(crate) viewer: &'a Viewer<'a>,
    renderer: Renderer<'a>,
    interests: Interests<'a>,
    filter: Filter,
    selection: Option<&'a PostSelection>,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(viewer: &'a Viewer<'a>, filter: Filter) -> Self {
        let interests = Interests::new(viewer.view, viewer.user);
        let interests = if filter == Filter::HomeWithHistory { interests.with_history() } else { interests };
        Self { viewer, renderer: Renderer::new(viewer.view), interests, filter, selection: None }
    }

    /// The same reader, which also omits what a selection does not admit.
    pub(crate) fn selecting(self, selection: Option<&'a PostSelection>) -> Self {
        Self { selection, ..self }
    }

    /// How many items a page may visit. A language that nobody writes must not cost a scan of all posts.
    pub(crate) fn items_max(&self) -> usize {
        const WITH_LANGUAGES: usize = 10_000;
        let selects = matches!(self.filter, Filter::Languages | Filter::Local);
        if selects && !self.viewer.preferences.languages().is_empty() { WITH_LANGUAGES } else { usize::MAX }
    }

    /// Whether an item has a post that [`Self::read`] would consider. This is cheaper, because it counts nothing.
    pub(crate) fn has(&mut self, item: &Item) -> bool {
        self.renderer.uncounted(item).is_some_and(|post| self.accepts(item, post.view()))
    }

    /// The post of an item, unless the viewer may not read it or the filter omits it. The caller sets the cursor.
    pub(crate) fn read(&mut self, item: &Item) -> Option<PostView> {
        // The checks without a lookup come first: a muted account may have thousands of posts.
        if (self.filter.omits_muted() && self.interests.hides(item.user))
            || (self.filter == Filter::Boosts && item.kind != Kind::Post)
            || (self.filter == Filter::Local && names::is_remote(self.viewer.view.rows, item.user))
            || self.viewer.is_blocked_by(item.user)
        {
            return None;
        }
        if item.kind == Kind::Post
            && let Some(restriction) = Post::restriction_in(&item.subject)
            && (!self.viewer.may_know_listed(item)
                || (matches!(self.filter, Filter::List(_)) && restriction.visibility == Visibility::Direct))
        {
            return None;
        }
        // A search reads many posts once.
        let is_cached = !matches!(self.filter, Filter::Removed | Filter::Search);
        let rendered = if let Some(cached) = is_cached.then(|| self.viewer.cached(item)).flatten() {
            cached.filter(|post| self.accepts(item, &post.post))?
        } else {
            let post = if self.filter == Filter::Removed {
                self.renderer.unmoderated(item)
            } else {
                self.renderer.uncounted(item)
            };
            let post = post.filter(|post| self.accepts(item, post.view()))?;
            self.renderer.counted(post)
        };
        if matches!(self.filter, Filter::Home | Filter::HomeWithHistory) && !self.interests.wants(item.user, &rendered)
        {
            return None;
        }
        let post = self.viewer.reveal(rendered)?;
        if self.selection.is_some_and(|selection| !selection.admits_references(&post)) {
            return None;
        }
        let post = self.viewer.with_marks(post);
        (self.filter != Filter::Search || self.is_searchable(&post)).then_some(post)
    }

    fn accepts(&self, item: &Item, post: &PostView) -> bool {
        let details = &post.details;
        self.viewer.may_see(details)
            && self.selection.is_none_or(|selection| selection.admits_content(post))
            && match self.filter {
                Filter::Nothing | Filter::Boosts => true,
                Filter::Removed => [details.user, operator_id()].contains(&self.viewer.user),
                Filter::MutedBoosts => details.user == item.user || !self.interests.hides(details.user),
                Filter::Muted | Filter::Search => !self.interests.hides(details.user),
                Filter::Messages => {
                    !self.interests.hides(details.user) && reach::delivers(self.viewer, item.timestamp, details)
                }
                Filter::Public | Filter::Languages | Filter::Local => {
                    details.visibility() == Visibility::Public
                        && (self.filter == Filter::Public || self.viewer.preferences.public_admits(details))
                        && !self.interests.hides(details.user)
                        && !self.interests.is_limited(details.user)
                }
                Filter::Home | Filter::HomeWithHistory => {
                    self.interests.wants_details(item.user, post)
                        && self.viewer.preferences.home_admits(item.user, details)
                }
                Filter::List(id) => self.viewer.preferences.list_admits(id, item.user, details),
            }
    }

    fn is_searchable(&self, post: &PostView) -> bool {
        let user = self.viewer.user;
        let details = &post.details;
        (post.visibility() == Visibility::Public
            && self.viewer.may_search(details.user)
            && !self.interests.is_limited(details.user))
            || details.user == user
            || details.recipients().contains(&user)
            || !details.marks.is_empty()
            || self.viewer.is_mentioned_in(post)
    }
}

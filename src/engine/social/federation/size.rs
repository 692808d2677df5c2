//! Keeps a response within a frame, however long its posts and profiles are (P9).
//!
//! Timelines and streams end a page by its bytes. Other lists have a fixed number of items, so a few long posts from one
//! server could make a user's notifications unreadable. Their last long items are shortened: a remote post loses its
//! HTML and shows its plain text, and a local one shows its marked start.

use std::collections::BTreeSet;

use gaggle_base::limits;
use gaggle_protocol::model::remote::{Migration, RemoteContent, RemoteProfile};
use gaggle_protocol::model::requests::admin_views::{AccountView, Listing, ModeratedPost, ReportView};
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::text::Markup;
use gaggle_protocol::model::users::account::Profile;
use gaggle_protocol::model::users::account::ProfileExtras;

/// The bytes that a shortened text keeps.
const SHORT_BYTES: usize = 1_000;

/// What can be long.
pub(crate) enum Part<'a> {
    Post(&'a mut RemoteContent),
    Profile(&'a mut RemoteProfile),
    Text(&'a mut String),
    Extras(&'a mut ProfileExtras),
    Markup(&'a mut Option<Box<Markup>>),
}

impl Part<'_> {
    fn bytes(&self) -> usize {
        match self {
            Self::Post(content) => tagged::encode(&**content).len(),
            Self::Profile(profile) => tagged::encode(&**profile).len(),
            Self::Text(text) => text.len(),
            Self::Markup(markup) => markup.as_deref().map_or(0, Markup::content_bytes),
            Self::Extras(extras) => tagged::encode(&**extras).len(),
        }
    }

    fn shorten(&mut self) {
        match self {
            Self::Post(content) => {
                let uri = std::mem::take(&mut content.uri);
                let published = content.published;
                **content = RemoteContent { uri, published, ..RemoteContent::default() };
            }
            Self::Profile(profile) => {
                (profile.note, profile.fields, profile.emojis) = Default::default();
                (profile.url, profile.header, profile.outbox, profile.featured) = Default::default();
                profile.migration = Migration::default();
                profile.details = None;
            }
            Self::Text(text) => {
                text.truncate(text.floor_char_boundary(SHORT_BYTES));
                text.push_str(" […]");
            }
            Self::Markup(markup) => **markup = None,
            Self::Extras(extras) => **extras = ProfileExtras::default(),
        }
    }
}

/// A response, or an item of one, that may have posts or profiles.
pub(crate) trait HasTexts {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>);
}

/// The response with its last long parts shortened, until the others fit. Local texts have space of their own.
pub(crate) fn fit<T: HasTexts>(mut response: T) -> T {
    let mut parts = Vec::new();
    response.collect(&mut parts);
    let sized = parts.into_iter().map(|part| (part.bytes(), part));
    let (remote, local): (Vec<_>, Vec<_>) =
        sized.partition(|(_, part)| matches!(part, Part::Post(_) | Part::Profile(_)));

    // A gateway reads more items than it shows, so the first ones stay whole. So does a part within its share.
    let share = limits::ANSWER_BYTES_MAX / remote.len().max(1);
    let mut left: usize = remote.iter().map(|(bytes, _)| bytes).sum();
    for (bytes, mut part) in remote.into_iter().rev() {
        if left > limits::ANSWER_BYTES_MAX && bytes > share {
            part.shorten();
            left -= bytes;
        }
    }

    for (bytes, mut part) in local {
        left += bytes;
        if left > 2 * limits::ANSWER_BYTES_MAX {
            part.shorten();
        }
    }
    response
}

fn each<'a, T: HasTexts + 'a>(items: impl IntoIterator<Item = &'a mut T>, parts: &mut Vec<Part<'a>>) {
    items.into_iter().for_each(|item| item.collect(parts));
}

impl HasTexts for String {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>) {
        parts.extend((self.len() > SHORT_BYTES).then_some(Part::Text(self)));
    }
}

impl HasTexts for PostView {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>) {
        let details = &mut self.details;
        let descriptions = details.attachments.iter_mut().flatten().flat_map(|one| &mut one.description);
        let texts = Vec::from_iter(descriptions.chain([&mut self.text]));
        let markup = Part::Markup(&mut details.markup);
        if texts.iter().map(|text| text.len()).sum::<usize>() + markup.bytes() > limits::POST_BYTES_MAX {
            parts.push(markup);
            each(texts, parts);
        }
        parts.extend(details.federated.as_mut().and_then(|one| one.remote.as_mut()).map(Part::Post));
        each(details.quote.as_mut().and_then(|quote| quote.post.as_deref_mut()), parts);
    }
}

impl HasTexts for Profile {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>) {
        parts.extend(self.remote.as_deref_mut().map(Part::Profile));
        parts.extend(
            self.extras.as_deref_mut().map(Part::Extras).filter(|part| part.bytes() > limits::LARGE_RECORD_BYTES_MAX),
        );
        parts.extend((self.about.len() > limits::TEXT_BYTES_MAX).then_some(Part::Text(&mut self.about)));
        each(self.moved.as_deref_mut(), parts);
    }
}

impl HasTexts for QueryResponse {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>) {
        match self {
            Self::Profiles { profiles, .. } => each(profiles, parts),
            Self::Notifications { found, .. } => {
                // Seventy likes of one long post must not use up the space of an older message.
                let mut seen = BTreeSet::new();
                let posts = found.iter_mut().flat_map(|one| &mut one.post);
                let (first, repeated): (Vec<_>, Vec<_>) = posts.partition(|post| seen.insert(post.post_id()));
                each(first.into_iter().chain(repeated), parts);
            }
            Self::Conversations { found, .. } => each(found.iter_mut().map(|one| &mut one.last), parts),
            Self::DatedProfiles(found) => each(found.iter_mut().map(|(_, profile)| profile), parts),
            Self::Suggestions(found) => each(found.iter_mut().map(|(_, profile)| profile), parts),
            Self::Posts { .. } | Self::Devices(_) | Self::Exported { .. } => {}
            Self::WhoAmI { .. } | Self::Names { .. } | Self::Relationships(_) | Self::Totals { .. } => {}
            Self::Value(_) | Self::Trends(_) | Self::Activity(_) => {}
            Self::OnlyHidden { .. } | Self::ClusterRecords { .. } | Self::DatedTags(_) | Self::Records { .. } => {}
        }
    }
}

impl<T: HasTexts> HasTexts for Listing<T> {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>) {
        each(self.found.iter_mut().map(|(_, item)| item), parts);
    }
}

impl HasTexts for AccountView {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>) {
        self.profile.collect(parts);
    }
}

impl HasTexts for ModeratedPost {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>) {
        self.post.collect(parts);
    }
}

impl HasTexts for ReportView {
    fn collect<'a>(&'a mut self, parts: &mut Vec<Part<'a>>) {
        each([&mut self.reporter, &mut self.target], parts);
        each(&mut self.posts, parts);
    }
}

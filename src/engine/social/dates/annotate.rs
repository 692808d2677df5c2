//! Adds dates to responses. This is the last step of a read, so caches and indexes know only timestamps.
//!
//! A timestamp that also serves as an id gets its date in a second field. Any other is replaced by its date.

use crate::replica::rows::Rows;
use crate::social::tables::calendar;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::cluster::calendar::{Calendar, PostDates};
use gaggle_protocol::model::requests::admin_views::{AccountView, Listing, ModeratedPost, ReportView, SiteInfo};
use gaggle_protocol::model::requests::response::{Notification, PostView, QueryResponse, StreamEvent};
use gaggle_protocol::model::users::account::Profile;

/// A response, or a part of one, that has timestamps.
pub(crate) trait Annotate {
    fn annotate(&mut self, calendar: &Calendar);
}

/// The response with its dates.
pub(crate) fn annotate<T: Annotate>(rows: &dyn Rows, mut response: T) -> T {
    let calendar = calendar::load(rows);
    if !calendar.0.is_empty() {
        response.annotate(&calendar);
    }
    response
}

fn each<'a, T: Annotate + 'a>(parts: impl IntoIterator<Item = &'a mut T>, calendar: &Calendar) {
    parts.into_iter().for_each(|part| part.annotate(calendar));
}

impl Annotate for Hlc {
    fn annotate(&mut self, calendar: &Calendar) {
        *self = calendar.corrected(*self).map_or(*self, Self::at);
    }
}

impl Annotate for PostView {
    fn annotate(&mut self, calendar: &Calendar) {
        let details = &mut self.details;
        let dates = PostDates {
            created: calendar.corrected(details.created),
            edited: details.edited.and_then(|edited| calendar.corrected(edited)),
            listed: calendar.corrected(self.timestamp.hlc),
        };
        if let Some((view, created)) = details.poll.as_mut().zip(dates.created) {
            view.ends = view.ends.min(view.poll.end(Hlc::at(created)));
        }
        each(details.quote.as_mut().and_then(|quote| quote.post.as_deref_mut()), calendar);
        details.dates = (dates != PostDates::default()).then(|| Box::new(dates));
    }
}

impl Annotate for Notification {
    fn annotate(&mut self, calendar: &Calendar) {
        each(self.further.iter_mut().flatten(), calendar);
        self.date = self.date.or_else(|| calendar.corrected(self.timestamp.hlc));
        each(&mut self.post, calendar);
    }
}

impl Annotate for Profile {
    fn annotate(&mut self, calendar: &Calendar) {
        self.date = calendar.corrected(self.since);
        each(&mut self.last_post, calendar);
    }
}

impl Annotate for StreamEvent {
    fn annotate(&mut self, calendar: &Calendar) {
        match self {
            Self::Post(post) | Self::Edited(post) => post.annotate(calendar),
            Self::Notification { notification, .. } => notification.annotate(calendar),
            Self::Deleted { .. } | Self::Gone { .. } => {}
        }
    }
}

impl Annotate for QueryResponse {
    fn annotate(&mut self, calendar: &Calendar) {
        match self {
            Self::Posts { posts, .. } => each(posts, calendar),
            Self::Profiles { profiles, .. } => each(profiles, calendar),
            Self::Notifications { found, .. } => each(found, calendar),
            Self::Devices(devices) => each(devices.iter_mut().map(|device| &mut device.added), calendar),
            Self::Exported { items, .. } => each(items.iter_mut().map(|item| &mut item.at), calendar),
            Self::Conversations { found, .. } => each(found.iter_mut().map(|one| &mut one.last), calendar),
            Self::DatedProfiles(found) => each(found.iter_mut().map(|(_, profile)| profile), calendar),
            Self::Suggestions(found) => each(found.iter_mut().map(|(_, profile)| profile), calendar),
            Self::WhoAmI { .. } | Self::Names { .. } | Self::Relationships(_) | Self::Totals { .. } => {}
            Self::Value(_) | Self::Trends(_) | Self::Activity(_) => {}
            // These timestamps are only positions.
            Self::OnlyHidden { .. } | Self::ClusterRecords { .. } | Self::DatedTags(_) | Self::Records { .. } => {}
        }
    }
}

impl<T: Annotate> Annotate for Listing<T> {
    fn annotate(&mut self, calendar: &Calendar) {
        each(self.found.iter_mut().map(|(_, item)| item), calendar);
    }
}

impl Annotate for SiteInfo {
    fn annotate(&mut self, calendar: &Calendar) {
        each(self.settings.values_mut().map(|(changed, _)| changed), calendar);
        each(self.announcements.iter_mut().map(|announcement| &mut announcement.updated), calendar);
    }
}

impl Annotate for AccountView {
    fn annotate(&mut self, calendar: &Calendar) {
        self.profile.annotate(calendar);
    }
}

impl Annotate for ModeratedPost {
    fn annotate(&mut self, calendar: &Calendar) {
        self.post.annotate(calendar);
    }
}

impl Annotate for ReportView {
    fn annotate(&mut self, calendar: &Calendar) {
        self.updated.annotate(calendar);
        each([&mut self.reporter, &mut self.target], calendar);
        each(self.assigned.iter_mut().chain(&mut self.resolved_by), calendar);
        each(&mut self.posts, calendar);
    }
}

//! The events about announcements in the `user` stream. They are derived from the gateway's copy of the site, so they have no
//! cursor: a client that reconnects reads the announcements again.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use gaggle_client::v2::SitePictures;
use gaggle_client::v2::admin_model::{Announcement, SiteInfo};
use gaggle_web::entities::site;
use gaggle_web::ids;
use gaggle_web::server::caller::Caller;

/// How often a stream compares the announcements with those that it knows.
const INTERVAL: Duration = Duration::from_secs(3);

/// The name and the payload of an event.
type Change = (&'static str, String);

/// Follows the announcements for one stream.
pub(super) struct Watcher {
    /// `None` for a stream without announcements.
    known: Option<Arc<SiteInfo>>,
    pending: VecDeque<Change>,
}

impl Watcher {
    /// Starts at the present, for the stream with this name.
    pub(super) async fn new(caller: &Caller, stream: &str) -> Self {
        let known = if stream == "user" { Some(caller.gateway.info().await) } else { None };
        Self { known, pending: VecDeque::new() }
    }

    /// Waits for the next event.
    pub(super) async fn next(&mut self, caller: &Caller) -> Change {
        let Some(known) = &mut self.known else { return std::future::pending().await };
        loop {
            if let Some(change) = self.pending.pop_front() {
                return change;
            }
            tokio::time::sleep(INTERVAL).await;
            let current = caller.gateway.info().await;
            if !Arc::ptr_eq(known, &current) {
                let pictures = caller.gateway.site().await;
                self.pending = changes(&known.announcements, &current.announcements, &pictures, &caller.base);
                *known = current;
            }
        }
    }
}

fn changes(before: &[Announcement], after: &[Announcement], pictures: &SitePictures, base: &str) -> VecDeque<Change> {
    let deleted = before.iter().filter(|old| after.iter().all(|new| new.id != old.id));
    let mut changes: VecDeque<Change> = deleted.map(|old| ("announcement.delete", ids::of_timestamp(old.id))).collect();
    for new in after {
        let Some(old) = before.iter().find(|old| old.id == new.id && old.text == new.text) else {
            changes.push_back(("announcement", site::announcement(new, |_| false, pictures, base).to_string()));
            continue;
        };
        let names: BTreeSet<&String> = old.reactions.keys().chain(new.reactions.keys()).collect();
        for name in names.into_iter().filter(|name| old.reactions.get(*name) != new.reactions.get(*name)) {
            let count = new.reactions.get(name).copied().unwrap_or_default();
            let mut reaction = site::reaction(name, count, pictures, base);
            reaction["announcement_id"] = ids::of_timestamp(new.id).into();
            // The event says nothing about the user's own reactions.
            if let Some(fields) = reaction.as_object_mut() {
                fields.remove("me");
            }
            changes.push_back(("announcement.reaction", reaction.to_string()));
        }
    }
    changes
}

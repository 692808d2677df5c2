//! The site's settings and announcements.

use crate::social::admin::announcements::reactions;
use crate::social::records::list;
use crate::social::tables::view::View;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::admin_views::{Announcement, SiteInfo};
use gaggle_protocol::model::users::admin::Text;

/// All settings and announcements.
pub(super) fn read(view: View<'_>) -> SiteInfo {
    let texts = |collection| {
        let all = list::all(view, operator_id(), collection);
        all.filter_map(|(key, at, value)| Some((key, at, value.get::<Text>()?.text)))
    };
    let settings = texts(Collection::SiteSetting).filter_map(|(key, at, text)| {
        let RecordKey::Tag(name) = key else { return None };
        Some((name.to_string(), (at, text)))
    });
    let announcements = texts(Collection::Announcement).filter_map(|(key, updated, text)| {
        let RecordKey::Id(key) = key else { return None };
        let id = Announcement::id_in(key);
        Some(Announcement { id, updated, text, reactions: reactions(view, id) })
    });
    SiteInfo { settings: settings.collect(), announcements: announcements.collect() }
}

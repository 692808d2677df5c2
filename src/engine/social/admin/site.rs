//! The site's settings and announcements.

use std::collections::BTreeMap;

use crate::replica::keys;
use crate::replica::rows::{Table, Walk};
use crate::social::model::admin::Text;
use crate::social::model::admin_views::{Announcement, SiteInfo};
use crate::social::model::collection::Collection;
use crate::social::model::record::{RecordKey, operator_id};
use crate::social::moderation::Hidden;
use crate::social::records::list;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;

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

/// Counts the reactions to an announcement, from the inverse index of their toggles.
fn reactions(view: View<'_>, id: Hlc) -> BTreeMap<String, u32> {
    let prefix = [&[Collection::AnnouncementReaction as u8][..], &id.0.to_be_bytes()].concat();
    let (hidden, mut counts, mut scanned) = (Hidden::new(view.rows), BTreeMap::<UserId, u32>::new(), 0);
    view.rows.ascend(Table::SettingsBySubject, &prefix, &keys::end(&prefix), &mut |row, _| {
        let id_at = |start: usize| row.get(start..start + keys::USER).and_then(keys::parse_user);
        if let Some((key, _)) = id_at(1).zip(id_at(1 + keys::USER)).filter(|(_, owner)| !hidden.has_account(*owner)) {
            *counts.entry(key).or_default() += 1;
        }
        scanned += 1;
        if scanned < limits::COUNT_MAX { Walk::On } else { Walk::Stop }
    });
    let name = |key| view.value(operator_id(), Collection::ReactionName, &RecordKey::Id(key)).get::<Text>();
    counts.into_iter().filter_map(|(key, count)| Some((name(key)?.text, count))).collect()
}

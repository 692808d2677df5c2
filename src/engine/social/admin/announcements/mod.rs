//! The admins' announcements, and users' reactions to them.

use std::collections::BTreeMap;

use crate::social::counts::Counter;
use crate::social::declaration::prelude::*;
use crate::social::records::checks::limit_acts;
use crate::social::records::list;
use crate::social::tables::view::View;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::admin_views::Announcement;
use gaggle_protocol::model::users::admin;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Announcement, Id, typed::<admin::Text>(), Operators, Private, WithSite)
        .verb("announce", "announced")
        .admission(check_count),
    declare(Collection::AnnouncementDismissal, Id, Toggle, Owner(FEW), Private, WithOwner).verb("dismiss", "dismissed"),
    declare(Collection::AnnouncementReaction, Id, Toggle, Owner(FEW), Private, WithOwner)
        .verb("react to", "reacted to")
        .flags(&[CountedWhileActive])
        .admission(check_reaction)
        .counts(count_reaction),
    declare(Collection::ReactionName, Id, typed::<admin::Text>(), Operators, Private, WithSite).verb("name", "named"),
];

fn count_reaction(keys: &mut Keys, write: LastWrite<'_>) {
    let (RecordKey::Id(id), Value::On) = (&write.record.key, &write.record.value) else { return };
    keys.push_unless([Index::Reactions.key(&id.0)], || write.is_hidden());
}

fn check_count(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    limit_acts(cx, || {
        let all = Vec::from_iter(list::all(cx.view(), operator_id(), record.collection));
        let is_new = record.value != Value::Off && all.iter().all(|(key, ..)| *key != record.key);
        if is_new { Announcement::check_new(all.len()) } else { Ok(()) }
    })
}

fn check_reaction(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (&RecordKey::Id(key), Value::On) = (&record.key, &record.value) else { return Ok(()) };
    limit_acts(cx, || {
        let id = Announcement::id_in(key);
        let known = reactions(cx.view(), id);
        let is_new = known.keys().all(|name| Announcement::reaction_key(id, name) != key);
        if is_new { Announcement::check_new_reaction(known.len()) } else { Ok(()) }
    })
}

/// Counts the reactions to an announcement.
pub(crate) fn reactions(view: View<'_>, id: Hlc) -> BTreeMap<String, u32> {
    let counts = Counter::new(view.rows).reactions(&id.0.to_be_bytes());
    let name = |key| view.value(operator_id(), Collection::ReactionName, &RecordKey::Id(key)).get::<admin::Text>();
    counts.into_iter().filter_map(|(key, count)| Some((name(key)?.text, count))).collect()
}

//! The admins' announcements, and users' reactions to them.

use crate::social::declaration::prelude::*;
use crate::social::model::admin;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Announcement, Id, typed::<admin::Text>(), Operators, Private).verb("announce", "announced"),
    declare(Collection::AnnouncementDismissal, Id, Toggle, Owner(FEW), Private).verb("dismiss", "dismissed"),
    declare(Collection::AnnouncementReaction, Id, Toggle, Owner(FEW), Private)
        .verb("react to", "reacted to")
        .flags(&[CountedWhileActive])
        .counts(count_reaction),
    declare(Collection::ReactionName, Id, typed::<admin::Text>(), Operators, Private).verb("name", "named"),
];

fn count_reaction(keys: &mut Keys, write: LastWrite<'_>) {
    let (RecordKey::Id(id), Value::On) = (&write.record.key, &write.record.value) else { return };
    keys.push_unless([Index::Reactions.key(&id.0)], || write.is_hidden());
}

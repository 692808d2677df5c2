//! The lists from which an account's notifications are read.

use std::collections::BTreeSet;
use std::rc::Rc;

use crate::replica::payload::Carriers;
use crate::replica::rows;
use crate::social::tables::class_lists::{Classes, KeyTest, Part};
use crate::social::tables::derived::classes::{ADDRESSING, Class, Form, QUOTING, REQUESTING, short_id};
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::lists::{Merged, RowTest, Source, Stretch};
use crate::social::tables::names;
use crate::social::tables::topic::Topic;
use crate::social::viewer::Viewer;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::response::NotificationKind;
use gaggle_protocol::model::users::inbox_selection::InboxSelection;

/// The viewer's inbox, the mentions of its name, the notices for its role, and the posts of the accounts that it has subscribed to.
pub(super) fn of(viewer: &Viewer<'_>) -> Vec<Source> {
    let view = viewer.view;
    let user = viewer.user;
    let name = names::shown_or_id(view.rows, user).to_ascii_lowercase();
    let mut sources = vec![Source::all(Topic::Inbox(user)), Source::all(Topic::Mention(name))];
    if let Some((since, role)) = view.record(operator_id(), Collection::Role, &RecordKey::Account(user))
        && role.record.value != Value::Off
    {
        sources.push(Source { topic: Some(Topic::Inbox(operator_id())), after: Some(since) });
    }
    if viewer.preferences.is_used() {
        let authors = view.accounts_on(user, Collection::NotifyOfPosts).into_iter();
        sources.extend(authors.map(|(author, since)| Source { topic: Some(Topic::By(author)), after: Some(since) }));
    }
    sources
}

/// Tells whether a row of those lists can be a selected notification, without any lookup.
pub(super) fn row_test(viewer: UserId, selection: &InboxSelection) -> impl Fn(&[u8], &[u8]) -> bool + use<> {
    let senders = senders(viewer, selection);
    let classes = classes(selection);
    move |key, row| {
        let is_wanted = |classes: &Vec<u8>| match rows::decode::<(Carriers, Kind, &[u8])>(row) {
            Some((_, Kind::Record, [collection, ..])) => classes.contains(collection),
            Some(_) | None => classes.contains(&ADDRESSING) || classes.contains(&QUOTING),
        };
        senders.is_none_or(|all| all.iter().any(|user| key.ends_with(&user.0)))
            && classes.as_ref().is_none_or(is_wanted)
    }
}

/// Merges those parts of the lists that can have the selected notifications.
pub(super) fn merge<'a>(
    viewer: &Viewer<'a>,
    sources: &[Source],
    selection: &InboxSelection,
    stretch: Stretch,
    test: Option<RowTest<'a>>,
) -> Merged<'a> {
    let view = viewer.view;
    let mut merged = Merged::empty(view, stretch.direction, test);
    for source in sources {
        match narrowed(viewer, source, selection) {
            Some(classes) => {
                let senders = senders(viewer.user, selection).map(|all| all.map(short_id));
                let test = senders.map(|all| -> KeyTest { Rc::new(move |user, _| all.contains(&user)) });
                Part { test, ..Part::of(source.clone(), classes) }.add_to(&mut merged, view, stretch);
            }
            None => _ = merged.add(source, stretch),
        }
    }
    merged
}

/// The classes of a list that can have the selected notifications; `None` if it must be read whole.
fn narrowed(viewer: &Viewer<'_>, source: &Source, selection: &InboxSelection) -> Option<Classes> {
    let rows = viewer.view.rows;
    let wants = |kind| selection.has_kind(kind);
    if let Some(Topic::By(author)) = source.topic {
        // Whatever else of a subscribed author notifies is in the other lists too. The text of a followers-only post can
        // mention a follower who is not among its recipients.
        let is_announced = |class: Class| match class.visibility() {
            _ if class.form() == Form::Boost => false,
            Visibility::Private if wants(NotificationKind::Mention) => true,
            Visibility::Direct => false,
            Visibility::Public | Visibility::Unlisted | Visibility::Private => {
                wants(NotificationKind::Status) && class.form() != Form::Reply
            }
        };
        return Derived::open(rows).map(|_| Classes::of(rows, Index::Authored(author), is_announced));
    }
    let classes = classes(selection)?;
    let Some(Topic::Inbox(owner)) = source.topic else {
        return (!classes.contains(&ADDRESSING) && !classes.contains(&QUOTING)).then(Classes::default);
    };
    // Likes have no class list.
    Derived::open(rows).filter(|_| !wants(NotificationKind::Like))?;
    let narrower =
        |class| if class == Collection::Follow as u8 && !wants(NotificationKind::Follow) { REQUESTING } else { class };
    Some(Classes(classes.into_iter().map(|class| Index::Received(owner).key(&[narrower(class)])).collect()))
}

/// The classes of an inbox from which the selected kinds can come; `None` for all.
fn classes(selection: &InboxSelection) -> Option<Vec<u8>> {
    let class = |kind: &NotificationKind| match kind {
        NotificationKind::Mention | NotificationKind::Reply => ADDRESSING,
        // A revoked quote of a subscribed author is an ordinary post.
        NotificationKind::Quote | NotificationKind::Status => QUOTING,
        NotificationKind::Follow | NotificationKind::FollowRequest => Collection::Follow as u8,
        NotificationKind::Like => Collection::Like as u8,
        NotificationKind::Boost => Collection::Boost as u8,
        NotificationKind::Poll => Collection::PollEnd as u8,
        NotificationKind::Warning => Collection::Warning as u8,
        NotificationKind::Update => Collection::EditNotification as u8,
        NotificationKind::Site => Collection::SiteNotice as u8,
    };
    // The notice of a late item can stand for any kind.
    let all = selection.kinds.as_ref()?.iter().map(class).chain([Collection::LateNotification as u8]);
    Some(BTreeSet::from_iter(all).into_iter().collect())
}

/// The accounts whose items can be notifications from the selected one; `None` for all. The viewer's own records and
/// the operators' stand for other accounts, and a warning appears to come from the viewer.
fn senders(viewer: UserId, selection: &InboxSelection) -> Option<[UserId; 3]> {
    let (by, _) = selection.by.as_ref().filter(|(by, _)| *by != viewer)?;
    Some([*by, viewer, operator_id()])
}

//! Golden bytes of version 10: sanctions, the inviter, and pictures in link previews.

use super::tagged::{notification, post_id};
use super::{check, sample, user};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::{MediaFiles, MediaId};
use gaggle_protocol::model::posts::preview::LinkPreview;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::response::{Notification, NotificationKind};
use gaggle_protocol::model::users::account::Profile;
use gaggle_protocol::model::users::admin::{AccountFilter, Sanction, Warning};
use gaggle_protocol::model::users::personal::PersonalQuery;

#[test]
fn sanctions_and_preview_pictures_have_their_golden_bytes() {
    let warning = |sanction| Warning { account: user(), sanction, text: "t".into() };
    let kind = NotificationKind::Warning;
    let silence = Some(Box::new(warning(Sanction::Silence)));
    let image = Some(Attachment::new(MediaFiles { id: MediaId::new([1; 16]), original: None, preview: None }));
    let value = Value::of(&LinkPreview { image, ..LinkPreview::default() });
    let preview: Record = Record { collection: Collection::LinkPreview, key: RecordKey::Post(post_id()), value };
    assert_eq!(preview.since(), 10);
    let samples = vec![
        sample("Collections", [Collection::Silence, Collection::Warning, Collection::DeletionOrder]),
        sample("Warning", Value::of(&warning(Sanction::None))),
        sample(
            "Notification.warning",
            Value::of(&Notification { kind, warning: silence, post: None, ..notification() }),
        ),
        sample("Profile.silenced", Value::of(&Profile { silenced: Some(true), ..Profile::default() })),
        sample("AccountFilter", Value::of(&AccountFilter { is_silenced: Some(true), ..AccountFilter::default() })),
        sample("PersonalQuery.Inviter", Value::of(&PersonalQuery::Inviter)),
        sample("LinkPreview.image", preview),
    ];
    check("wire-10-social.txt", samples);
}

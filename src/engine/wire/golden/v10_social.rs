//! Golden bytes of version 10: sanctions, the inviter, and pictures in link previews.

use super::tagged::{notification, post_id};
use super::{check, sample, user};
use gaggle_base::build;
use gaggle_base::limits::VERSION_10;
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
    let image = Some(Attachment::new(MediaFiles::from_parts(MediaId::new([1; 16]), None, None)));
    let value = Value::of(&build!(LinkPreview { image, ..LinkPreview::default() }));
    let preview: Record = Record::from_parts(Collection::LinkPreview, RecordKey::Post(post_id()), value);
    assert_eq!(preview.since(), VERSION_10);
    let samples = vec![
        sample("Collections", [Collection::Silence, Collection::Warning, Collection::DeletionOrder]),
        sample("Warning", Value::of(&warning(Sanction::None))),
        sample(
            "Notification.warning",
            Value::of(&build!(Notification { kind, warning: silence, post: None, ..notification() })),
        ),
        sample("Profile.silenced", Value::of(&build!(Profile { silenced: Some(true), ..Profile::default() }))),
        sample(
            "AccountFilter",
            Value::of(&build!(AccountFilter { is_silenced: Some(true), ..AccountFilter::default() })),
        ),
        sample("PersonalQuery.Inviter", Value::of(&PersonalQuery::Inviter)),
        sample("LinkPreview.image", preview),
    ];
    check("wire-10-social.txt", samples);
}

//! Samples of version 10: events, the values of its collections, and corrected dates.

use super::tagged::{notification, post_id, post_view};
use super::{Sample, host, process, sample, user};
use crate::replica::payload::{Payload as _, Scope};
use crate::wire::events::{Event, EventExchange, EventKind, Recorded};
use crate::wire::files::{FileRequest, FileResponse};
use gaggle_base::id::PublicKey;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::cluster::calendar::{Calendar, Correction, PostDates};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, Revision};
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};
use gaggle_protocol::model::requests::export::{ExportCursor, ExportItem};
use gaggle_protocol::model::requests::response::Notification;
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::users::access::AppSlot;
use gaggle_protocol::model::users::account::Profile;

/// A sample of a CBOR value, which must also decode.
pub(super) fn value<T: minicbor::Encode<()> + for<'a> minicbor::Decode<'a, ()> + PartialEq>(
    name: &str,
    value: &T,
) -> Sample {
    assert!(Value::of(value).get::<T>().as_ref() == Some(value), "{name}");
    sample(name, Value::of(value))
}

pub(super) fn events() -> Vec<Sample> {
    let recorded = Recorded::new(&Event::new(EventKind::Repair, "found", "done"), Wall(7), host(), Some(process()));
    let exchange = EventExchange { names: ["name".to_owned()].into(), events: vec![tagged::encode(&recorded).into()] };
    vec![
        value("Recorded", &recorded),
        value("FileRequest.Events", &FileRequest::Events(exchange.clone())),
        value("FileResponse.Events", &FileResponse::Events(exchange)),
    ]
}

pub(super) fn records() -> Vec<Sample> {
    let cutoff = |key: RecordKey, collection| Payload::cutoff(&Scope::Writes(user(), key.subject(collection)));
    let correction = Correction { from: Hlc(400), date: Wall(7), is_retroactive: true };
    vec![
        sample("Cutoff.Writes", cutoff(RecordKey::Account(user()), Collection::Follow)),
        sample("Cutoff.Dependent", cutoff(RecordKey::Post(post_id()), Collection::Like)),
        sample("Cutoff.Forgettable", Payload::cutoff(&Scope::Forgettable)),
        sample("Cutoff.owner", Scope::Forgettable.owner()),
        sample(
            "ClockCorrection",
            crate::social::dates::correction_record(correction)
                .map(|(id, record)| (id, Payload::Record(record)))
                .unwrap(),
        ),
        value("Calendar", &Calendar(vec![correction])),
        value("AppSlot", &AppSlot { key: PublicKey([1; 32]), text: "app".into() }),
    ]
}

pub(super) fn dates() -> Vec<Sample> {
    let date = Some(Wall(7));
    let mut post = post_view();
    post.details.dates = Some(Box::new(PostDates { created: date, edited: Some(Wall(8)), listed: Some(Wall(9)) }));
    let delete = Revision { post: post_id(), change: Change::default() };
    let dated = Dated::from_parts(Hlc(400), DatedWrite::Revision(delete.clone()));
    let item = ExportItem {
        post_created: date,
        about: String::new(),
        ..ExportItem::from_parts(
            Hlc(400),
            user(),
            "ann".into(),
            post_id().request,
            Payload::Revision(delete),
            ExportCursor::default(),
        )
    };
    vec![
        value("PostView.dates", &post),
        value("Notification.date", &Notification { date, post: None, ..notification() }),
        value("Profile.date", &Profile { date, ..Profile::default() }),
        value("Dated.post_created", &Dated { post_created: date, ..dated }),
        value("ExportItem.post_created", &item),
    ]
}

#[test]
fn settings_and_relocations_have_their_golden_bytes() {
    use crate::hosts::{Machine, Relocation, Roster};
    use gaggle_base::topology::shared::{LocalCopy, Setting};

    let setting =
        Setting { key: "ack".into(), stamp: 7, file_of: Some(host()), value: Some("all".into()), admin: None };
    let mut copy = LocalCopy { adopted: Some([("ack".into(), "all".into())].into()), ..LocalCopy::default() };
    copy.merge([setting.clone()]);
    let machine = Machine { address: "b".into(), port: 1, listen: None, public: None, http: None, metrics: None };
    let relocation = Relocation { id: user(), stamp: 7, machine };
    let samples = vec![
        sample("Collections", [Collection::ClusterSetting, Collection::HostRelocation]),
        value("Setting", &setting),
        value("LocalCopy", &copy),
        value("Relocation", &relocation),
        value("Roster", &Roster { relocations: [relocation].into(), ..Roster::default() }),
    ];
    super::check("settings-10.txt", samples);
}

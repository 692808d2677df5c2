//! Golden bytes of version 18.

use super::tagged::post_id;
use super::{check, sample};
use gaggle_base::build;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::ActorDraft;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::remote::RemoteActor;
use gaggle_protocol::model::requests::command::{Action, PostRef};
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};
use gaggle_protocol::model::requests::query::{Scope, Timeline};
use gaggle_protocol::model::requests::response::PostDetails;
use gaggle_protocol::model::users::preferences::WebVisibility;

#[test]
fn audiences_have_their_golden_bytes() {
    let post = || PostRef::Permanent(post_id());
    let yes = Some(true);
    let follow = DatedWrite::Record(Record::from_parts(Collection::Follow, RecordKey::Account("a".into()), Value::On));
    let actor = ActorDraft {
        actor: RemoteActor::default(),
        display_name: None,
        about: None,
        indexable: true,
        web_visibility: Some(WebVisibility::Public),
    };
    let samples = vec![
        sample("Boost", Value::of(&Action::Boost(post(), Scope::All, Some(Visibility::Private)))),
        sample("Share", Value::of(&Action::Share(post(), Scope::All))),
        sample("OwnBoost", Value::of(&Timeline::OwnBoost(post_id()))),
        sample("PostDetails", Value::of(&build!(PostDetails { stays_on_site: yes, ..PostDetails::default() }))),
        sample("Dated", Value::of(&build!(Dated { is_pending: yes, ..Dated::from_parts(Hlc(1), follow) }))),
        sample("ActorDraft", Value::of(&actor)),
    ];
    check("wire-18-audiences.txt", samples);
}

//! The messages that an entry causes for a site's staff: incidents for admins, and reports and sign-ups for moderators too.
//! The latter are only for clusters that have no site notices yet.

use super::push::subscriptions;
use crate::replica::meta;
use crate::social::dates;
use crate::social::records::list;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_base::capability;
use gaggle_base::id::UserId;
use gaggle_protocol::model::cluster::alert::{Channel, StaffTopic};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, operator_id};
use gaggle_protocol::model::remote::is_remote_key;
use gaggle_protocol::model::users::access::SignUp;
use gaggle_protocol::model::users::admin::{Report, Role};
use gaggle_protocol::unknown_variant;

/// One job for each recipient, so that a retry repeats nobody else's message.
pub(super) fn jobs(view: View<'_>, entry: &Entry) -> Vec<Job> {
    let Some(topic) = topic(view, entry).filter(|_| meta::version(view.rows) >= capability::STAFF_ALERTS) else {
        return Vec::new();
    };
    let incident = if let StaffTopic::Incident(key) = topic { Some(key) } else { None };
    if incident.is_none() && meta::version(view.rows) >= capability::SITE_NOTICES {
        return Vec::new();
    }
    let alert = |channel| incident.map(|key| Task::Alert(key, entry.hlc, channel));
    let mut tasks = Vec::from_iter(alert(Channel::Webhook));
    for (key, _, role) in list::all(view, operator_id(), Collection::Role) {
        let RecordKey::Account(user) = key else { continue };
        let is_for_admins = incident.is_some() || reported(entry) == Some(user);
        if user != entry.user && (!is_for_admins || role.get() == Some(Role::Admin)) {
            let push = |key| Task::PushStaff(user, key, entry.hlc, topic.clone());
            tasks.extend(subscriptions(view, user, entry.hlc).into_iter().map(push).chain(alert(Channel::Mail(user))));
        }
    }
    tasks.into_iter().map(|task| Job::new(task, dates::of(view.rows, entry.hlc))).collect()
}

fn topic(view: View<'_>, entry: &Entry) -> Option<StaffTopic> {
    match &entry.payload {
        Payload::Record(Record { collection: Collection::Incident, key: RecordKey::Id(key), .. }) => {
            Some(StaffTopic::Incident(*key))
        }
        Payload::Record(Record { collection: Collection::SignUp, value, .. }) => {
            Some(StaffTopic::Applicant(value.get::<SignUp>()?.name))
        }
        Payload::Record(_) => reported(entry).map(|_| StaffTopic::Report),
        Payload::Register(register) => {
            let was_approved = view.record(operator_id(), Collection::SignUp, &RecordKey::Id(entry.user)).is_some();
            (!was_approved && !is_remote_key(&register.key)).then(|| StaffTopic::Account(register.name.clone()))
        }
        Payload::Post(_) | Payload::Trim(_) | Payload::Revision(_) => None,
        _ => unknown_variant(),
    }
}

/// The account that an entry reports.
fn reported(entry: &Entry) -> Option<UserId> {
    let Payload::Record(Record { collection: Collection::Report, value, .. }) = &entry.payload else { return None };
    Some(value.get::<Report>()?.account)
}

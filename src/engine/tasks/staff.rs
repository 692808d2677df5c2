//! The messages that an incident causes for a site's admins.

use super::push::subscriptions;
use crate::social::dates;
use crate::social::records::list;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_protocol::model::cluster::alert::{Channel, StaffTopic};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, operator_id};
use gaggle_protocol::model::users::admin::Role;

/// One job for each recipient, so that a retry repeats nobody else's message.
pub(super) fn jobs(view: View<'_>, entry: &Entry) -> Vec<Job> {
    let Payload::Record(Record { collection: Collection::Incident, key: RecordKey::Id(incident), .. }) = entry.payload
    else {
        return Vec::new();
    };

    let alert = |channel| Task::Alert(incident, entry.hlc, channel);
    let mut tasks = vec![alert(Channel::Webhook)];
    for (key, _, role) in list::all(view, operator_id(), Collection::Role) {
        let RecordKey::Account(user) = key else { continue };
        if user != entry.user && role.get() == Some(Role::Admin) {
            let push = |key| Task::PushStaff(user, key, entry.hlc, StaffTopic::Incident(incident));
            tasks.extend(subscriptions(view, user, entry.hlc).into_iter().map(push));
            tasks.push(alert(Channel::Mail(user)));
        }
    }
    tasks.into_iter().map(|task| Job::new(task, dates::of(view.rows, entry.hlc))).collect()
}

//! The e-mail that an entry causes: the decision on a sign-up, and the notice to an address that was replaced.

use std::time::Duration;

use crate::social::auth::sign_up_defences;
use crate::social::dates;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Job, Letter, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::users::access::{EmailAddress, SignUp};
use gaggle_protocol::model::users::bulk::Pass;

/// How long the e-mail about a rejection waits if staff can still undo that, because it is part of a bulk action.
const UNDO_WAIT: Duration = Duration::from_mins(10);

pub(super) fn job(view: View<'_>, entry: &Entry) -> Option<Job> {
    let Payload::Record(Record { collection, key, value, .. }) = &entry.payload else { return None };
    let replaced = |user| sign_up_defences::replaced(view, user, *collection, entry.hlc);
    let (user, letter, wait) = match (collection, key) {
        (Collection::SignUp, &RecordKey::Id(user)) if *value == Value::Off => {
            replaced(user).get::<SignUp>()?.email?;
            let can_undo = Pass::Apply.action_of(&entry.request).is_some();
            (user, Letter::Decision, if can_undo { UNDO_WAIT } else { Duration::ZERO })
        }
        (Collection::EmailAddress, _) => {
            let old = replaced(entry.user).get::<EmailAddress>().filter(|old| old.confirmation.is_none())?;
            if value.get::<EmailAddress>().is_some_and(|new| new.address.eq_ignore_ascii_case(&old.address)) {
                return None;
            }
            (entry.user, Letter::AddressChanged, Duration::ZERO)
        }
        (_, _) => return None,
    };
    let due = Wall(dates::of(view.rows, entry.hlc).0.saturating_add(micros(wait)));
    Some(Job::new(Task::Letter(user, entry.hlc, letter), due))
}

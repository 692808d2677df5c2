//! The site's activity in each of the last weeks.

use std::collections::BTreeSet;

use crate::replica::rows::{Table, Walk};
use crate::social::moderation::Hidden;
use crate::social::tables::calendar;
use crate::social::tables::derived::{Count, Derived, Index, week_of};
use crate::social::tables::names;
use crate::social::tables::posts::PostRow;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use gaggle_base::time::{DAY, Wall, micros};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::requests::trend::Activity;

/// The weeks that the activity covers.
const WEEKS: u16 = 12;

/// The local unrestricted posts, their authors and the registrations of each week, the current one first. That also gets what is
/// dated after it.
pub(crate) fn activity(viewer: &Viewer<'_>, now: Wall) -> QueryResponse {
    let current = week_of(now);
    let start = |age| Wall((u64::from(current.saturating_sub(age)) * 7).saturating_sub(3) * micros(DAY));
    let mut weeks = Vec::from_iter((0..WEEKS).map(|age| Activity { start: start(age), ..Activity::default() }));
    match Derived::open(viewer.view.rows) {
        Some(derived) => add_stored(derived, &mut weeks, current),
        None => add_scanned(viewer.view, &mut weeks, current),
    }
    QueryResponse::Activity(weeks)
}

fn add_scanned(view: View<'_>, activity: &mut [Activity], current: u16) {
    let hidden = Hidden::new(view.rows);
    let calendar = calendar::load(view.rows);
    let mut authors = BTreeSet::new();
    let age = |hlc| usize::from(current.saturating_sub(week_of(calendar.date(hlc))));
    view.rows.descend(Table::Posts, &[], &[], &mut |key, value| {
        let Some(item) = view.item(Table::Posts, key, value) else { return Walk::On };
        let Some(week) = activity.get_mut(age(item.timestamp.hlc)) else { return Walk::Stop };
        if let Some(row) =
            PostRow::decode(value).filter(|row| row.extension.restriction.is_none() && !row.extension.is_remote())
            && !hidden.has_post(&PostId { author: item.user, request: row.cause.request })
        {
            week.posts += 1;
            week.authors += u32::from(authors.insert((week.start, item.user)));
        }
        Walk::On
    });
    view.rows.ascend(Table::Names, &[], &[], &mut |key, _| {
        if let Some(week) = names::parse_claim_key(key).and_then(|(_, at, _)| activity.get_mut(age(at.hlc))) {
            week.registrations += 1;
        }
        Walk::On
    });
}

fn add_stored(derived: Derived<'_>, activity: &mut [Activity], current: u16) {
    derived.each(Index::Weeks, &[], &mut |key, number| {
        let &[high, low, count] = key else { return };
        if let Some(week) = activity.get_mut(usize::from(current.saturating_sub(u16::from_be_bytes([high, low])))) {
            let of = |wanted: Count| if count == wanted as u8 { number } else { 0 };
            week.posts += of(Count::Posts);
            week.authors += of(Count::Authors);
            week.registrations += of(Count::Registrations);
        }
    });
}

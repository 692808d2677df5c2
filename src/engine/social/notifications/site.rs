//! Site notices: who gets one, and those that reports and sign-ups cause.
//!
//! A notice for the staff is stored once, in the operators' inbox, which every account with a role reads. It names accounts
//! and reports only by their ids, so it disappears with a rejected applicant or a suspended account.

use crate::replica::keys::Timestamp;
use crate::replica::rows;
use crate::social::context::Context;
use crate::social::moderation::waves::stored;
use crate::social::moderation::{self, roles};
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use crate::social::tables::{names, posts, records};
use crate::social::viewer::Viewer;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::remote::is_remote_key;
use gaggle_protocol::model::requests::response::{Notification, NotificationKind};
use gaggle_protocol::model::users::access::SignUp;
use gaggle_protocol::model::users::admin::{Report, Role, Triage};
use gaggle_protocol::model::users::site_notice::{Addressee, GROUP_SPAN_US, NoticeView, SiteNotice, Subject};

/// The sign-ups of one span take turns at so many keys, so that a flood of them buries no other notification.
const SIGN_UPS_LISTED: u32 = 5;

/// The accounts that may read an inbox: its owner, or the staff.
pub(crate) fn readers(view: View<'_>, inbox: UserId) -> Vec<UserId> {
    if inbox != operator_id() {
        return vec![inbox];
    }
    let next = |after: Option<&RecordKey>| view.next_key(inbox, Collection::Role, after);
    let keys = std::iter::successors(next(None), |key| next(Some(key)));
    keys.filter_map(|key| if let RecordKey::Account(user) = key { roles::of(view, user).map(|_| user) } else { None })
        .collect()
}

/// The notice that tells the staff of a report or a sign-up.
pub(crate) fn caused_by(cx: Context<'_>, entry: &Entry) -> Option<Record> {
    let is_wanted = || cx.view().has_written(operator_id(), Collection::Role);
    let (key, subject) = if let Payload::Register(register) = &entry.payload {
        (!is_remote_key(&register.key) && is_wanted()).then(|| sign_up(cx, entry, entry.user))??
    } else if let Payload::Record(Record { collection, key: RecordKey::Id(key), value: Value::Typed(_), .. }) =
        &entry.payload
    {
        if *collection == Collection::Report && is_wanted() {
            (Triage::key(entry.user, *key), Subject::Report { by: entry.user, key: *key })
        } else {
            (*collection == Collection::SignUp && is_wanted()).then(|| sign_up(cx, entry, *key))??
        }
    } else {
        return None;
    };
    Some(SiteNotice { to: Addressee::Staff(Role::Moderator), subject }.record(key))
}

/// The key and the subject for a sign-up, unless the staff have heard of its application.
fn sign_up(cx: Context<'_>, entry: &Entry, account: UserId) -> Option<(UserId, Subject)> {
    let key =
        |count: u32| key_of(rows::encode(&("sign-up", entry.hlc.wall().0 / GROUP_SPAN_US, count % SIGN_UPS_LISTED)));
    let stored = |collection, key| records::last(cx.rows, operator_id(), collection, &RecordKey::Id(key));
    let count_at = |slot| {
        let notice: SiteNotice = stored(Collection::SiteNotice, key(slot))?.1.record.value.get()?;
        if let Subject::SignUp { count, .. } = notice.subject { Some(count) } else { None }
    };
    let count = (0..SIGN_UPS_LISTED).filter_map(count_at).max().unwrap_or(0).saturating_add(1);
    stored(Collection::SignUp, account).is_none().then(|| (key(count), Subject::SignUp { account, count }))
}

/// The notification for a notice, if that is for the viewer. Apps need an account in it, which by default is the viewer.
pub(super) fn notification(viewer: &Viewer<'_>, record: &Record, at: Timestamp) -> Option<Notification> {
    // A notice precedes the entry that causes it.
    let view = viewer.view.unbounded();
    let user = viewer.user;
    let (&RecordKey::Id(key), SiteNotice { to, subject }) = (&record.key, record.value.get()?) else { return None };
    let role = roles::of(view, user);
    let is_addressed = match to {
        Addressee::Account(account) => account == user,
        Addressee::Staff(least) => role >= Some(least),
    };
    let active =
        |account| names::shown_name(view.rows, account).filter(|_| !moderation::is_suspended(view.rows, account));
    let of_operators = |collection, key| view.value(operator_id(), collection, &RecordKey::Id(key));
    let mut notice =
        is_addressed.then(|| NoticeView { key, subject, about: String::new(), is_open: false, report: None })?;
    let by = match notice.subject {
        Subject::Report { by, key } => {
            let (filed, row) = view.record(by, Collection::Report, &RecordKey::Id(key))?;
            let report: Report = row.record.value.get()?;
            if by == user || role < Some(if report.account == user { Role::Admin } else { Role::Moderator }) {
                return None;
            }
            let triage = of_operators(Collection::ReportTriage, Triage::key(by, key)).get::<Triage>();
            (notice.about, notice.is_open) = (active(report.account)?, triage.is_none_or(|one| one.resolved.is_none()));
            let posts = report.posts.iter().filter_map(|post| Some(posts::find(view.rows, post)?.0.hlc)).collect();
            notice.report = Some((filed.hlc, report, posts));
            active(by)?
        }
        Subject::SignUp { account, .. } => {
            let applicant = of_operators(Collection::SignUp, account).get::<SignUp>();
            notice.is_open = applicant.is_some();
            notice.about = applicant.map(|one| one.name.to_string()).or_else(|| active(account))?;
            notice.about.clone()
        }
        Subject::Appeal { account } => {
            notice.about = names::shown_or_id(view.rows, account);
            names::shown_or_id(view.rows, user)
        }
        Subject::Wave { .. } => {
            notice.about = stored::case_of(view, key).map(|case| case.0.to_string()).unwrap_or_default();
            names::shown_or_id(view.rows, user)
        }
        Subject::Warning { .. }
        | Subject::Severed { .. }
        | Subject::Unpublished
        | Subject::Unsent { .. }
        | Subject::Narrowed { .. } => names::shown_or_id(view.rows, user),
    };
    Some(Notification { notice: Some(Box::new(notice)), ..Notification::from_parts(NotificationKind::Site, by, at) })
}

//! What users learn of moderation, and what they keep under it.
//!
//! A suspended account fails authentication, so every request is rejected unless this module makes an exception: a login
//! and a logout at a gateway, and the reads of [`StandingQuery`]. The gateway files its appeal and deletes it as an operator.
//! A [locked](moderation::lock) account gets no exception. `tests/api/standing` has the tests.

mod causes;
pub(crate) mod severance;
pub(crate) mod strikes;
pub(crate) mod unsuspended;

use self::unsuspended::Unsuspended;
use crate::replica::rows::Rows;
use crate::social::auth::devices;
use crate::social::context::Source;
use crate::social::declaration::prelude::*;
use crate::social::federation;
use crate::social::moderation::{self, roles};
use crate::social::tables::view::View;
use crate::social::tables::{journal, remote};
use gaggle_base::id::PublicKey;
use gaggle_protocol::model::record::{key_of, operator_id};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::standing_query::StandingQuery;
use gaggle_protocol::model::users::admin::Role;
use gaggle_protocol::model::users::standing::Tie;
use gaggle_protocol::model::users::strike::{Appeal, Decision, Measure, Strike};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Strike, Id, large::<Strike>(), Operators, Private, Always(MODERATION))
        .flags(&[Confidential, ForModerators]),
    declare(Collection::Appeal, Id, large::<Appeal>(), Operators, Private, Always(MODERATION))
        .flags(&[Confidential])
        .admission(strikes::admit_appeal)
        .topics(list_for_staff),
    declare(Collection::AppealDecision, Id, typed::<Decision>(), Operators, Private, Always(MODERATION))
        .flags(&[Confidential, ForModerators]),
    declare(Collection::SeveredTie, Account, typed::<Tie>(), Owner(ANY), Local, WithOwner).flags(&[NoText]),
    declare(Collection::KeptReports, Account, Toggle, Operators, Local, Always(MODERATION)).admission(only_primary),
    // A repeat is stored, because the lock of an earlier suspension does not count.
    declare(Collection::SuspensionLock, Account, Toggle, Operators, Private, Always(MODERATION))
        .flags(&[ForModerators, Sanction])
        .repeats(|_, _| Some(true)),
];

fn list_for_staff(_: UserId, record: &Record) -> Vec<Topic> {
    Vec::from_iter((record.value != Value::Off).then_some(Topic::Marked(operator_id(), record.collection)))
}

/// The records that an owner's write implies, each with its owner.
pub(crate) fn implied(cx: Context<'_>, owner: UserId, record: &Record) -> Vec<(UserId, Record)> {
    if record.deletes_account_of(owner) {
        return vec![(
            operator_id(),
            Record { collection: Collection::KeptReports, key: record.key.clone(), value: Value::On },
        )];
    }
    if cx.is_import() {
        return Vec::new();
    }
    let notice = strikes::notice(cx, record).map(|notice| (operator_id(), notice));
    notice.into_iter().chain(severance::ended_tie(cx, owner, record).map(|tie| (cx.user, tie))).collect()
}

/// The account of a key that names or revokes itself at a gateway, even if the account is suspended or disabled.
pub(crate) fn of_own_device(rows: &dyn Rows, key: &PublicKey, source: Source, op: &Operation) -> Option<UserId> {
    let key = UserId::of(key);
    let is_name =
        |record: &Record<String>| record.collection == Collection::DeviceName && record.key == RecordKey::Id(key);
    let is_own = *op == Operation::revoke_device(key) || matches!(op, Operation::Record(record) if is_name(record));
    let user =
        (source == Source::Gateway && is_own).then(|| devices::active_holder(&Unsuspended(rows), key).ok())??;
    moderation::check_not_locked(rows, user).is_ok().then_some(user)
}

/// Evaluates a query other than a valid [`StandingQuery::OwnData`]. `user` may be suspended.
pub(crate) fn read(view: View<'_>, user: UserId, query: &StandingQuery) -> Result<Value, Refusal> {
    let is_staff = || roles::of(view, user).is_some() && !moderation::is_suspended(view.rows, user);
    Ok(match query {
        StandingQuery::OwnData(_) => return Err(bad_request("this query does not read an account's own data")),
        StandingQuery::Strikes => Value::of(&strikes::newest(view.unbounded(), user)),
        StandingQuery::Severed(after) => Value::of(&severance::list(view, user, *after)),
        StandingQuery::Appeals(is_pending, range) if is_staff() => {
            Value::of(&strikes::appeals(view, *is_pending, *range))
        }
        StandingQuery::Appeals(..) => return Err(roles::needs(Role::Moderator)),
        _ if user != operator_id() => return Err(bad_request("this query cannot be sent for a user")),
        StandingQuery::MissingNotices(block) => Value::of(&severance::missing_notices(view.unbounded(), block)),
        StandingQuery::InactiveAccounts => Value::of(&moderation::inactive_accounts(view.rows)),
        StandingQuery::Locked(accounts) => {
            let is_locked = |account: &&UserId| moderation::lock::is_locked(view.rows, **account);
            Value::of(&Vec::from_iter(accounts.iter().filter(is_locked)))
        }
        StandingQuery::Causes(accounts) => {
            let accounts = accounts.iter().take(causes::ACCOUNTS_MAX);
            Value::of(&Vec::from_iter(accounts.map(|account| causes::describe(view.unbounded(), *account))))
        }
        StandingQuery::Warnings(account) => {
            let all = strikes::newest(view.unbounded(), *account).into_iter();
            Value::of(&Vec::from_iter(all.filter(|one| one.strike.measure == Measure::Warn)))
        }
        StandingQuery::FollowCounts(accounts) => Value::of(&severance::count(view, accounts)),
        StandingQuery::RemovedMedia(range) => {
            let load = |_: &_, record: Record| Some(attachment_urls(view.rows, &record.key).unwrap_or_default());
            Value::of(&journal::page(view.unbounded(), Collection::Remove, *range, load))
        }
        StandingQuery::ServedMedia(files) => {
            let files = files.iter().take(limits::ANSWER_PEOPLE_MAX);
            let is_served = |owner, key| federation::reads::media(view, owner).iter().any(|url| key_of(url) == key);
            Value::of(&Vec::from_iter(files.map(|(owner, key)| is_served(owner, *key))))
        }
    })
}

/// The URLs of a remote post's attachments, even if it is removed.
fn attachment_urls(rows: &dyn Rows, post: &RecordKey) -> Option<Vec<String>> {
    let RecordKey::Post(post) = post else { return None };
    let content = remote::view(rows, post, remote::federated(rows, post)?.as_ref()).remote?;
    Some(content.media.into_iter().map(|media| media.url).collect())
}

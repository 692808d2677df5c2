//! The admission of records. Most of it follows from the collection's declaration; [`check_feature`] lists the rest.

pub mod cluster;
pub mod list;

use crate::replica::keys;
use crate::social::accounts::profile;
use crate::social::auth::{devices, invites, recovery};
use crate::social::context::{Context, Intent, Source, bad_request};
use crate::social::model::collection::{Collection, KeyType, Writers};
use crate::social::model::record::{Record, RecordKey, Value, operator_id};
use crate::social::model::text;
use crate::social::posts::{links, polls, publish, quotes};
use crate::social::search::hashtags;
use crate::social::tables::{names, records};
use crate::social::{counts, graph, moderation, repeats, reports, roles, scheduled, site, uploads};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{Hashtag, UserId};
use gaggle_base::limits;

/// Whether only registered accounts may write this.
pub(crate) fn needs_account(request: &Record<String>, source: Source) -> bool {
    // An app has no account, a user sets the password before registering, and the parts of a remote profile come first.
    // Only a gateway may write these, because it limits them per address: any other client could generate keys without end.
    let precedes_account = source == Source::Door
        && matches!(
            request.collection,
            Collection::App
                | Collection::AppToken
                | Collection::AppSlot
                | Collection::Password
                | Collection::RemotePart
        );
    !precedes_account && !request.collection.is_for_operators() && !request.presents_code()
}

/// A requested record with the key under which it is stored.
pub(crate) fn resolve(cx: Context<'_>, request: &Record<String>) -> Result<Record, Refusal> {
    let mut key = request.key.clone().try_map(|name| names::resolve(cx.rows, &name))?;
    // An import reproduces each spelling's own record.
    if let (RecordKey::Tag(tag), false) = (&mut key, cx.is_import() || request.collection == Collection::FeaturedTag) {
        *tag = hashtags::as_followed(cx.view(), cx.user, tag);
    }
    Ok(Record::from_parts(request.collection, key, request.value.clone()))
}

/// Admits a write of a record.
pub(crate) fn admit(cx: Context<'_>, request: &Record<String>) -> Result<Record, Refusal> {
    if request.changes_devices() {
        return devices::admit(cx, request);
    }
    // A key without an account must not learn from the error whether a name exists.
    if request.collection.is_for_operators() && cx.user != operator_id() {
        names::registration(cx.rows, cx.user).ok_or_else(not_operator)?;
    }
    let record = resolve(cx, request)?;
    let schema = record.collection.schema();
    if record.is_forbidden_to(cx.user) {
        return Err(not_operator());
    }
    if schema.key == KeyType::OwnPost && matches!(&record.key, RecordKey::Post(post) if post.author != cx.user) {
        return Err(Refusal::new(ErrorCode::NotAuthor, format!("you can {} only your own posts", schema.verb.0)));
    }
    check_spelling(cx, &record)?;
    check_feature(cx, &record)?;
    record.check(cx.user).map_err(bad_request)?;
    uploads::check_record(cx, &record)?;
    check_change(cx, &record)?;
    if let (RecordKey::Post(post), Value::On) = (&record.key, &record.value) {
        publish::check_toggle(cx, record.collection, post)?;
    }
    Ok(record)
}

fn not_operator() -> Refusal {
    let message = "only operators may do this: run it on a machine of the cluster, as the user that runs its processes";
    Refusal::new(ErrorCode::NotOperator, message)
}

/// Rejects a new key that is no hashtag by this host's Unicode tables. Decoding does not depend on them.
fn check_spelling(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if let RecordKey::Tag(tag) = &record.key
        && let Err(error) = tag.as_str().parse::<Hashtag>()
        && records::last(cx.rows, cx.user, record.collection, &record.key).is_none()
    {
        return Err(bad_request(error.to_string()));
    }
    Ok(())
}

/// The rules that a feature adds to those of its collection's declaration.
fn check_feature(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    match (record.collection, &record.key, &record.value) {
        (collection, _, _) if collection.is_for_remote_accounts() && !cx.is_remote() => {
            Err(bad_request("only other servers write these records"))
        }
        (Collection::FederationSite, key, _) if records::last(cx.rows, cx.user, record.collection, key).is_some() => {
            Err(Refusal::new(ErrorCode::AlreadyJoined, "the site's URL and key for federation cannot change"))
        }
        (Collection::DisplayName, _, Value::Text(name)) => profile::check_display_name(cx, name.as_str()),
        (Collection::About, _, Value::Text(bio)) if bio.is_long() => {
            text::check_length(bio.as_str(), "").map_err(|error| bad_request(error.to_string()))
        }
        (Collection::ScheduledPost, RecordKey::Id(key), value) => scheduled::check_record(cx, *key, value),
        (Collection::Vote, RecordKey::Post(post), value) => polls::check_vote(cx, post, value),
        (Collection::PollEnd, RecordKey::Post(post), value) => polls::check_end(cx, post, value),
        (Collection::QuoteRevocation, RecordKey::Post(quote), _) => quotes::check_revocation(cx, quote),
        (Collection::LinkPreview, RecordKey::Post(post), value @ Value::Typed(_)) => {
            links::check_preview(cx.rows, post, value)
        }
        (Collection::QuotePolicy, RecordKey::Post(post), Value::Typed(_)) => publish::check_exists(cx.rows, post),
        (Collection::Invite, RecordKey::Id(hash), value) => invites::check_write(cx, *hash, value),
        (Collection::Follow, RecordKey::Account(followee), Value::On) => graph::check_follow(cx, *followee),
        (Collection::FollowApproval, RecordKey::Account(follower), value) => {
            graph::check_approval(cx, *follower, value)
        }
        (Collection::EmailAddress, _, Value::Typed(_)) => recovery::check_address(cx),
        (
            Collection::Redraft
            | Collection::Evidence
            | Collection::Cutoff
            | Collection::DependentCutoff
            | Collection::RepairNotice
            | Collection::Exclusions
            | Collection::ClockCorrection
            | Collection::PostAttempt
            | Collection::InboxCheckpoint
            | Collection::LateNotification
            | Collection::LateConversation,
            _,
            _,
        ) => Err(bad_request("only the cluster writes these records")),
        (Collection::Report, _, _) => reports::check(cx, record),
        (Collection::Role, RecordKey::Account(user), Value::Typed(_)) => roles::check_grant(cx, *user),
        (Collection::DeletionOrder, RecordKey::Account(user), Value::On) => {
            moderation::check_deletion_order(cx.rows, *user)
        }
        (Collection::AdminOffer, _, Value::On) => roles::check_offer(cx),
        (Collection::Emoji, RecordKey::Tag(name), Value::Typed(_)) => site::check_emoji(cx, name),
        (_, _, _) if record.deletes_account_of(cx.user) => publish::check_nothing_left(cx),
        (_, _, _) => super::personal::check(cx, record),
    }
}

/// Rejects a write that changes nothing, targets the caller, or adds a key beyond the collection's limit.
fn check_change(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (schema, view) = (record.collection.schema(), cx.view());
    let (verb, done) = schema.verb;
    let last = view.record(cx.user, record.collection, &record.key).map(|(_, row)| row.record.value);
    let reject = |code, message: String| Err(Refusal::new(code, message));
    let name = || names::of_key(cx.rows, cx.user, &record.key);
    if record.value == Value::On && record.key == RecordKey::Account(cx.user) && !record.deletes_account_of(cx.user) {
        return reject(ErrorCode::Oneself, format!("you cannot {verb} yourself"));
    }
    match (&record.value, last.as_ref().unwrap_or(&Value::Off)) {
        // A picture is removed by a request of its own.
        (new, old) if new == old && cx.intent == Intent::FormField && !record.collection.holds_media() => {
            return reject(ErrorCode::AlreadyJoined, "this field has that value already: nothing to do".to_owned());
        }
        (Value::On, Value::On) if !is_stored_anyway(cx, record) => {
            return reject(ErrorCode::AlreadyJoined, format!("you have {done} {} already: nothing to do", name()));
        }
        (Value::Off, Value::Off) if !is_stored_anyway(cx, record) => {
            return reject(ErrorCode::NotJoined, format!("you have not {done} {}: nothing to undo", name()));
        }
        (_, _) => {}
    }
    match schema.writers {
        Writers::Owner(max) if max < usize::MAX => check_limit(cx, record, last.as_ref(), max),
        Writers::Owner(_) | Writers::Operators => Ok(()),
    }
}

/// Rejects a record beyond the `max` that its owner may have at a time. `last` is the value that it replaces.
fn check_limit(cx: Context<'_>, record: &Record, last: Option<&Value>, max: usize) -> Result<(), Refusal> {
    if last.is_some_and(|last| *last != Value::Off || record.value == Value::Off) {
        return Ok(());
    }
    let (view, (_, done)) = (cx.view(), record.collection.schema().verb);
    let keys_max = max * limits::UNCOMPACTED_KEYS_FACTOR;
    let keys = counts::stored_records(view, cx.user, record.collection, keys_max);
    if keys >= max && record.value != Value::Off && counts::has_live_records(view, cx.user, record.collection, max) {
        return Err(bad_request(format!("you have {done} {max}, which is the limit: remove one first")));
    }
    // An export has the tombstones of a longer time than a store does.
    if keys >= keys_max && last.is_none() && !cx.is_import() {
        let code = if record.value == Value::Off { ErrorCode::NotJoined } else { ErrorCode::BadRequest };
        return Err(Refusal::new(
            code,
            format!("you have {done} {keys_max} recently: removed ones count for nine days"),
        ));
    }
    Ok(())
}

/// Whether a toggle is stored although it has that value already.
fn is_stored_anyway(cx: Context<'_>, record: &Record) -> bool {
    use Collection::{Block, Follow, FollowApproval, FollowTag, Locked, Mute, Remove, Silence, Suspend};
    // An imported line that left no trace would be new to the next import, and undo later lines.
    let (is_import, is_cut_off) = (cx.is_import(), cx.rules.is_cut_off);
    match (record.value == Value::On, record.collection) {
        (_, _) if repeats::is_stored(cx, cx.user, record) => true,
        // Each activity is undone on its own, and an undo may overtake what it undoes.
        (_, collection) if cx.is_remote() && collection.is_set_by_activities() => true,
        (false, Collection::FollowActivity) => true,
        // Other clients are told that there is nothing to do.
        (true, Follow | FollowTag) => false,
        // Each request needs its own approval.
        (true, FollowApproval) => true,
        // A new mute ends the options of the last one.
        (true, Mute) if cx.view().record(cx.user, Collection::MuteOptions, &record.key).is_some() => true,
        // Whoever is kept out now must stay out, whatever the other side of a partition did before.
        (true, Mute | Block | Suspend | Silence | Remove | Locked) => is_import || is_cut_off,
        // Older gateways send "not locked" with every profile change, which must not undo a lock on the other side of a
        // partition.
        (true, _) | (false, Locked) => is_import,
        // The other side of a partition may hold the grant.
        (false, Collection::Role) => is_import || is_cut_off,
        // Older gateways take "nothing to do" as done, and so does whoever clears a text. A cut-off host may lack a write.
        (false, _) => is_import || (is_cut_off && (cx.rules.source == Source::Door || record.key == RecordKey::Own)),
    }
}

/// What an earlier entry with this subject may hold, if it was this request. A name may mean another account by now, so
/// the account that the earlier entry names comes first, if the name still fits it.
pub(crate) fn earlier(cx: Context<'_>, request: &Record<String>, subject: &[u8]) -> Vec<Record> {
    if request.presents_code() {
        return vec![devices::added(cx)];
    }
    if let (RecordKey::Tag(tag), Some([_, stored @ .., 0])) = (&request.key, subject.get(..))
        && let Some(stored) =
            std::str::from_utf8(stored).ok().filter(|stored| text::tag_key(stored) == text::tag_key(tag.as_str()))
        && let Ok(stored) = stored.parse()
    {
        return vec![Record::from_parts(request.collection, RecordKey::Tag(stored), request.value.clone())];
    }
    let before = |name: &str| {
        subject.get(1..).and_then(keys::parse_user).filter(|user| names::may_be_called(cx.rows, *user, name))
    };
    let now = |name: &str| names::resolve_name(cx.rows, name);
    let record = |resolve: &dyn Fn(&str) -> Option<UserId>| {
        let key = request.key.clone().try_map(|name| resolve(&name).ok_or(())).ok()?;
        Some(Record::from_parts(request.collection, key, request.value.clone()))
    };
    record(&before).into_iter().chain(record(&now)).collect()
}

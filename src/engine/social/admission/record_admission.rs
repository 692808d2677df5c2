//! The admission of records, by the [declaration](crate::social::declaration) of their collection.

use crate::replica::keys;
use crate::social::auth::devices;
use crate::social::context::{Context, Intent, Source, bad_request};
use crate::social::counts;
use crate::social::declaration::Registered;
use crate::social::posts::publish;
use crate::social::posts::uploads;
use crate::social::records::repeated_writes;
use crate::social::search::hashtags;
use crate::social::tables::policy::{self, Declared, Flag, KeyType, Writers};
use crate::social::tables::{names, records};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{Hashtag, UserId};
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{Record, RecordKey, Value, operator_id};
use gaggle_protocol::model::text;

/// Whether only registered accounts may write this.
pub(crate) fn needs_account(request: &Record<String>, source: Source) -> bool {
    // An app has no account, a user sets the password before registering, and the parts of a remote profile come first.
    let precedes_account = source != Source::User && request.collection.has(Flag::PrecedesAccount);
    !precedes_account && !request.collection.is_for_operators() && !request.presents_code()
}

/// A requested record with the key under which it is stored.
pub(crate) fn resolve(cx: Context<'_>, request: &Record<String>) -> Result<Record, Refusal> {
    let mut key = request.key.clone().try_map(|name| names::resolve(cx.rows, &name))?;
    // An import reproduces each spelling's own record.
    if let (RecordKey::Tag(tag), false) = (&mut key, cx.is_import() || request.collection == Collection::FeaturedTag) {
        *tag = hashtags::as_followed(cx.view(), cx.user, tag);
    }
    Ok(Record { collection: request.collection, key, value: request.value.clone() })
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
    let declared = record.collection.declaration();
    if policy::is_forbidden_to(&record, cx.user) || (policy::marks_missing_post(&record, cx.user) && !cx.is_remote()) {
        return Err(not_operator());
    }
    if declared.policy.key == KeyType::OwnPost && matches!(&record.key, RecordKey::Post(post) if post.author != cx.user)
    {
        return Err(Refusal::new(ErrorCode::NotAuthor, format!("you can {} only your own posts", declared.verb.0)));
    }
    check_spelling(cx, &record)?;
    (declared.admission)(cx, &record)?;
    policy::check(&record, cx.user).map_err(bad_request)?;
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

/// Rejects a write that changes nothing, targets the caller, or adds a key beyond the collection's limit.
fn check_change(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let declared = record.collection.declaration();
    let view = cx.view();
    let (verb, done) = declared.verb;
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
    match declared.policy.writers {
        Writers::Owner(max) if max < usize::MAX => check_limit(cx, record, last.as_ref(), max),
        Writers::Owner(_) | Writers::Operators => Ok(()),
    }
}

/// Rejects a record beyond the `max` that its owner may have at a time. `last` is the value that it replaces.
fn check_limit(cx: Context<'_>, record: &Record, last: Option<&Value>, max: usize) -> Result<(), Refusal> {
    if last.is_some_and(|last| *last != Value::Off || record.value == Value::Off) {
        return Ok(());
    }
    let view = cx.view();
    let (_, done) = record.collection.declaration().verb;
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
    // Each activity is undone on its own, and an undo may overtake what it undoes.
    if repeated_writes::is_stored(cx, cx.user, record)
        || (cx.is_remote() && record.collection.has(Flag::SetByActivities))
    {
        return true;
    }
    // A host that is cut off may lack the write that this one undoes. It stores the undo if the caller would treat
    // "nothing to do" as success, as gateways and clients that clear a text do.
    let may_undo = record.value == Value::Off
        && cx.rules.is_cut_off
        && (cx.rules.source == Source::Gateway || record.key == RecordKey::Own);
    // An imported line that left no trace would be new to the next import, and undo later lines.
    (record.collection.declaration().repeats)(cx, record).unwrap_or(cx.is_import() || may_undo)
}

/// The records that an earlier attempt of this request may have stored under `subject`, used to recognise a retry. A
/// name may have moved to another account since, so the stored account comes first if the name still fits it.
pub(crate) fn earlier(cx: Context<'_>, request: &Record<String>, subject: &[u8]) -> Vec<Record> {
    if request.presents_code() {
        return vec![devices::added(cx)];
    }
    if let (RecordKey::Tag(tag), Some([_, stored @ .., 0])) = (&request.key, subject.get(..))
        && let Some(stored) =
            std::str::from_utf8(stored).ok().filter(|stored| text::tag_key(stored) == text::tag_key(tag.as_str()))
        && let Ok(stored) = stored.parse()
    {
        return vec![Record {
            collection: request.collection,
            key: RecordKey::Tag(stored),
            value: request.value.clone(),
        }];
    }
    let before = |name: &str| {
        subject.get(1..).and_then(keys::parse_user).filter(|user| names::may_be_called(cx.rows, *user, name))
    };
    let now = |name: &str| names::resolve_name(cx.rows, name);
    let record = |resolve: &dyn Fn(&str) -> Option<UserId>| {
        let key = request.key.clone().try_map(|name| resolve(&name).ok_or(())).ok()?;
        Some(Record { collection: request.collection, key, value: request.value.clone() })
    };
    record(&before).into_iter().chain(record(&now)).collect()
}

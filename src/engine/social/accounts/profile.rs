//! Profiles and their counts, and the rules for display names.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use unicode_normalization::char::is_combining_mark;

use crate::replica::caching::memo::Cached;
use crate::replica::keys::Timestamp;
use crate::replica::rows;
use crate::social::context::{Context, bad_request};
use crate::social::counts::Counter;
use crate::social::moderation;
use crate::social::moderation::roles;
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source, Stretch};
use crate::social::tables::names::{self, UserRow};
use crate::social::tables::records::RecordRow;
use crate::social::tables::remote;
use crate::social::tables::scan::Direction;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use gaggle_base::convert::is_unseen;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::Object;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::post::{Post, Restriction, Visibility};
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::remote::RemoteProfile;
use gaggle_protocol::model::remote::{Migration, remote_id};
use gaggle_protocol::model::requests::post_selection::PostSelection;
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::text::{self, Syntax};
use gaggle_protocol::model::users::account::{Profile, ProfileExtras};
use gaggle_protocol::model::users::personal::PostingDefaults;
use gaggle_protocol::model::users::preferences::{Preferences, WebVisibility};

/// The first registration of an account that readers see; `None` while it is suspended.
pub(crate) fn registration(view: View<'_>, user: UserId) -> Option<(Timestamp, UserRow)> {
    view.registration(user).filter(|_| !moderation::is_suspended(view.rows, user))
}

/// The visibility of an account's posts that name none, if it has set one.
pub(crate) fn default_visibility(view: View<'_>, user: UserId) -> Option<Visibility> {
    view.value(user, Collection::PostingDefaults, &RecordKey::Own).get::<PostingDefaults>()?.visibility
}

/// The visibility that a new post of an account gets if it names none.
pub(crate) fn posting_visibility(view: View<'_>, user: UserId) -> Visibility {
    default_visibility(view, user).unwrap_or_else(|| preferences(view, user).visibility())
}

pub(crate) fn preferences(view: View<'_>, user: UserId) -> Preferences {
    Preferences::parse(&view.text(user, Collection::Preferences))
}

/// The profile of an account, as the viewer sees it.
pub(crate) fn read(viewer: &Viewer<'_>, user: UserId) -> Option<Profile> {
    if moderation::is_suspended(viewer.view.rows, user) { None } else { read_unmoderated(viewer, user) }
}

/// A profile in the cache. Most of its fields are empty, so its encoding is far smaller.
#[derive(Debug, Clone, PartialEq)]
struct EncodedProfile(Option<Vec<u8>>);

impl Cached for EncodedProfile {
    fn heap_bytes(&self) -> usize {
        self.0.as_ref().map_or(0, Vec::len)
    }
}

/// [`read`] through the cache. `reader` is the account itself, or `None` for an anonymous reader.
pub(crate) fn cached(view: View<'_>, user: UserId, reader: Option<UserId>) -> Option<Profile> {
    tagged::decode(&encoded(view, user, reader)?).ok()
}

/// The bytes of [`cached`].
pub(super) fn encoded(view: View<'_>, user: UserId, reader: Option<UserId>) -> Option<Vec<u8>> {
    let encode = |view: View<'_>| {
        let viewer = reader.map_or_else(|| Viewer::anonymous(view), |reader| Viewer::new(view, reader));
        EncodedProfile(read(&viewer, user).as_ref().map(tagged::encode))
    };
    view.memoized((user, reader), encode).0
}

/// [`read`], even if the account is suspended.
pub(crate) fn read_unmoderated(viewer: &Viewer<'_>, user: UserId) -> Option<Profile> {
    let mut profile = without_successor(viewer, user)?;
    let successor =
        successor(viewer.view, &profile).filter(|new| *new != user && registration(viewer.view, *new).is_some());
    profile.moved = successor.and_then(|new| without_successor(&Viewer::any(viewer.view, viewer.admitted()), new)).map(
        |mut new| {
            // Only gateways may get preferences, and responses drop them only from the outer profile.
            new.preferences.clear();
            Box::new(new)
        },
    );
    if profile.preferences.contains("://") || profile.extras.is_some() {
        profile.verified_links =
            viewer.view.value(operator_id(), Collection::VerifiedLinks, &RecordKey::Account(user)).get();
    }
    Some(profile)
}

/// The profile of a suspended or deleted account, with nothing but its name.
pub(crate) fn blank(view: View<'_>, user: UserId) -> Option<Profile> {
    let (since, _) = view.registration(user)?;
    let name = names::shown_or_id(view.rows, user);
    let remote = remote::actor(view.rows, user)
        .map(|actor| Box::new(RemoteProfile { uri: actor.uri, ..RemoteProfile::default() }));
    Some(Profile { user, name, remote, since: since.hlc, suspended: Some(true), ..Profile::default() })
}

/// The account that a profile has moved to.
fn successor(view: View<'_>, profile: &Profile) -> Option<UserId> {
    let uri = match &profile.remote {
        Some(remote) => remote.migration.moved_to.clone()?,
        None => view.value(profile.user, Collection::Migration, &RecordKey::Own).get::<Migration>()?.moved_to?,
    };
    Object::of_local_uri(&remote::site_url(view.rows)?, &uri).map_or(Some(remote_id(&uri)), Object::into_account)
}

fn without_successor(viewer: &Viewer<'_>, user: UserId) -> Option<Profile> {
    let view = viewer.view;
    let is_own = user == viewer.user;
    let (since, registration) = view.registration(user)?;
    let remote = registration.is_remote().then(|| Box::new(remote::profile(view.rows, user).unwrap_or_default()));
    let locked =
        remote.as_ref().map_or_else(|| view.is_on(user, Collection::Locked, &RecordKey::Own), |one| one.locked);
    let counter = Counter::new(view.rows);
    let mut counts = counter.account(user);
    if let Some(origin) = remote.as_ref().and_then(|remote| remote.details.as_ref()) {
        counts.followers = counts.followers.max(origin.followers.unwrap_or(0));
        counts.following = counts.following.max(origin.following.unwrap_or(0));
        counts.posts = counts.posts.max(origin.posts.unwrap_or(0).saturating_sub(counts.private_posts));
    }
    let knows_all = counts.private_posts == 0 || knows_private_posts(viewer, user);
    let addressed = || if viewer.scope == Scope::All { counter.private_posts_to(user, viewer.user) } else { 0 };
    let picture = |collection| Some(Box::new(view.value(user, collection, &RecordKey::Own).get::<Attachment>()?.files));
    let about = view.text(user, Collection::About);
    let preferences = view.text(user, Collection::Preferences);
    let mut extras = view.value(user, Collection::ProfileExtras, &RecordKey::Own).get::<ProfileExtras>();
    if let Some(extras) = extras.as_mut().filter(|_| !is_own) {
        extras.attribution_domains.clear();
    }
    let values = extras.iter().flat_map(|extras| &extras.fields).map(|(_, value)| value.as_str());
    let texts = Vec::from_iter(std::iter::once(about.as_str()).chain(values)).join("\n");
    Some(Profile {
        date: None,
        mentions: remote.is_none().then(|| mentions(view, &texts, &preferences)).flatten(),
        remote,
        noindex: view.is_on(user, Collection::NoIndex, &RecordKey::Own).then_some(true),
        web_visibility: Some(remote::web_visibility(view.rows, user))
            .filter(|chosen| *chosen != WebVisibility::default()),
        search_opt_out: view.is_on(user, Collection::SearchOptOut, &RecordKey::Own).then_some(true),
        hides_follows: view.is_on(user, Collection::HiddenFollows, &RecordKey::Own).then_some(true),
        extras: extras.map(Box::new),
        user,
        name: names::shown_or_id(view.rows, user),
        display_name: view.text(user, Collection::DisplayName),
        about,
        preferences,
        last_post: last_post(viewer, user),
        posts: viewer.seen_posts(counts.posts, user).saturating_add(if knows_all {
            counts.private_posts
        } else {
            addressed()
        }),
        following: counts.following,
        followers: counts.followers,
        since: since.hlc,
        locked,
        default_visibility: is_own.then(|| default_visibility(view, user)).flatten(),
        follow_requests: if is_own { counts.requests } else { 0 },
        avatar: picture(Collection::Avatar),
        header: picture(Collection::Header),
        silenced: moderation::is_silenced(view.rows, user).then_some(true),
        role: roles::of(view, user),
        admin_offer: (is_own && roles::is_offered(view, user)).then_some(true),
        ..Profile::default()
    })
}

/// The lowercase names of the accounts that a bio mentions, or the fields in the JSON of the preferences.
fn mentions(view: View<'_>, about: &str, preferences: &str) -> Option<Vec<String>> {
    if !about.contains('@') && !preferences.contains('@') {
        return None;
    }
    let fields = preferences.replace("\\n", " ");
    let written =
        [about, &fields].into_iter().flat_map(|text| Syntax::Second.mentions(text).take(limits::POST_TOPICS_MAX));
    let mut found: BTreeSet<String> = written.map(str::to_ascii_lowercase).collect();
    found.retain(|name| names::resolve_name(view.rows, name).and_then(|user| registration(view, user)).is_some());
    (!found.is_empty()).then(|| found.into_iter().collect())
}

/// Whether a post with this subject counts in its author's profile. Direct messages never do.
fn is_counted(viewer: &Viewer<'_>, author: UserId, subject: &[u8]) -> bool {
    Post::restriction_in(subject).is_none_or(|restriction| {
        restriction.visibility != Visibility::Direct && viewer.may_know(author, Some(&restriction))
    })
}

/// Whether the viewer may know of all of an author's followers-only posts.
fn knows_private_posts(viewer: &Viewer<'_>, author: UserId) -> bool {
    viewer.may_know(author, Some(&Restriction { visibility: Visibility::Private, ..Restriction::NOBODY }))
}

/// Whether a post or boost counts as its author's activity for the viewer.
fn is_activity(viewer: &Viewer<'_>, item: &Item) -> bool {
    if item.kind == Kind::Post {
        return is_counted(viewer, item.user, &item.subject) && viewer.admits_item(item);
    }
    let boost = item.row(viewer.view.rows).and_then(|row| rows::decode::<RecordRow>(&row));
    let Some(key @ RecordKey::Post(post)) = boost.as_ref().map(|row| &row.record.key) else { return false };
    viewer.view.turned_on(item.user, Collection::Boost, key).is_some_and(|(since, _)| since == item.timestamp)
        && viewer.may_know_stored_post(post)
        && viewer.may_know_boost(item.user, key)
}

/// The timestamp of an account's newest post or boost that the viewer may know of.
pub(super) fn last_post(viewer: &Viewer<'_>, author: UserId) -> Option<Hlc> {
    if !viewer.admits_author(author) {
        return None;
    }
    let view = viewer.view;
    let mut items = Merged::new(view, &[Source::all(Topic::By(author))], None);
    let newest = items.next()?;
    if is_activity(viewer, &newest) {
        return Some(newest.timestamp.hlc);
    }
    if let Some(parts) = viewer.authored_parts(author, &PostSelection::within(Visibility::Private)) {
        items = Merged::empty(view, Direction::Descending, None);
        parts.into_iter().for_each(|part| part.add_to(&mut items, view, Stretch::newest(None)));
    }
    items.find(|item| is_activity(viewer, item)).map(|item| item.timestamp.hlc)
}

/// Whether a character is visible without another one.
fn is_visible_alone(char: char) -> bool {
    !(char.is_whitespace() || is_combining_mark(char) || matches!(char, '\u{200c}' | '\u{200d}'))
}

/// Whether a display name shows another account's name, or pushes the real name beside it out of sight.
fn may_deceive(name: &str) -> bool {
    let name = name.replace(|char: char| !char.is_whitespace() && !is_visible_alone(char), "");
    let is_padded =
        name.chars().zip(name.chars().skip(1)).any(|(one, next)| one.is_whitespace() && next.is_whitespace());
    // `@ann.example` mentions nobody by the current rules, but still looks like `ann`.
    is_padded || Syntax::First.mentions(&name).next().is_some()
}

/// Rejects a display name that is too long, or could pass for another account's.
pub(crate) fn check_display_name(cx: Context<'_>, name: &str) -> Result<(), Refusal> {
    let max = limits::WIDE_DISPLAY_NAME_CHARS_MAX;
    if text::graphemes(name) > max {
        return Err(bad_request(format!("a display name may have up to {max} characters")));
    }
    // Remote names often hold a handle. The gateway removes their invisible characters.
    if cx.is_import() || cx.is_remote() {
        return Ok(());
    }
    if name.contains(is_unseen) || !name.contains(is_visible_alone) {
        return Err(bad_request(
            "a display name cannot contain invisible characters or ones that change the text direction",
        ));
    }
    // Apps send the current name again with each change of the profile.
    if may_deceive(name) && cx.view().text(cx.user, Collection::DisplayName) != name {
        return Err(bad_request("a display name cannot contain an @name, or several spaces in a row"));
    }
    Ok(())
}

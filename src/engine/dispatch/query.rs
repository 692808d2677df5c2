//! Routes each query to its feature. Every feature gets the caller as a [`Viewer`].

use std::cell::RefCell;
use std::collections::BTreeSet;

use crate::replica::caching::cache::Cache;
use crate::replica::caching::memo::{Cached, Memo, SharedCache};
use crate::replica::meta;
use crate::replica::rows::{Rows, Table};
use crate::social::accounts::{self, directory, profile, ranking, suggestions};
use crate::social::admin::{self, branding};
use crate::social::auth::{devices, invites, recovery};
use crate::social::dates;
use crate::social::personal::conversations;
use crate::social::posts::uploads;
use crate::social::posts::{history, thread};
use crate::social::search::{self, hashtags};
use crate::social::standing::{self, unsuspended::Unsuspended};
use crate::social::tables::by_time;
use crate::social::tables::calendar;
use crate::social::tables::cards::Carded;
use crate::social::tables::policy::Declared;
use crate::social::tables::view::View;
use crate::social::tables::{names, posts};
use crate::social::timelines::trends;
use crate::social::transfer::export;
use crate::social::viewer::Viewer;
use crate::social::{federation, graph, moderation, notifications, records, timelines};
use crate::tasks;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::{EngineSettings, Readers};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::post_selection::CONDITIONS_MAX;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::requests::standing_query::StandingQuery;

/// A query, and who sends it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueryRequest {
    /// The hash of the key that the caller proved.
    pub key: UserId,
    /// The query.
    pub query: Query,
    /// Who may read the site.
    pub readers: Readers,
    /// The entries that the response reflects.
    pub high_watermark: VersionVector,
    /// No entry with this timestamp or an earlier one can still arrive. Only the queries of an inbox need it.
    pub(crate) stable: Hlc,
    pub(crate) settings: EngineSettings,
    /// Whether the response also gets the accounts that it names.
    pub with_accounts: bool,
    /// The host's time, by which mutes and filters expire. Whoever evaluates the query sets it.
    pub now: Wall,
}

/// The account of a reader's key, in the cache.
#[derive(Debug, Clone, PartialEq)]
struct Authenticated(Result<UserId, Refusal>);

impl Cached for Authenticated {
    fn heap_bytes(&self) -> usize {
        self.0.as_ref().map_or_else(|error| error.message.len(), |_| 0)
    }
}

impl QueryRequest {
    /// A query from the holder of a key.
    pub fn new(key: UserId, query: Query, readers: Readers, high_watermark: VersionVector) -> Self {
        Self {
            key,
            query,
            readers,
            high_watermark,
            stable: Hlc::ZERO,
            settings: EngineSettings::default(),
            with_accounts: false,
            now: Wall(0),
        }
    }

    /// Evaluates the query on one consistent view of the rows.
    pub fn evaluate(&self, rows: &dyn Rows) -> Result<QueryResponse, Refusal> {
        self.evaluate_with(&Carded::new(rows), None)
            .map(|response| dates::annotate(rows, federation::size::fit(response)))
    }

    /// [`Self::evaluate`] with fewer lookups.
    pub fn evaluate_cached(&self, rows: &dyn Rows, cache: &mut Cache) -> Result<QueryResponse, Refusal> {
        cache.refresh(rows);
        self.evaluate_shared(rows, &RefCell::new(cache))
    }

    /// [`Self::evaluate_cached`] with a cache that other readers of the same store use meanwhile.
    pub fn evaluate_shared(&self, rows: &dyn Rows, cache: &dyn SharedCache) -> Result<QueryResponse, Refusal> {
        self.evaluate_with(&Carded::new(rows), Memo::open(cache, rows).as_ref())
            .map(|response| dates::annotate(rows, federation::size::fit(response)))
    }

    /// The account that the query acts for. A suspended one can only read its standing, unless it is locked.
    fn authenticate(&self, rows: &dyn Rows, memo: Option<&Memo<'_>>) -> Result<UserId, Refusal> {
        if !matches!(self.query, Query::Standing(_)) {
            let Some(memo) = memo else { return devices::authenticate_reader(rows, self.key, self.readers) };
            // A write to any row that this has read, such as a revocation, drops it from the cache.
            let make = |rows: &dyn Rows| {
                Authenticated(devices::authenticate_reader(&Carded::new(rows), self.key, self.readers))
            };
            return memo.get(rows, (self.key, self.readers == Readers::Everybody), make).0;
        }
        let user = devices::authenticate_reader(&Unsuspended(rows), self.key, self.readers)?;
        moderation::check_not_locked(rows, user).map(|()| user)
    }

    fn evaluate_standing(&self, view: View<'_>, user: UserId, query: &StandingQuery) -> Result<QueryResponse, Refusal> {
        match query.own_data() {
            Some(query) => Self { query, ..self.clone() }.evaluate_with(&Unsuspended(view.rows), None),
            None => standing::read(view, user, query).map(QueryResponse::Value),
        }
    }

    fn evaluate_with(&self, rows: &dyn Rows, memo: Option<&Memo<'_>>) -> Result<QueryResponse, Refusal> {
        if matches!(self.query, Query::Version) {
            // It needs no account.
            return Ok(version(rows));
        }
        let user = self.authenticate(rows, memo)?;
        let mut view = View::new(rows, &self.high_watermark);
        view.now = self.now;
        view.memo = memo;
        let mut response = self.route(&Viewer::new(view, user))?;
        if self.with_accounts {
            accounts::attached::attach(view, user, &mut response);
        }
        Ok(response)
    }

    fn route(&self, viewer: &Viewer<'_>) -> Result<QueryResponse, Refusal> {
        let &Viewer { view, user, .. } = viewer;
        let rows = view.rows;
        Ok(match &self.query {
            Query::WhoAmI => who_am_i(view, user)?,
            Query::Names { part, after, .. } => directory::list(view, user, *part, after),
            Query::Posts(query) => read_posts(viewer, query)?,
            Query::Profile(name) => one_profile(viewer, name.as_deref())?,
            Query::Profiles(accounts) => shared_profiles(view, accounts),
            Query::Devices => QueryResponse::Devices(devices::list(rows, user)),
            Query::SearchAccounts { text, after, .. } => directory::search(viewer, text, after),
            Query::Notifications { read, before, limit, .. } => notifications::read(viewer, *read, *before, *limit),
            Query::Related { accounts, before, limit, .. } => graph::lists::read(viewer, accounts, *before, *limit)?,
            Query::RelatedByTime(of, range, last) => graph::lists::read_by_time(viewer, of, *range, last.as_deref())?,
            Query::FollowedTagsByTime(range) => graph::lists::followed_tags(viewer, *range),
            Query::Directory { order, offset, limit, .. } => ranking::read(viewer, *order, *offset, *limit),
            Query::AppToken(token) => QueryResponse::Value(view.value(*token, Collection::AppToken, &RecordKey::Own)),
            Query::Invites(now) => QueryResponse::Value(Value::of(&invites::open(view, *now))),
            Query::Mailboxes(text) => QueryResponse::Value(Value::of(&recovery::mailboxes(view, text))),
            Query::Version => version(rows),
            Query::Calendar => QueryResponse::Value(Value::of(&calendar::load(rows))),
            Query::Entrance(query) => crate::social::auth::sign_up_defences::read(view, user, query)?,
            Query::AutoDelete(query) => crate::social::personal::auto_delete::read(view, user, query)?,
            Query::Security => QueryResponse::Value(Value::of(&recovery::security(view, user))),
            Query::Relationships(accounts) => graph::lists::relationships(viewer, accounts),
            Query::Record(collection, key) => QueryResponse::Value(read_record(view, user, *collection, key)?),
            Query::Records(collection, after) => records::list::page(view, user, *collection, after.as_ref()),
            Query::App(app) => QueryResponse::Value(read_app(view, *app)?),
            Query::Trends { kind, now, offset, limit, .. } => trends::read(viewer, *kind, *now, *offset, *limit),
            Query::Suggestions(limit) => suggestions::read(viewer, *limit),
            Query::Activity(now) => trends::activity(viewer, *now),
            Query::Hashtags(prefix) => hashtags::search(viewer, prefix),
            Query::Personal(query) => crate::social::personal::read(viewer, query, self.stable, self.settings)?,
            Query::FollowedTags => hashtags::followed(view, user),
            Query::Totals => {
                QueryResponse::Totals { accounts: rows.count(Table::Names), posts: posts::unrestricted_count(rows) }
            }
            Query::Export(cursor, scope) => export::read(view, user, cursor.clone(), *scope)?,
            Query::Conversations { before, after, limit } => conversations::list(viewer, *before, *after, *limit),
            Query::Conversation(id) => conversations::one(viewer, *id),
            Query::MediaFiles(owner, id, now) => {
                QueryResponse::Value(uploads::served(rows, *owner, *id, *now).as_ref().map_or(Value::Off, Value::of))
            }
            Query::MediaUsage(now) => QueryResponse::Value(Value::of(&uploads::usage(rows, user, *now))),
            Query::Jobs(scanned, now) => QueryResponse::Value(Value::of(&tasks::read(view, user, scanned, *now)?)),
            Query::AccountRecord(owner, collection, key) => tasks::record(view, user, *owner, *collection, key)?,
            Query::Admin(query) => admin::read(view, user, query)?,
            Query::Federation(query) => federation::reads::read(view, user, query)?,
            Query::Standing(query) => self.evaluate_standing(view, user, query)?,
            Query::SitePictures => QueryResponse::Value(Value::of(&branding::read(view))),
            Query::ClusterRecords(collection, after) => records::cluster::read(view, user, *collection, *after)?,
        })
    }
}

/// Whether only a process of the cluster or an operator may send a query.
pub(crate) fn is_for_operators(query: &Query) -> bool {
    matches!(query, Query::Export(..) | Query::MediaFiles(..) | Query::RelatedByTime(..) | Query::SitePictures)
        || matches!(query, Query::Admin(_) | Query::Standing(_))
        || matches!(query, Query::Personal(query) if query.is_for_apps())
        || reads_secrets(query)
}

/// Whether a query reads credentials or the cluster's own records, which a lagging host must not return.
pub(crate) fn reads_secrets(query: &Query) -> bool {
    matches!(query, Query::ClusterRecords(..) | Query::AppToken(_) | Query::Jobs(..) | Query::AccountRecord(..))
        || matches!(query, Query::Entrance(_) | Query::AutoDelete(_))
        || matches!(query, Query::Invites(_) | Query::Mailboxes(_) | Query::Security | Query::Federation(_))
        || matches!(query, Query::Record(collection, _) | Query::Records(collection, _) if collection.is_secret())
        || matches!(query, Query::Standing(query) if query.own_data().is_some_and(|query| reads_secrets(&query)))
}

/// The value of one of an account's records.
pub(crate) fn read_record(
    view: View<'_>,
    user: UserId,
    collection: Collection,
    key: &RecordKey<String>,
) -> Result<Value, Refusal> {
    Ok(match (collection, key) {
        (Collection::Password, _) => devices::password(view.rows, user).map_or(Value::Off, Value::Text),
        (Collection::AutoDelete, _) => invites::credential(view.rows, user, collection),
        (Collection::Upload, RecordKey::Id(id)) => uploads::redraft::upload(view, user, MediaId(*id)),
        (_, _) => view.value(user, collection, &key.clone().try_map(|name| names::resolve(view.rows, &name))?),
    })
}

fn read_app(view: View<'_>, app: UserId) -> Result<Value, Refusal> {
    let value = Some(view.value(app, Collection::App, &RecordKey::Own)).filter(|value| *value != Value::Off);
    value.ok_or_else(|| Refusal::new(ErrorCode::UnknownUser, "no app has this id"))
}

fn who_am_i(view: View<'_>, user: UserId) -> Result<QueryResponse, Refusal> {
    let (_, row) = profile::registration(view, user).ok_or_else(devices::not_registered)?;
    let name = names::shown_or_id(view.rows, user);
    Ok(QueryResponse::WhoAmI { name, registered: row.registered.name, key: row.registered.key })
}

fn version(rows: &dyn Rows) -> QueryResponse {
    QueryResponse::Value(Value::of(&meta::version(rows)))
}

/// The profile with a name, or the viewer's own. A gateway reads that to authenticate a token.
fn one_profile(viewer: &Viewer<'_>, name: Option<&str>) -> Result<QueryResponse, Refusal> {
    let &Viewer { view, user, .. } = viewer;
    let profile = match name {
        Some(name) => profile::read(viewer, accounts::resolve(view, name)?),
        None => profile::cached(view, user, Some(user)),
    };
    Ok(QueryResponse::Profiles { profiles: vec![profile.ok_or_else(devices::not_registered)?], next: None })
}

/// Profiles as an anonymous reader sees them, because gateways share them among their users.
fn shared_profiles(view: View<'_>, accounts: &[String]) -> QueryResponse {
    let read = |user| profile::cached(view, user, None);
    let mut seen = BTreeSet::new();
    let users = accounts.iter().take(limits::ANSWER_PEOPLE_MAX).filter_map(|name| names::resolve_name(view.rows, name));
    QueryResponse::Profiles { profiles: users.filter(|user| seen.insert(*user)).filter_map(read).collect(), next: None }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "every other timeline merges lists")]
fn read_posts(viewer: &Viewer<'_>, query: &PostsQuery) -> Result<QueryResponse, Refusal> {
    let selection = query.selection();
    if selection.all_tags.len().max(selection.no_tags.len()).max(selection.omitted.len()) > CONDITIONS_MAX {
        let message = format!("a selection can have at most {CONDITIONS_MAX} conditions of each kind");
        return Err(Refusal::new(ErrorCode::BadRequest, message));
    }
    match &query.of {
        Timeline::Thread(post) => thread::read(viewer, post, query.limit),
        Timeline::Context(at) => thread::context(viewer, *at, query),
        Timeline::Versions(post) => history::read(viewer, post, query.limit),
        Timeline::At(hlc) => timelines::one(viewer, by_time::items_at(viewer.view, *hlc)),
        Timeline::One(post) => timelines::one(viewer, viewer.view.post(post)),
        Timeline::OwnBoost(post) => timelines::one(viewer, timelines::own_boost(viewer, post)),
        Timeline::Search(text) => search::posts(viewer, text, query),
        _ => timelines::read(viewer, query),
    }
}

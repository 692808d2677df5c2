//! Wraps the client library for commands. It turns errors into failures with exit statuses, and saves the session token
//! before a write's result is printed, so that the next command sees that write. `doctor` and `bench`, whose users
//! share connections, use the library directly.

mod commands;
mod find;
pub(crate) mod gateway;
mod mentions;
mod remote;
mod renamed;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::JoinHandle;

use crate::context::{Context, Target};
use crate::display::escape::escape;
use crate::display::short_id::short_id;
use crate::display::when::Reading;
use crate::failure::{Failure, Kind, Retry};
use crate::input::{invalid_text, long_texts};
use crate::output::{Output, Paint};
use crate::posts::{self, KnownPost};
use crate::profile::Profile;
use crate::reach;
use crate::tasks::spawn;
use gaggle_base::convert::{self, to_usize};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{EntryId, HostId, ProcessId, RequestId, SessionToken, UserId, UserName, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_base::topology::AckLevel;
use gaggle_client::v2::{
    Action, Client, Collection, Operation, PostView, Query, Related, Revision, StreamEvent, Timeline, TimelinePage,
};
use gaggle_client::{self as client, ClientOptions, Identity, Notice, PostId, ServerAddr, Standby, Written, read_code};

/// How long closing may take. It can be short, because servers also detect a lost client.
const CLOSE_WAIT: Duration = Duration::from_millis(300);
/// How long to wait for a host before warning the user.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// How often the token is saved while a feed runs.
const SAVE_EVERY: Duration = Duration::from_secs(1);

/// The identity with which a session connects.
#[derive(Debug)]
pub(crate) enum Credentials {
    /// No account, as for `status`.
    None,
    /// The owner of a key, without a profile: `drain`, and the load of `bench`.
    Key(Identity),
    /// The owner of a profile, where the token is saved.
    Profile(Identity, Profile),
}

/// A session with the cluster. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct Session(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    client: Client,
    profile: Option<Profile>,
    output: Output,
    /// The token as this session last loaded or saved it. The mutex is never held across an await.
    saved: Mutex<SessionToken>,
    /// The cluster's name and the source of its process list, for display.
    cluster: String,
    /// The base URLs of its gateways.
    gateways: Vec<String>,
    /// Whether the settings on this machine turn federation on. A copied file may be out of date.
    is_set_to_federate: bool,
    /// The domain in the site's handles, once a gateway has named it.
    handle_domain: std::sync::OnceLock<String>,
    /// Held while a post's mentions are fetched. It is fair, so later posts keep their order.
    post_turn: tokio::sync::Mutex<()>,
    /// Whether the user has been warned that the token cannot be saved.
    warned: AtomicBool,
    /// Whether the next write first prints the account and the cluster.
    tells_source: AtomicBool,
    /// Whether the newest post got no acknowledgement.
    has_post_failed: AtomicBool,
    /// The number of hosts, which is the number of copies that `--ack all` requires.
    hosts: u32,
    /// The writes that await a response. The mutex is never held across an await.
    pending: Mutex<BTreeMap<RequestId, Retry>>,
    /// The recently shown posts, with their authors. It holds more than the profile's file does.
    shown: Mutex<VecDeque<(PostId, String)>>,
}

/// A write that was acknowledged.
#[derive(Debug, Clone)]
pub(crate) struct Acknowledged {
    /// The server's response.
    pub(crate) written: Written,
    /// When it was written.
    pub(crate) date: Wall,
    /// What this session has seen, this write included.
    pub(crate) token: SessionToken,
    /// The number of hosts in the cluster.
    hosts: u32,
}

/// The part of a timeline to read. The default is all of it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Period {
    /// The first posts after this cursor, instead of the newest.
    pub(crate) since: Option<VersionVector>,
    /// Only posts of this time and later.
    pub(crate) from: Option<Wall>,
    /// Only posts before this time.
    pub(crate) until: Option<Wall>,
    /// Only posts up to this cursor.
    pub(crate) upto: Option<VersionVector>,
}

/// The logged-in account, and the process that serves it.
#[derive(Debug, Clone)]
pub(crate) struct Account {
    /// The name, with its suffix if it is contested.
    pub(crate) name: String,
    /// The account's id.
    pub(crate) user: UserId,
    /// The host and process that serve the session.
    pub(crate) served_by: Option<(HostId, ProcessId)>,
}

impl Acknowledged {
    /// Prints `text`, or with `--json` prints `fields` plus the number of copies and the session token.
    pub(crate) fn print(&self, output: Output, mut fields: Value, text: &str) -> Result<(), Failure> {
        fields["copies"] = json!(self.written.copies);
        fields["token"] = json!(convert::to_text(&self.token));
        let printed = output.print(fields, text);
        self.warn_of_copies(output);
        match printed {
            // A failing exit status would suggest that nothing was stored, and the user would repeat the write.
            Err(failure) if failure.kind == Kind::Failed => output.notice("not-printed", &failure.message),
            printed => printed?,
        }
        Ok(())
    }

    /// Warns if the write has fewer copies than were requested.
    pub(crate) fn warn_of_copies(&self, output: Output) {
        if self.lacks_copies() {
            let copies = self.written.copies;
            let wanted = self.written.ack.copies(self.hosts);
            let message = format!(
                "only {copies} of {wanted} copies so far; the other hosts will receive it when they are reachable"
            );
            output.notice("few-copies", &message);
        }
    }

    /// Whether the write has fewer copies than were requested.
    pub(crate) fn lacks_copies(&self) -> bool {
        self.written.lacks_copies(self.hosts)
    }

    /// Prints `verb` and the name of the account that the write affected.
    pub(crate) fn print_person(&self, output: Output, verb: &str) -> Result<(), Failure> {
        let name = &self.written.accepted.name;
        self.print(output, json!({"name": name}), &format!("{verb} {}", escape(name)))
    }

    /// Prints `verb` and the id of the post that the write affected.
    pub(crate) fn print_post(&self, output: Output, verb: &str) -> Result<(), Failure> {
        let id = &self.written.accepted.name;
        self.print(output, json!({"id": id}), &format!("{verb} {}", short_id(id)))
    }
}

impl Account {
    /// Prints `words`, followed by the account's name and its server.
    pub(crate) fn print(&self, output: Output, words: &str) -> Result<(), Failure> {
        let (host, process) = self.served_by.unzip();
        let value = json!({
            "name": self.name,
            "user": self.user.to_string(),
            "host": host.map(|host| host.to_string()),
            "process": process.map(|process| process.to_string()),
        });
        let name = output.paint(Paint::Name, &escape(&self.name));
        let server = self.served_by.map(|(host, process)| format!(", served by {process} on {host}"));
        output.print(value, &format!("{words} {name}{}", server.unwrap_or_default()))
    }
}

/// The name of a notice in `--json`, and its text.
pub(crate) fn notice_text(notice: &Notice) -> (&'static str, String) {
    match notice {
        Notice::Reconnecting => ("reconnecting", "the server is not responding; reconnecting".into()),
        Notice::Moved { host, process } => ("moved", format!("now served by {process} on {host}")),
        Notice::FeedWaits { why } => ("waiting", format!("live updates are paused: {why}")),
        Notice::Missing { gaps } => {
            let length = |(first, last): &(EntryId, EntryId)| last.seq.0.saturating_sub(first.seq.0).saturating_add(1);
            let count = gaps.iter().map(length).fold(0, u64::saturating_add);
            let hosts: BTreeSet<String> = gaps.iter().map(|(first, _)| first.origin.host.to_string()).collect();
            let hosts = Vec::from_iter(hosts).join(", ");
            let changes = if count == 1 { "change" } else { "changes" };
            let message = format!(
                "no reachable host has {count} {changes} that you saw or made on {hosts}; continuing with the available data"
            );
            ("missing", message)
        }
    }
}

/// The options for connecting to `target`, without an identity.
pub(crate) fn options(context: &Context, target: &Target) -> Result<ClientOptions, Failure> {
    let mut rows: Vec<_> = target.processes.iter().collect();
    // Masters are asked first; the sort keeps the file's order among equals.
    rows.sort_by_key(|row| row.role);
    let servers = rows.iter().filter_map(|row| Some(ServerAddr { id: row.id, addr: row.addr, key: row.public_key()? }));
    let file = target.file.as_ref().map(|file| file.path.clone());
    Ok(ClientOptions::new(servers).topology(file).via(context.via(target)?).timeout(context.options.timeout))
}

/// Connects, or fails before the timeout if the cluster is clearly not running.
pub(crate) async fn connect(
    output: Output,
    target: &Target,
    options: ClientOptions,
) -> Result<client::Client, Failure> {
    tokio::select! {
        client = client::Client::connect(options) => Ok(client?),
        failure = reach::watch(output, target) => Err(failure),
    }
}

impl Session {
    /// Connects to the cluster.
    pub(crate) async fn open(context: &Context, target: &Target, credentials: Credentials) -> Result<Self, Failure> {
        let mut options = options(context, target)?.standby(Standby::Next);
        let mut token = SessionToken::default();
        let profile = match credentials {
            Credentials::None => {
                // Use a process's key if this machine has one, because operators get more details.
                options = target.operator().into_iter().fold(options, ClientOptions::identity);
                None
            }
            Credentials::Key(identity) => {
                options = options.identity(identity);
                None
            }
            Credentials::Profile(identity, profile) => {
                token = profile.token()?;
                options = options.identity(identity).token(token.clone()).director(profile.file.director);
                Some(profile)
            }
        };
        let hosts = match &target.file {
            Some(file) => file.topology.hosts.len(),
            None => target.processes.iter().map(|row| row.host).collect::<BTreeSet<_>>().len(),
        };
        let client = connect(context.output, target, options).await?;
        Ok(Self(Arc::new(Inner {
            saved: Mutex::new(token),
            client,
            profile,
            output: context.output,
            cluster: target.shown(),
            gateways: target.gateways(),
            is_set_to_federate: target.file.as_ref().is_some_and(|file| file.settings.federation.is_some()),
            handle_domain: std::sync::OnceLock::new(),
            post_turn: tokio::sync::Mutex::new(()),
            warned: AtomicBool::new(false),
            tells_source: AtomicBool::new(false),
            has_post_failed: AtomicBool::new(false),
            hosts: u32::try_from(hosts).unwrap_or(u32::MAX),
            pending: Mutex::new(BTreeMap::new()),
            shown: Mutex::new(VecDeque::new()),
        })))
    }

    /// The base URLs of the cluster's gateways, as far as they are known.
    pub(crate) fn gateways(&self) -> &[String] {
        &self.0.gateways
    }

    /// The client. For writes, prefer [`write`](Self::write), which saves the token before it returns.
    pub(crate) fn client(&self) -> &Client {
        &self.0.client
    }

    /// The output settings of the session's commands.
    pub(crate) fn output(&self) -> Output {
        self.0.output
    }

    /// The host and process that serve the session, or `None` during a failover.
    pub(crate) fn served_by(&self) -> Option<(HostId, ProcessId)> {
        self.0.client.served_by()
    }

    /// Registers the name, perhaps with an invite, or confirms it.
    pub(crate) async fn login(&self, name: &UserName, invite: Option<&str>) -> Result<Account, Failure> {
        let invite = invite.map(read_code).transpose()?;
        let answer = self.write_anew(Operation::register_with(name.clone(), invite), None).await?;
        if answer.lacks_copies() {
            let message =
                "some hosts are unreachable: if this name was registered there first, yours will get a suffix";
            self.0.output.notice("few-copies", message);
        }
        let accepted = answer.written.accepted;
        Ok(self.account(accepted.name, accepted.user))
    }

    /// Adds this session's key as a device of the account `name`.
    pub(crate) async fn login_as_device(&self, name: &str, op: Operation) -> Result<Account, Failure> {
        // An earlier attempt may have succeeded and used up the code, although its response was lost.
        if let Ok(account) = self.who_am_i().await
            && account.name.split('~').take(1).chain([&*account.name]).any(|own| own.eq_ignore_ascii_case(name))
        {
            let message = "you are already logged in on this machine: the password or code was not checked";
            self.0.output.notice("logged-in", message);
            return Ok(account);
        }
        self.write_anew(op, None).await?.warn_of_copies(self.0.output);
        self.who_am_i().await
    }

    fn account(&self, name: String, user: UserId) -> Account {
        self.explain_suffix(&name);
        Account { name, user, served_by: self.served_by() }
    }

    /// A new request id, which is valid even if this machine's clock is behind.
    pub(crate) fn new_id(&self) -> RequestId {
        self.0.client.new_request_id()
    }

    /// Fetches the remote accounts that a write names, writes, and saves the token before the response is printed.
    pub(crate) async fn write(
        &self,
        id: RequestId,
        mut op: Operation,
        ack: Option<AckLevel>,
    ) -> Result<Acknowledged, Failure> {
        self.shorten_names(&mut op).await;
        self.fetch_accounts(&op).await?;
        // A gateway may just have named the domain of the handles.
        self.shorten_names(&mut op).await;
        let long = long_texts(&op);
        let result = self.write_with(Retry::ById, id, op, ack).await;
        // A text over the site's limit is a mistake in the command, and has that exit status.
        if let (Err(failure), Some((text, warning))) = (&result, long)
            && matches!(failure.kind, Kind::Refused(ErrorCode::BadRequest))
            && let Ok(limit) = self.0.client.post_limit().await
        {
            limit.check(&text, &warning).map_err(invalid_text)?;
        }
        result
    }

    /// Writes with a new request id, for commands that have no `--id` because they are safe to repeat.
    pub(crate) async fn write_anew(&self, mut op: Operation, ack: Option<AckLevel>) -> Result<Acknowledged, Failure> {
        self.shorten_names(&mut op).await;
        self.write_with(Retry::Anew, self.new_id(), op, ack).await
    }

    async fn write_with(
        &self,
        retry: Retry,
        id: RequestId,
        op: Operation,
        ack: Option<AckLevel>,
    ) -> Result<Acknowledged, Failure> {
        // A read marker is a side effect of reading, so it is written silently.
        if !matches!(&op, Operation::Record(record) if record.collection == Collection::ConversationRead) {
            self.name_account();
        }
        let is_post = matches!(op, Operation::Post(_));
        let deleted = if let Operation::Revision(Revision { post, change, .. }) = &op
            && change.is_delete()
        {
            Some(post.clone())
        } else {
            None
        };
        // These go as a compound request, which also releases the post's uploads.
        let mut result = if deleted.is_some() || matches!(&op, Operation::Post(post) if post.attachments.is_some()) {
            self.change(retry, id.clone(), Action::Operations(vec![op]), ack).await
        } else {
            let call = self.0.client.write(op).id(id.clone()).ack(ack).into_future();
            self.track(retry, &id, call).await.map(|written| self.acknowledged(written))
        };
        if let Ok(answer) = &mut result {
            answer.date = self.0.client.recent_date(answer.written.accepted.hlc).await;
            if is_post {
                self.explain_suffix(&answer.written.accepted.name);
            }
        }
        if is_post {
            self.0.has_post_failed.store(result.is_err(), Ordering::Relaxed);
        }
        if let (Some(profile), Ok(Acknowledged { written, .. })) = (&self.0.profile, &result) {
            let path = profile.newest_path();
            let post = PostId { author: written.accepted.user, request: id };
            if is_post {
                posts::note_newest(&path, written.accepted.hlc, &post);
                posts::keep_own(&profile.posts_path(), &post, profile.file.name.as_str());
            } else if deleted.is_some_and(|post| posts::newest(&path).is_some_and(|(_, newest)| newest == post)) {
                let _ = std::fs::remove_file(&path);
            }
        }
        result
    }

    /// Writes without waiting. On one thread, writes go out in the order of these calls.
    pub(crate) fn begin_write(
        &self,
        id: RequestId,
        op: Operation,
        ack: Option<AckLevel>,
    ) -> JoinHandle<Result<Acknowledged, Failure>> {
        let session = self.clone();
        spawn(async move { session.write(id, op, ack).await })
    }

    fn pending<T>(&self, change: impl FnOnce(&mut BTreeMap<RequestId, Retry>) -> T) -> T {
        change(&mut self.0.pending.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The first write that awaits a response, how to retry it, and the number of such writes.
    pub(crate) fn unanswered(&self) -> Option<(RequestId, Retry, usize)> {
        self.pending(|pending| pending.first_key_value().map(|(id, retry)| (id.clone(), *retry, pending.len())))
    }

    /// Queries the account that the session is logged in to.
    pub(crate) async fn who_am_i(&self) -> Result<Account, Failure> {
        let me = self.0.client.who_am_i().await?;
        Ok(self.account(me.name, me.user))
    }

    /// A timeline, or another list of posts.
    pub(crate) async fn timeline(
        &self,
        of: Timeline,
        limit: u32,
        since: Option<VersionVector>,
    ) -> Result<TimelinePage, Failure> {
        self.timeline_in(of, limit, Period { since, ..Period::default() }).await
    }

    /// The names in a list of accounts, sorted without case.
    pub(crate) async fn names(&self, accounts: Related) -> Result<Vec<String>, Failure> {
        let mut names = Vec::new();
        let mut before = None;
        loop {
            let query = Query::Related { accounts: accounts.clone(), before, limit: u32::MAX };
            let page = self.0.client.profiles(query).await?;
            let Some(last) = page.last() else { break };
            before = Some(last.user);
            names.extend(page.into_iter().map(|profile| profile.name));
        }
        names.sort_by_key(|name| name.to_lowercase());
        Ok(names)
    }

    /// Reads the part of a timeline that lies within `period`.
    pub(crate) async fn timeline_in(&self, of: Timeline, limit: u32, period: Period) -> Result<TimelinePage, Failure> {
        let Period { since, from, until, upto } = period;
        let request = self.0.client.timeline().posts(of).limit(limit);
        Ok(request.since(since).not_before(from).before(until).upto(upto).await?)
    }

    /// Prints posts that just arrived, and records them so that later commands can refer to them.
    pub(crate) fn show(&self, posts: &[PostView]) -> Result<(), Failure> {
        self.show_list(posts, Reading::Later)
    }

    /// Like [`show`](Self::show), with a choice of how times are formatted.
    pub(crate) fn show_list(&self, posts: &[PostView], reading: Reading) -> Result<(), Failure> {
        self.keep_ids(posts);
        self.0.output.posts(posts, reading)
    }

    /// Records shown posts, in memory and in the profile.
    pub(crate) fn keep_ids(&self, posts: &[PostView]) {
        if let Some(profile) = &self.0.profile {
            posts::keep(&profile.posts_path(), posts);
        }
        let mut shown = self.0.shown.lock().unwrap_or_else(PoisonError::into_inner);
        shown.extend(posts.iter().map(|post| (post.post_id(), post.author.clone())));
        let surplus = shown.len().saturating_sub(to_usize(limits::TIMELINE_POSTS_MAX));
        shown.drain(..surplus);
    }

    /// Formats a stream event, or returns `None` if it should not be printed. Records any post that it shows.
    pub(crate) fn line_of(&self, item: &StreamEvent) -> Option<String> {
        match item {
            // A bot would mistake the edit of a post that it never saw for a new post.
            StreamEvent::Edited(post) if self.shown_author(&post.post_id()).is_none() => None,
            StreamEvent::Post(post) | StreamEvent::Edited(post) => {
                self.keep_ids(std::slice::from_ref(post));
                Some(self.0.output.post(post))
            }
            // Streams deliver every delete, but the user knows only the posts that were shown.
            StreamEvent::Deleted { post, .. } => {
                self.shown_author(post).map(|author| self.0.output.deleted(post.request.as_str(), &author))
            }
            StreamEvent::Gone { .. } | StreamEvent::Notification { .. } => None,
        }
    }

    /// The author's name under which a post was last shown, if it was.
    fn shown_author(&self, post: &PostId) -> Option<String> {
        let shown = self.0.shown.lock().unwrap_or_else(PoisonError::into_inner);
        let author = shown.iter().rfind(|(id, _)| id == post).map(|(_, author)| author.clone());
        drop(shown);
        author.or_else(|| Some(self.shown_posts().into_iter().rfind(|shown| shown.id == *post)?.author))
    }

    /// The posts that the profile was shown last, the newest last.
    pub(crate) fn shown_posts(&self) -> Vec<KnownPost> {
        self.0.profile.as_ref().map(|profile| posts::kept(&profile.posts_path())).unwrap_or_default()
    }

    /// The cluster's name and the source of its process list, for display.
    pub(crate) fn cluster(&self) -> &str {
        &self.0.cluster
    }

    /// Makes the next write first print the account and the cluster.
    pub(crate) fn tell_source_at_write(&self) {
        self.0.tells_source.store(true, Ordering::Relaxed);
    }

    /// Prints notices until the session ends. Also warns once if no host serves it after [`SILENCE_MAX`].
    pub(crate) fn print_notices(&self) -> JoinHandle<()> {
        let mut notices = self.0.client.notices();
        let output = self.0.output;
        let weak = Arc::downgrade(&self.0);
        spawn(async move {
            let print_all = async {
                while let Some(notice) = notices.next().await {
                    let (code, text) = notice_text(&notice);
                    output.notice(code, &text);
                }
            };
            let warn_if_unserved = async {
                tokio::time::sleep(SILENCE_MAX).await;
                if weak.upgrade().is_some_and(|inner| inner.client.served_by().is_none()) {
                    output.notice("waiting", "waiting for an available host; `gaggle status` shows which hosts are up");
                }
            };
            tokio::join!(print_all, warn_if_unserved);
        })
    }

    /// Saves the token periodically, because a command that follows a feed may run until it is killed.
    pub(crate) fn save_token_regularly(&self) -> JoinHandle<()> {
        // A weak reference, so that the session can end.
        let weak = Arc::downgrade(&self.0);
        spawn(async move {
            loop {
                tokio::time::sleep(SAVE_EVERY).await;
                let Some(inner) = weak.upgrade() else { return };
                // Closing the session tries again, and reports a failure.
                let _ = inner.save_token();
            }
        })
    }

    /// Saves the token and the director, and closes the connection.
    pub(crate) async fn close(self) {
        self.0.warn_if_unsaved(self.0.save_token().and_then(|()| self.0.save_director()));
        if let Some(inner) = Arc::into_inner(self.0) {
            let _ = tokio::time::timeout(CLOSE_WAIT, inner.client.close()).await;
        }
    }
}

impl Inner {
    /// The profile, unless a rejected login has removed its folder.
    fn kept_profile(&self) -> Option<&Profile> {
        self.profile.as_ref().filter(|profile| profile.is_there())
    }

    fn save_token(&self) -> Result<(), Failure> {
        let Some(profile) = self.kept_profile() else { return Ok(()) };
        let lock = || self.saved.lock().unwrap_or_else(PoisonError::into_inner);
        let before = lock().clone();
        let seen = self.client.token();
        profile.merge_token(&before, &seen)?;
        *lock() = seen;
        Ok(())
    }

    fn save_director(&self) -> Result<(), Failure> {
        let (Some(profile), Some(director)) = (self.kept_profile(), self.client.director()) else { return Ok(()) };
        if profile.file.director == Some(director) { Ok(()) } else { profile.save_director(director) }
    }

    /// Warns once that the token was not saved. A failure would suggest that the write was lost, and invite a
    /// duplicate.
    fn warn_if_unsaved(&self, result: Result<(), Failure>) {
        let Err(failure) = result else { return };
        if !self.warned.swap(true, Ordering::Relaxed) {
            let message = format!(
                "cannot save the session token, so the next command may miss recent changes: {}",
                failure.message
            );
            self.output.notice("not-kept", &message);
        }
    }
}

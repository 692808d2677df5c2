//! What is switched on and off about a post or a person. People `like`, `boost`, `bookmark`, `pin`, `mute` and `block`; operators
//! `suspend` and `remove`.

use clap::{ArgMatches, Args, Command, FromArgMatches};
use serde_json::json;

use crate::context::Context;
use crate::display::when::Reading;
use crate::failure::{Failure, Retry};
use crate::options::{RequestOptions, visibility};
use crate::runner::{CliCommand, UserCommand, as_operator};
use crate::session::Session;
use gaggle_base::limits;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::strike::{Measure, Strike};
use gaggle_client::v2::{
    Action, Collection, Operation, PostId, PostRef, PostView, Scope, Timeline, Value, Visibility, reads,
};

/// Whether it is switched on or off.
#[derive(Debug, Args)]
struct Undo {
    /// Undo the action
    #[arg(long)]
    undo: bool,
}

impl Undo {
    /// The value, and what was done.
    fn value(&self, setting: Collection, done: &str) -> (Value, String) {
        match self.undo {
            true if setting == Collection::Remove => (Value::Off, "restored".to_owned()),
            true => (Value::Off, format!("un{done}")),
            false => (Value::On, done.to_owned()),
        }
    }
}

/// A command with `--undo` that also has a command of its own for undoing.
pub(crate) trait Reversible: UserCommand {
    /// The summary and the example of the undoing command.
    const UNDO_HELP: [&'static str; 2];
}

/// The command `V` with `--undo` implied: `Un<Like>` is `unlike`.
#[derive(Debug)]
pub(crate) struct Un<V>(V);

impl<V: Reversible> FromArgMatches for Un<V> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        V::from_arg_matches(matches).map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.update_from_arg_matches(matches)
    }
}

impl<V: Reversible> Args for Un<V> {
    fn augment_args(command: Command) -> Command {
        let [about, example] = V::UNDO_HELP;
        let command = V::augment_args(command).mut_args(|argument| match argument.get_id().as_str() {
            "undo" => argument.default_value("true").hide(true),
            "visibility" => argument.hide(true),
            _ => argument,
        });
        command.about(about).after_help(format!("Example:\n  {example}"))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<V: Reversible> UserCommand for Un<V> {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.0.run_in(session).await
    }
}

/// The arguments of a switch about a post.
#[derive(Debug, Args)]
struct OfPost {
    /// A post id from `gaggle timeline`, a post URL, or 'last' for your latest post
    post: String,
    #[command(flatten)]
    undo: Undo,
    #[command(flatten)]
    request: RequestOptions,
}

impl OfPost {
    async fn set(self, session: &Session, setting: Collection, done: &str) -> Result<(), Failure> {
        let id = self.request.id(session.client());
        let post = session.post_for(&id, &self.post).await?;
        let (value, words) = self.undo.value(setting, done);
        session.write(id, Operation::set_post(setting, post, value), None).await?.print_post(session.output(), &words)
    }
}

/// The arguments of a switch about a person.
#[derive(Debug, Args)]
struct OfAccount {
    /// A user name or a name@domain
    name: String,
    #[command(flatten)]
    undo: Undo,
    #[command(flatten)]
    request: RequestOptions,
}

impl OfAccount {
    async fn set(self, session: &Session, setting: Collection, done: &str) -> Result<(), Failure> {
        let (value, words) = self.undo.value(setting, done);
        let op = Operation::set_account(setting, self.name, value);
        session.write(self.request.id(session.client()), op, None).await?.print_person(session.output(), &words)
    }
}

/// Like a post; the author is notified
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle like 7hd4mc\n  gaggle like 7hd4mc --undo")]
pub(crate) struct Like {
    #[command(flatten)]
    arguments: OfPost,
}

impl Reversible for Like {
    const UNDO_HELP: [&'static str; 2] = ["Remove your like from a post", "gaggle unlike 7hd4mc"];
}

impl UserCommand for Like {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Collection::Like, "liked").await
    }
}

/// Share a post with your followers
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle boost 7hd4mc\n  gaggle boost 7hd4mc --visibility followers\n  gaggle boost 7hd4mc --undo"
)]
pub(crate) struct Boost {
    #[command(flatten)]
    arguments: OfPost,
    /// Who can see the boost; default: your profile's setting
    #[arg(long, value_name = "WHO", value_parser = visibility())]
    visibility: Option<Visibility>,
}

impl Reversible for Boost {
    const UNDO_HELP: [&'static str; 2] = ["Remove your boost of a post", "gaggle unboost 7hd4mc"];
}

impl UserCommand for Boost {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let Self { arguments, visibility } = self;
        if arguments.undo.undo {
            return arguments.set(session, Collection::Boost, "boosted").await;
        }

        let id = arguments.request.id(session.client());
        let post = PostRef::Permanent(session.post_for(&id, &arguments.post).await?);
        let action = Action::Boost(post, Scope::All, visibility);
        session.change(Retry::ById, id, action, None).await?.print_post(session.output(), "boosted")
    }
}

/// Bookmark a post; `gaggle timeline --bookmarks` lists your bookmarks
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle bookmark 7hd4mc\n  gaggle bookmark 7hd4mc --undo")]
pub(crate) struct Bookmark {
    #[command(flatten)]
    arguments: OfPost,
}

impl Reversible for Bookmark {
    const UNDO_HELP: [&'static str; 2] = ["Remove a bookmark", "gaggle unbookmark 7hd4mc"];
}

impl UserCommand for Bookmark {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Collection::Bookmark, "bookmarked").await
    }
}

/// Pin one of your posts to your profile
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle pin last\n  gaggle pin 7hd4mc --undo")]
pub(crate) struct Pin {
    #[command(flatten)]
    arguments: OfPost,
}

impl Reversible for Pin {
    const UNDO_HELP: [&'static str; 2] = ["Unpin a post from your profile", "gaggle unpin 7hd4mc"];
}

impl UserCommand for Pin {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Collection::Pin, "pinned").await
    }
}

/// Mute a user: hide their posts and notifications, without notifying them
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle mute bob\n  gaggle mute bob --undo")]
pub(crate) struct Mute {
    #[command(flatten)]
    arguments: OfAccount,
}

impl Reversible for Mute {
    const UNDO_HELP: [&'static str; 2] = ["Unmute a user", "gaggle unmute bob"];
}

impl UserCommand for Mute {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Collection::Mute, "muted").await
    }
}

/// Block a user: end the follows between you, hide them, and stop them from reading your posts while logged in
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle block bob\n  gaggle block bob --undo")]
pub(crate) struct Block {
    #[command(flatten)]
    arguments: OfAccount,
}

impl Reversible for Block {
    const UNDO_HELP: [&'static str; 2] = ["Unblock a user", "gaggle unblock bob"];
}

impl UserCommand for Block {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        if self.arguments.undo.undo {
            return self.arguments.set(session, Collection::Block, "blocked").await;
        }
        let id = self.arguments.request.id(session.client());
        let action = Action::Block(session.account_name(&self.arguments.name).await?);
        session.change(Retry::ById, id, action, None).await?.print_person(session.output(), "blocked")
    }
}

/// Suspend an account and hide its posts (operators only)
#[derive(Debug, Args)]
#[command(mut_arg("undo", |undo| undo.requires("name")))]
#[command(
    after_help = "Examples:\n  gaggle suspend bob\n  gaggle suspend bob --lock\n  gaggle suspend bob --undo\n  gaggle suspend"
)]
pub(crate) struct Suspend {
    /// A user name; omit it to list the suspended accounts
    name: Option<String>,
    /// Also prevent logging in, appealing, exporting and deleting, as for a stolen account
    #[arg(long, requires = "name", conflicts_with = "undo")]
    lock: bool,
    #[command(flatten)]
    undo: Undo,
    #[command(flatten)]
    request: RequestOptions,
}

impl CliCommand for Suspend {
    fn run(self, context: &Context) -> Result<(), Failure> {
        as_operator(context, async |session| match self.name {
            Some(name) if self.lock => lock(session, &name, self.request).await,
            Some(name) => suspend(session, OfAccount { name, undo: self.undo, request: self.request }).await,
            None => list_suspended(session).await,
        })
    }
}

async fn suspend(session: &Session, OfAccount { name, undo, request }: OfAccount) -> Result<(), Failure> {
    let id = request.id(session.client());
    let (value, words) = undo.value(Collection::Suspend, "suspended");
    let name = session.local_name(&name).await;
    let mut ops = vec![Operation::set_account(Collection::Suspend, name.clone(), value)];
    // Unlike profiles, relationships include suspended accounts.
    let account =
        session.client().relationships(vec![name.clone()]).await.ok().and_then(|found| Some(found.first()?.user));
    // Without a strike, the account is locked.
    if let Some(user) = account.filter(|_| !undo.undo && !name.contains('@'))
        && session.client().read(reads::standing::locked(vec![user])).await?.is_empty()
    {
        ops.push(Strike::new(user, Measure::Suspend, "").write(id.as_str()));
    }
    let event = Event::new(if undo.undo { "unsuspend_account" } else { "suspend_account" });
    let written = session.moderate(Retry::ById, id, Event { account, ..event }, ops).await?;
    let is_blocked = undo.undo
        && name.contains('@')
        && session.client().read(reads::admin::account(name)).await.is_ok_and(|found| found.is_suspended);
    written.print_person(session.output(), if is_blocked { "a block or its own server still suspends" } else { &words })
}

/// Suspends an account unless it is suspended already, and locks it.
async fn lock(session: &Session, name: &str, request: RequestOptions) -> Result<(), Failure> {
    let client = session.client();
    let name = session.local_name(name).await;
    let user = client.read(reads::admin::account(name.clone())).await?.profile.user;
    let turn_on = |collection| vec![Operation::set_account(collection, name.clone(), Value::On)];
    let id = request.id(client);
    if !client.read(reads::records::has_request(id.clone())).await? {
        client.moderate(vec![Event::new("suspend_account").account(user)], turn_on(Collection::Suspend)).await?;
    }
    let event = Event::new("lock_account").account(user);
    let written = session.moderate(Retry::ById, id, event, turn_on(Collection::SuspensionLock)).await?;
    written.print_person(session.output(), "suspended and locked")
}

async fn list_suspended(session: &Session) -> Result<(), Failure> {
    let output = session.output();
    let names = session.client().read(reads::admin::suspended()).await?;
    if names.is_empty() {
        output.aside("no accounts are suspended");
    }
    names.iter().try_for_each(|name| output.print(json!({"name": name}), name))
}

/// Hide a post from all users (operators only)
#[derive(Debug, Args)]
#[command(mut_arg("undo", |undo| undo.requires("post")))]
#[command(after_help = "Examples:\n  gaggle remove 7hd4mc\n  gaggle remove 7hd4mc --undo\n  gaggle remove")]
pub(crate) struct Remove {
    /// A post id from `gaggle timeline`, or a post URL; omit it to list the removed posts
    post: Option<String>,
    #[command(flatten)]
    undo: Undo,
    #[command(flatten)]
    request: RequestOptions,
}

impl CliCommand for Remove {
    fn run(self, context: &Context) -> Result<(), Failure> {
        as_operator(context, async |session| match self.post {
            Some(post) => remove(session, OfPost { post, undo: self.undo, request: self.request }).await,
            None => {
                let removed = Timeline::Marked(Collection::Remove);
                let page = session.timeline(removed, limits::TIMELINE_POSTS_MAX, None).await?;
                session.show_list(&page.posts, Reading::Now)
            }
        })
    }
}

async fn remove(session: &Session, OfPost { post, undo, request }: OfPost) -> Result<(), Failure> {
    let id = request.id(session.client());
    let (value, words) = undo.value(Collection::Remove, "removed");
    let post = session.post_for(&id, &post).await?;
    let mut ops = vec![Operation::set_post(Collection::Remove, post.clone(), value.clone())];
    let found = read(session, &post).await;
    let is_local = found.as_ref().is_none_or(|found| found.details.remote().is_none());
    if !undo.undo && is_local {
        ops.push(Strike::of_removal(post, "").write(id.as_str()));
    }
    let written = session.moderate(Retry::ById, id, Event::of_removal(&value, found.as_ref()), ops).await?;
    written.print_post(session.output(), &words)
}

/// A post, even if it is removed.
async fn read(session: &Session, post: &PostId) -> Option<PostView> {
    for list in [Timeline::One(post.clone()), Timeline::Marked(Collection::Remove)] {
        let page = session.client().timeline().posts(list).limit(limits::TIMELINE_POSTS_MAX).await.ok()?;
        if let Some(found) = page.posts.into_iter().find(|found| found.post_id() == *post) {
            return Some(found);
        }
    }
    None
}

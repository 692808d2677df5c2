//! What is switched on and off about a post or a person. People `like`, `boost`, `bookmark`, `pin`, `mute` and `block`; operators
//! `suspend` and `remove`.

use clap::Args;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::{Failure, Kind};
use crate::cli::options::RequestOptions;
use crate::cli::runner::{PersonVerb, Verb, as_operator};
use crate::cli::session::Session;
use crate::cli::when::Reading;
use crate::client::{AckLevel, Answer, ClientError, PostList, Question, Related, Setting, Value, WriteOp};
use crate::error::ErrorCode;
use crate::limits;

/// Whether it is switched on or off.
#[derive(Debug, Args)]
struct Undo {
    /// Take it back
    #[arg(long)]
    undo: bool,
}

impl Undo {
    /// The value, and what was done.
    fn value(&self, done: &str) -> (Value, String) {
        if self.undo { (Value::Off, format!("no longer {done}:")) } else { (Value::On, done.to_owned()) }
    }
}

/// The arguments of a switch about a post.
#[derive(Debug, Args)]
struct OfPost {
    /// The post's id as `gaggle timeline` shows it, its link, or 'last' for your newest post
    post: String,
    #[command(flatten)]
    undo: Undo,
    #[command(flatten)]
    request: RequestOptions,
}

impl OfPost {
    async fn set(self, session: &Session, setting: Setting, done: &str) -> Result<(), Failure> {
        let id = self.request.id(session.client());
        let post = session.post_for(&id, &self.post).await?;
        let (value, words) = self.undo.value(done);
        let op = WriteOp::set_post(setting, post, value);
        session.write(id, op, ack(setting)).await?.print_post(session.output(), &words)
    }
}

/// The arguments of a switch about a person.
#[derive(Debug, Args)]
struct OfPerson {
    /// The name as `gaggle list` shows it
    name: String,
    #[command(flatten)]
    undo: Undo,
    #[command(flatten)]
    request: RequestOptions,
}

impl OfPerson {
    async fn set(self, session: &Session, setting: Setting, done: &str) -> Result<(), Failure> {
        let (value, words) = self.undo.value(done);
        let op = WriteOp::set_person(setting, self.name, value);
        session.write(self.request.id(session.client()), op, ack(setting)).await?.print_person(session.output(), &words)
    }
}

/// Operators have no profile that remembers what they have seen. So every host is to know what they did before they go on.
fn ack(setting: Setting) -> Option<AckLevel> {
    matches!(setting, Setting::Suspend | Setting::Remove).then_some(AckLevel::All)
}

/// Like a post; its author is told
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle like 7hd4mc\n  gaggle like 7hd4mc --undo")]
pub(crate) struct Like {
    #[command(flatten)]
    arguments: OfPost,
}

impl PersonVerb for Like {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Setting::Like, "liked").await
    }
}

/// Show a post to everybody who joined you
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle boost 7hd4mc\n  gaggle boost 7hd4mc --undo")]
pub(crate) struct Boost {
    #[command(flatten)]
    arguments: OfPost,
}

impl PersonVerb for Boost {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Setting::Boost, "boosted").await
    }
}

/// Keep a post for yourself; `gaggle timeline --bookmarks` lists them
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle bookmark 7hd4mc\n  gaggle bookmark 7hd4mc --undo")]
pub(crate) struct Bookmark {
    #[command(flatten)]
    arguments: OfPost,
}

impl PersonVerb for Bookmark {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Setting::Bookmark, "bookmarked").await
    }
}

/// Pin your post to your profile
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle pin last\n  gaggle pin 7hd4mc --undo")]
pub(crate) struct Pin {
    #[command(flatten)]
    arguments: OfPost,
}

impl PersonVerb for Pin {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Setting::Pin, "pinned").await
    }
}

/// Hide what somebody says and does; nobody is told
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle mute bob\n  gaggle mute bob --undo")]
pub(crate) struct Mute {
    #[command(flatten)]
    arguments: OfPerson,
}

impl PersonVerb for Mute {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        self.arguments.set(session, Setting::Mute, "muted").await
    }
}

/// Shut somebody out: leave them, hide what they do, and keep them from joining and answering you; they can still read you
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle block bob\n  gaggle block bob --undo")]
pub(crate) struct Block {
    #[command(flatten)]
    arguments: OfPerson,
}

impl PersonVerb for Block {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        if self.arguments.undo.undo {
            return self.arguments.set(session, Setting::Block, "blocked").await;
        }
        let id = self.arguments.request.id(session.client());
        let [block, leave] = WriteOp::block(&self.arguments.name);
        let blocked = session.write(id.clone(), block, None).await;
        // An earlier attempt may have ended before it left.
        if blocked.as_ref().err().is_none_or(|failure| failure.kind == Kind::Refused(ErrorCode::AlreadyJoined)) {
            match leave_if_blocked(session, self.arguments.name, leave).await {
                Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::NotJoined => {}
                // The id names the block. Whoever asks again with it comes here again, so nobody needs the id of the leave.
                Err(ClientError::OutcomeUnknown { why, .. } | ClientError::Unreachable { why }) => {
                    return Err(ClientError::OutcomeUnknown { id, why }.into());
                }
                left => left?,
            }
        }
        blocked?.print_person(session.output(), "blocked")
    }
}

/// The block may have been a repeat of one that was taken back since.
async fn leave_if_blocked(session: &Session, name: String, leave: WriteOp) -> Result<(), ClientError> {
    if session.client().relations(vec![name]).await?.iter().any(|relation| relation.blocked) {
        session.client().write(leave).await?;
    }
    Ok(())
}

/// For operators: take nothing from somebody, and show nothing of theirs, on every host
#[derive(Debug, Args)]
#[command(mut_arg("undo", |undo| undo.requires("name")))]
#[command(after_help = "Examples:\n  gaggle suspend bob\n  gaggle suspend bob --undo\n  gaggle suspend")]
pub(crate) struct Suspend {
    /// The name as `gaggle list` shows it; without one, all who are suspended are listed
    name: Option<String>,
    #[command(flatten)]
    undo: Undo,
    #[command(flatten)]
    request: RequestOptions,
}

impl Verb for Suspend {
    fn run(self, context: &Context) -> Result<(), Failure> {
        as_operator(context, async |session| match self.name {
            Some(name) => {
                let arguments = OfPerson { name, undo: self.undo, request: self.request };
                arguments.set(session, Setting::Suspend, "suspended").await
            }
            None => list_suspended(session).await,
        })
    }
}

async fn list_suspended(session: &Session) -> Result<(), Failure> {
    let people = Related::Of(None, Setting::Suspend);
    let question = Question::Related { people, before: None, limit: u32::MAX };
    let take = |answer| if let Answer::Names { names, .. } = answer { Some(names) } else { None };
    let (output, names) = (session.output(), session.client().ask(question, take).await?);
    if names.is_empty() {
        output.aside("nobody is suspended");
    }
    names.iter().try_for_each(|name| output.print(json!({"name": name}), name))
}

/// For operators: hide a post from everybody, on every host
#[derive(Debug, Args)]
#[command(mut_arg("undo", |undo| undo.requires("post")))]
#[command(after_help = "Examples:\n  gaggle remove 7hd4mc\n  gaggle remove 7hd4mc --undo\n  gaggle remove")]
pub(crate) struct Remove {
    /// The post's id as `gaggle timeline` shows it, or its link; without one, all that were removed are listed
    post: Option<String>,
    #[command(flatten)]
    undo: Undo,
    #[command(flatten)]
    request: RequestOptions,
}

impl Verb for Remove {
    fn run(self, context: &Context) -> Result<(), Failure> {
        as_operator(context, async |session| match self.post {
            Some(post) => {
                let arguments = OfPost { post, undo: self.undo, request: self.request };
                arguments.set(session, Setting::Remove, "removed").await
            }
            None => {
                let removed = PostList::Marked(Setting::Remove);
                let page = session.timeline(removed, limits::TIMELINE_POSTS_MAX, None).await?;
                session.show_list(&page.posts, Reading::Now)
            }
        })
    }
}

//! Shell completion. The script from `gaggle completion` runs this program with [`VARIABLE`] set, and the program
//! prints the candidates.
//!
//! Profiles and post ids come from local files. User names come from the cluster, with a short timeout so that Tab
//! stays responsive.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::time::Duration;

use clap::{Arg, Command};
use clap_complete::env::CompleteEnv;
use clap_complete::{ArgValueCompleter, CompletionCandidate};
use tokio::time::timeout;

use crate::context::Context;
use crate::display::escape::escape;
use crate::display::short_id::short_id;
use crate::failure::Failure;
use crate::options::GlobalOptions;
use crate::posts::{self, KnownPost};
use crate::profile::Profiles;
use crate::runner::on_one_thread;
use crate::session::{Credentials, Session};
use gaggle_client::ListPart;
use gaggle_client::v2::Profile;

/// The environment variable that holds the name of the shell that requests a completion.
pub(crate) const VARIABLE: &str = "GAGGLE_COMPLETE";
/// How long a completion waits for the cluster.
const QUERY_TIMEOUT: Duration = Duration::from_millis(500);
/// The most posts that are offered.
const POSTS_MAX: usize = 50;

/// Prints the candidates if a shell requested a completion, and returns whether it did.
pub(crate) fn answer(command_line: fn() -> Command, arguments: &[OsString]) -> bool {
    let folder = std::env::current_dir().ok();
    let complete = CompleteEnv::with_factory(command_line).var(VARIABLE);
    // Errors are not printed, because they would garble the line that the user is typing.
    complete.try_complete(arguments.to_vec(), folder.as_deref()).unwrap_or(true)
}

/// Attaches a completer to each argument that has one, chosen by the argument's name.
pub(crate) fn attach(command: Command) -> Command {
    let subcommands: Vec<String> =
        command.get_subcommands().map(|subcommand| subcommand.get_name().to_owned()).collect();
    // `mut_arg` would change the order of the arguments.
    let command = command.mut_args(|argument| complete(argument, "", &subcommands));
    command.mut_subcommands(|subcommand| {
        let name = subcommand.get_name().to_owned();
        let with_completers = |command: Command| command.mut_args(|argument| complete(argument, &name, &subcommands));
        with_completers(subcommand).mut_subcommands(with_completers)
    })
}

fn complete(argument: Arg, subcommand: &str, subcommands: &[String]) -> Arg {
    let completer = match (subcommand, argument.get_id().as_str()) {
        ("", "profile") | ("login", "name") => ArgValueCompleter::new(profiles),
        ("leave", "name") => ArgValueCompleter::new(followed),
        (_, "name" | "user") => ArgValueCompleter::new(users),
        (_, "post") => ArgValueCompleter::new(shown_posts),
        ("man", "command") => {
            let subcommands = subcommands.to_vec();
            ArgValueCompleter::new(move |typed: &OsStr| {
                matching(typed, subcommands.iter().map(|subcommand| (subcommand.clone(), None)))
            })
        }
        _ => return argument,
    };
    argument.add(completer)
}

/// The candidates that start with `typed`. Values with shell metacharacters are left out: the shell inserts candidates
/// unquoted, so a post id that an attacker chose could run a command.
fn matching(typed: &OsStr, all: impl Iterator<Item = (String, Option<String>)>) -> Vec<CompletionCandidate> {
    let typed = typed.to_string_lossy().to_lowercase();
    let is_plain =
        |value: &str| value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./:+,@%~".contains(&byte));
    let fits = all.filter(|(value, _)| value.to_lowercase().starts_with(&typed) && is_plain(value));
    fits.map(|(value, help)| CompletionCandidate::new(value).help(help.map(Into::into))).collect()
}

fn profiles(typed: &OsStr) -> Vec<CompletionCandidate> {
    let all = Profiles::open().and_then(|profiles| profiles.all()).unwrap_or_default();
    matching(typed, all.into_iter().map(|found| (found.name.to_string(), None)))
}

/// Offers `last` and the posts that were shown to this profile, newest first.
fn shown_posts(typed: &OsStr) -> Vec<CompletionCandidate> {
    let kept = context().and_then(|context| context.profile()).map(|profile| posts::kept(&profile.posts_path()));
    let mut seen = BTreeSet::new();
    let mut newest: Vec<KnownPost> = kept.unwrap_or_default();
    newest.reverse();
    newest.retain(|post| seen.insert(post.id.clone()));
    let last = std::iter::once(("last".to_owned(), Some("your latest post".to_owned())));
    let shown = newest.into_iter().take(POSTS_MAX);
    let value = |post: KnownPost| {
        (short_id(post.id.request.as_str()), Some(format!("{}: {}", post.author, escape(&post.text))))
    };
    matching(typed, last.chain(shown.map(value)))
}

fn users(typed: &OsStr) -> Vec<CompletionCandidate> {
    // Accounts are indexed without their domain.
    let text = typed.to_string_lossy().split('@').next().unwrap_or_default().to_owned();
    let found = ask(async |session| Ok(session.client().search_accounts(text, String::new()).await?.0));
    let shown = |one: Profile| (one.name, Some(escape(&one.display_name)).filter(|name| !name.is_empty()));
    matching(typed, found.into_iter().map(shown))
}

fn followed(typed: &OsStr) -> Vec<CompletionCandidate> {
    let found = ask(async |session| Ok(session.client().list(ListPart::Joined).await?));
    matching(typed, found.into_iter().map(|name| (name, None)))
}

/// Queries the cluster as the profile's user. An error or a timeout gives no candidates.
fn ask<T>(query: impl AsyncFnOnce(&Session) -> Result<Vec<T>, Failure>) -> Vec<T> {
    let mut found = Vec::new();
    let asking = async {
        let context = context()?;
        let profile = context.profile()?;
        let target = context.target_of_profile(&profile)?;
        let credentials = Credentials::Profile(Context::identity(&profile)?, profile);
        let session = Session::open(&context, &target, credentials).await?;
        found = query(&session).await?;
        session.close().await;
        Ok::<(), Failure>(())
    };
    // Errors are not printed, because they would garble the line that the user is typing.
    let _ = on_one_thread(async { timeout(QUERY_TIMEOUT, asking).await.unwrap_or(Ok(())) });
    found
}

/// Builds a context from the `--as` and `--topology` flags of the unfinished line, and from the environment.
fn context() -> Result<Context, Failure> {
    // The shell's script passes the line after `--`.
    let line: Vec<String> = std::env::args_os()
        .skip_while(|argument| argument != "--")
        .flat_map(|word| word.to_string_lossy().splitn(2, '=').map(ToOwned::to_owned).collect::<Vec<_>>())
        .filter(|word| !word.is_empty())
        .collect();
    let flag = |name: &str| line.windows(2).find(|pair| pair[0] == name).map(|pair| pair[1].clone());
    let mut options = GlobalOptions {
        topology: flag("--topology").map(Into::into),
        profile: flag("--as").and_then(|name| name.parse().ok()),
        via: None,
        timeout: QUERY_TIMEOUT,
        json: true,
    };
    options.fill_in(|name| std::env::var_os(name))?;
    Ok(Context {
        output: options.output(),
        options,
        profiles: Profiles::open()?,
        command_line: Command::default,
        api: Default::default,
    })
}

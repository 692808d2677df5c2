//! Completion in a shell. The script of `gaggle completion` runs this program with [`VARIABLE`] set, and it prints what may
//! come next.
//!
//! Profiles and posts are on this machine. Names of people are asked of the cluster, with a short patience: nobody wants to
//! wait for a Tab.

use std::collections::BTreeSet;
use std::ffi::{OsStr, OsString};
use std::time::Duration;

use clap::{Arg, Command};
use clap_complete::env::CompleteEnv;
use clap_complete::{ArgValueCompleter, CompletionCandidate};
use tokio::time::timeout;

use crate::context::Context;
use crate::escape::escape;
use crate::failure::Failure;
use crate::options::GlobalOptions;
use crate::posts::{self, KnownPost};
use crate::profile::Profiles;
use crate::runner::on_one_thread;
use crate::session::{Credentials, Session};
use crate::short_id::short_id;
use gaggle_client::ListPart;
use gaggle_client::v2::Profile;

/// The variable with the name of the shell that wants a completion.
pub(crate) const VARIABLE: &str = "GAGGLE_COMPLETE";
/// How long the cluster may take.
const PATIENCE: Duration = Duration::from_millis(500);
/// Posts that are offered.
const POSTS_MAX: usize = 50;

/// If a shell wants a completion, prints it and tells so.
pub(crate) fn answer(command_line: fn() -> Command, arguments: &[OsString]) -> bool {
    let folder = std::env::current_dir().ok();
    let complete = CompleteEnv::with_factory(command_line).var(VARIABLE);
    // What goes wrong is not for the person who has typed half a line.
    complete.try_complete(arguments.to_vec(), folder.as_deref()).unwrap_or(true)
}

/// Teaches the command line to complete its arguments, by their names.
pub(crate) fn attach(command: Command) -> Command {
    let verbs: Vec<String> = command.get_subcommands().map(|verb| verb.get_name().to_owned()).collect();
    // `mut_arg` would change the order of the arguments.
    let command = command.mut_args(|argument| complete(argument, "", &verbs));
    command.mut_subcommands(|verb| {
        let name = verb.get_name().to_owned();
        let with_completers = |command: Command| command.mut_args(|argument| complete(argument, &name, &verbs));
        with_completers(verb).mut_subcommands(with_completers)
    })
}

fn complete(argument: Arg, verb: &str, verbs: &[String]) -> Arg {
    let completer = match (verb, argument.get_id().as_str()) {
        ("", "profile") | ("login", "name") => ArgValueCompleter::new(profiles),
        ("leave", "name") => ArgValueCompleter::new(joined),
        (_, "name" | "user") => ArgValueCompleter::new(people),
        (_, "post") => ArgValueCompleter::new(shown_posts),
        ("man", "command") => {
            let verbs = verbs.to_vec();
            ArgValueCompleter::new(move |typed: &OsStr| matching(typed, verbs.iter().map(|verb| (verb.clone(), None))))
        }
        _ => return argument,
    };
    argument.add(completer)
}

/// Those that begin with what was typed. A shell puts them into the line as they are, and somebody may have chosen an id with which it
/// would run a command.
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

/// The posts that the profile was shown, the newest first.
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

fn people(typed: &OsStr) -> Vec<CompletionCandidate> {
    // Accounts are indexed without their domain.
    let text = typed.to_string_lossy().split('@').next().unwrap_or_default().to_owned();
    let found = ask(async |session| Ok(session.client().search_accounts(text, String::new()).await?.0));
    let shown = |one: Profile| (one.name, Some(escape(&one.display_name)).filter(|name| !name.is_empty()));
    matching(typed, found.into_iter().map(shown))
}

fn joined(typed: &OsStr) -> Vec<CompletionCandidate> {
    let found = ask(async |session| Ok(session.client().list(ListPart::Joined).await?));
    matching(typed, found.into_iter().map(|name| (name, None)))
}

/// Asks the cluster in the name of the profile. Without an answer in time, there is nothing to offer.
fn ask<T>(question: impl AsyncFnOnce(&Session) -> Result<Vec<T>, Failure>) -> Vec<T> {
    let mut found = Vec::new();
    let asking = async {
        let context = context()?;
        let profile = context.profile()?;
        let target = context.target_of_profile(&profile)?;
        let credentials = Credentials::Profile(Context::identity(&profile)?, profile);
        let session = Session::open(&context, &target, credentials).await?;
        found = question(&session).await?;
        session.close().await;
        Ok::<(), Failure>(())
    };
    // A failure says nothing to somebody who has typed half a line.
    let _ = on_one_thread(async { timeout(PATIENCE, asking).await.unwrap_or(Ok(())) });
    found
}

/// What the line says by now of who asks whom.
fn context() -> Result<Context, Failure> {
    // The shell's script gives the line behind `--`.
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
        timeout: PATIENCE,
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

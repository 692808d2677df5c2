//! The ways in which a command runs. Each command's `run` names the one that it needs.

use std::pin::{Pin, pin};

use tokio::runtime::Builder;
use tokio_util::sync::CancellationToken;

use crate::context::Context;
use crate::failure::{Failure, Kind};
use crate::session::{Credentials, Session};
use crate::tasks::interrupted;
use gaggle_net::tasks::spawn_blocking;

/// A command that needs a session. It is a trait object, so that the code around it is compiled once.
type InSession<'a> = Box<dyn FnOnce(Session) -> Pin<Box<dyn Future<Output = Result<(), Failure>> + 'a>> + 'a>;

fn boxed<'a>(command: impl AsyncFnOnce(&Session) -> Result<(), Failure> + 'a) -> InSession<'a> {
    Box::new(|session| Box::pin(async move { command(&session).await }))
}

/// A command. Its fields are its arguments; its help and an example are attributes for clap.
pub(crate) trait CliCommand: clap::Args {
    /// Runs it. A failure is printed by the caller, and decides the exit status.
    fn run(self, context: &Context) -> Result<(), Failure>;
}

/// A command for users who are logged in. The prompt and CHAT run it, too, in the session that they have, if it has a line in
/// [`commands`](crate::commands). There, the names of its arguments mean something: `id` is filled in for a retry, `name` and
/// `post` are completed if they come first, and a last one that allows hyphens reaches to the end of the line.
pub(crate) trait UserCommand: clap::Args + Send {
    /// Runs it. It prints to the [`Session::output`].
    fn run_in(self, session: &Session) -> impl Future<Output = Result<(), Failure>> + Send;
}

impl<V: UserCommand> CliCommand for V {
    fn run(self, context: &Context) -> Result<(), Failure> {
        as_person(context, async |session| self.run_in(session).await)
    }
}

/// Runs a command on one thread, so that writes go out in the order in which they were begun.
pub(crate) fn on_one_thread(command: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    block_on(&mut Builder::new_current_thread(), pin!(command))
}

/// Runs a command that makes load.
pub(crate) fn on_all_cores(command: impl Future<Output = Result<(), Failure>>) -> Result<(), Failure> {
    block_on(&mut Builder::new_multi_thread(), pin!(command))
}

/// Takes a trait object, so that the runtime is compiled once and not for every command.
fn block_on(builder: &mut Builder, command: Pin<&mut dyn Future<Output = Result<(), Failure>>>) -> Result<(), Failure> {
    let runtime = builder.enable_all().build();
    let runtime = runtime.map_err(|error| Failure::failed(format!("cannot start: {error}")))?;
    let result = runtime.block_on(command);
    // Do not wait for a thread that still reads a terminal or a pipe.
    runtime.shutdown_background();
    result
}

/// Drops a command at an interruption. A command that must clean up waits for [`interrupted`] itself.
pub(crate) async fn interruptible<T>(command: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    let interrupt = interrupted();
    tokio::select! {
        result = command => result,
        () = interrupt => Err(Failure::interrupted()),
    }
}

/// Runs blocking work on another thread. An interruption cancels the work, and waits until it has cleaned up.
pub(crate) async fn cancellable<T: Send + 'static>(
    work: impl FnOnce(&CancellationToken) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let interrupt = interrupted();
    let cancel = CancellationToken::new();
    let cancelled = cancel.clone();
    let mut working = spawn_blocking(move || work(&cancelled));
    let joined = tokio::select! {
        joined = &mut working => joined,
        () = interrupt => {
            cancel.cancel();
            working.await
        }
    };
    joined.map_err(|error| Failure::failed(format!("the work was interrupted: {error}")))?
}

/// Runs a command for the user of the current profile, and prints what happens to the connection.
pub(crate) fn as_person(
    context: &Context,
    command: impl AsyncFnOnce(&Session) -> Result<(), Failure>,
) -> Result<(), Failure> {
    run_with_notices(context, boxed(command))
}

fn run_with_notices(context: &Context, command: InSession<'_>) -> Result<(), Failure> {
    as_person_quietly(context, async |session| {
        // One profile among several may have been chosen long ago.
        if context.options.profile.is_none() && context.profiles.all()?.len() > 1 {
            session.tell_source_at_write();
        }
        let notices = session.print_notices();
        let result = command(session.clone()).await;
        notices.abort();
        result
    })
}

/// Runs a command for operators.
pub(crate) fn as_operator(
    context: &Context,
    command: impl AsyncFnOnce(&Session) -> Result<(), Failure>,
) -> Result<(), Failure> {
    run_as_operator(context, boxed(command))
}

fn run_as_operator(context: &Context, command: InSession<'_>) -> Result<(), Failure> {
    on_one_thread(interruptible(async {
        let target = context.target()?;
        let session = Session::open(context, &target, Credentials::Key(target.operator()?)).await?;
        session.print_notices();
        let result = command(session.clone()).await;
        session.close().await;
        result
    }))
}

/// As [`as_person`], for a command that prints notices itself.
pub(crate) fn as_person_quietly(
    context: &Context,
    command: impl AsyncFnOnce(&Session) -> Result<(), Failure>,
) -> Result<(), Failure> {
    run_as_user(context, boxed(command))
}

fn run_as_user(context: &Context, command: InSession<'_>) -> Result<(), Failure> {
    on_one_thread(async {
        let mut interrupt = pin!(interrupted());
        let profile = context.profile()?;
        let target = context.target_of_profile(&profile)?;
        let credentials = Credentials::Profile(Context::identity(&profile)?, profile);
        let session = tokio::select! {
            session = Session::open(context, &target, credentials) => session?,
            () = &mut interrupt => return Err(Failure::interrupted()),
        };
        let saving = session.save_token_regularly();
        let result = tokio::select! {
            result = command(session.clone()) => result,
            () = &mut interrupt => Err(interrupted_writes(&session)),
        };
        saving.abort();
        // What was seen is kept, however the command ends.
        session.close().await;
        result
    })
}

/// An interrupted write may have had its effect: the user needs its id to find out.
fn interrupted_writes(session: &Session) -> Failure {
    let Some((first, retry, count)) = session.unanswered() else { return Failure::interrupted() };
    let message = match count {
        1 => format!("interrupted: the outcome of request {first} is unknown"),
        _ => format!("interrupted: the outcome of {count} requests is unknown, starting with {first}"),
    };
    let mut failure = Failure::new(Kind::Interrupted, message).retry_hint(retry, &first);
    failure.id = Some(first.as_str().to_owned());
    failure
}

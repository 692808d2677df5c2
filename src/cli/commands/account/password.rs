//! `password`: what apps and browsers log in with.

use std::io::{BufRead, IsTerminal, stdin};

use clap::Args;
use serde_json::json;

use crate::context::Context;
use crate::failure::Failure;
use crate::profile::ProfileFile;
use crate::runner::{CliCommand, as_person};
use gaggle_base::convert::text::{InvalidLine, Lines};
use gaggle_base::id::{InvalidName, UserName};
use gaggle_client::v2::Operation;
use gaggle_client::{AckLevel, PASSWORD_CHARS_MAX, PASSWORD_CHARS_MIN, password_spellings, stretch_password};

/// The longest line that is read as a password. Earlier releases accepted passwords above [`PASSWORD_CHARS_MAX`].
const LINE_BYTES_MAX: usize = 1 << 20;

/// Set your password for apps and the web UI
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle password             # prompts for it\n  gaggle password < file      # reads the first line"
)]
pub(crate) struct Password {}

impl CliCommand for Password {
    fn run(self, context: &Context) -> Result<(), Failure> {
        // Another terminal may change the current profile while this one waits.
        let context = &mut context.clone();
        context.options.profile = context.options.profile.take().or(context.profiles.current()?);
        let password = ask(&context.profile()?.file)?;
        as_person(context, async |session| {
            let name = session.who_am_i().await?.name;
            // The suffix of a contested name may change.
            let registered = UserName::of_shown(&name).map_err(invalid)?;
            let proof = stretch_password(&context.profile()?.file.cluster, &registered, &password)?;
            let op = Operation::set_password(proof.as_str()).map_err(invalid)?;
            let answer = session.write_anew(op, Some(AckLevel::All)).await?;
            let except = if answer.lacks_copies() { "; the old one still works on unreachable hosts" } else { "" };
            answer.print(context.output, json!({"name": name}), &format!("password set for {name}{except}"))
        })
    }
}

fn invalid(error: InvalidName) -> Failure {
    Failure::failed(error.to_string())
}

fn too_long() -> Failure {
    Failure::usage(format!("the password must have at most {PASSWORD_CHARS_MAX} characters"))
}

fn check_length(password: String) -> Result<String, Failure> {
    match password.chars().count() {
        ..PASSWORD_CHARS_MIN => {
            Err(Failure::usage(format!("the password must have at least {PASSWORD_CHARS_MIN} characters")))
        }
        PASSWORD_CHARS_MIN..=PASSWORD_CHARS_MAX => Ok(password),
        _ => Err(too_long()),
    }
}

/// Asks for a new one, on a terminal twice.
fn ask(ProfileFile { name, cluster, .. }: &ProfileFile) -> Result<String, Failure> {
    let password = check_length(read(&format!("New password for {name} at {cluster}: "))?.text()?)?;
    match stdin().is_terminal() && read("Repeat password: ")?.text()? != password {
        true => Err(Failure::usage("the passwords do not match: nothing was changed")),
        false => Ok(password),
    }
}

/// A password that was typed or piped.
pub(crate) struct Entered {
    text: Result<String, InvalidLine>,
    /// The undecoded bytes before the first LF, which earlier releases took as the password.
    undecoded: Option<String>,
}

impl Entered {
    pub(crate) fn text(self) -> Result<String, Failure> {
        self.text.map_err(unreadable)
    }

    /// What may be stored for it, the likeliest first.
    pub(crate) fn spellings(self) -> Vec<String> {
        let mut spellings = self.text.as_deref().map(password_spellings).unwrap_or_default();
        spellings.extend(self.undecoded.filter(|undecoded| !spellings.contains(undecoded)));
        spellings
    }
}

/// Reads a password without showing it; from a pipe or a file, its first line.
pub(crate) fn read(prompt: &str) -> Result<Entered, Failure> {
    let failed = |error: std::io::Error| match error.kind() == std::io::ErrorKind::Interrupted {
        true => Failure::interrupted(),
        false => Failure::failed(format!("cannot read the password: {error}")),
    };
    if stdin().is_terminal() {
        return Ok(Entered { text: Ok(rpassword::prompt_password(prompt).map_err(failed)?), undecoded: None });
    }
    let mut input = stdin().lock();
    let first = input.fill_buf().map_err(failed)?.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let undecoded = std::str::from_utf8(first).ok().map(|line| line.trim_end_matches('\r').to_owned());
    match Lines::new(input, LINE_BYTES_MAX).next_line().map_err(failed)?.unwrap_or(Ok(String::new())) {
        Err(InvalidLine::TooLong(_)) => Err(too_long()),
        Err(error) if undecoded.is_none() => Err(unreadable(error)),
        text => Ok(Entered { text, undecoded }),
    }
}

fn unreadable(error: InvalidLine) -> Failure {
    Failure::failed(format!("cannot read the password: {error}"))
}

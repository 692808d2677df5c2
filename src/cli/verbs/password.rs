//! `password`: what apps and browsers log in with.

use std::io::{IsTerminal, stdin};

use clap::Args;
use serde_json::json;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::profile::ProfileFile;
use crate::cli::runner::{Verb, as_person};
use crate::client::v2::Operation;
use crate::client::{AckLevel, PASSWORD_CHARS_MIN, stretch_password};
use crate::id::{InvalidName, UserName};

/// Set your password for apps and the web UI
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle password             # prompts for it\n  gaggle password < file      # reads the first line"
)]
pub(crate) struct Password {}

impl Verb for Password {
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

fn long_enough(password: String) -> Result<String, Failure> {
    if password.chars().count() < PASSWORD_CHARS_MIN {
        return Err(Failure::usage(format!("the password must have at least {PASSWORD_CHARS_MIN} characters")));
    }
    Ok(password)
}

/// Asks for a new one, on a terminal twice.
fn ask(ProfileFile { name, cluster, .. }: &ProfileFile) -> Result<String, Failure> {
    let password = long_enough(read(&format!("New password for {name} at {cluster}: "))?)?;
    match stdin().is_terminal() && read("Repeat password: ")? != password {
        true => Err(Failure::usage("the passwords do not match: nothing was changed")),
        false => Ok(password),
    }
}

/// Reads a password without showing it; from a pipe or a file, its first line.
pub(super) fn read(prompt: &str) -> Result<String, Failure> {
    let failed = |error: std::io::Error| match error.kind() == std::io::ErrorKind::Interrupted {
        true => Failure::interrupted(),
        false => Failure::failed(format!("cannot read the password: {error}")),
    };
    if stdin().is_terminal() {
        return rpassword::prompt_password(prompt).map_err(failed);
    }
    let mut line = String::new();
    stdin().read_line(&mut line).map_err(failed)?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

//! `man`.

use std::io::{IsTerminal, Write};
use std::process::{Command, Stdio};

use clap::Args;

use crate::context::Context;
use crate::failure::Failure;
use crate::runner::CliCommand;

/// Show the man page for gaggle or one of its commands
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle man timeline\n  gaggle man device add\n  gaggle man > gaggle.1")]
pub(crate) struct Man {
    /// The command; default: gaggle itself, with a list of all commands
    #[arg(value_name = "COMMAND")]
    command: Vec<String>,
}

impl CliCommand for Man {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let mut all = (context.command_line)();
        // Gives each command its full name, and the flags of all.
        all.build();
        let mut command = &all;
        for name in &self.command {
            command = command.find_subcommand(name).ok_or_else(|| {
                Failure::usage(format!("unknown command {}", self.command.join(" ")))
                    .hint("`gaggle --help` lists the commands")
            })?;
        }
        let mut page = Vec::new();
        let rendered = clap_mangen::Man::new(command.clone()).render(&mut page);
        rendered.map_err(|error| Failure::failed(format!("cannot render the man page: {error}")))?;
        if std::io::stdout().is_terminal() && show(&page).is_ok_and(|is_shown| is_shown) {
            return Ok(());
        }
        context.output.raw(&String::from_utf8_lossy(&page))
    }
}

/// Shows a page as `man` does, if that is installed.
fn show(page: &[u8]) -> std::io::Result<bool> {
    let mut man = Command::new("man").args(["-l", "-"]).stdin(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    if let Some(mut input) = man.stdin.take() {
        input.write_all(page)?;
    }
    Ok(man.wait()?.success())
}

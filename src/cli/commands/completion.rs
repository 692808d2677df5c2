//! `completion`.

use clap::Args;
use clap_complete::Shell;
use clap_complete::env::Shells;

use crate::complete::VARIABLE;
use crate::context::Context;
use crate::failure::Failure;
use crate::runner::CliCommand;

/// Print a shell completion script
#[derive(Debug, Args)]
#[command(
    after_help = "The script completes commands, options, user names, profiles and post ids.\n\nExamples:\n  gaggle completion bash > ~/.local/share/bash-completion/completions/gaggle\n  source <(gaggle completion zsh)                             # in ~/.zshrc, after compinit\n  gaggle completion fish > ~/.config/fish/completions/gaggle.fish"
)]
pub(crate) struct Completion {
    /// The shell
    shell: Shell,
}

impl CliCommand for Completion {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let mut script = Vec::new();
        let shells = Shells::builtins();
        let shell = shells.completer(&self.shell.to_string());
        let shell = shell.ok_or_else(|| Failure::failed(format!("completion is not supported for {}", self.shell)))?;
        let written = shell.write_registration(VARIABLE, "gaggle", "gaggle", "gaggle", &mut script);
        written.map_err(|error| Failure::failed(format!("cannot generate the completion script: {error}")))?;
        context.output.raw(&String::from_utf8_lossy(&script))
    }
}

//! `config set` and `config unset`.

use std::io::{self, IsTerminal, stdin};
use std::path::Path;

use clap::Args;

use super::show::{self, invalid};
use crate::context::{Context, TopologyFile};
use crate::failure::Failure;
use crate::folder_owner::FolderOwner;
use crate::input::{self, can_ask};
use crate::output::Output;
use crate::runner::{as_operator, interruptible, on_one_thread};
use gaggle_base::convert::{path, text};
use gaggle_base::limits::CONFIGURATION_BYTES_MAX;
use gaggle_base::topology::shared::{Change, Key, Kind};
use gaggle_client::v2::Client;
use gaggle_ops::settings::Proposal;

/// The flags of both commands.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(super) struct ChangeOptions {
    /// Do not ask before a change that deletes data or makes it unavailable
    #[arg(long, short)]
    yes: bool,
    /// Save the change on this machine while the cluster is stopped; it spreads when this host starts
    #[arg(long)]
    offline: bool,
}

/// The changes for alternating keys and values.
pub(super) fn to_set(words: &[String]) -> Result<Vec<Change>, Failure> {
    let (pairs, []) = words.as_chunks::<2>() else {
        return Err(Failure::usage("each key needs one value").hint("quote a value that contains spaces"));
    };
    if words.iter().filter(|word| *word == "-").count() > 1 {
        return Err(Failure::usage("only one value can come from standard input").hint("use one command for each"));
    }
    let change = |[name, typed]: &[String; 2]| {
        let key = Key::find(name).map_err(invalid)?;
        // What was typed may be the secret itself, so it is not quoted.
        let value = read_value(key, name, typed).map_err(|error| {
            Failure::usage(format!("cannot read the value of {}: {error}", key.name))
                .hint("pass a readable file, or `-` for standard input")
        })?;
        Change::set(key, &value).map_err(invalid)
    };
    pairs.iter().map(change).collect()
}

/// The changes that remove keys or tables.
pub(super) fn to_unset(names: &[String]) -> Result<Vec<Change>, Failure> {
    let keys = names.iter().map(|name| show::select(name)).collect::<Result<Vec<_>, _>>()?;
    Ok(keys.into_iter().flatten().map(Change::unset).collect())
}

/// The value that an argument stands for. `name` is the key as it was typed.
fn read_value(key: &Key, name: &str, typed: &str) -> io::Result<String> {
    let path = || path::as_meant(Path::new(typed), Path::new(""));
    if typed == "-" && stdin().is_terminal() && key.kind != Kind::Credentials {
        rpassword::prompt_password(format!("{}: ", key.name))
    } else if typed == "-" {
        text::read(stdin(), CONFIGURATION_BYTES_MAX)
    } else if key.kind == Kind::Credentials || (key.is_file() && !name.trim().eq_ignore_ascii_case(key.name)) {
        text::read_file(&path(), CONFIGURATION_BYTES_MAX)
    } else if key.name == "backup.to" && !typed.contains("://") && !typed.trim().is_empty() {
        // The processes have another working directory.
        Ok(std::path::absolute(path())?.display().to_string())
    } else {
        Ok(typed.to_owned())
    }
}

impl ChangeOptions {
    /// Validates the changes, asks if they cost data, and stores them.
    pub(super) fn apply(&self, context: &Context, changes: &[Change]) -> Result<(), Failure> {
        let file = context.topology()?;
        let output = context.output;
        if self.offline {
            let _owner = FolderOwner::assume(&file.certs().join("private"))?;
            return on_one_thread(interruptible(self.commit(output, &file, None, changes)));
        }
        as_operator(context, async |session| self.commit(output, &file, Some(session.client()), changes).await)
    }

    async fn commit(
        &self,
        output: Output,
        file: &TopologyFile,
        client: Option<&Client>,
        changes: &[Change],
    ) -> Result<(), Failure> {
        let proposal = Proposal::new(file, client, changes).await?;
        let mut warnings = proposal.warnings().await?;
        match proposal.backup_problem().await? {
            // Scripts may set the bucket before its credentials, and must keep working.
            Some(problem) if !can_ask(output) => output.notice("warning", &problem),
            problem => warnings.extend(problem),
        }
        if !warnings.is_empty() {
            self.confirm(output, warnings.join("; ")).await?;
        }
        let disclosure = proposal.disclosure().await?;
        output.progress("applying the change on every host");
        let pending = proposal.commit().await;
        output.progress("");
        let pending = pending?.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        if let Some(disclosure) = disclosure {
            output.notice("federation", &disclosure);
        }
        if !pending.is_empty() {
            let message = format!("saved, but not applied yet by {pending}: run `gaggle status` on their machines");
            output.notice("pending", &message);
        }
        show::print(output, &proposal.layers, &changes.iter().map(|change| change.key).collect::<Vec<_>>())
    }

    async fn confirm(&self, output: Output, warning: String) -> Result<(), Failure> {
        if self.yes {
            output.notice("warning", &warning);
            return Ok(());
        }
        input::confirm(output, warning).await
    }
}

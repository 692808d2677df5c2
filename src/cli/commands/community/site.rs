//! `emoji` and `icon`: the pictures that operators set for the whole site.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::json;
use tokio::io::AsyncReadExt;

use crate::context::Context;
use crate::failure::{Failure, Kind, Retry};
use crate::runner::{CliCommand, as_operator};
use crate::session::{Acknowledged, Session};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::Hashtag;
use gaggle_client::random_bytes;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::{
    Attachment, Collection, MediaFiles, MediaId, Operation, RecordKey, Value, operator_id, shortcode,
};
use gaggle_client::v2::{SitePictures, emoji_category};
use gaggle_media::{Job, Limits, MediaError, Purpose};
use gaggle_ops::site_pictures::store;

/// Add, list and remove custom emoji (operators only)
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle emoji add goose goose.png\n  gaggle emoji list")]
pub(crate) struct Emoji {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Add or replace an emoji, which users write as :NAME:
    #[command(after_help = "Example:\n  gaggle emoji add goose goose.png")]
    Add {
        /// 2 to 32 of a-z, 0-9 and _
        #[arg(value_parser = shortcode)]
        name: Hashtag,
        /// A picture, which may be animated
        file: PathBuf,
        /// The heading under which pickers list it
        #[arg(long, value_name = "NAME", value_parser = category)]
        category: Option<String>,
    },
    /// Add or replace several emoji, each under the name of its file
    #[command(after_help = "Example:\n  gaggle emoji import --category Birds birds/*.png")]
    Import {
        /// Pictures with names such as goose.png
        #[arg(required = true)]
        files: Vec<PathBuf>,
        /// The heading under which pickers list them
        #[arg(long, value_name = "NAME", value_parser = category)]
        category: Option<String>,
    },
    /// Put emoji into a category, or with '' into none
    #[command(after_help = "Example:\n  gaggle emoji category Birds goose duck")]
    Category {
        /// The heading under which pickers list them
        #[arg(value_parser = category)]
        category: String,
        /// Their names
        #[arg(required = true, value_parser = shortcode)]
        names: Vec<Hashtag>,
    },
    /// List the emoji
    #[command(after_help = "Example:\n  gaggle emoji list")]
    List,
    /// Remove an emoji
    #[command(after_help = "Example:\n  gaggle emoji remove goose")]
    Remove {
        /// Its name
        #[arg(value_parser = shortcode)]
        name: Hashtag,
    },
}

/// Show, set or remove the site's icon (operators only)
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gaggle icon pond.png\n  gaggle icon --undo")]
pub(crate) struct Icon {
    /// The new icon, which is cropped to a square
    file: Option<PathBuf>,
    /// Restore the built-in icon
    #[arg(long, conflicts_with = "file")]
    undo: bool,
}

impl CliCommand for Emoji {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let output = context.output;
        as_operator(context, async |session| match self.action {
            Action::Add { name, file, category } => add(context, session, name, &file, category.as_deref()).await,
            Action::Import { files, category } => {
                let names = files.iter().map(|file| name_of(file)).collect::<Result<Vec<_>, _>>()?;
                for (name, file) in names.into_iter().zip(&files) {
                    add(context, session, name, file, category.as_deref()).await?;
                }
                Ok(())
            }
            Action::Category { category, names } => {
                session.client().sort_emoji(&names, &category, None).await?;
                output.print(json!({"category": category, "emoji": names}), &format!("moved {} emoji", names.len()))
            }
            Action::List => {
                let SitePictures { emoji: all, categories, .. } = session.client().site_pictures().await?;
                if all.is_empty() {
                    output.aside("no emoji yet; add one with: gaggle emoji add NAME FILE");
                }
                all.iter().try_for_each(|(name, files)| {
                    let category =
                        categories.iter().find(|(_, names)| names.contains(name)).map(|(category, _)| category);
                    let text = category.map_or(format!(":{name}:"), |category| format!(":{name}: ({category})"));
                    output.print(json!({"emoji": name, "path": path(files), "category": category}), &text)
                })
            }
            Action::Remove { name } => {
                let written = set(session, Collection::Emoji, RecordKey::Tag(name.clone()), Value::Off).await;
                let written = written.map_err(|failure| if_absent(failure, format!("there is no emoji :{name}:")))?;
                written.print(output, json!({"removed": name}), &format!("removed :{name}:"))
            }
        })
    }
}

fn category(typed: &str) -> Result<String, String> {
    emoji_category(typed).map(|_| typed.to_owned())
}

/// The shortcode of a file such as `blob-cat.png`.
fn name_of(file: &Path) -> Result<Hashtag, Failure> {
    let stem = file.file_stem().unwrap_or_default().to_string_lossy().replace(['-', ' '], "_");
    shortcode(&stem)
        .map_err(|error| Failure::usage(format!("nothing was added, because of {}: {error}", file.display())))
}

async fn add(
    context: &Context,
    session: &Session,
    name: Hashtag,
    file: &Path,
    category: Option<&str>,
) -> Result<(), Failure> {
    let picture = picture(context, file, Purpose::Emoji).await?;
    let fields = json!({"emoji": name, "path": path(&picture.files)});
    let written = set(session, Collection::Emoji, RecordKey::Tag(name.clone()), Value::of(&picture)).await?;
    if let Some(category) = category {
        session.client().sort_emoji(std::slice::from_ref(&name), category, None).await?;
    }
    written.print(context.output, fields, &format!("added :{name}:"))
}

impl CliCommand for Icon {
    fn run(self, context: &Context) -> Result<(), Failure> {
        const BUILT_IN: &str = "the site has the built-in icon";
        let output = context.output;
        as_operator(context, async |session| {
            if let Some(file) = &self.file {
                let picture = picture(context, file, Purpose::Icon).await?;
                let written = set(session, Collection::SiteIcon, RecordKey::Own, Value::of(&picture)).await?;
                written.print(output, json!({"path": path(&picture.files)}), "changed the site's icon")
            } else if self.undo {
                let written = set(session, Collection::SiteIcon, RecordKey::Own, Value::Off).await;
                let written = written.map_err(|failure| if_absent(failure, format!("{BUILT_IN} already")))?;
                written.print(output, json!({"path": null}), "restored the built-in icon")
            } else {
                let path = session.client().site_pictures().await?.icon.as_ref().and_then(path);
                output.print(json!({"path": path}), path.as_deref().unwrap_or(BUILT_IN))
            }
        })
    }
}

/// The URL of a picture, relative to that of any gateway.
fn path(files: &MediaFiles) -> Option<String> {
    gaggle_web::original_url(files, operator_id(), "")
}

async fn set(
    session: &Session,
    collection: Collection,
    key: RecordKey<String>,
    value: Value,
) -> Result<Acknowledged, Failure> {
    let event = match (&key, value == Value::Off) {
        (RecordKey::Tag(name), false) => Event::new("add_emoji").detail(name.as_str()),
        (RecordKey::Tag(name), true) => Event::new("remove_emoji").detail(name.as_str()),
        (_, false) => Event::new("change_icon"),
        (_, true) => Event::new("remove_icon"),
    };
    session.moderate(Retry::Anew, session.new_id(), event, vec![Operation::set(collection, key, value)]).await
}

/// Rewords the error for removing something that does not exist.
fn if_absent(failure: Failure, message: String) -> Failure {
    if failure.kind == Kind::Refused(ErrorCode::NotJoined) { Failure::new(failure.kind, message) } else { failure }
}

/// Processes a picture as a gateway would, and stores its files in the cluster.
async fn picture(context: &Context, path: &Path, purpose: Purpose) -> Result<Attachment, Failure> {
    let topology = context.topology()?;
    let config = &topology.settings.media;
    let limits = Limits { picture_bytes: config.picture_bytes, picture_pixels: config.picture_pixels, video_bytes: 0 };
    let unreadable = |error| Failure::usage(format!("cannot read {}: {error}", path.display()));
    // One byte beyond the limit is enough for the job to reject the file.
    let mut input = tokio::fs::File::open(path).await.map_err(unreadable)?.take(limits.picture_bytes + 1);
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes).await.map_err(unreadable)?;
    let folder = tempfile::tempdir().map_err(|error| Failure::failed(format!("no temporary folder: {error}")))?;
    // The job's own removal runs in the background, and might not finish before this process exits.
    let inner = tempfile::tempdir_in(&folder).map_err(|error| Failure::failed(error.to_string()))?;
    let processing = async {
        let mut job = Job::new(inner, purpose, limits).await?;
        job.write(&bytes).await?;
        job.run().await
    };
    let finished = processing.await.map_err(|error: MediaError| {
        let kind =
            if matches!(error, MediaError::Failed(_)) { Kind::Failed } else { Kind::Refused(ErrorCode::BadRequest) };
        Failure::new(kind, format!("{}: {error}", path.display()))
    })?;
    let processed = &finished.processed;
    let output = &context.output;
    let original = Some(store(&topology, &finished.output(), processed.output.format.content_type(), output).await?);
    let preview = match processed.preview {
        Some(preview) => Some(store(&topology, &finished.preview(), preview.format.content_type(), output).await?),
        None => None,
    };
    Ok(Attachment::new(MediaFiles { id: MediaId::new(random_bytes()?), original, preview }))
}

//! `import` of a user's own file: an archive or a list from another site.

use std::fs::File;
use std::path::Path;

use serde_json::json;
use tokio::sync::OnceCell;

use crate::display::escape::escape;
use crate::failure::{Failure, Kind};
use crate::output::Output;
use crate::session::Session;
use crate::session::gateway::Uploader;
use gaggle_archive::{
    self as archive, Destination, Error, ListKind, Options, Picture, Report, ResolveError, UploadError,
};
use gaggle_base::convert::text::Lines;
use gaggle_base::error::ErrorCode;
use gaggle_client::v2::Attachment;
use gaggle_client::v2::federation_model::Object;

/// The bytes of a line that are read to recognise a file.
const LINE_BYTES_MAX: usize = 4 * gaggle_base::limits::LARGE_ENTRY_BYTES_MAX;

/// Whether a file is an archive or a CSV list, as opposed to an export. A pipe is not read.
pub(crate) fn recognises(path: &Path) -> bool {
    let Some(file) = path.is_file().then(|| File::open(path).ok()).flatten() else { return false };
    if archive::is_archive(&file) {
        return true;
    }
    let mut lines = Lines::new(file, LINE_BYTES_MAX);
    let first = std::iter::from_fn(|| lines.next_line().ok()??.ok()).find(|line| !line.trim().is_empty());
    let first = first.unwrap_or_default().to_lowercase();
    let name = name_of(path).to_lowercase();
    let is_table = name.ends_with(".csv") || name.ends_with(".tsv") || ListKind::of_file(&name).is_some();
    let is_text = name.ends_with(".txt") && !first.is_empty();
    let is_row = !first.contains(['{', '[']) && (is_text || first.contains('@') || first.contains("://"));
    !first.trim_start().starts_with('{') && (is_table || is_row || first.contains("account address"))
}

pub(crate) fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Imports a file, and prints the report, also after a failure.
pub(crate) async fn run(session: &Session, file: File, options: Options) -> Result<(), Failure> {
    let destination = ThroughGateway { session, uploader: OnceCell::new(), is_federating: OnceCell::new() };
    let mut report = Report::default();
    session.output().progress("reading the file");
    let result = archive::import(session.client(), &destination, file, options, &mut report).await;
    session.output().progress("");
    let printed = if report.kind.is_empty() { Ok(()) } else { print(session.output(), &report) };
    let again = "run the same command again to continue";
    let result = printed.and(result.map_err(|error| match error {
        Error::Invalid(message) => Failure::usage(message).hint("see `gaggle import --help`"),
        Error::UnknownList => Failure::usage(error.to_string()).hint("name it with --list, such as --list follows"),
        Error::Failed(message) => Failure::failed(message).hint(again),
        Error::Client(error) => Failure::from(error).hint(again),
    }));
    match destination.uploader.into_inner() {
        Some(uploader) => uploader.close(result).await,
        None => result,
    }
}

fn print(output: Output, report: &Report) -> Result<(), Failure> {
    let Report { kind, total, imported, existing, skipped, notes, .. } = report;
    let mut lines = vec![format!("{kind}: {imported} of {total} imported, {existing} already here, {skipped} skipped")];
    for note in notes {
        lines.push(format!("{} ({})", escape(&note.reason), note.count));
        lines.extend(note.examples.iter().map(|example| format!("  {}", escape(example))));
    }
    let fields = json!({
        "kind": kind, "total": total, "imported": imported, "existing": existing, "skipped": skipped, "notes": notes,
    });
    output.print(fields, &lines.join("\n"))
}

/// Logs in at a gateway for the first media file or remote address, so that a file without them needs none.
struct ThroughGateway<'a> {
    session: &'a Session,
    uploader: OnceCell<Uploader<'a>>,
    is_federating: OnceCell<bool>,
}

impl ThroughGateway<'_> {
    /// Logs in at a gateway when the first file needs it.
    async fn uploader(&self) -> Result<&Uploader<'_>, UploadError> {
        let uploader = self.uploader.get_or_try_init(|| Uploader::open(self.session, &[])).await;
        uploader.map_err(|failure| UploadError::Fatal(failure.message))
    }
}

fn upload_error(Failure { kind, message, reason, .. }: Failure, file: &Path) -> UploadError {
    // The name of a temporary file means nothing to the user.
    let message = message.trim_start_matches(&format!("{}: ", file.display())).to_owned();
    if kind == Kind::Refused(ErrorCode::BadRequest) {
        UploadError::unprocessable(reason, message)
    } else if kind == Kind::Unreachable {
        UploadError::Later(message)
    } else {
        UploadError::Fatal(message)
    }
}

impl Destination for ThroughGateway<'_> {
    async fn upload(&self, file: &Path) -> Result<Attachment, UploadError> {
        self.uploader().await?.attachment(file).await.map_err(|failure| upload_error(failure, file))
    }

    async fn set_picture(&self, picture: Picture, file: &Path) -> Result<(), UploadError> {
        let result = self.uploader().await?.profile_picture(picture.name(), file).await;
        result.map_err(|failure| upload_error(failure, file))
    }

    async fn resolve(&self, address: &str) -> Option<Result<Object, ResolveError>> {
        let session = self.session;
        if !session.is_remote(address) || !*self.is_federating.get_or_init(|| session.is_federating()).await {
            return None;
        }
        let Ok(login) = self.uploader().await else { return Some(Err(ResolveError::Unreachable)) };
        Some(match session.fetch_object(login, address).await {
            Ok(Some(object)) => Ok(object),
            Ok(None) | Err(Failure { kind: Kind::Refused(ErrorCode::UnknownUser), .. }) => Err(ResolveError::NotFound),
            Err(_) => Err(ResolveError::Unreachable),
        })
    }

    fn progress(&self, report: &Report) {
        let output = self.session.output();
        if let Some(reason) = &report.waiting {
            output.notice("waiting", &format!("waiting to upload a file: {reason}"));
        }
        output.progress(&format!("{}: {} of {}", report.kind, report.done(), report.total));
    }
}

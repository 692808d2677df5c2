//! Writes the posts of an archive into the cluster, with their media.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use super::container::{Container, Format};
use super::destination::{Destination, UploadError};
use super::old_post::{OldMedia, OldPost, local_id, printable};
use super::options::Options;
use super::report::{Error, Outcome, Report};
use super::spool::Spool;
use crate::client::text::{self, TextError};
use crate::client::v2::{Attachment, Client, NewPost, Operation, PageOf, PostId, Presentation, Timeline};
use crate::client::{ClientError, ErrorCode};
use crate::id::UserId;
use crate::limits;
use crate::time::{Hlc, Wall};

/// The pause before an upload is tried again, and how often. The hourly limit admits the largest video within that time.
const UPLOAD_PAUSE: Duration = Duration::from_secs(10);
const UPLOAD_ATTEMPTS_MAX: usize = 200;

/// Imports the posts of an archive.
pub(super) async fn import(
    client: &Client,
    destination: &impl Destination,
    (file, format, options): (File, Format, Options),
    report: &mut Report,
) -> Result<(), Error> {
    let (author, scratch) = (client.profile(None).await?.user, options.scratch.clone());
    let (archive, (spool, read)) = blocking(move || {
        let mut archive = Container::open(file, format, &options.scratch)?;
        let file = tempfile::tempfile_in(&options.scratch).map_err(Error::scratch)?;
        Spool::fill(&mut archive, file, options.visibility).map(|filled| (archive, filled))
    })
    .await?;
    *report = read;
    let mut writer = Writer { client, destination, author, archive: Arc::new(Mutex::new(archive)), scratch, report };
    let mut last = 0;
    for place in &spool.places {
        writer.destination.progress(writer.report);
        let post = spool.read(*place)?;
        // Posts of one second keep their order, whichever hosts take them.
        last = post.micros.max(last + 1);
        let outcome = writer.write(&post, Wall(last)).await?;
        writer.report.count(outcome, &post.uri);
    }
    Ok(())
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, Error> + Send + 'static) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Error::Failed(error.to_string()))?
}

/// Whether the client's account can read a post.
pub(super) async fn exists(client: &Client, post: &PostId) -> Result<bool, ClientError> {
    Ok(!client.page(Timeline::One(post.clone()), PageOf::Newest { before: None }, 1).await?.is_empty())
}

struct Writer<'a, D> {
    client: &'a Client,
    destination: &'a D,
    author: UserId,
    archive: Arc<Mutex<Container>>,
    scratch: PathBuf,
    report: &'a mut Report,
}

impl<D: Destination> Writer<'_, D> {
    async fn write(&mut self, old: &OldPost, time: Wall) -> Result<Outcome, Error> {
        let Some(id) = local_id(self.author, &old.uri).filter(|_| time <= Hlc(u64::MAX).wall()) else {
            return Ok(Outcome::Skipped("its date is in the future".to_owned()));
        };
        if exists(self.client, &id).await? {
            return Ok(Outcome::Existing);
        }
        if let Err(error) = text::compose(&old.text, &old.warning, old.media.len()) {
            return Ok(skipped(error));
        }
        let (mut changes, mut uploads) = (old.changes.clone(), Vec::new());
        for media in old.media.iter().take(limits::POST_ATTACHMENTS_MAX) {
            match self.upload(media).await? {
                Ok(upload) => uploads.push(upload),
                Err(reason) => changes.push(format!("a file was left out: {reason}")),
            }
        }
        let outcome = self.publish(old, (id, time), &uploads, &mut changes).await;
        for upload in &uploads {
            // Otherwise it expires in a day.
            let _ = self.client.end_upload(upload.files.id).await;
        }
        if !matches!(outcome, Ok(Outcome::Existing)) {
            changes.iter().for_each(|change| self.report.note(change, &old.uri));
        }
        outcome
    }

    async fn publish(
        &self,
        old: &OldPost,
        (id, time): (PostId, Wall),
        uploads: &[Attachment],
        changes: &mut Vec<String>,
    ) -> Result<Outcome, Error> {
        let is_mixed = uploads.iter().any(|upload| upload.kind() != "image");
        let attachments = &uploads[..if is_mixed { 1 } else { uploads.len() }];
        if attachments.len() < uploads.len() || old.media.len() > limits::POST_ATTACHMENTS_MAX {
            changes.push("a file was left out: a post has up to four pictures or one video".to_owned());
        }
        let (text, warning) = match text::compose(&old.text, &old.warning, attachments.len()) {
            Ok(composed) => composed,
            Err(error) => return Ok(skipped(error)),
        };
        let mut post = NewPost::new(text);
        match old.parent.as_ref().and_then(|uri| local_id(self.author, uri)) {
            Some(parent) if exists(self.client, &parent).await? => post.reply_to = Some(parent),
            Some(_) => changes.push("a reply stands alone, because its parent is not here".to_owned()),
            None => {}
        }
        let language = old.language.as_ref().and_then(|code| code.parse().ok());
        let presentation = Presentation { warning, sensitive: old.sensitive, unlisted: false, language };
        post.presentation = (presentation != Presentation::default()).then(|| presentation.into());
        post.attachments = (!attachments.is_empty()).then(|| attachments.to_vec());
        (post.visibility, post.created) = (Some(old.visibility), Some(Hlc::at(time)));
        match self.client.write(Operation::Post(post)).id(id.request).await {
            // An earlier import's post, which has been deleted since, is acknowledged with its own timestamp.
            Ok(written) if written.accepted.hlc.wall().0 <= time.0 + 1 => Ok(Outcome::Existing),
            Ok(_) => Ok(Outcome::Imported),
            Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::IdReused | ErrorCode::TooOld) => {
                Ok(Outcome::Existing)
            }
            Err(ClientError::Refused(error)) if error.code == ErrorCode::BadRequest => {
                Ok(Outcome::Skipped(error.message))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Uploads an attachment. The inner error says why its post must do without it.
    async fn upload(&mut self, media: &OldMedia) -> Result<Result<Attachment, String>, Error> {
        let (archive, paths, scratch) = (Arc::clone(&self.archive), media.paths.clone(), self.scratch.clone());
        let file = blocking(move || {
            let mut archive = archive.lock().unwrap_or_else(PoisonError::into_inner);
            let path = paths.iter().find(|path| archive.has(path));
            path.map(|path| archive.extract(path, &scratch)).transpose()
        });
        let Some(file) = file.await? else { return Ok(Err("it is not in the archive".to_owned())) };
        let description: String = printable(&media.description).chars().take(limits::DESCRIPTION_CHARS_MAX).collect();
        if media.description.chars().count() > limits::DESCRIPTION_CHARS_MAX {
            self.report.note("an alt text was shortened", &description);
        }
        let description = Some(description).filter(|text| !text.trim().is_empty());
        Ok(self.upload_patiently(file.path()).await?.map(|upload| Attachment { description, ..upload }))
    }

    async fn upload_patiently(&mut self, file: &Path) -> Result<Result<Attachment, String>, Error> {
        for _ in 0..UPLOAD_ATTEMPTS_MAX {
            let result = self.destination.upload(file).await;
            self.report.waiting = None;
            match result {
                Ok(upload) => return Ok(Ok(upload)),
                Err(UploadError::Rejected(reason)) => return Ok(Err(reason)),
                Err(UploadError::Fatal(reason)) => return Err(Error::Failed(reason)),
                Err(UploadError::Later(reason)) => self.report.waiting = Some(reason),
            }
            self.destination.progress(self.report);
            tokio::time::sleep(UPLOAD_PAUSE).await;
        }
        Err(Error::Failed(self.report.waiting.take().unwrap_or_default()))
    }
}

fn skipped(error: TextError) -> Outcome {
    let reason = match error {
        TextError::Blank => "it has neither text nor media",
        TextError::TooLong(_) | TextError::TooLarge(_) | TextError::WarningTooLong => "it is longer than a post may be",
        TextError::ControlCharacter => "it has a control character",
    };
    Outcome::Skipped(reason.to_owned())
}

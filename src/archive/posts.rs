//! Writes the posts of an archive into the cluster, with their media.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tempfile::NamedTempFile;

use super::container::{Container, Format};
use super::destination::{Destination, Picture, UploadError};
use super::old_post::{OldMedia, OldPost, local_id, printable};
use super::old_profile::OldProfile;
use super::options::Options;
use super::profile;
use super::report::{Error, Outcome, Report};
use super::split;
use super::spool::Spool;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::text::{TextError, TextLimit};
use gaggle_client::v2::{
    Attachment, Client, Collection, NewPost, Operation, PageOf, PostId, PostView, Presentation, Profile, Timeline,
    Value, Visibility, key_of,
};
use gaggle_client::{ClientError, ErrorCode};

/// The pause before an upload is tried again, and how often. The hourly limit admits the largest video within that time.
const UPLOAD_PAUSE: Duration = Duration::from_secs(10);
const UPLOAD_ATTEMPTS_MAX: usize = 200;
const MISSING: &str = "it is not in the archive";

/// Imports the profile and the posts of an archive.
pub(super) async fn import(
    client: &Client,
    destination: &impl Destination,
    file: File,
    format: Format,
    options: Options,
    report: &mut Report,
) -> Result<(), Error> {
    let me = client.profile(None).await?;
    let scratch = options.scratch.clone();
    let (archive, (spool, read)) = blocking(move || {
        let mut archive = Container::open(file, format, &options.scratch)?;
        let file = tempfile::tempfile_in(&options.scratch).map_err(Error::scratch)?;
        Spool::fill(&mut archive, file, options.visibility).map(|filled| (archive, filled))
    })
    .await?;
    *report = read;
    // Before the posts, because its settings protect them.
    spool.profile.choices.import(client, &me, report).await?;
    let me = client.profile(None).await?;
    profile::import(client, &me, &spool.profile, report).await?;
    let archive = Arc::new(Mutex::new(archive));
    let limit = client.post_limit().await?;
    let mut writer = Writer { client, destination, limit, author: me.user, archive, scratch, report };
    writer.set_pictures(&me, &spool.profile).await?;
    let is_open = !me.locked;
    let mut last = 0;
    for place in &spool.places {
        writer.destination.progress(writer.report);
        let post = spool.read(*place)?;
        // Posts of one second keep their order, whichever hosts take them.
        let uri = post.uri.clone();
        let visibility = post.visibility;
        let start = post.micros.max(last + 1);
        let stored = writer.stored_parts(&post).await?;
        let thread = blocking(move || Ok(split::into_thread(post, limit, &stored))).await?;
        last = start + thread.len() as u64 - 1;
        let outcome = writer.write_thread(&thread, start).await?;
        for collection in [Collection::Like, Collection::Bookmark] {
            if spool.marks.contains(&(key_of(&uri), collection)) {
                writer.mark(&uri, collection).await?;
            }
        }
        if is_open && visibility == Visibility::Private && matches!(outcome, Outcome::Imported) {
            writer.report.note("a post is for followers, and anybody can follow you until you lock your account", &uri);
        }
        writer.report.count(outcome, &uri);
    }
    Ok(())
}

async fn blocking<T: Send + 'static>(work: impl FnOnce() -> Result<T, Error> + Send + 'static) -> Result<T, Error> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Error::Failed(error.to_string()))?
}

/// Whether the client's account can read a post.
pub(super) async fn exists(client: &Client, post: &PostId) -> Result<bool, ClientError> {
    Ok(find(client, post).await?.is_some())
}

async fn find(client: &Client, post: &PostId) -> Result<Option<PostView>, ClientError> {
    Ok(client.page(Timeline::One(post.clone()), PageOf::Newest { before: None }, 1).await?.pop())
}

struct Writer<'a, D> {
    client: &'a Client,
    destination: &'a D,
    limit: TextLimit,
    author: UserId,
    archive: Arc<Mutex<Container>>,
    scratch: PathBuf,
    report: &'a mut Report,
}

impl<D: Destination> Writer<'_, D> {
    async fn set_pictures(&mut self, me: &Profile, old: &OldProfile) -> Result<(), Error> {
        let [avatar, header] = old.pictures.clone();
        for (picture, here, path) in [(Picture::Avatar, &me.avatar, avatar), (Picture::Header, &me.header, header)] {
            let Some(path) = path else { continue };
            let result = if here.is_some() {
                Ok(profile::KEPT)
            } else if let Some(file) = self.extract(vec![path]).await? {
                self.destination.set_picture(picture, file.path()).await.map(|()| profile::IMPORTED)
            } else {
                Err(UploadError::Rejected(MISSING.to_owned()))
            };
            // No error stops the import, because a repeated import adds a missing picture.
            let note = result.map_or_else(|reason| format!("{}: {reason}", profile::LEFT_OUT), str::to_owned);
            self.report.note(&note, picture.name());
        }
        Ok(())
    }

    /// The texts that earlier imports have stored for a long post, up to the first that is missing or was edited.
    async fn stored_parts(&self, old: &OldPost) -> Result<Vec<String>, Error> {
        let mut texts = Vec::new();
        let is_long = TextLimit::default().check(&old.text, &old.warning).is_err();
        while is_long
            && let Some(id) = local_id(self.author, &split::part_uri(&old.uri, texts.len()))
            && let Some(here) = find(self.client, &id).await?.filter(|here| here.details.edited.is_none())
        {
            texts.push(here.source().to_owned());
        }
        Ok(texts)
    }

    /// Writes the parts of one post. It ends at a part that was rejected, or that the user has changed or deleted since.
    async fn write_thread(&mut self, thread: &[OldPost], start: u64) -> Result<Outcome, Error> {
        let mut outcome = Outcome::Existing;
        for (at, part) in thread.iter().enumerate() {
            match self.write(part, Wall(start + at as u64)).await? {
                Outcome::Skipped(reason) if at == 0 => return Ok(Outcome::Skipped(reason)),
                Outcome::Skipped(reason) => {
                    return Ok(Outcome::Partial(format!("the end of a long post was left out: {reason}")));
                }
                Outcome::Existing => {
                    let Some(id) = local_id(self.author, &part.uri).filter(|_| at + 1 < thread.len()) else { break };
                    let here = find(self.client, &id).await?;
                    if here.is_none_or(|here| here.text != part.text || here.visibility() != part.visibility) {
                        break;
                    }
                }
                written @ (Outcome::Imported | Outcome::Partial(_)) => outcome = written,
            }
        }
        Ok(outcome)
    }

    /// Likes or bookmarks an imported post. The request id is fixed, so a repeated import does not undo a later removal.
    async fn mark(&self, uri: &str, collection: Collection) -> Result<(), Error> {
        let ids = [uri, &format!("{uri}/mark-{}", collection as u8)].map(|name| local_id(self.author, name));
        let [Some(post), Some(mark)] = ids else { return Ok(()) };
        match self.client.write(Operation::set_post(collection, post, Value::On)).id(mark.request).await {
            Err(ClientError::Refused(error)) if error.code.is_no_change() || error.code == ErrorCode::UnknownPost => {
                Ok(())
            }
            result => Ok(result.map(drop)?),
        }
    }

    /// Checks the post of an earlier import. Earlier releases cut long tweets, and published those for a Circle.
    async fn compare(&mut self, old: &OldPost, here: &PostView) -> Result<Outcome, Error> {
        if here.visibility() < old.visibility {
            self.report
                .note("an earlier import gave a post a wider audience: delete it if you do not want that", &old.uri);
        } else if let Some((start, _)) = here.text.rsplit_once('…')
            && old.text.strip_prefix(start).is_some_and(|rest| !rest.starts_with('…'))
            && here.details.edited.is_none()
            && here.visibility() == old.visibility
            && let Ok((whole, _)) = self.limit.compose(&old.text, &old.warning, 0)
        {
            return match self.client.write(Operation::edit(here.post_id(), whole)).await {
                Ok(_) => Ok(Outcome::Partial("a post that an earlier import had cut was completed".to_owned())),
                Err(ClientError::Refused(error)) if error.code == ErrorCode::BadRequest => {
                    Ok(Outcome::Skipped(error.message))
                }
                Err(error) => Err(error.into()),
            };
        }
        Ok(Outcome::Existing)
    }

    /// Copies the first of these files that the archive has.
    async fn extract(&self, paths: Vec<String>) -> Result<Option<NamedTempFile>, Error> {
        let archive = Arc::clone(&self.archive);
        let scratch = self.scratch.clone();
        blocking(move || {
            let mut archive = archive.lock().unwrap_or_else(PoisonError::into_inner);
            let path = paths.iter().find(|path| archive.has(path));
            path.map(|path| archive.extract(path, &scratch)).transpose()
        })
        .await
    }

    async fn write(&mut self, old: &OldPost, time: Wall) -> Result<Outcome, Error> {
        let Some(id) = local_id(self.author, &old.uri).filter(|_| time <= Hlc(u64::MAX).wall()) else {
            return Ok(Outcome::Skipped("its date is in the future".to_owned()));
        };
        if let Some(here) = find(self.client, &id).await? {
            return self.compare(old, &here).await;
        }
        if let Err(error) = self.limit.compose(&old.text, &old.warning, old.media.len()) {
            return Ok(skipped(error));
        }
        let mut changes = old.changes.clone();
        let mut uploads = Vec::new();
        for media in old.media.iter().take(limits::POST_ATTACHMENTS_MAX) {
            let uploaded = match self.extract(media.paths.clone()).await? {
                Some(file) => self.upload(media, file.path()).await,
                None => Err(UploadError::Rejected(MISSING.to_owned())),
            };
            match uploaded {
                Ok(upload) => uploads.push(upload),
                Err(UploadError::Rejected(reason)) => changes.push(format!("a file was left out: {reason}")),
                Err(UploadError::Later(reason) | UploadError::Fatal(reason)) => return Err(Error::Failed(reason)),
            }
        }
        let outcome = self.publish(old, id, time, &uploads, &mut changes).await;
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
        id: PostId,
        time: Wall,
        uploads: &[Attachment],
        changes: &mut Vec<String>,
    ) -> Result<Outcome, Error> {
        let is_mixed = uploads.iter().any(|upload| upload.kind() != "image");
        let attachments = &uploads[..if is_mixed { 1 } else { uploads.len() }];
        if attachments.len() < uploads.len() || old.media.len() > limits::POST_ATTACHMENTS_MAX {
            changes.push("a file was left out: a post has up to four pictures or one video".to_owned());
        }
        let (text, warning) = match self.limit.compose(&old.text, &old.warning, attachments.len()) {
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
        post.visibility = Some(old.visibility);
        post.is_markdown = old.plain.is_some().then_some(true);
        post.quote_policy = old.quote_policy;
        post.reply_policy = old.reply_policy;
        post.created = Some(Hlc::at(time));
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

    /// Uploads the extracted file of an attachment.
    async fn upload(&mut self, media: &OldMedia, file: &Path) -> Result<Attachment, UploadError> {
        let description: String =
            printable(&media.description).chars().take(gaggle_base::limits::DESCRIPTION_CHARS_MAX).collect();
        if media.description.chars().count() > gaggle_base::limits::DESCRIPTION_CHARS_MAX {
            self.report.note("an alt text was shortened", &description);
        }
        let description = Some(description).filter(|text| !text.trim().is_empty());
        let upload = self.upload_patiently(file).await?;
        Ok(Attachment { description, focus: media.focus, ..upload })
    }

    async fn upload_patiently(&mut self, file: &Path) -> Result<Attachment, UploadError> {
        for _ in 0..UPLOAD_ATTEMPTS_MAX {
            let result = self.destination.upload(file).await;
            self.report.waiting = None;
            let Err(UploadError::Later(reason)) = result else { return result };
            self.report.waiting = Some(reason);
            self.destination.progress(self.report);
            tokio::time::sleep(UPLOAD_PAUSE).await;
        }
        Err(UploadError::Fatal(self.report.waiting.take().unwrap_or_default()))
    }
}

fn skipped(error: TextError) -> Outcome {
    let reason = match error {
        TextError::Blank => "it has neither text nor media",
        TextError::TooLong(_)
        | TextError::TooLarge(_)
        | TextError::OverLimit(..)
        | TextError::OverSize(..)
        | TextError::WarningTooLong => "it is longer than a post may be",
        TextError::ControlCharacter => "it has a control character",
    };
    Outcome::Skipped(reason.to_owned())
}

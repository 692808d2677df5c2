//! Plans attachments and pictures, whose files the cluster has already.

use super::plan::Plan;
use super::state::{Skip, Writer};
use super::text::fit;
use crate::items::{Act, File, Media};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Attachment, FileRef, MediaFiles, MediaId, Value, key_of, operator_id};
use gaggle_web::entities::attachment::{original_url, preview_url};

#[expect(clippy::cast_possible_truncation, reason = "it is between -100 and 100")]
fn hundredths(coordinate: f64) -> i8 {
    (coordinate.clamp(-1.0, 1.0) * 100.0).round() as i8
}

/// Keeps the old id and URLs of an attachment working.
pub(super) fn alias_files(plan: &mut Plan, owner: UserId, media: &Media, attachment: &Attachment) {
    if let Some(id) = &media.id {
        plan.alias(Alias::Media, id, &attachment.files.id.to_string());
    }
    let original = original_url(&attachment.files, owner, "");
    let preview = preview_url(&attachment.files, owner, "").or(original.clone());
    for (file, path) in [(Some(&media.original), original), (media.preview.as_ref(), preview)] {
        let Some((file, path)) = file.zip(path) else { continue };
        file.served_at.iter().for_each(|old| plan.alias(Alias::Path, old, &path));
    }
}

impl Writer {
    fn file(&self, file: &File) -> Result<FileRef, String> {
        let copied = self.batch.files.get(&file.path).cloned().unwrap_or_else(|| Err("it was not copied".to_owned()));
        copied.map_err(|reason| format!("the file {} cannot be read: {reason}", file.path))
    }

    /// The error says which file is missing.
    pub(super) fn attachment(&self, plan: &mut Plan, media: &Media) -> Result<Attachment, String> {
        let original = Some(self.file(&media.original)?);
        let preview = media.preview.as_ref().and_then(|file| self.file(file).map_err(|why| plan.narrow(why)).ok());
        let preview_size = media.preview.as_ref().and_then(|file| file.size).filter(|_| preview.is_some());
        let id = MediaId::new(key_of(&media.original.path).0);
        let description = media.description.as_deref().unwrap_or_default();
        let duration = media.seconds.and_then(|seconds| std::time::Duration::try_from_secs_f64(seconds).ok());

        let mut attachment = Attachment {
            size: media.original.size,
            preview_size,
            duration_ms: duration.and_then(|duration| duration.as_millis().try_into().ok()),
            blurhash: media.blurhash.clone(),
            description: fit(plan, "alt text", description, limits::WIDE_DESCRIPTION_CHARS_MAX).map(String::from),
            focus: media.focus.map(|(x, y)| (hundredths(x), hundredths(y))),
            is_loop: media.is_loop.then_some(true),
            ..Attachment::new(MediaFiles { id, original, preview })
        };
        if attachment.check().is_err() {
            attachment.blurhash = None;
        }
        attachment.check().map_err(|reason| format!("the file {} is not taken: {reason}", media.original.path))?;
        Ok(attachment)
    }

    /// The attachments whose files exist. A missing one narrows the row.
    pub(super) fn attachments(&self, plan: &mut Plan, all: &[Media]) -> Vec<Attachment> {
        let mut attachments = Vec::new();
        for media in all {
            match self.attachment(plan, media) {
                Ok(attachment) => attachments.push(attachment),
                Err(reason) => plan.narrow(reason),
            }
        }
        if attachments.len() > limits::WIDE_ATTACHMENTS_MAX {
            plan.narrow(format!("it keeps its first {} attachments", limits::WIDE_ATTACHMENTS_MAX));
            attachments.truncate(limits::WIDE_ATTACHMENTS_MAX);
        }
        attachments
    }

    pub(super) fn picture(&self, plan: &mut Plan, act: &Act, media: &Media) -> Result<(), Skip> {
        let owner = act.by.as_ref().map(|by| self.account(by)).transpose()?;
        let attachment = self.attachment(plan, media).map_err(Skip::Omitted)?;
        self.act(plan, act, Value::of(&attachment))?;
        alias_files(plan, owner.map_or_else(operator_id, |owner| owner.user), media, &attachment);
        Ok(())
    }
}

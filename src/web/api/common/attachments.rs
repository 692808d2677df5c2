//! The parameters that choose and describe attachments.

use serde::Deserialize;

use crate::client::v2::{Attachment, MediaId};
use crate::web::error::{ApiError, ApiResult};
use crate::web::media::uploads;
use crate::web::params::{Records, Verbatim};
use crate::web::server::caller::Caller;
use crate::{convert, limits};

/// The alt text and the focus of one attachment. What is missing stays, and what is empty is cleared.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Details {
    description: Verbatim,
    focus: Verbatim,
}

impl Details {
    pub(crate) fn apply(&self, attachment: &mut Attachment) -> ApiResult<()> {
        if let Some(text) = &self.description.0 {
            let (text, max) = (convert::plain(text.trim()), limits::DESCRIPTION_CHARS_MAX);
            if text.chars().count() > max {
                return Err(ApiError::invalid(format!("A description can have at most {max} characters")));
            }
            attachment.description = Some(text).filter(|text| !text.is_empty());
        }
        if let Some(text) = &self.focus.0 {
            let invalid = || ApiError::invalid("The focus must be two numbers from -1 to 1, such as -0.5,0.25");
            attachment.focus = (!text.is_empty()).then(|| focus(text).ok_or_else(invalid)).transpose()?;
        }
        attachment.check().map_err(ApiError::invalid)
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the value is from -100 to 100")]
fn focus(text: &str) -> Option<(i8, i8)> {
    let hundredths = |text: &str| {
        let value = (text.trim().parse::<f32>().ok()? * 100.0).round();
        (value.abs() <= 100.0).then_some(value as i8)
    };
    let (x, y) = text.split_once(',')?;
    hundredths(x).zip(hundredths(y))
}

/// A form may repeat `media_attributes[][id]`, so one record can describe several attachments.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Attributes {
    id: Vec<String>,
    description: Vec<String>,
    focus: Vec<String>,
}

/// The attachments of a new or edited post.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct AttachmentParams {
    media_ids: Vec<String>,
    media_attributes: Records<Attributes>,
}

impl AttachmentParams {
    /// The attachments in the requested order. Each is one of those that the post has now, or an upload of the caller.
    pub(crate) async fn resolve(&self, caller: &Caller, current: &[Attachment]) -> ApiResult<Vec<Attachment>> {
        let ids: Vec<&String> = self.media_ids.iter().filter(|id| !id.is_empty()).collect();
        if ids.len() > limits::POST_ATTACHMENTS_MAX {
            let max = limits::POST_ATTACHMENTS_MAX;
            return Err(ApiError::invalid(format!("A post can have at most {max} attachments")));
        }
        let unknown = || ApiError::invalid("An attachment has expired or is already in a post. Upload the file again");
        let mut attachments = Vec::new();
        for text in ids {
            let id: MediaId = text.parse().map_err(|_| unknown())?;
            let mut attachment = match current.iter().find(|attachment| attachment.files.id == id) {
                Some(attachment) => attachment.clone(),
                None => uploads::find(caller, id).await?.ok_or_else(unknown)?,
            };
            self.details(text)?.apply(&mut attachment)?;
            attachments.push(attachment);
        }
        Ok(attachments)
    }

    fn details(&self, id: &str) -> ApiResult<Details> {
        let mut records = self.media_attributes.0.iter().flatten();
        let found = records.find_map(|record| Some((record, record.id.iter().position(|other| other == id)?)));
        let Some((record, at)) = found else { return Ok(Details::default()) };
        let value = |values: &[String]| match values.is_empty() || values.len() == record.id.len() {
            true => Ok(Verbatim(values.get(at).cloned())),
            false => Err(ApiError::invalid("In a form, every item of media_attributes needs the same fields")),
        };
        Ok(Details { description: value(&record.description)?, focus: value(&record.focus)? })
    }
}

/// The ids of the attachments that are not among the `earlier` ones.
pub(crate) fn added(attachments: &[Attachment], earlier: &[Attachment]) -> Vec<MediaId> {
    let ids = attachments.iter().map(|attachment| attachment.files.id);
    ids.filter(|id| earlier.iter().all(|attachment| attachment.files.id != *id)).collect()
}

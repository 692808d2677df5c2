//! The parameters that choose and describe attachments.

use serde::Deserialize;

use gaggle_base::error::Reason;
use gaggle_base::{convert, limits};
use gaggle_client::v2::{Attachment, Focus, MediaChoice, MediaId};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::{Records, Verbatim};

/// The alt text and the focus of one attachment. What is missing stays, and what is empty is cleared.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Details {
    description: Verbatim,
    focus: Verbatim,
}

impl Details {
    pub(crate) fn apply(&self, attachment: &mut Attachment) -> ApiResult<()> {
        self.choice(attachment.files.id)?.apply(attachment);
        attachment.check().map_err(ApiError::invalid)
    }

    fn choice(&self, id: MediaId) -> ApiResult<MediaChoice> {
        let mut choice = MediaChoice { id, description: None, focus: None };
        if let Some(text) = &self.description.0 {
            let text = convert::plain(text.trim());
            let max = limits::WIDE_DESCRIPTION_CHARS_MAX;
            if text.chars().count() > max {
                return Err(ApiError::invalid(format!("A description can have at most {max} characters")));
            }
            choice.description = Some(text);
        }
        if let Some(text) = &self.focus.0 {
            let invalid = || ApiError::invalid("The focus must be two numbers from -1 to 1, such as -0.5,0.25");
            choice.focus = Some(Focus((!text.is_empty()).then(|| focus(text).ok_or_else(invalid)).transpose()?));
        }
        Ok(choice)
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
    /// The attachments in the requested order, of which there may be `max`.
    pub(crate) fn choices(&self, max: usize) -> ApiResult<Vec<MediaChoice>> {
        let ids: Vec<&String> = self.media_ids.iter().filter(|id| !id.is_empty()).collect();
        if ids.len() > max {
            return Err(ApiError::invalid(format!("A post can have at most {max} attachments")));
        }
        let unknown = |_| ApiError::invalid(Reason::UnknownUpload.text()).with_reason(Reason::UnknownUpload.name());
        ids.into_iter().map(|id| self.details(id)?.choice(id.parse().map_err(unknown)?)).collect()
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

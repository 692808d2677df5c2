//! Turns what a user wrote into the text and content warning of a post.

use super::length::{graphemes, length};
use gaggle_base::id::PostText;
use gaggle_base::limits;

/// The text of a post that has only attachments, because a [`PostText`] cannot be empty. Readers get an empty text.
pub const NO_TEXT: &str = " ";

/// Why a text cannot be posted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum TextError {
    /// There is no text, content warning or attachment.
    #[error("Text can't be blank")]
    Blank,
    /// The text and its warning have this [length](length()).
    #[error("Text is {} characters too long: the limit is 1,000 characters", .0.saturating_sub(limits::POST_CHARS_MAX))]
    TooLong(usize),
    /// The text and its warning have this many bytes.
    #[error(
        "Text has {0} bytes: the limit is 1,000 characters and 5,000 bytes, with links and emoji at their full size"
    )]
    TooLarge(usize),
    /// The warning has more than 1,000 code points, which older clients cannot decode.
    #[error("The content warning is too long")]
    WarningTooLong,
    /// There is a control character other than a line break.
    #[error("Text contains a control character")]
    ControlCharacter,
}

/// Rejects a text and content warning that are too long together.
pub fn check_length(text: &str, warning: &str) -> Result<(), TextError> {
    let bytes = text.len() + warning.len();
    if bytes > limits::TEXT_BYTES_MAX {
        return Err(TextError::TooLarge(bytes));
    }
    let length = length(text) + graphemes(warning);
    // The first release counted code points, which are fewer if the links are short.
    let code_points = text.chars().count() + warning.chars().count();
    if length.min(code_points) > limits::POST_CHARS_MAX { Err(TextError::TooLong(length)) } else { Ok(()) }
}

/// Validates the text and content warning of a post with this number of attachments. As in Mastodon, a blank warning is
/// dropped, and a warning without a text becomes the text.
///
/// Parsing a [`PostText`] allows 1,000 code points. This allows a [length](length()) of 1,000, which may be more; such a post
/// needs `v2::Client` and cluster version 6.
pub fn compose(text: &str, warning: &str, attachments: usize) -> Result<(PostText, Option<PostText>), TextError> {
    let (text, warning) = match (text.trim(), warning.trim()) {
        ("", "") if attachments > 0 => (NO_TEXT, ""),
        ("", "") => return Err(TextError::Blank),
        ("", _) => (warning, ""),
        (_, "") => (text, ""),
        (_, _) => (text, warning),
    };
    check_length(text, warning)?;
    if warning.chars().count() > limits::POST_CHARS_MAX {
        return Err(TextError::WarningTooLong);
    }
    let checked = |text: &str| PostText::stored(text.to_owned()).map_err(|_| TextError::ControlCharacter);
    Ok((checked(text)?, (!warning.is_empty()).then(|| checked(warning)).transpose()?))
}

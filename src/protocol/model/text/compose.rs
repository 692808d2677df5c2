//! Turns what a user wrote into the text and content warning of a post.

use super::length::{graphemes, length};
use gaggle_base::id::PostText;
use gaggle_base::limits;

/// The text of a post that has only attachments, because a [`PostText`] cannot be empty. Readers get an empty text.
pub const NO_TEXT: &str = " ";

/// Why a text cannot be posted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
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
    /// The warning has more than 1,000 code points.
    #[error("The content warning is too long: the limit is 1,000 characters")]
    WarningTooLong,
    /// There is a control character other than a line break.
    #[error("Text contains a control character")]
    ControlCharacter,
    /// The text and its warning have this [length](length()), and the site has this limit instead of the default.
    #[error("Text is {} characters too long: the limit is {} characters", .0.saturating_sub(*.1), .1)]
    OverLimit(usize, usize),
    /// The text and its warning have this many bytes, and the site allows that many.
    #[error("Text has {0} bytes: the limit is {1} bytes, with links and emoji at their full size")]
    OverSize(usize, usize),
}

/// How long the text and the content warning of a post may be together. A site sets that with `posts.max_characters`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, minicbor::Encode, minicbor::Decode)]
#[cbor(map)]
pub struct TextLimit {
    /// The highest [length](length()).
    #[n(0)]
    pub chars: usize,
    /// The most bytes.
    #[n(1)]
    pub bytes: usize,
}

/// The limit that every site allows.
impl Default for TextLimit {
    fn default() -> Self {
        Self { chars: limits::POST_CHARS_MAX, bytes: limits::TEXT_BYTES_MAX }
    }
}

impl TextLimit {
    /// Whatever an entry can hold. It leaves the count of characters to the primary.
    pub const STORABLE: Self = Self { chars: usize::MAX, bytes: limits::LONG_TEXT_BYTES_MAX };

    /// The limit under a value of `posts.max_characters`.
    pub fn of_site(chars: Option<usize>) -> Self {
        let chars = chars.unwrap_or(limits::POST_CHARS_MAX);
        let bytes = (chars * limits::BYTES_PER_CHAR_MAX).min(limits::LONG_TEXT_BYTES_MAX);
        Self { chars, bytes }
    }

    /// The limit for an edit of this post. One that was written under a higher setting keeps all the space that a site
    /// can give, so that adding a missing word never fails.
    #[must_use]
    pub fn for_edit_of(self, text: &str, warning: &str) -> Self {
        let is_older = self.check(text, warning).is_err();
        if is_older { Self::of_site(Some(limits::LONG_POST_CHARS_MAX)) } else { self }
    }

    /// Rejects a text and content warning that are too long together.
    pub fn check(self, text: &str, warning: &str) -> Result<(), TextError> {
        let bytes = text.len() + warning.len();
        if bytes > self.bytes {
            let is_default = self == Self::default();
            return Err(if is_default { TextError::TooLarge(bytes) } else { TextError::OverSize(bytes, self.bytes) });
        }
        // The first release counted code points, which are fewer if the links are short.
        if text.chars().count() + warning.chars().count() <= self.chars {
            return Ok(());
        }
        match length(text) + graphemes(warning) {
            length if length <= self.chars => Ok(()),
            length if self.chars == limits::POST_CHARS_MAX => Err(TextError::TooLong(length)),
            length => Err(TextError::OverLimit(length, self.chars)),
        }
    }

    /// [`compose`] under this limit.
    pub fn compose(
        self,
        text: &str,
        warning: &str,
        attachments: usize,
    ) -> Result<(PostText, Option<PostText>), TextError> {
        let (text, warning) = match (text.trim(), warning.trim()) {
            ("", "") if attachments > 0 => (NO_TEXT, ""),
            ("", "") => return Err(TextError::Blank),
            ("", _) => (warning, ""),
            (_, "") => (text, ""),
            (_, _) => (text, warning),
        };
        self.check(text, warning)?;
        if warning.chars().count() > limits::POST_CHARS_MAX {
            return Err(TextError::WarningTooLong);
        }
        let checked = |text: &str| PostText::stored(text.to_owned()).map_err(|_| TextError::ControlCharacter);
        Ok((checked(text)?, (!warning.is_empty()).then(|| checked(warning)).transpose()?))
    }
}

/// Validates the text and content warning of a post with this number of attachments. As in Mastodon, a blank warning is
/// dropped, and a warning without a text becomes the text.
///
/// Parsing a [`PostText`] allows 1,000 code points. This allows a [length](length()) of 1,000, which may be more.
pub fn compose(text: &str, warning: &str, attachments: usize) -> Result<(PostText, Option<PostText>), TextError> {
    TextLimit::default().compose(text, warning, attachments)
}

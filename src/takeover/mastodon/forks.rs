//! What glitch-soc and Hometown add to a post: it may stay on its server, and glitch-soc's has a format.

use crate::source::row::{Fault, Row};
use crate::source::schema::Schema;
use gaggle_federation::html;

/// glitch-soc up to 4.5 keeps a post that ends with this local, and Hometown one that contains the other.
const EYE: char = '\u{1f441}';
const KEYWORD: &str = ":local_only";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fork {
    Glitch,
    Hometown,
}

impl Fork {
    pub(super) fn of(schema: &Schema) -> Option<Self> {
        let has = |column| schema.has_column("statuses", column);
        has("local_only").then(|| if has("content_type") { Self::Glitch } else { Self::Hometown })
    }

    /// Whether a scheduled post would have stayed on the server. That is decided at publication, so its parameters may not say.
    /// A reply stays wherever its parent does, in Gaggle too.
    pub(super) fn keeps_local(self, params: &Row, settings: &Row) -> bool {
        let text = params.string("text");
        let is_marked = match self {
            Self::Glitch => text.trim_end().trim_end_matches('\u{fe0f}').ends_with(EYE),
            Self::Hometown => text.contains(KEYWORD) || params.string("spoiler_text").contains(KEYWORD),
        };
        let is_default = !params.has("local_only") && !params.has("in_reply_to_id") && posts_locally(settings);
        is_marked || is_default || is_local_only(params)
    }
}

/// Any value but false counts, because an app may have sent any.
pub(super) fn is_local_only(row: &Row) -> bool {
    row.has("local_only") && row.toggle("local_only") != Some(false)
}

/// Whether a member's new posts stay on the server unless they say otherwise.
pub(super) fn posts_locally(settings: &Row) -> bool {
    settings.toggle("default_federation") == Some(false)
}

/// The source of a local post, and whether it is Markdown. `format` is the row and the column that say so.
pub(super) fn source(text: String, (format, column): (&Row, &str)) -> Result<(String, Option<bool>), Fault> {
    Ok(match format.string(column).as_str() {
        "" | "text/plain" => (text, Some(false)),
        "text/markdown" => (text, Some(true)),
        "text/html" => {
            let (text, is_markdown) = gaggle_archive::to_source(&html::sanitise(&text));
            (text, Some(is_markdown))
        }
        other => return Err(Fault::Unknown(format!("the value {other:?} of {column}"))),
    })
}

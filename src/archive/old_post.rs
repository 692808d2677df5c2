//! A post of another site, in the form that all archive formats are converted to.

use serde::{Deserialize, Serialize};

use gaggle_base::id::{RequestId, UserId};
use gaggle_client::text::{Part, Syntax};
use gaggle_client::v2::{PostId, QuotePolicy, ReplyPolicy, Visibility};

/// A post of an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OldPost {
    /// Its permanent URL on the old site.
    pub(super) uri: String,
    /// Its time, in microseconds since 1970.
    pub(super) micros: u64,
    /// The `uri` of the post that it replies to.
    pub(super) parent: Option<String>,
    /// Its source, in which every mention has a domain.
    pub(super) text: String,
    /// The same without formatting, if the source is Markdown.
    pub(super) plain: Option<String>,
    pub(super) warning: String,
    pub(super) sensitive: bool,
    pub(super) language: Option<String>,
    pub(super) visibility: Visibility,
    /// Who could quote it, if the archive says.
    pub(super) quote_policy: Option<QuotePolicy>,
    /// Who could reply to it, if the archive says. Otherwise the account's default applies.
    pub(super) reply_policy: Option<ReplyPolicy>,
    pub(super) media: Vec<OldMedia>,
    /// What had to be changed, for the report.
    pub(super) changes: Vec<String>,
}

impl OldPost {
    /// Takes the plain text in place of the Markdown.
    pub(super) fn drop_formatting(&mut self) {
        if let Some(plain) = self.plain.take() {
            self.text = plain;
            self.changes.push("formatting was lost".to_owned());
        }
    }
}

/// An attachment of an archived post.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct OldMedia {
    /// The paths that its file may have in the archive, the most likely first.
    pub(super) paths: Vec<String>,
    pub(super) description: String,
    /// The focal point, in hundredths.
    pub(super) focus: Option<(i8, i8)>,
}

/// An item of an archive that cannot be imported.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Skipped {
    pub(super) reason: &'static str,
    pub(super) uri: String,
}

/// The id that the post with this URL has when `author` imports it. One from the author's own archive keeps its id.
pub(super) fn local_id(author: UserId, uri: &str) -> Option<PostId> {
    let own = uri.rsplit('/').next().and_then(PostId::from_slug).filter(|post| post.author == author);
    own.or_else(|| {
        let request: RequestId = format!("archive-{}", &blake3::hash(uri.as_bytes()).to_hex()[..32]).parse().ok()?;
        Some(PostId { author, request })
    })
}

/// The host name in a URL.
pub(super) fn host_of(url: &str) -> Option<String> {
    url::Url::parse(url).ok()?.host_str().filter(|host| !host.starts_with('[')).map(str::to_owned)
}

/// A text without the control characters that a post cannot have.
pub(super) fn printable(text: &str) -> String {
    text.replace('\t', " ").replace(|char: char| char.is_control() && char != '\n', "")
}

/// A text in which every `@name` has the old site's domain, so that it mentions no local account of that name.
pub(super) fn with_domain(text: &str, domain: &str) -> String {
    let text = printable(text);
    let part = |part| match part {
        Part::Mention(name) => format!("{name}@{domain}"),
        Part::Plain(text) | Part::Hashtag(text) | Part::Link(text) => text.to_owned(),
    };
    Syntax::SecondWithHyphens.parts(&text).into_iter().map(part).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_mention_is_left_without_a_domain() {
        assert_eq!(with_domain("@ben, @cat@else.example #a", "old.example"), "@ben@old.example, @cat@else.example #a");
        for text in ["@ben-@cat", "@ben--hi @ben~abcd", "(@ben) @b\u{7}en @ben.", "@ben's\t@cat: @dan/@eve"] {
            let text = with_domain(text, "old.example");
            assert_eq!(Syntax::SecondWithHyphens.mentions(&text).next(), None, "{text}");
        }
    }
}

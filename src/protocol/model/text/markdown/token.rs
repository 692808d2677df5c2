//! The flat form of a post in Markdown.

/// Deeper elements are ignored, so that no reader's program runs out of stack.
pub(super) const DEPTH_MAX: usize = 16;

/// What encloses a part of a post.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Element {
    Paragraph,
    Heading,
    Quotation,
    CodeBlock,
    /// With its first number, if it is numbered.
    List(Option<u64>),
    Item,
    Emphasis,
    Strong,
    Strikethrough,
    Code,
    /// With its URL, which is one of HTTP or e-mail.
    Link(String),
}

/// A piece of a post.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Token {
    Open(Element),
    /// Ends the innermost open element.
    Close(Element),
    /// Text that can have mentions, hashtags, links and emoji.
    Words(String),
    /// Text that has none: code, the text of a link, or an escaped sign.
    Verbatim(String),
    LineBreak,
}

/// Appends a token. A text joins the last one if that is of its kind.
pub(super) fn push(tokens: &mut Vec<Token>, token: Token) {
    match (tokens.last_mut(), token) {
        (_, Token::Words(text) | Token::Verbatim(text)) if text.is_empty() => {}
        (Some(Token::Words(last)), Token::Words(text)) | (Some(Token::Verbatim(last)), Token::Verbatim(text)) => {
            last.push_str(&text);
        }
        (_, token) => tokens.push(token),
    }
}

//! What people type: the lines of standard input, and the text of a post.
//!
//! A thread reads standard input, because a read of a terminal or a pipe cannot be cancelled.

use std::io::{BufRead, BufReader, Read};

use tokio::sync::mpsc;

use crate::cli::failure::Failure;
use crate::client::text::{TextError, compose};
use crate::id::PostText;

/// Lines that wait to be taken.
const LINES_WAITING_MAX: usize = 256;
/// Bytes of a line that are kept: more than any post may have, or any line of an export with its cursor.
const LINE_BYTES_MAX: usize = 64 * crate::limits::POST_CHARS_MAX;

/// What to do about a text that is too long.
const SHORTEN: &str = "the limit is 1,000 characters";

/// A line of standard input.
#[derive(Debug)]
pub(crate) struct Line {
    /// From 1.
    pub(crate) number: u64,
    /// Without its end; a failure if it is not UTF-8 or too long.
    pub(crate) text: Result<String, Failure>,
}

/// Reads the lines of standard input.
pub(crate) fn lines() -> mpsc::Receiver<Line> {
    lines_of(std::io::stdin())
}

/// Reads the lines. The channel closes at the end of the input.
pub(crate) fn lines_of(input: impl Read + Send + 'static) -> mpsc::Receiver<Line> {
    let (sender, receiver) = mpsc::channel(LINES_WAITING_MAX);
    let read = move || {
        let mut input = BufReader::new(input);
        let mut number = 0;
        loop {
            number += 1;
            let (text, broken) = match next_line(&mut input) {
                Ok(None) => return,
                Ok(Some(text)) => (text, false),
                Err(error) => (Err(Failure::failed(format!("cannot read the input: {error}"))), true),
            };
            if sender.blocking_send(Line { number, text }).is_err() || broken {
                return;
            }
        }
    };
    // Without a thread there is no input: the channel closes at once.
    let _ = std::thread::Builder::new().name("input".into()).spawn(read);
    receiver
}

/// The next line. One that is too long is skipped up to its end.
fn next_line(input: &mut impl BufRead) -> std::io::Result<Option<Result<String, Failure>>> {
    let mut bytes = Vec::new();
    let limit = u64::try_from(LINE_BYTES_MAX).unwrap_or(u64::MAX);
    if input.by_ref().take(limit).read_until(b'\n', &mut bytes)? == 0 {
        return Ok(None);
    }
    if bytes.last() == Some(&b'\n') {
        bytes.pop();
        if bytes.last() == Some(&b'\r') {
            bytes.pop();
        }
    } else if bytes.len() >= LINE_BYTES_MAX {
        let mut more: Vec<u8> = Vec::new();
        while more.last() != Some(&b'\n') {
            more.clear();
            if input.by_ref().take(limit).read_until(b'\n', &mut more)? == 0 {
                break;
            }
        }
        let message = format!("the line is longer than {LINE_BYTES_MAX} bytes");
        return Ok(Some(Err(Failure::usage(message).hint(SHORTEN))));
    }
    let text = String::from_utf8(bytes);
    Ok(Some(text.map_err(|_| Failure::usage("the line is not valid UTF-8").hint("convert it, for example with iconv"))))
}

/// Checks the text of a post that has no content warning.
pub(crate) fn post_text(text: &str) -> Result<PostText, Failure> {
    Ok(post_texts(text, "", 0)?.0)
}

/// Checks the text and the content warning of a post. Tabs become spaces, and line ends those of Unix.
pub(crate) fn post_texts(
    text: &str,
    warning: &str,
    attachments: usize,
) -> Result<(PostText, Option<PostText>), Failure> {
    let [text, warning] = [text, warning].map(|text| text.replace('\t', "    ").replace("\r\n", "\n"));
    compose(&text, &warning, attachments).map_err(|error| match error {
        TextError::Blank => Failure::usage("the post is empty").hint("add some text"),
        TextError::TooLong(count) => Failure::usage(format!("the text has {count} characters")).hint(SHORTEN),
        TextError::TooLarge(bytes) => Failure::usage(format!("the text has {bytes} bytes"))
            .hint(format!("{SHORTEN} and {} bytes", crate::limits::TEXT_BYTES_MAX)),
        TextError::WarningTooLong => Failure::usage("the content warning is too long").hint("shorten it"),
        TextError::ControlCharacter => {
            Failure::usage("the text contains a control character").hint("remove it; only line breaks are allowed")
        }
    })
}

/// Whether a text is nothing but what looks like an option.
pub(crate) fn is_option(text: &str) -> bool {
    match text.as_bytes() {
        [b'-', first] | [b'-', b'-', first, ..] => first.is_ascii_lowercase() && !text.contains(' '),
        _ => false,
    }
}

/// An option in a text, if it is one without which the text must not be posted.
pub(crate) fn option_in(text: &str) -> Option<&str> {
    let mut names = text.split_whitespace().filter_map(|word| word.split('=').next());
    let narrows =
        |name: &str| ["--vis", "--private", "--followers", "--direct"].iter().any(|one| name.starts_with(one));
    names.find(|name| ["--warning", "--as", "--unlisted"].contains(name) || narrows(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_bounded_and_the_rest_goes_on() {
        let long = "x".repeat(3 * LINE_BYTES_MAX);
        let text = [b"one\r\n\n", long.as_bytes(), b"\n\xff\nlast"].concat();
        let mut input = &text[..];
        let mut lines = Vec::new();
        while let Some(line) = next_line(&mut input).unwrap() {
            lines.push(line.ok());
        }
        assert_eq!(lines, [Some("one".into()), Some(String::new()), None, None, Some("last".into())]);
    }

    #[test]
    fn a_refused_text_says_why() {
        assert!(post_text("hello").is_ok());
        let refused = |text: &str| post_text(text).unwrap_err().to_text();
        assert_eq!(refused(""), "gaggle: the post is empty; add some text");
        assert_eq!(refused(&"x".repeat(1001)), format!("gaggle: the text has 1001 characters; {SHORTEN}"));
        assert_eq!(refused(" \n"), refused(""));
        assert!(refused("a\u{7}b").starts_with("gaggle: the text contains a control character; "));
        assert_eq!(post_text("a\tb").unwrap().as_str(), "a    b");
    }
}

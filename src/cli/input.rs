//! What people type: the lines of standard input, and the text of a post.
//!
//! A thread reads standard input, because a read of a terminal or a pipe cannot be cancelled.

use std::io::{IsTerminal, Read};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use tokio::sync::mpsc;

use crate::failure::Failure;
use crate::output::Output;
use gaggle_base::convert::text::{InvalidLine, Lines};
use gaggle_base::id::PostText;
use gaggle_client::text::{TextError, TextLimit};
use gaggle_client::v2::{Change, NewPost, Operation, Revision};

/// Lines that wait to be taken.
const LINES_WAITING_MAX: usize = 256;
/// Bytes of a line that are kept: more than any post may have, or any line of an export with its cursor.
const LINE_BYTES_MAX: usize = 4 * gaggle_base::limits::LARGE_ENTRY_BYTES_MAX;

/// What to do about a text that is too long.
const SHORTEN: &str = "the limit is 1,000 characters";

/// Whether somebody is there to reply to a prompt.
pub(crate) fn can_ask(output: Output) -> bool {
    std::io::stdin().is_terminal() && !output.is_json()
}

/// Fails unless the user agrees to a warning, for a command that was run without `--yes`.
pub(crate) async fn confirm(output: Output, warning: String) -> Result<(), Failure> {
    if can_ask(output) {
        output.notice("warning", &format!("{warning}. Continue? [y/N]"));
        let reply = lines().recv().await.and_then(|line| line.text.ok()).unwrap_or_default();
        if matches!(reply.trim().to_ascii_lowercase().as_str(), "y" | "yes") {
            return Ok(());
        }
    }
    Err(Failure::usage(warning).hint("nothing was changed; to confirm, add --yes"))
}

/// A line of standard input.
#[derive(Debug)]
pub(crate) struct Line {
    /// From 1.
    pub(crate) number: u64,
    /// Without its end; a failure if it cannot be decoded or is too long.
    pub(crate) text: Result<String, Failure>,
}

/// Whether a program or a file has input for us, or may still write some. It reads nothing.
pub(crate) fn is_piped() -> bool {
    let input = std::io::stdin();
    if input.is_terminal() {
        return false;
    }
    let has_bytes = rustix::io::ioctl_fionread(&input).is_ok_and(|bytes| bytes > 0);
    // An input that has ended counts as readable.
    let is_silent = poll(&mut [PollFd::new(&input, PollFlags::IN)], Some(&Timespec::default())) == Ok(0);
    has_bytes || is_silent
}

/// Reads the lines of standard input.
pub(crate) fn lines() -> mpsc::Receiver<Line> {
    lines_of(std::io::stdin())
}

/// Reads the lines. The channel closes at the end of the input.
pub(crate) fn lines_of(input: impl Read + Send + 'static) -> mpsc::Receiver<Line> {
    let (sender, receiver) = mpsc::channel(LINES_WAITING_MAX);
    let read = move || {
        let mut input = Lines::new(input, LINE_BYTES_MAX);
        let mut number = 0;
        loop {
            number += 1;
            let (text, broken) = match input.next_line() {
                Ok(None) => return,
                Ok(Some(text)) => (text.map_err(invalid_line), false),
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

fn invalid_line(error: InvalidLine) -> Failure {
    Failure::usage(error.to_string()).hint(match error {
        InvalidLine::TooLong(_) => "shorten it",
        InvalidLine::Encoding => "convert it to UTF-8, for example with iconv",
    })
}

/// Checks the text of a post that has no content warning.
pub(crate) fn post_text(text: &str) -> Result<PostText, Failure> {
    Ok(post_texts(text, "", 0)?.0)
}

/// Checks the text and the content warning of a post. Tabs become spaces, and line ends those of Unix. Only the
/// primary knows the site's limit of characters.
pub(crate) fn post_texts(
    text: &str,
    warning: &str,
    attachments: usize,
) -> Result<(PostText, Option<PostText>), Failure> {
    let [text, warning] = [text, warning].map(|text| text.replace('\t', "    ").replace("\r\n", "\n"));
    TextLimit::STORABLE.compose(&text, &warning, attachments).map_err(invalid_text)
}

/// [`post_text`] under a known limit.
pub(crate) fn text_within(text: &str, limit: TextLimit) -> Result<PostText, Failure> {
    let text = post_text(text)?;
    limit.check(text.as_str(), "").map(|()| text).map_err(invalid_text)
}

/// The text and the warning of a post or edit, if a site may find them too long.
pub(crate) fn long_texts(op: &Operation) -> Option<(String, String)> {
    let (Operation::Post(NewPost { text, presentation, .. })
    | Operation::Revision(Revision { change: Change { text: Some(text), presentation, .. }, .. })) = op
    else {
        return None;
    };
    let warning = presentation.as_ref().and_then(|options| options.warning.as_ref()).map_or("", PostText::as_str);
    TextLimit::default().check(text.as_str(), warning).is_err().then(|| (text.to_string(), warning.to_owned()))
}

/// What the user reads about a text that cannot be posted.
pub(crate) fn invalid_text(error: TextError) -> Failure {
    match error {
        TextError::OverLimit(count, max) => {
            Failure::usage(format!("the text has {count} characters")).hint(format!("the limit is {max} characters"))
        }
        TextError::OverSize(bytes, max) => {
            Failure::usage(format!("the text has {bytes} bytes")).hint(format!("the limit is {max} bytes"))
        }
        TextError::Blank => Failure::usage("the post is empty").hint("add some text"),
        TextError::TooLong(count) => Failure::usage(format!("the text has {count} characters")).hint(SHORTEN),
        TextError::TooLarge(bytes) => Failure::usage(format!("the text has {bytes} bytes"))
            .hint(format!("{SHORTEN} and {} bytes", gaggle_base::limits::TEXT_BYTES_MAX)),
        TextError::WarningTooLong => Failure::usage("the content warning is too long").hint("shorten it"),
        TextError::ControlCharacter => {
            Failure::usage("the text contains a control character").hint("remove it; only line breaks are allowed")
        }
    }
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
    fn a_refused_text_says_why() {
        assert!(post_text("hello").is_ok());
        let refused = |text: &str| text_within(text, TextLimit::default()).unwrap_err().to_text();
        assert_eq!(refused(""), "gaggle: the post is empty; add some text");
        assert_eq!(refused(&"x".repeat(1001)), format!("gaggle: the text has 1001 characters; {SHORTEN}"));
        assert_eq!(refused(" \n"), refused(""));
        assert!(refused("a\u{7}b").starts_with("gaggle: the text contains a control character; "));
        assert_eq!(post_text("a\tb").unwrap().as_str(), "a    b");
    }
}

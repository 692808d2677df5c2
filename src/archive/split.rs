//! Splits a text that is too long for one post into a thread.

use unicode_segmentation::UnicodeSegmentation;

use super::old_post::OldPost;
use gaggle_base::limits;
use gaggle_client::text::{TextError, compose};

/// The posts that one text may become. A long content warning, which each repeats, leaves little room.
const PARTS_MAX: usize = 200;

/// The post itself if it fits or cannot be split. Otherwise a thread, whose first post has its URL and its media.
pub(super) fn into_thread(mut post: OldPost) -> Vec<OldPost> {
    let whole = std::mem::take(&mut post.text);
    let Some(parts) = parts(&whole, &post.warning).filter(|parts| parts.len() > 1) else {
        return vec![OldPost { text: whole, ..post }];
    };
    post.changes.push("a long post became a thread".to_owned());
    let (uri, mut thread) = (post.uri.clone(), Vec::new());
    for part in parts {
        thread.push(OldPost { text: part.to_owned(), ..post.clone() });
        let next = format!("{uri}/part-{}", thread.len() + 1);
        post = OldPost { parent: Some(post.uri), uri: next, media: Vec::new(), changes: Vec::new(), ..post };
    }
    thread
}

fn parts<'a>(text: &'a str, warning: &str) -> Option<Vec<&'a str>> {
    let fits = |part: &str| !matches!(compose(part, warning, 0), Err(TextError::TooLong(_) | TextError::TooLarge(_)));
    let (mut parts, mut rest) = (Vec::new(), text.trim());
    while !fits(rest) {
        if rest.len() > limits::ARCHIVE_TEXT_BYTES_MAX || parts.len() == PARTS_MAX {
            return None;
        }
        let ends = rest.grapheme_indices(true).skip(1).map(|(at, _)| at);
        let ends: Vec<usize> = ends.take_while(|at| *at <= limits::TEXT_BYTES_MAX).collect();
        let ends = &ends[..ends.partition_point(|end| fits(&rest[..*end]))];
        // At a line, else at a word, else outside links and mentions, else anywhere.
        let breaks: [fn(char) -> bool; 4] =
            [|next| next == '\n', char::is_whitespace, |next| !next.is_ascii(), |_| true];
        let end = breaks.into_iter().find_map(|is_break| {
            ends[ends.len() / 2..]
                .iter()
                .copied()
                .rfind(|end| rest[*end..].starts_with(is_break) && fits(&rest[..*end]))
        })?;
        parts.push(rest[..end].trim_end());
        rest = rest[end..].trim_start();
    }
    parts.push(rest);
    Some(parts)
}

//! Splits a text that is too long for one post into a thread.

use unicode_segmentation::UnicodeSegmentation;

use super::old_post::OldPost;
use gaggle_base::limits;
use gaggle_client::text::{Part, Syntax, TextLimit};

/// The posts that one text may become. A long content warning, which each repeats, leaves little room.
const PARTS_MAX: usize = 200;

/// The post itself if it fits or cannot be split. Otherwise a thread, whose first post has its URL and its media.
///
/// `stored` has the parts that an earlier import has written, perhaps under another limit. The thread continues them.
pub(super) fn into_thread(mut post: OldPost, limit: TextLimit, stored: &[String]) -> Vec<OldPost> {
    // A cut could fall into code or a link.
    if post.plain.is_some() && parts(&post.text, &post.warning, limit, stored).is_none_or(|parts| parts.len() > 1) {
        post.drop_formatting();
    }
    let whole = std::mem::take(&mut post.text);
    let Some(parts) = parts(&whole, &post.warning, limit, stored).filter(|parts| parts.len() > 1) else {
        return vec![OldPost { text: whole, ..post }];
    };
    post.changes.push("a long post became a thread".to_owned());
    let uri = post.uri.clone();
    let mut thread = Vec::new();
    for part in parts {
        thread.push(OldPost { text: part.to_owned(), ..post.clone() });
        let next = part_uri(&uri, thread.len());
        post = OldPost { parent: Some(post.uri), uri: next, media: Vec::new(), changes: Vec::new(), ..post };
    }
    thread
}

/// The name of the part with this index, from which its id derives.
pub(super) fn part_uri(uri: &str, index: usize) -> String {
    if index == 0 { uri.to_owned() } else { format!("{uri}/part-{}", index + 1) }
}

/// The number of mentions and hashtags in a text.
fn topics(text: &str) -> usize {
    Syntax::Second.parts(text).iter().filter(|part| matches!(part, Part::Hashtag(_) | Part::Mention(_))).count()
}

fn parts<'a>(text: &'a str, warning: &str, limit: TextLimit, stored: &[String]) -> Option<Vec<&'a str>> {
    let warning = if warning.trim().is_empty() { "" } else { warning };
    let fits = |part: &str| limit.check(part, warning).is_ok() && topics(part) <= limits::POST_TOPICS_MAX;
    let mut parts = Vec::new();
    let mut rest = text.trim();
    for part in stored {
        let Some(after) = rest.strip_prefix(part.trim()) else { break };
        parts.push(&rest[..rest.len() - after.len()]);
        rest = after.trim_start();
        if rest.is_empty() {
            return Some(parts);
        }
    }
    while !fits(rest) {
        if rest.len() > limits::ARCHIVE_TEXT_BYTES_MAX || parts.len() >= PARTS_MAX {
            return None;
        }
        let ends = rest.grapheme_indices(true).skip(1).map(|(at, _)| at);
        let ends: Vec<usize> = ends.take_while(|at| *at <= limit.bytes).collect();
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

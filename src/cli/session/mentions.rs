//! Mentions that name this site, as in `@ann@social.example`. The API shortens them in the same way.

use gaggle_base::id::PostText;
use gaggle_client::text::shorten_local_mentions;
use gaggle_client::v2::Operation;

/// Shortens the mentions in a post or edit whose domain is that of one of these base URLs.
pub(super) fn shorten(op: &mut Operation, bases: &[String]) {
    let text = match op {
        Operation::Post(post) => Some(&mut post.text),
        Operation::Revision(revision) => revision.change.text.as_mut(),
        Operation::Register(_) | Operation::Record(_) | Operation::RemoveFollower(_) | Operation::Dated(_) | _ => None,
    };
    let names = || bases.iter().filter_map(|base| Some(base.split_once("://")?.1));
    let without_port = names().filter_map(|name| Some(name.rsplit_once(':')?.0));
    let is_local = |domain: &str| names().chain(without_port.clone()).any(|name| name.eq_ignore_ascii_case(domain));
    if let Some(text) = text
        && let Ok(short) = PostText::stored(shorten_local_mentions(text.as_str(), is_local))
    {
        *text = short;
    }
}

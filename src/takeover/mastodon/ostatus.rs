//! Gives addresses to the remote accounts and posts from before late 2017, when Mastodon spoke only `OStatus`.
//!
//! Gaggle stores nothing remote without an address on its server. These are the ones that a Mastodon has had since.

use crate::source::row::{Fault, Row};

pub(super) fn is_http(uri: &str) -> bool {
    uri.starts_with("https://") || uri.starts_with("http://")
}

pub(super) fn account_uri(account: &Row) -> Result<String, Fault> {
    match account.text("uri").filter(|uri| is_http(uri)) {
        Some(uri) => Ok(uri),
        None => Ok(format!("https://{}/users/{}", account.required("domain")?, account.required("username")?)),
    }
}

pub(super) fn inbox(account: &Row, uri: &str) -> String {
    account.text("inbox_url").unwrap_or_else(|| format!("{uri}/inbox"))
}

/// The URI of a remote post, whose row has the part `author`. An old one is like `tag:a.example,2017-04-20:objectId=1:objectType=Status`.
pub(super) fn post_uri(post: &Row) -> Result<String, Fault> {
    let uri = post.required("uri")?;
    if is_http(&uri) {
        return Ok(uri);
    }
    let author = account_uri(&post.first("author").unwrap_or_default())?;
    let number = uri.strip_suffix(":objectType=Status").and_then(|rest| rest.rsplit_once(":objectId="));
    let is_at_author = |url: &String| url.split('/').take(3).eq(author.split('/').take(3));
    Ok(match number {
        Some((_, number)) => format!("{author}/statuses/{number}"),
        None => {
            post.text("url").filter(is_at_author).unwrap_or_else(|| format!("{author}/notices/{}", post.string("id")))
        }
    })
}

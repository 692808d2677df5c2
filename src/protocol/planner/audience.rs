//! Decides the audience of each post and boost, for every client, in the transaction that stores it (P12).
//!
//! What derives from a post is never wider than that post. The only exception is a visibility that an author names for a new
//! post or boost. No request names a wider extent: only [sharing](may_share) widens that.

use crate::model::posts::post::{Audience, Extent, NewPost, Visibility};

/// The audience of a new post.
///
/// `default` has the account's default visibility, and the widest extent that the site gives a post now. `sources` are the
/// audiences of the post that it replies to, and of the one that it quotes.
pub fn of_post(request: &NewPost, default: Audience, sources: impl IntoIterator<Item = Audience>) -> Audience {
    let inherited = sources.into_iter().fold(default, Audience::within);
    Audience {
        visibility: request.visibility.unwrap_or(inherited.visibility),
        extent: request.extent().max(inherited.extent),
    }
}

/// The visibility of a boost of a public or unlisted post. Its extent is that of the post.
///
/// `current` is the visibility of the account's boost, if one is in effect. A repeat may be the retry of a request that a
/// narrower boost has followed, so it never widens that.
pub fn of_boost(
    requested: Option<Visibility>,
    default: Visibility,
    post: Visibility,
    current: Option<Visibility>,
) -> Visibility {
    // A boost has no recipients, so it cannot be direct.
    let usual = default.max(post).min(Visibility::Private);
    requested.max(current).unwrap_or(usual)
}

/// Whether its author may give a post to other servers. `sources` are as for [`of_post`].
pub fn may_share(post: Audience, sources: impl IntoIterator<Item = Audience>) -> Result<(), &'static str> {
    if post.extent == Extent::Members {
        return Err("a post for members only cannot be shared with other servers");
    }
    if sources.into_iter().any(|source| source.extent != Extent::Everywhere) {
        return Err("this post replies to or quotes one that stays on this site or is gone, so it cannot be shared");
    }
    Ok(())
}

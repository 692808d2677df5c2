//! Gives the [planner's rules for audiences](gaggle_protocol::planner::audience) the stored facts that they need.

use crate::replica::rows::Rows;
use crate::social::accounts::profile;
use crate::social::context::{Context, bad_request};
use crate::social::tables::{posts, remote};
use gaggle_base::error::Refusal;
use gaggle_protocol::model::posts::post::{Audience, Extent, NewPost, Post, PostId, Visibility};
use gaggle_protocol::planner::audience as rules;

/// The audience of a new post.
pub(super) fn of_new(cx: Context<'_>, request: &NewPost) -> Audience {
    let visibility = request.visibility.unwrap_or_else(|| profile::posting_visibility(cx.view(), cx.user));
    if cx.is_remote() {
        return Audience { visibility, extent: Extent::Everywhere };
    }

    let sources = request.reply_to.iter().chain(&request.quote).map(|source| of_source(cx.rows, source));
    if request.former.is_some() {
        // Other servers know the posts of a former server already, also those whose parent is gone.
        let for_members = sources.filter(|source| source.extent == Extent::Members);
        return rules::of_post(request, Audience { visibility, extent: Extent::Everywhere }, for_members);
    }

    let is_old = request.created.is_some() || cx.is_import();
    let extent = if !is_old && remote::is_federating(cx.rows) { Extent::Everywhere } else { Extent::Site };
    rules::of_post(request, Audience { visibility, extent }, sources)
}

/// Rejects the request to share a post with other servers, unless the rules allow that.
pub(super) fn check_share(cx: Context<'_>, post: &Post) -> Result<(), Refusal> {
    if !remote::is_federating(cx.rows) {
        return Err(bad_request("this site does not federate"));
    }
    let sources = post.reply_to.iter().chain(&post.extension.quote).map(|source| of_source(cx.rows, source));
    rules::may_share(post.audience(), sources).map_err(bad_request)
}

/// The audience of a post that another one replies to or quotes. One that is gone may have stayed on the site.
fn of_source(rows: &dyn Rows, post: &PostId) -> Audience {
    posts::audience(rows, post).unwrap_or_else(|| {
        let extent = if posts::is_for_members(rows, post) { Extent::Members } else { Extent::Site };
        Audience { visibility: Visibility::Public, extent }
    })
}

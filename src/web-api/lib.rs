//! The client API: Mastodon's, plus a few routes under `/api/gaggle` for the web UI.
//!
//! Each resource has one module with its routes, parameters and handlers. To add an endpoint, edit that module.
//! A new resource also needs its lines in this file.
//! A handler takes a [`User`](gaggle_web::server::caller::User) or a
//! [`Caller`](gaggle_web::server::caller::Caller) and queries the cluster through that caller's client.
//!
//! This crate is internal. Only the root package depends on it, and passes [`routes`] to the gateway. So an edit of a handler
//! recompiles neither the gateway nor the command line.
//!
//! The gateway reads first to edit, delete or boost a post, to mute a thread, to follow, to change a list or a filter,
//! to place the notification marker and to moderate. It reads afterwards to show a relationship, a boost or a scheduled
//! post. Each uploaded file costs a quota lookup, and tokens and authors' profiles are looked up when their cache
//! entries expire, except on the routes that are marked `in_one_call`.

mod admin;
mod archives;
mod auth;
mod common;
mod feeds;
mod graph;
mod inbox;
mod posts;
mod reports;
mod site;
mod streaming;
mod unsupported;
mod users;

use gaggle_web::server::api_routes::ApiRoutes;
use gaggle_web::server::state::Routes;

/// The routes of the API, and those of uploaded files.
pub fn routes() -> Routes {
    resources().into_router().merge(gaggle_web::media::routes())
}

/// The routes of all resources. `tests/api` checks them against Mastodon's documentation.
pub fn resources() -> ApiRoutes {
    ApiRoutes::new()
        .merge(auth::access::routes())
        .merge(users::accounts::routes())
        .merge(admin::routes())
        .merge(site::announcements::routes())
        .merge(auth::apps::routes())
        .merge(archives::routes())
        .merge(users::auto_delete::routes())
        .merge(site::cluster::routes())
        .merge(inbox::conversations::routes())
        .merge(users::credentials::routes())
        .merge(site::demo::routes())
        .merge(site::discovery::routes())
        .merge(graph::domain_blocks::routes())
        .merge(auth::email::routes())
        .merge(feeds::featured::routes())
        .merge(feeds::filters::routes())
        .merge(graph::follow_requests::routes())
        .merge(feeds::home::routes())
        .merge(site::instance::routes())
        .merge(posts::interactions::routes())
        .merge(auth::invites::routes())
        .merge(feeds::lists::routes())
        .merge(feeds::markers::routes())
        .merge(posts::media::routes())
        .merge(users::migration::routes())
        .merge(inbox::notification_groups::routes())
        .merge(inbox::notification_policy::routes())
        .merge(inbox::notifications::routes())
        .merge(site::peers::routes())
        .merge(posts::polls::routes())
        .merge(users::preferences::routes())
        .merge(site::published_blocks::routes())
        .merge(inbox::push::routes())
        .merge(posts::quotes::routes())
        .merge(gaggle_web::ui::previews::api_routes())
        .merge(graph::relationships::routes())
        .merge(posts::reply_limits::routes())
        .merge(reports::routes())
        .merge(posts::scheduled::routes())
        .merge(feeds::search::routes())
        .merge(graph::severed::routes())
        .merge(users::standing::routes())
        .merge(posts::statuses::routes())
        .merge(streaming::routes())
        .merge(users::suggestions::routes())
        .merge(feeds::tags::routes())
        .merge(posts::threads::routes())
        .merge(feeds::timelines::routes())
        .merge(feeds::trends::routes())
        .merge(auth::totp::routes())
        .merge(posts::translation::routes())
        .merge(unsupported::routes())
}

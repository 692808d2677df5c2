//! The client API: Mastodon's, plus a few routes under `/api/gaggle` for the web UI.
//!
//! Each resource has one module with its routes, parameters and handlers. To add an endpoint, edit that module.
//! A new resource also needs its lines in this file.
//! A handler takes a [`User`](gaggle_web::server::caller::User) or a
//! [`Caller`](gaggle_web::server::caller::Caller) and queries the cluster through that caller's client.
//!
//! This crate is internal. Only the root package depends on it, and passes [`routes`] to the gateway. So an edit of a handler
//! recompiles neither the gateway nor the command line.

mod access;
mod accounts;
mod admin;
mod announcements;
mod apps;
mod archives;
mod cluster;
mod common;
mod conversations;
mod credentials;
mod demo;
mod discovery;
mod domain_blocks;
mod email;
mod featured;
mod filters;
mod follow_requests;
mod home;
mod instance;
mod interactions;
mod invites;
mod lists;
mod markers;
mod media;
mod migration;
mod notification_groups;
mod notification_policy;
mod notifications;
mod peers;
mod polls;
mod preferences;
mod profile_extras;
mod push;
mod quotes;
mod relationships;
mod reports;
mod scheduled;
mod search;
mod statuses;
mod streaming;
mod suggestions;
mod tags;
mod threads;
mod timelines;
mod totp;
mod trends;
mod unsupported;

use gaggle_web::server::api_routes::ApiRoutes;
use gaggle_web::server::state::Routes;

/// The routes of the API, and those of uploaded files.
pub fn routes() -> Routes {
    resources().into_router().merge(gaggle_web::media::routes())
}

/// The routes of all resources. `tests/api` checks them against Mastodon's documentation.
pub fn resources() -> ApiRoutes {
    ApiRoutes::new()
        .merge(access::routes())
        .merge(accounts::routes())
        .merge(admin::routes())
        .merge(announcements::routes())
        .merge(apps::routes())
        .merge(archives::routes())
        .merge(cluster::routes())
        .merge(conversations::routes())
        .merge(credentials::routes())
        .merge(demo::routes())
        .merge(discovery::routes())
        .merge(domain_blocks::routes())
        .merge(email::routes())
        .merge(featured::routes())
        .merge(filters::routes())
        .merge(follow_requests::routes())
        .merge(home::routes())
        .merge(instance::routes())
        .merge(interactions::routes())
        .merge(invites::routes())
        .merge(lists::routes())
        .merge(markers::routes())
        .merge(media::routes())
        .merge(migration::routes())
        .merge(notification_groups::routes())
        .merge(notification_policy::routes())
        .merge(notifications::routes())
        .merge(peers::routes())
        .merge(polls::routes())
        .merge(preferences::routes())
        .merge(push::routes())
        .merge(quotes::routes())
        .merge(gaggle_web::ui::previews::api_routes())
        .merge(relationships::routes())
        .merge(reports::routes())
        .merge(scheduled::routes())
        .merge(search::routes())
        .merge(statuses::routes())
        .merge(streaming::routes())
        .merge(suggestions::routes())
        .merge(tags::routes())
        .merge(threads::routes())
        .merge(timelines::routes())
        .merge(trends::routes())
        .merge(totp::routes())
        .merge(unsupported::routes())
}

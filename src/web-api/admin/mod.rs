//! Administration: Mastodon's admin API for accounts, reports and domains, and the web UI's own routes under `/api/gaggle/admin`.
//!
//! Handlers take a [`Moderator`](gaggle_web::server::staff::Moderator) or an [`Admin`](gaggle_web::server::staff::Admin),
//! and write through [`Staff::act`](gaggle_web::server::staff::Staff::act), so that every change is in the audit log.

mod account_filter;
mod accounts;
mod appeals;
mod blocklists;
mod bulk;
mod config;
mod domains;
mod email_blocks;
mod ip_blocks;
mod listing;
mod log;
mod measures;
mod posts;
mod reports;
mod roles;
mod sanctions;
mod site;
mod trends;
mod warnings;
mod waves;

use gaggle_web::server::api_routes::ApiRoutes;

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .merge(accounts::routes())
        .merge(blocklists::routes())
        .merge(bulk::routes())
        .merge(appeals::routes())
        .merge(config::routes())
        .merge(domains::routes())
        .merge(email_blocks::routes())
        .merge(ip_blocks::routes())
        .merge(log::routes())
        .merge(measures::routes())
        .merge(posts::routes())
        .merge(reports::routes())
        .merge(roles::routes())
        .merge(sanctions::routes())
        .merge(site::routes())
        .merge(trends::routes())
        .merge(warnings::routes())
        .merge(waves::routes())
}

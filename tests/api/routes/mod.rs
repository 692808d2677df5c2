//! The API against its specifications: Mastodon's documentation of every route, paging, and the OAuth RFCs.
//!
//! Each test has one host behind a declared proxy, so that its base URL is HTTPS.

mod abuse;
mod admin;
mod cache;
mod decoding;
mod documented;
mod everyday;
mod expectations;
mod forms;
mod jobs;
mod lopsided;
mod oauth;
mod paging;
mod personal;
mod reading;
mod rights;

use crate::site::Site;
use gaggle_testkit::processes::App;

/// Starts a site, and returns it with an anonymous client.
pub(crate) fn start() -> (Site, App) {
    let site = Site::behind_proxy("[people]\nregistration = 'open'\npublic = true");
    let anonymous = site.anonymous();
    (site, anonymous)
}

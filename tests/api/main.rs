//! Features as apps and commands see them. Each test has its own [`site::Site`] in this process. Only `two_sites`
//! injects faults.

#![expect(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "test code: a failure here fails the test")]

mod access;
mod archives;
mod audiences;
mod auto_delete;
mod bulk;
mod cli;
mod domain_blocks;
mod entrance;
mod hardening;
mod markdown;
mod media;
mod polls;
mod previews;
mod reach;
mod responses;
mod retries;
mod routes;
mod site;
mod site_notices;
mod standing;
mod text;
mod two_sites;
mod visibility;
mod waves;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

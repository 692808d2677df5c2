//! Compatibility with released versions. The scripts `api` and `mixed` in this folder check what needs the release's source.

mod frozen;
mod greeter;

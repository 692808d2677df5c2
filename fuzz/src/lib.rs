//! The fuzz targets, which `fuzz/run` drives with libFuzzer. Each takes any bytes, and panics if it finds a bug.
//!
//! This crate is a member of the workspace and does not depend on libFuzzer, so `cargo clippy --workspace` checks it. It
//! includes the source files of parsers that are private to their crates.

#![expect(dead_code, reason = "the included files have items that only their own crates use")]

// The archive parsers import `ClientError`, `text` and `v2` from the client library, which would bring in QUIC.
extern crate self as gaggle_client;

mod activity;
mod archives;
mod media;
mod packed;
mod replication;
mod text;
mod v2 {
    pub(crate) use gaggle_protocol::model::collection::Collection;
    pub(crate) use gaggle_protocol::model::posts::post::{PostId, Visibility};
    pub(crate) use gaggle_protocol::model::posts::quote::QuotePolicy;
    pub(crate) use gaggle_protocol::model::posts::reply_policy::{ReplyDefaults, ReplyPolicy};
    pub(crate) use gaggle_protocol::model::users::preferences::WebVisibility;
}

use std::convert::Infallible as ClientError;
use std::fmt::Debug;

use gaggle_base::convert;
use gaggle_base::id::SessionToken;
use gaggle_base::topology::Topology;
use gaggle_engine::wire::{client, frame, heartbeat, peer};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A function that checks one input.
pub type Target = fn(&[u8]);

/// Every target with its name. `fuzz/run` reads the names from these lines.
pub const TARGETS: &[(&str, Target)] = &[
    ("activity", activity::run),
    ("client_frame", round_trip::<client::ClientFrame>),
    ("csv", archives::csv),
    ("entry", replication::entry),
    ("feed_frame", round_trip::<client::FeedFrame>),
    ("heartbeat", round_trip::<heartbeat::Heartbeat>),
    ("heif", media::heif),
    ("mp3", media::mp3),
    ("mp4", media::mp4),
    ("packed", packed::run),
    ("peer_hello", round_trip::<peer::PeerHello>),
    ("peer_message", round_trip::<peer::PeerMessage>),
    ("server_frame", round_trip::<client::ServerFrame>),
    ("snapshot", replication::snapshot),
    ("text", text::run),
    ("token", round_trip::<SessionToken>),
    ("topology", topology),
    ("tweets", archives::tweets),
    ("webm", media::webm),
];

/// Decodes a frame's body, and checks that the message survives encoding and decoding again.
fn round_trip<T: Serialize + DeserializeOwned + PartialEq + Debug>(bytes: &[u8]) {
    let Ok(message) = frame::decode_body::<T>(bytes) else { return };
    assert_eq!(frame::decode_body::<T>(&convert::encode(&message)).as_ref(), Ok(&message));
}

fn topology(bytes: &[u8]) {
    let _ = Topology::parse(&String::from_utf8_lossy(bytes), "topology.toml");
}

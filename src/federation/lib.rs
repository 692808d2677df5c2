//! The ActivityPub protocol, without I/O or a clock.
//!
//! [`parse()`] turns a remote document into a bounded, sanitised [`Document`], and [`outgoing`] builds ours.
//! [`signature`] signs and verifies requests, [`discovery`] reads handles and WebFinger responses, and [`domain_list`]
//! reads and writes block lists. [`followers`] compares the followers that two servers know.
//!
//! Parsing checks that a document is consistent, not that it is authentic. The caller compares an activity's actor with
//! the owner of the signing key, checks a fetched document with [`Document::is_from`], and checks an embedded one with
//! [`Activity::is_trusted`].

pub mod discovery;
pub mod domain_list;
pub mod followers;
pub mod html;
pub mod limits;
mod model;
mod origin;
pub mod outgoing;
mod parse;
pub mod signature;
mod vocabulary;

pub use model::{
    Activity, Actor, Attachment, AttachmentKind, Audience, Collection, Document, Emoji, Field, Kind, Mention, Note,
    Policy, Poll, PublicIn, PublicKey, Reference, Rule, Stamp,
};
pub use origin::{authority, http_url, same_origin};
pub use parse::{ParseError, parse};
pub use url::Url;
pub use vocabulary::{MEDIA_TYPE, PUBLIC, is_activity_type};

//! Every decision that Gaggle makes, as code that reads no clock, opens no file and awaits nothing.
//!
//! [`replica`] replicates entries without knowing what a post is. [`social`] is the microblog on top of it, [`hosts`]
//! has the cluster's members and [`tasks`] finds its background work. [`dispatch`] routes requests to those, [`wire`] has the
//! messages and [`service`] the entry points. [`jobs`] and [`mesh`] decide which process does the work.
//! `gaggle-node` runs them on QUIC and LMDB, and the simulator on a virtual network and disk.
//!
//! This crate is internal. Programs use it through `gaggle` or `gaggle-client`.

pub mod dispatch;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod hosts;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod jobs;
pub mod mesh;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod replica;
pub mod service;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod social;
pub mod tasks;
pub mod wire;

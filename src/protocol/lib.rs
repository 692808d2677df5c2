//! What a client and a cluster say to each other. It is pure, and reads no table.
//!
//! [`model`] has the microblog's data types, [`wire`] the messages that carry them, [`reads`] the type of
//! each response, and [`planner`] the operations that a
//! command stands for. Messages between processes are in the engine.
//!
//! This crate is internal. Programs use it through `gaggle` or `gaggle-client`.

#[expect(missing_docs, reason = "each takes the fields of its type")]
mod constructors;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod model;
pub mod order;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod planner;
pub mod reads;
pub mod rejection;
pub mod wire;

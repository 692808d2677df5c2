//! What a client and a cluster say to each other. It is pure, and reads no table.
//!
//! [`model`] has the microblog's data types, [`wire`] the messages that carry them, [`reads`] the type of
//! each response, and [`planner`] the operations that a
//! command stands for. Messages between processes are in the engine.
//!
//! This crate is internal. Programs use it through `gaggle` or `gaggle-client`.

mod constructors;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod model;
pub mod order;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod planner;
pub mod reads;
pub mod rejection;
pub mod wire;

/// The last arm of a `match` that names every variant of one of this crate's enums.
///
/// They are `#[non_exhaustive]` for programs, so Rust demands that arm of the engine too. Clippy reports a variant that
/// reaches it.
#[cold]
#[track_caller]
pub fn unknown_variant() -> ! {
    unreachable!("the engine is built with the protocol, and knows all its variants")
}

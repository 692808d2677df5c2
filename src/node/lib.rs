//! One process of Gaggle. The [`runtime`] performs the engine's outputs on the network, the [`store`] and the media
//! [`files`], and makes no decision about the microblog.
//!
//! This crate is internal. Programs use it through `gaggle`.

#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod certificate;
pub mod demo;
#[expect(missing_docs, reason = "public only for the other members of the workspace")]
pub mod files;
pub mod machine;
pub mod runtime;
pub mod settings;
pub mod store;
pub mod streamed;
pub mod veto;

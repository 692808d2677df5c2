//! Generated input.

pub mod archives;
pub mod media;
pub mod text;

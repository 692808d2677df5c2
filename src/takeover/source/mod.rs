//! A former server's database, read as pages of rows.

pub(crate) mod checksums;
pub(crate) mod database;
pub(crate) mod names;
pub(crate) mod row;
pub(crate) mod schema;
pub(crate) mod table;

pub use database::Reading;
pub use table::Source;

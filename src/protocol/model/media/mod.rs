//! Files and attachments.

pub mod attachment;
pub mod files;
pub mod site;

//! What an import needs from the program that runs it.

use std::path::Path;

use super::report::Report;
use gaggle_base::error::Reason;
use gaggle_client::v2::Attachment;
use gaggle_client::v2::federation_model::Object;

/// Stores media files, and shows progress.
pub trait Destination: Sync {
    /// Uploads a file as the user.
    fn upload(&self, file: &Path) -> impl Future<Output = Result<Attachment, UploadError>> + Send;

    /// Makes a file the user's avatar or header.
    fn set_picture(&self, picture: Picture, file: &Path) -> impl Future<Output = Result<(), UploadError>> + Send;

    /// Fetches the account with a handle, or the post at a URL, from another server.
    /// `None` means that the address is not another server's, or that the site does not federate.
    fn resolve(&self, address: &str) -> impl Future<Output = Option<Result<Object, ResolveError>>> + Send;

    /// Shows the state of the import. It is called for every post and row.
    fn progress(&self, report: &Report);
}

/// A picture of a profile.
#[derive(Debug, Clone, Copy)]
pub enum Picture {
    Avatar,
    Header,
}

impl Picture {
    /// Its name in the API and in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Avatar => "avatar",
            Self::Header => "header",
        }
    }
}

/// Why an account or a post of another server was not fetched. The report groups rows by message, so these name no server.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub enum ResolveError {
    #[error("its server does not have it, or this site does not federate with that server")]
    NotFound,
    #[error("its server cannot be reached: import the file again later")]
    Unreachable,
}

/// Why an upload failed.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// The file is at fault. Its post is imported without it.
    #[error("{0}")]
    Rejected(String),
    /// A rate limit or an outage, which the import waits for.
    #[error("{0}")]
    Later(String),
    /// The import must stop, because a repeated import cannot add a file to an existing post.
    #[error("{0}")]
    Fatal(String),
}

impl UploadError {
    /// The error for a gateway's response with the status 413 or 422, which a full quota and an old cluster also have.
    pub fn unprocessable(reason: Option<Reason>, message: String) -> Self {
        let is_about_account = matches!(reason, Some(Reason::StorageQuota | Reason::OldCluster));
        if is_about_account { Self::Fatal(message) } else { Self::Rejected(message) }
    }
}

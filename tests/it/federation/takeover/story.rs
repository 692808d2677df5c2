//! What both small sources say, and what they need to be written.
//!
//! Ann follows Bob, whose account is locked and has a second factor. Cat has only asked to. Ann and Cy, who is at another
//! server, follow each other, and Ann has liked Cy's post. Ann also has a list of both, and a filter with two words.

use std::path::PathBuf;
use std::sync::LazyLock;

use serde_json::Value;

use super::super::peer::Peer;
use gaggle_federation::signature::SigningKey;
use gaggle_testkit::processes::single::Single;

/// The keys of the server and of its members, as PKCS #8.
pub(super) static SERVER_KEY: LazyLock<Vec<u8>> = LazyLock::new(|| SigningKey::generate().unwrap());
pub(super) static MEMBER_KEY: LazyLock<Vec<u8>> = LazyLock::new(|| SigningKey::generate().unwrap());

pub(super) const PASSWORD: &str = "an old password";
pub(super) const TOTP_SECRET: &str = "MFRGGZDFMZTWQ2LKNNWG23TPOBYXE43U";
pub(super) const RECOVERY_CODE: &str = "0123456789abcdef";
pub(super) const CLIENT_ID: &str = "OLDCLIENT";
pub(super) const CLIENT_SECRET: &str = "old-client-secret";
/// A token is this and its user's name. Cat's may only read.
pub(super) const TOKEN: &str = "OldToken";
pub(super) const PICTURE: &[u8] = b"the bytes of an old picture";
pub(super) const DATE: &str = "2024-05-01 10:00:00";

/// The rows of a source, each with its table.
pub(super) type Rows = Vec<(&'static str, Value)>;

/// The site that takes over, and the other server.
pub(super) struct Scene {
    pub(super) site: Single,
    pub(super) peer: Peer,
    /// The actor document of Cy.
    pub(super) cy: Value,
}

/// What apps and other servers know of a source.
pub(super) struct Known {
    /// The command that takes it over.
    pub(super) command: Vec<String>,
    /// Its folder or bucket of media.
    pub(super) media: String,
    /// The id of the row with a number. Posts 1 to 7 are in [`super::posts`], and accounts 11 to 14 are Ann, Bob, Cat and Cy.
    pub(super) id: fn(u64) -> String,
    pub(super) key_id: String,
    /// The URI of Ann's like.
    pub(super) like: String,
    /// The path of the URL of the picture in the first post.
    pub(super) picture: String,
    pub(super) picture_id: String,
}

impl Scene {
    pub(super) fn base(&self) -> String {
        format!("http://{}", self.site.gateway())
    }

    pub(super) fn media(&self) -> PathBuf {
        self.site.path("old-media")
    }

    pub(super) fn add_picture(&self, path: &str) {
        let path = self.media().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, PICTURE).unwrap();
    }
}

pub(super) fn hash(text: &str) -> String {
    bcrypt::hash_with_salt(text, 4, [7; 16]).unwrap().to_string()
}

/// Each table that a reader knows, with its columns.
pub(super) fn tables(columns: &str) -> Vec<(&str, Vec<&str>)> {
    let tables = columns.split("\n\n").filter_map(|paragraph| paragraph.split_once(':'));
    tables.filter(|(name, _)| *name != "derived").map(|(name, all)| (name, all.split_whitespace().collect())).collect()
}

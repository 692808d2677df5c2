//! Encrypts and decrypts files in the `age` format. The cluster has only the public key.

#![expect(deprecated, reason = "X25519 keys are what age-keygen creates")]

use std::fs::File;
use std::io::{self, BufReader, Seek, Write};
use std::iter::once;
use std::path::Path;

use age::x25519::{Identity, Recipient};

use super::format::sum;
use crate::error::Error;
use gaggle_base::convert::text::read_file;
use gaggle_base::limits;
use gaggle_client::v2::FileHash;
use gaggle_node::streamed::Streamed;

/// The characters of a recipient that a manifest shows. With all of them, the destination could recognise known media
/// files by their names, and forge backups.
const LABEL_CHARS: usize = 16;

fn label(recipient: &Recipient) -> String {
    recipient.to_string().chars().take(LABEL_CHARS).collect()
}

/// How new backups are encrypted, if they are.
pub(crate) struct Encryption(Option<Recipient>);

impl Encryption {
    /// Parses `[backup] encrypt_to`.
    pub(crate) fn new(recipient: Option<&str>) -> Result<Self, Error> {
        recipient.map(str::parse).transpose().map(Self).map_err(|_| {
            Error::invalid("backup.encrypt_to is not a valid age public key").hint("copy it from `age-keygen -y FILE`")
        })
    }

    /// The start of the recipient.
    pub(super) fn label(&self) -> Option<String> {
        self.0.as_ref().map(label)
    }

    /// The name of a media file at the destination. It depends on the recipient, so that one key opens all of a backup.
    pub(super) fn media_name(&self, hash: FileHash) -> String {
        sum(&format!("{} {hash}", self.0.as_ref().map(Recipient::to_string).unwrap_or_default()))
    }

    /// The file as it is to be stored. `temporary` creates an empty file.
    pub(super) fn seal(&self, mut file: File, temporary: impl FnOnce() -> io::Result<File>) -> io::Result<File> {
        if self.0.is_none() {
            return Ok(file);
        }
        let mut sealed = Streamed::new(temporary()?);
        file.rewind()?;
        self.seal_into(&mut sealed, |out| io::copy(&mut Streamed::new(file), out))?;
        Ok(sealed.into_inner())
    }

    /// Passes what `fill` writes on to `out`, as it is to be stored.
    pub(super) fn seal_into<T>(
        &self,
        out: &mut dyn Write,
        fill: impl FnOnce(&mut dyn Write) -> io::Result<T>,
    ) -> io::Result<T> {
        let Some(recipient) = &self.0 else { return fill(out) };
        let encryptor = age::Encryptor::with_recipients(once(recipient as &dyn age::Recipient));
        let mut out = encryptor.map_err(io::Error::other)?.wrap_output(out)?;
        let result = fill(&mut out)?;
        out.finish().map(|_| result)
    }
}

/// The private keys that an operator has supplied.
#[derive(Default)]
pub struct Identities(Vec<Identity>);

impl Identities {
    /// Reads a file from `age-keygen`. No error quotes it.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let invalid = |problem: String| Error::invalid(problem).hint("pass the file that `age-keygen -o FILE` wrote");
        if path.to_string_lossy().starts_with("AGE-SECRET-KEY-") {
            return Err(invalid("--identity takes a file, not the key itself".to_owned()));
        }
        let text = read_file(path, limits::BACKUP_TEXT_BYTES_MAX)
            .map_err(|error| invalid(format!("{}: {error}", path.display())))?;
        let keys: Vec<Identity> = text.lines().filter_map(|line| line.trim().parse().ok()).collect();
        if keys.is_empty() {
            return Err(invalid(format!("{} has no valid line that starts with AGE-SECRET-KEY-1", path.display())));
        }
        Ok(Self(keys))
    }

    /// The key for the recipient that starts with `wanted`.
    pub(super) fn find(&self, wanted: &str) -> Result<&Identity, Error> {
        self.0.iter().find(|key| label(&key.to_public()) == wanted).ok_or_else(|| {
            let problem = if self.0.is_empty() { "a key is needed" } else { "wrong key" };
            Error::invalid(format!("{problem}: the backup is encrypted to {wanted}..."))
                .hint("pass the file with that recipient's private key: --identity FILE")
        })
    }
}

/// Decrypts a whole file.
pub(super) fn unseal(key: &Identity, mut sealed: &File, mut out: &File) -> io::Result<()> {
    sealed.rewind()?;
    let reader = age::Decryptor::new_buffered(BufReader::new(sealed))
        .and_then(|decryptor| decryptor.decrypt(once(key as &dyn age::Identity)));
    io::copy(&mut reader.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?, &mut out).map(drop)
}

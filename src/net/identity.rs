//! The private key of a user or a process, and what is derived from it.
//!
//! It is an Ed25519 key in a file: PKCS#8 in PEM, mode 0600, in a folder of mode 0700. The file is never overwritten.
//! If two processes create it at the same time, one succeeds, and both use that one.

use std::fmt;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use data_encoding::BASE64;
use ring::signature::{Ed25519KeyPair, KeyPair};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::sign::CertifiedKey;

use crate::random::random_bytes;
use gaggle_base::convert::text::read_pem;
use gaggle_base::id::PublicKey;

/// The server name that TLS requires. It has no meaning here.
pub(crate) const SERVER_NAME: &str = "gaggle.invalid";
/// The bytes before the 32 secret bytes of an Ed25519 key in PKCS#8 (RFC 8410). This is version 1, which every program
/// can read.
const PKCS8_PREFIX: [u8; 16] =
    [0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20];
/// Longest file that is read. No key is longer.
const FILE_BYTES_MAX: u64 = 16 << 10;
const FOLDER_MODE: u32 = 0o700;
const FILE_MODE: u32 = 0o600;

/// Why a private key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// There is no key file.
    #[error("there is no key at {path}")]
    Missing {
        /// The file.
        path: PathBuf,
    },
    /// The file or its folder cannot be read or written.
    #[error("cannot use the key file {path}: {source}; check the owner of the file and its folder")]
    File {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        source: io::Error,
    },
    /// The file's permissions give other users access.
    #[error("the key file {path} has mode {mode:03o}, so other users may have read the key; run: chmod 600 {path}")]
    Open {
        /// The file.
        path: PathBuf,
        /// Its mode.
        mode: u32,
    },
    /// The file does not contain an Ed25519 key.
    #[error(
        "{path} does not contain an Ed25519 key in PKCS#8 PEM format ({why}); restore it from a backup, or move it aside to generate a new key"
    )]
    Content {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        why: String,
    },
    /// The system cannot provide random bytes, or the key cannot sign.
    #[error("cannot generate a key or certificate: {0}")]
    Crypto(String),
}

/// The private key of a user or a process. Clones share it.
#[derive(Clone)]
pub struct Identity(Arc<Inner>);

struct Inner {
    /// The key in PKCS#8, as the file has it.
    der: PrivatePkcs8KeyDer<'static>,
    public: PublicKey,
    /// The certificate of this run, once it is generated.
    certified: OnceLock<Arc<CertifiedKey>>,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Identity({:?})", self.0.public)
    }
}

impl Identity {
    /// Reads the key file, or creates it with a new key.
    pub fn load_or_make(path: &Path) -> Result<Self, IdentityError> {
        match Self::load(path) {
            Err(IdentityError::Missing { .. }) => {}
            loaded => return loaded,
        }
        Self::generate()?.store(path)?;
        Self::load(path)
    }

    /// Reads the key file.
    pub fn load(path: &Path) -> Result<Self, IdentityError> {
        let failed = |source: io::Error| {
            let path = path.to_owned();
            if source.kind() == io::ErrorKind::NotFound {
                IdentityError::Missing { path }
            } else {
                IdentityError::File { path, source }
            }
        };
        let content = |why: String| IdentityError::Content { path: path.to_owned(), why };
        let meta = fs::metadata(path).map_err(failed)?;
        if !meta.is_file() || meta.len() > FILE_BYTES_MAX {
            return Err(content("not a regular file, or too large".to_owned()));
        }
        let mode = meta.permissions().mode() & 0o777;
        if mode & 0o077 != 0 {
            return Err(IdentityError::Open { path: path.to_owned(), mode });
        }
        let bytes = read_pem(path).map_err(failed)?;
        let der = PrivatePkcs8KeyDer::from_pem_slice(&bytes).map_err(|error| content(error.to_string()))?;
        Self::from_pkcs8(der).map_err(|error| content(error.to_string()))
    }

    /// Generates a new key, without storing it in a file.
    pub fn generate() -> Result<Self, IdentityError> {
        let secret: [u8; 32] = random_bytes().map_err(|error| IdentityError::Crypto(error.to_string()))?;
        Self::from_secret(&secret)
    }

    /// The key with these secret bytes.
    pub fn from_secret(secret: &[u8; 32]) -> Result<Self, IdentityError> {
        Self::from_pkcs8([&PKCS8_PREFIX[..], &secret[..]].concat().into())
            .map_err(|error| IdentityError::Crypto(error.to_string()))
    }

    fn from_pkcs8(der: PrivatePkcs8KeyDer<'static>) -> Result<Self, ring::error::KeyRejected> {
        let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(der.secret_pkcs8_der())?;
        let mut public = [0; 32];
        public.copy_from_slice(pair.public_key().as_ref());
        Ok(Self(Arc::new(Inner { der, public: PublicKey(public), certified: OnceLock::new() })))
    }

    /// Writes the key file, unless there is one.
    fn store(&self, path: &Path) -> Result<(), IdentityError> {
        match write_new(path, self.to_pem().as_bytes(), FILE_MODE, FOLDER_MODE) {
            Err(source) if source.kind() != io::ErrorKind::AlreadyExists => {
                Err(IdentityError::File { path: path.to_owned(), source })
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn to_pem(&self) -> String {
        // A new key has 48 bytes, which make one line of 64 characters.
        let line = BASE64.encode(self.0.der.secret_pkcs8_der());
        format!("-----BEGIN PRIVATE KEY-----\n{line}\n-----END PRIVATE KEY-----\n")
    }

    /// The public key.
    pub fn public_key(&self) -> PublicKey {
        self.0.public
    }

    /// Derives a secret from the key. The same key and label always give the same secret.
    pub fn derive(&self, label: &str) -> [u8; 32] {
        let key = ring::hmac::Key::new(ring::hmac::HMAC_SHA256, self.0.der.secret_pkcs8_der());
        let mut secret = [0; 32];
        secret.copy_from_slice(ring::hmac::sign(&key, format!("gaggle {label}").as_bytes()).as_ref());
        secret
    }

    /// A fresh self-signed certificate of this key.
    pub fn make_certificate(&self) -> Result<CertificateDer<'static>, IdentityError> {
        let make = || {
            let key = rcgen::KeyPair::from_pkcs8_der_and_sign_algo(&self.0.der, &rcgen::PKCS_ED25519)?;
            rcgen::CertificateParams::new(vec![SERVER_NAME.to_owned()])?.self_signed(&key)
        };
        let certificate = make().map_err(|error: rcgen::Error| IdentityError::Crypto(error.to_string()))?;
        Ok(certificate.der().clone())
    }

    /// The certificate of this run with its key, for rustls.
    pub(crate) fn certified(&self) -> Result<Arc<CertifiedKey>, IdentityError> {
        if let Some(certified) = self.0.certified.get() {
            return Ok(Arc::clone(certified));
        }
        let certified = Arc::new(CertifiedKey::new(vec![self.make_certificate()?], self.tls_key()?));
        Ok(Arc::clone(self.0.certified.get_or_init(|| certified)))
    }

    /// The key for rustls.
    pub(crate) fn tls_key(&self) -> Result<Arc<dyn rustls::sign::SigningKey>, IdentityError> {
        let der = PrivateKeyDer::Pkcs8(self.0.der.clone_key());
        rustls::crypto::ring::sign::any_supported_type(&der).map_err(|error| IdentityError::Crypto(error.to_string()))
    }
}

/// Creates a file with this content atomically, or fails if it exists.
pub(crate) fn write_new(path: &Path, bytes: &[u8], file_mode: u32, folder_mode: u32) -> io::Result<()> {
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => Path::new("."),
    };
    if !folder.is_dir() {
        // Only the last folder may be private. Those above it have the usual mode.
        folder.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::DirBuilder::new().recursive(true).mode(folder_mode).create(folder)?;
    }
    let mode = fs::Permissions::from_mode(file_mode);
    let mut file = tempfile::Builder::new().permissions(mode).tempfile_in(folder)?;
    file.write_all(bytes)?;
    file.as_file().sync_all()?;
    file.persist_noclobber(path)?;
    fs::File::open(folder)?.sync_all()
}

//! Checks the key files: every process needs a public key here that matches its private key, which must stay private.

use std::fs::{self, File, Metadata};
use std::io::ErrorKind;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use super::finding::{Finding, bad, good};
use crate::topology_file::TopologyFile;
use gaggle_base::id::HostId;
use gaggle_base::topology::ProcessSpec;
use gaggle_client::{Identity, IdentityError, PublicKey};

/// Checks the keys of all processes. `is_local` selects the hosts that run on this machine.
pub(super) fn check(file: &TopologyFile, is_local: impl Fn(HostId) -> bool) -> Vec<Finding> {
    let mut findings = Vec::new();
    let public_keys = file.public_keys();
    for process in file.topology.processes() {
        let keys = KeyFiles {
            process,
            public: file.certs().join(format!("{}.pub", process.id)),
            private: file.private_key(process.id),
            public_key: public_keys.get(&process.id).copied(),
            is_local: is_local(process.host),
        };
        findings.extend([keys.check_public(), keys.check_private(file), keys.check_mode()].into_iter().flatten());
    }
    // Root can use the folder whatever its mode, and may have run `chmod` on everything in `certs`.
    let private = file.certs().join("private");
    if fs::metadata(&private).is_ok_and(|found| found.mode() & 0o700 != 0o700) {
        let path = private.display();
        findings.push(bad("keys", format!("the processes cannot use {path}"), format!("run `chmod 700 {path}`")));
    }
    if findings.is_empty() {
        findings.push(good("keys", "all keys are present, and only their owner can read the private keys"));
    }
    findings
}

/// The key files of one process.
struct KeyFiles<'a> {
    process: &'a ProcessSpec,
    public: PathBuf,
    private: PathBuf,
    /// The content of the public key file, if it is valid.
    public_key: Option<PublicKey>,
    /// Whether the process runs on this machine.
    is_local: bool,
}

impl KeyFiles<'_> {
    /// The public key file must exist, be valid, and be readable by the processes.
    fn check_public(&self) -> Option<Finding> {
        let folder = self.public.parent().and_then(|folder| fs::metadata(folder).ok());
        let is_readable = |key: &Metadata| {
            let by_owner_of =
                |folder: &Metadata| folder.uid() == key.uid() || (folder.gid() == key.gid() && key.mode() & 0o040 != 0);
            key.mode() & 0o004 != 0 || folder.as_ref().is_some_and(by_owner_of)
        };
        let path = self.public.display();
        let ProcessSpec { id, host, .. } = self.process;
        let invalid = format!("{path} is not a valid public key");
        let missing = format!("{path} is missing");
        let (message, hint) = match File::open(&self.public).and_then(|file| file.metadata()) {
            // Root copied it and can read it, but the processes run as another user.
            Ok(found) if !is_readable(&found) => {
                (format!("the processes cannot read {path}"), format!("run `chmod 644 {path}`"))
            }
            Ok(_) if self.public_key.is_some() => return None,
            Ok(_) if self.is_local => (invalid, format!("delete it and restart {id}, which recreates it")),
            Ok(_) => (invalid, format!("copy it again from the machine of {host}")),
            Err(error) if error.kind() != ErrorKind::NotFound => (
                format!("cannot read {path}: {error}"),
                "make it and its folder readable by all users, but not the subfolder `private`".to_owned(),
            ),
            Err(_) if self.is_local => (missing, format!("restart {id}, which recreates it")),
            Err(_) => (missing, format!("copy it from the machine of {host}, where the first start creates it")),
        };
        Some(bad("keys", message, hint))
    }

    /// The private key must be readable, be valid, and match the public key.
    fn check_private(&self, file: &TopologyFile) -> Option<Finding> {
        let private = self.private.display();
        let public = self.public.display();
        let ProcessSpec { id, host, .. } = self.process;
        let restore = format!("restore it, or delete {public} on every machine and restart {id}");
        let has_run = self.public_key.is_some() && self.is_local && file.place(*host).folder().exists();
        let (message, hint) = match Identity::load(&self.private) {
            Ok(identity) if self.public_key.is_some_and(|key| key != identity.public_key()) => {
                let remove = format!("{host} runs on another machine: `rm {private}`");
                (format!("{private} does not match {public}"), if self.is_local { restore } else { remove })
            }
            Err(IdentityError::Content { .. }) => (
                format!("{private} is damaged"),
                format!("restore it, or delete it, delete {public} on every machine and restart {id}"),
            ),
            Err(IdentityError::Missing { .. }) if has_run => (format!("{private} is missing"), restore),
            // Only the user that runs the processes needs to read it.
            Err(IdentityError::File { .. }) if is_owned_by_caller(&file.certs()) => {
                let certs = file.certs();
                let folder = self.private.parent().unwrap_or(&self.private);
                let hint = format!("run `chown -R --reference={} {}`", certs.display(), folder.display());
                (format!("{private} cannot be read"), hint)
            }
            Ok(_) | Err(_) => return None,
        };
        Some(bad("keys", message, hint))
    }

    /// Only its owner may have access to the private key.
    fn check_mode(&self) -> Option<Finding> {
        let path = self.private.display();
        let is_exposed = fs::metadata(&self.private).is_ok_and(|found| found.permissions().mode() & 0o077 != 0);
        is_exposed.then(|| bad("keys", format!("other users can read {path}"), format!("run `chmod 600 {path}`")))
    }
}

fn is_owned_by_caller(folder: &Path) -> bool {
    fs::metadata(folder).is_ok_and(|found| found.uid() == rustix::process::geteuid().as_raw())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster_of_one() -> (tempfile::TempDir, TopologyFile) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("t.toml");
        let text = "cluster = \"c\"\ncerts = \"certs\"\n[[host]]\nname = \"a\"\n[[host.process]]\nid = \"A1\"\nrole = \"worker\"\naddr = \"127.0.0.1:7001\"\n";
        fs::write(&path, text).unwrap();
        let file = TopologyFile::read(&path).unwrap();
        let own = Identity::load_or_make(&file.private_key("A1".parse().unwrap())).unwrap();
        fs::write(file.certs().join("A1.pub"), own.public_key().to_string()).unwrap();
        (folder, file)
    }

    #[test]
    fn a_key_that_does_not_fit_is_named() {
        let (_folder, file) = cluster_of_one();
        assert!(check(&file, |_| true).iter().all(|finding| finding.hint.is_none()));
        fs::write(file.certs().join("A1.pub"), "00".repeat(32)).unwrap();
        for (is_here, advice) in [(true, "restore it"), (false, "a runs on another machine: `rm ")] {
            let found = check(&file, |_| is_here);
            assert!(found.len() == 1 && found[0].hint.as_ref().unwrap().starts_with(advice), "{found:?}");
        }
        fs::write(file.private_key("A1".parse().unwrap()), "").unwrap();
        let found = check(&file, |_| true);
        assert!(found.len() == 1 && found[0].message.ends_with("A1.key is damaged"), "{found:?}");
    }

    #[test]
    fn a_public_key_that_is_cut_short_is_named() {
        let (_folder, file) = cluster_of_one();
        fs::write(file.certs().join("A1.pub"), "").unwrap();
        let found = check(&file, |_| true);
        assert!(found.len() == 1 && found[0].message.contains("A1.pub is not a valid public key"), "{found:?}");
    }

    #[test]
    fn a_public_key_that_only_root_can_read_is_named() {
        let (_folder, file) = cluster_of_one();
        let path = file.certs().join("A1.pub");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        assert!(check(&file, |_| true).iter().all(|finding| finding.hint.is_none()));
        // Only root can give files away.
        if std::os::unix::fs::chown(file.certs(), Some(1), Some(1)).is_ok() {
            let found = check(&file, |_| true);
            assert!(found.len() == 1 && found[0].message.starts_with("the processes cannot read"), "{found:?}");
        }
    }

    #[test]
    fn a_folder_of_keys_that_only_root_can_use_is_named() {
        let (_folder, file) = cluster_of_one();
        fs::set_permissions(file.certs().join("private"), fs::Permissions::from_mode(0o644)).unwrap();
        let found = check(&file, |_| true);
        assert!(found.iter().any(|finding| finding.message.starts_with("the processes cannot use")), "{found:?}");
    }
}

//! Profiles: the accounts that are logged in on this machine.
//!
//! Each profile is a folder with the user's name in lowercase. The cluster's name is added if a profile of another
//! cluster already has that name. The folder contains:
//!
//! - `key`: the private key, with mode 0600. It is created once and never changed.
//! - `profile.toml`: the user's name, the cluster, and its processes as of the last login.
//! - `token`: the session token, so that each command sees at least what earlier ones saw. Concurrent commands merge
//!   their tokens while holding `lock`, and replace the file atomically.
//! - `posts`, `last` and `newest`: the recently shown posts, the posts that recent requests referred to, and the user's
//!   newest post (see [`posts`](crate::posts)).
//! - `history`: the prompt's input history.
//!
//! The file `current` in the data folder names the profile that is used without `--as`.

use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::arguments::typed_path;
use crate::failure::Failure;
use gaggle_base::convert;
use gaggle_base::convert::text::read_file;
use gaggle_base::id::{ProcessId, SessionToken, UserName};
use gaggle_base::limits::CONFIGURATION_BYTES_MAX;

/// All profiles of this machine's user.
#[derive(Debug, Clone)]
pub(crate) struct Profiles {
    root: PathBuf,
}

/// One profile.
#[derive(Debug, Clone)]
pub(crate) struct Profile {
    folder: PathBuf,
    /// The contents of `profile.toml`.
    pub(crate) file: ProfileFile,
}

/// An entry in the list of profiles, which may be damaged.
#[derive(Debug)]
pub(crate) struct Found {
    /// Its folder's name.
    pub(crate) name: UserName,
    /// The profile, or the error from loading it.
    pub(crate) profile: Result<Profile, Failure>,
}

/// The contents of `profile.toml`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProfileFile {
    /// The user's name, spelled as it was at login.
    pub(crate) name: UserName,
    /// The cluster's name.
    pub(crate) cluster: String,
    /// The topology file of the login, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) topology: Option<PathBuf>,
    /// The director that answered last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) director: Option<ProcessId>,
    /// The processes that a client can connect to.
    #[serde(default, rename = "process")]
    pub(crate) processes: Vec<ProcessRow>,
}

/// A process that a client can connect to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProcessRow {
    /// The process.
    pub(crate) id: ProcessId,
    /// Its host.
    pub(crate) host: gaggle_base::id::HostId,
    /// Its address.
    pub(crate) addr: std::net::SocketAddr,
    /// Its role.
    pub(crate) role: gaggle_base::topology::Role,
    /// Its public key, in hexadecimal.
    pub(crate) key: String,
}

fn file_error(path: &Path, error: &dyn std::fmt::Display) -> Failure {
    Failure::failed(format!("{}: {error}", path.display()))
        .hint("check the directory's owner, permissions and free space")
}

/// Replaces a file atomically. Only its owner can read the new file.
pub(super) fn replace(path: &Path, text: &str) -> Result<(), Failure> {
    let temporary = path.with_extension(format!("{}.new", std::process::id()));
    let write = || -> std::io::Result<()> {
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        fs::rename(&temporary, path)
    };
    write().map_err(|error| {
        // Remove the temporary file now, because the next command uses a different name.
        let _ = fs::remove_file(&temporary);
        file_error(path, &error)
    })
}

fn read(path: &Path) -> Result<Option<String>, Failure> {
    match read_file(path, CONFIGURATION_BYTES_MAX) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(file_error(path, &error)),
    }
}

impl Profiles {
    /// Opens the profiles in `GAGGLE_HOME`, or else in the XDG data folder.
    pub(crate) fn open() -> Result<Self, Failure> {
        if let Some(home) = std::env::var_os("GAGGLE_HOME").map(typed_path).filter(|home| home != Path::new("")) {
            return Ok(Self::at(home));
        }
        let named = std::env::var_os("XDG_DATA_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
        let data = named.or_else(|| Some(std::env::home_dir()?.join(".local/share"))).ok_or_else(|| {
            Failure::failed("cannot find a home directory to store profiles in").hint("set GAGGLE_HOME")
        })?;
        Ok(Self::at(data.join("gaggle")))
    }

    /// Opens the profiles in `root`.
    pub(crate) fn at(root: PathBuf) -> Self {
        Self { root }
    }

    /// The user's data folder, which holds the profiles and may hold a cluster.
    pub(crate) fn home(&self) -> &Path {
        &self.root
    }

    fn folder(&self, name: &UserName) -> PathBuf {
        self.root.join("profiles").join(name.folded())
    }

    /// The name of the current profile, which `login` sets.
    pub(crate) fn current(&self) -> Result<Option<UserName>, Failure> {
        let path = self.root.join("current");
        // A missing or invalid file means that there is no current profile. The next login replaces it.
        match read_file(&path, CONFIGURATION_BYTES_MAX) {
            Ok(name) => Ok(name.trim().parse().ok()),
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::InvalidData | ErrorKind::FileTooLarge) =>
            {
                Ok(None)
            }
            Err(error) => Err(file_error(&path, &error)),
        }
    }

    /// Makes a profile the current one.
    pub(crate) fn set_current(&self, name: &UserName) -> Result<(), Failure> {
        replace(&self.root.join("current"), &format!("{}\n", name.folded()))
    }

    /// Unsets the current profile, and returns its name.
    pub(crate) fn clear_current(&self) -> Result<Option<UserName>, Failure> {
        let current = self.current()?;
        let path = self.root.join("current");
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(file_error(&path, &error)),
            Ok(()) | Err(_) => Ok(current),
        }
    }

    /// All profiles by name, broken ones included.
    pub(crate) fn all(&self) -> Result<Vec<Found>, Failure> {
        let path = self.root.join("profiles");
        let entries = match fs::read_dir(&path) {
            Ok(entries) => entries,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(file_error(&path, &error)),
        };
        let mut names: Vec<UserName> =
            entries.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
        names.sort_unstable();
        // A folder without its profile.toml is a login under way, or one whose outcome is unknown.
        let found = |name: UserName| Some(Found { profile: self.find(&name).transpose()?, name });
        Ok(names.into_iter().filter_map(found).collect())
    }

    /// The profile of this name, if it exists.
    pub(crate) fn find(&self, name: &UserName) -> Result<Option<Profile>, Failure> {
        Profile::load(self.folder(name), name)
    }

    /// Creates the folder of a new profile. `profile.toml` is not written until [`Profile::save`].
    pub(crate) fn begin(&self, name: &UserName, file: ProfileFile) -> Result<Profile, Failure> {
        let folder = self.folder(name);
        let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(&folder);
        made.map_err(|error| file_error(&folder, &error))?;
        Ok(Profile { folder, file })
    }
}

impl Profile {
    fn load(folder: PathBuf, name: &UserName) -> Result<Option<Self>, Failure> {
        let path = folder.join("profile.toml");
        let Some(text) = read(&path)? else { return Ok(None) };
        let file = toml::from_str(&text).map_err(|error| {
            Failure::usage(format!("{}: {}", path.display(), error.message()))
                .hint(format!("log in again (your key is kept): gaggle login {name} --topology FILE"))
        })?;
        Ok(Some(Self { folder, file }))
    }

    /// The file with the private key.
    pub(crate) fn key_path(&self) -> PathBuf {
        self.folder.join("key")
    }

    /// The file with the recently shown posts.
    pub(crate) fn posts_path(&self) -> PathBuf {
        self.folder.join("posts")
    }

    /// The file that records which post each recent request referred to.
    pub(crate) fn last_path(&self) -> PathBuf {
        self.folder.join("last")
    }

    /// The file that records the newest post made with this profile.
    pub(crate) fn newest_path(&self) -> PathBuf {
        self.folder.join("newest")
    }

    /// Where the prompt keeps its history.
    pub(crate) fn history_path(&self) -> PathBuf {
        self.folder.join("history")
    }

    /// Writes `profile.toml`.
    pub(crate) fn save(&self) -> Result<(), Failure> {
        let _lock = self.lock()?;
        self.write()
    }

    /// Updates only the director, because another command may have changed the rest of the file since it was loaded.
    pub(crate) fn save_director(&self, director: ProcessId) -> Result<(), Failure> {
        let _lock = self.lock()?;
        let Some(mut newest) = Self::load(self.folder.clone(), &self.file.name)? else { return Ok(()) };
        newest.file.director = Some(director);
        newest.write()
    }

    fn write(&self) -> Result<(), Failure> {
        let path = self.folder.join("profile.toml");
        replace(&path, &toml::to_string_pretty(&self.file).map_err(|error| file_error(&path, &error))?)
    }

    /// Whether the profile's folder exists.
    pub(crate) fn is_there(&self) -> bool {
        self.folder.exists()
    }

    /// Removes a key that was created for a name that belongs to another user.
    pub(crate) fn discard_key(&self) -> Result<(), Failure> {
        fs::remove_file(self.key_path()).map_err(|error| file_error(&self.key_path(), &error))
    }

    /// Removes a profile whose name was refused.
    pub(crate) fn discard(&self) -> Result<(), Failure> {
        fs::remove_dir_all(&self.folder).map_err(|error| file_error(&self.folder, &error))
    }

    /// Locks the profile against other commands, until the result is dropped.
    fn lock(&self) -> Result<File, Failure> {
        let path = self.folder.join("lock");
        let open = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(&path);
        let file = open.map_err(|error| file_error(&path, &error))?;
        file.lock().map_err(|error| file_error(&path, &error))?;
        Ok(file)
    }

    /// Reads the saved session token.
    pub(crate) fn token(&self) -> Result<SessionToken, Failure> {
        let path = self.folder.join("token");
        // A crash of the machine may leave an empty file.
        let Some(text) = read(&path)?.filter(|text| !text.trim().is_empty()) else {
            return Ok(SessionToken::default());
        };
        convert::from_text(text.trim()).ok_or_else(|| {
            Failure::failed(format!("{} is damaged", path.display()))
                .hint("delete the file; the next command may briefly miss your most recent changes")
        })
    }

    /// Saves a command's session token with a three-way merge: the changes from `base` to `seen` are applied to the
    /// file, which other commands may have updated.
    ///
    /// A token shrinks when no host has some of its entries any more. That change is saved too, and a command whose
    /// token still covers those entries does not bring them back.
    pub(crate) fn merge_token(&self, base: &SessionToken, seen: &SessionToken) -> Result<(), Failure> {
        if base == seen {
            return Ok(());
        }
        let _lock = self.lock()?;
        let before = self.token()?;
        let mut merged = before.clone();
        merged.hlc = merged.hlc.max(seen.hlc);
        for (origin, seq) in seen.vector.iter().filter(|(origin, seq)| *seq > base.vector.get(*origin)) {
            merged.vector.raise(origin, seq);
        }
        for (origin, lost) in base.vector.iter().filter(|(origin, seq)| *seq > seen.vector.get(*origin)) {
            if merged.vector.get(origin) <= lost {
                merged.vector.set(origin, merged.vector.get(origin).min(seen.vector.get(origin)));
            }
        }
        if merged != before {
            replace(&self.folder.join("token"), &convert::to_text(&merged))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{Origin, Seq};
    use gaggle_base::time::Hlc;

    fn begin(profiles: &Profiles, name: &str) -> Profile {
        let file = ProfileFile {
            name: name.parse().unwrap(),
            cluster: "lenss".into(),
            topology: None,
            director: Some("M1".parse().unwrap()),
            processes: vec![ProcessRow {
                id: "M1".parse().unwrap(),
                host: "lenss1".parse().unwrap(),
                addr: "127.0.0.1:6001".parse().unwrap(),
                role: gaggle_base::topology::Role::Master,
                key: "00".repeat(32),
            }],
        };
        profiles.begin(&file.name.clone(), file).unwrap()
    }

    fn token(incarnation: u32, seq: u64) -> SessionToken {
        let origin = Origin { host: "h".parse().unwrap(), incarnation };
        SessionToken { vector: [(origin, Seq(seq))].into_iter().collect(), hlc: Hlc(seq) }
    }

    #[test]
    fn profile_names_ignore_case() {
        let home = tempfile::tempdir().unwrap();
        let profiles = Profiles::at(home.path().join("home"));
        assert!(profiles.all().unwrap().is_empty() && profiles.current().unwrap().is_none());
        let profile = begin(&profiles, "Ann");
        assert!(profiles.all().unwrap().is_empty(), "an unsaved profile is not listed");
        profile.save().unwrap();
        profiles.set_current(&profile.file.name).unwrap();
        let found = profiles.find(&"ANN".parse().unwrap()).unwrap().unwrap();
        assert_eq!(found.file, profile.file);
        assert_eq!(profiles.current().unwrap(), Some("ann".parse().unwrap()));
        assert_eq!(profiles.clear_current().unwrap(), Some("ann".parse().unwrap()));
        assert_eq!(profiles.clear_current().unwrap(), None);
        fs::write(home.path().join("home/current"), [0xff, 0xfe]).unwrap();
        assert_eq!(profiles.current().unwrap(), None);
        profile.discard().unwrap();
        assert!(profiles.find(&"ann".parse().unwrap()).unwrap().is_none());
    }

    #[test]
    fn a_command_that_ends_after_a_login_does_not_undo_it() {
        let home = tempfile::tempdir().unwrap();
        let profiles = Profiles::at(home.path().to_owned());
        let old = begin(&profiles, "ann");
        let director = "M2".parse().unwrap();
        let mut new = old.clone();
        new.file.topology = Some("new.toml".into());
        new.save().unwrap();
        old.save_director(director).unwrap();
        let found = profiles.find(&"ann".parse().unwrap()).unwrap().unwrap().file;
        assert_eq!((found.topology, found.director), (new.file.topology, Some(director)));
    }

    #[test]
    fn a_broken_profile_does_not_hide_the_others() {
        let home = tempfile::tempdir().unwrap();
        let profiles = Profiles::at(home.path().into());
        begin(&profiles, "ann").save().unwrap();
        let broken = begin(&profiles, "bob");
        fs::write(broken.folder.join("profile.toml"), "").unwrap();
        let found = profiles.all().unwrap();
        let whole: Vec<_> = found.iter().map(|found| (found.name.as_str(), found.profile.is_ok())).collect();
        assert_eq!(whole, [("ann", true), ("bob", false)]);
    }

    #[test]
    fn a_write_that_fails_leaves_nothing_behind() {
        let home = tempfile::tempdir().unwrap();
        let target = home.path().join("token");
        fs::create_dir(&target).unwrap();
        assert!(replace(&target, "x").is_err(), "a folder is not replaced");
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 1);
    }

    #[test]
    fn concurrent_token_merges_lose_nothing() {
        let home = tempfile::tempdir().unwrap();
        let profile = begin(&Profiles::at(home.path().into()), "ann");
        std::thread::scope(|scope| {
            for incarnation in 0..8 {
                let profile = profile.clone();
                scope.spawn(move || {
                    for seq in 1..=20 {
                        profile.merge_token(&token(incarnation, seq - 1), &token(incarnation, seq)).unwrap();
                    }
                });
            }
        });
        let seen = profile.token().unwrap();
        assert_eq!(seen.vector.len(), 8);
        assert!((0..8).all(|incarnation| seen.vector.covers(&token(incarnation, 20).vector)));
        assert_eq!(seen.hlc, Hlc(20));
    }

    #[test]
    fn lost_entries_are_removed_from_the_token_for_good() {
        let home = tempfile::tempdir().unwrap();
        let profile = begin(&Profiles::at(home.path().into()), "ann");
        let seen = || profile.token().unwrap().vector;
        profile.merge_token(&SessionToken::default(), &token(1, 9)).unwrap();
        // One command learns that entries 8 and 9 are lost. A long-running command still has them in its token.
        profile.merge_token(&token(1, 9), &token(1, 7)).unwrap();
        assert_eq!(seen(), token(1, 7).vector);
        let mut both = token(1, 9);
        both.merge(&token(2, 3));
        profile.merge_token(&token(1, 9), &both).unwrap();
        assert_eq!(seen().get(token(1, 1).vector.iter().next().unwrap().0), Seq(7));
        assert_eq!(seen().len(), 2);
        // A late report of the loss does not undo newer progress by other commands.
        profile.merge_token(&token(1, 7), &token(1, 12)).unwrap();
        profile.merge_token(&token(1, 9), &token(1, 7)).unwrap();
        assert!(seen().covers(&token(1, 12).vector));
    }

    #[test]
    fn a_damaged_token_is_an_error_and_an_empty_one_is_the_default() {
        let home = tempfile::tempdir().unwrap();
        let profile = begin(&Profiles::at(home.path().into()), "ann");
        fs::write(profile.folder.join("token"), "").unwrap();
        assert_eq!(profile.token().unwrap(), SessionToken::default());
        fs::write(profile.folder.join("token"), "%%%").unwrap();
        assert!(profile.token().unwrap_err().message.ends_with("token is damaged"));
    }
}

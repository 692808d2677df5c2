//! Paths as they are typed where no shell expands them: in files, in environment variables and after `--flag=`.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use super::text;

/// The most of `/etc/passwd` that is read.
const PASSWD_BYTES_MAX: usize = 16 << 20;

/// The path that was meant: without spaces around it, and with a leading `~`, `~USER` or `$HOME` expanded.
///
/// A path that exists as it is written, relative to `base`, stays as it is. Earlier releases took all paths literally, so a folder
/// named `~` may hold a cluster's data.
pub fn as_meant(typed: &Path, base: &Path) -> PathBuf {
    let trimmed = Path::new(OsStr::from_bytes(typed.as_os_str().as_bytes().trim_ascii()));
    let meant = expand_home(trimmed).unwrap_or_else(|| trimmed.to_owned());
    // A folder that this user cannot search may hold it too.
    let is_literal = meant.as_os_str() == typed.as_os_str() || base.join(typed).try_exists().unwrap_or(true);
    if is_literal { typed.to_owned() } else { meant }
}

/// `None` if the path does not start with a known home folder.
fn expand_home(path: &Path) -> Option<PathBuf> {
    let mut parts = path.components();
    let home = match parts.next()?.as_os_str().to_str()? {
        "~" | "$HOME" | "${HOME}" => std::env::home_dir()?,
        first => home_of(first.strip_prefix('~')?)?,
    };
    Some(home.components().chain(parts).collect())
}

fn home_of(user: &str) -> Option<PathBuf> {
    let passwd = text::read_file(Path::new("/etc/passwd"), PASSWD_BYTES_MAX).ok()?;
    let entry = passwd.lines().find(|line| line.split(':').next() == Some(user))?;
    entry.split(':').nth(5).map(PathBuf::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_is_expanded_unless_it_exists_as_written() {
        let base = tempfile::tempdir().unwrap();
        let home = std::env::home_dir().unwrap();
        let meant = |typed: &str| as_meant(Path::new(typed), base.path());
        for typed in ["~/a/b", " ~/a/b/\r", "$HOME/a/b", "${HOME}//a/b"] {
            assert_eq!(meant(typed), home.join("a/b"), "{typed:?}");
        }
        assert_eq!((meant("~"), meant("a b ")), (home, "a b".into()));
        assert!(meant("~root/a").is_absolute());
        for literal in ["./~/a", "a/~", "~no-such-user/a", "-", ""] {
            assert_eq!(meant(literal), Path::new(literal));
        }
        for existing in ["~/a/b", "a b "] {
            std::fs::create_dir_all(base.path().join(existing)).unwrap();
            assert_eq!(meant(existing), Path::new(existing));
        }
    }
}

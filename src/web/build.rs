//! Lists the files of the web UI, so that `src/web/ui/assets.rs` embeds a new file without an edit.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

const ASSETS: &str = "static";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed={ASSETS}");
    let mut names = Vec::new();
    list(Path::new(ASSETS), "", &mut names)?;
    names.sort();
    let out = env::var_os("OUT_DIR").map(PathBuf::from).ok_or_else(|| io::Error::other("OUT_DIR is not set"))?;
    fs::write(out.join("assets.rs"), format!("embed!{names:?}"))
}

/// Collects the files below `folder` that browsers load. Notes, licences and type declarations are not served.
fn list(folder: &Path, prefix: &str, names: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') {
            continue;
        }
        if entry.file_type()?.is_dir() {
            list(&entry.path(), &format!("{prefix}{name}/"), names)?;
        } else if [".css", ".html", ".js", ".png", ".svg", ".webmanifest"].iter().any(|end| name.ends_with(end)) {
            names.push(format!("{prefix}{name}"));
        }
    }
    Ok(())
}

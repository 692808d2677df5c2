//! Names the build for `gaggle --version`: `GAGGLE_BUILD` if that is set, or else the commit.

use std::path::Path;
use std::process::Command;

fn output(program: &str, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok().filter(|output| output.status.success())?;
    Some(String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

fn commit() -> Option<String> {
    let history = output("git", &["rev-parse", "--git-path", "logs/HEAD"])?;
    for path in [history.as_str(), "src"].into_iter().filter(|path| Path::new(path).exists()) {
        println!("cargo::rerun-if-changed={path}");
    }
    output("sh", &["packaging/build-id"])
}

fn main() {
    println!("cargo::rerun-if-env-changed=GAGGLE_BUILD");
    let given = std::env::var("GAGGLE_BUILD").ok().filter(|build| !build.is_empty());
    // Otherwise every commit would rebuild the integration tests.
    let is_debug = std::env::var("PROFILE").is_ok_and(|profile| profile == "debug");
    let build = given.or_else(|| if is_debug { Some("debug".to_owned()) } else { commit() });
    println!("cargo::rustc-env=GAGGLE_VERSION={}+{}", env!("CARGO_PKG_VERSION"), build.as_deref().unwrap_or("unknown"));
}

//! The part of loading a topology that needs the file system: its text, and the paths in it.

use std::io;
use std::path::Path;

use super::model::Topology;
use super::settings::Settings;
use crate::convert::{path, text};

/// Reads the text of a topology file.
pub fn read_text(file: &Path) -> io::Result<String> {
    text::read_commented(file)
}

/// Replaces the paths that were parsed from `file` by [what they mean](path::as_meant) on this machine.
pub fn expand_paths(parsed: (Topology, Settings), file: &Path) -> (Topology, Settings) {
    let (mut topology, mut settings) = parsed;
    let base = file.parent().unwrap_or(Path::new(""));
    let tls = topology.web.tls.iter_mut().flat_map(|(cert, key)| [cert, key]);
    let ca = settings.acme.iter_mut().filter_map(|acme| acme.ca.as_mut());
    let credentials = settings.bucket.iter_mut().filter_map(|bucket| bucket.credentials.as_mut());
    let backup = settings.backup.iter_mut().filter_map(|backup| backup.to.path_mut());
    let folders = [&mut topology.data, &mut topology.certs].into_iter();
    for typed in folders.chain(tls).chain(ca).chain(credentials).chain(backup) {
        *typed = path::as_meant(typed, base);
    }
    if let Some((_, password)) = settings.email.as_mut().and_then(|email| email.login.as_mut()) {
        *password = base.join(path::as_meant(password, base));
    }
    (topology, settings)
}

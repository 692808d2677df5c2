//! Log filters name modules by their released paths, such as `gaggle::core`, while events name the crate that has them.

/// The crates that hold several top-level modules. Every other module is a crate of its own.
const CRATES: [(&str, &[&str]); 3] = [
    ("base", &["budget", "convert", "error", "id", "limits", "time", "topology"]),
    ("engine", &["core", "jobs", "replica", "service", "social", "wire"]),
    ("node", &["files", "runtime", "store"]),
];

/// The modules that are in a folder which released filters do not name: their parent, the folder, and the modules.
const GROUPS: [(&str, &str, &[&str]); 6] = [
    ("gaggle_engine::core", "clocks", &["clock_error"]),
    ("gaggle_engine::core", "cluster", &["blockers", "election"]),
    ("gaggle_engine::core", "monitoring", &["reports"]),
    ("gaggle_engine::core", "replication", &["repair", "replication_", "retention"]),
    ("gaggle_web_api", "posts", &["media"]),
    ("gaggle_cli::commands", "cluster", &["node"]),
];

/// Rewrites the released paths in a filter to the targets that events have.
pub(crate) fn with_crate_names(filter: &str) -> String {
    // A filter for `gaggle_web` covers this crate too, because targets match by prefix.
    let filter = filter.replace("gaggle::web::api", "gaggle_web_api").replace("gaggle_web::api", "gaggle_web_api");
    let mut parts = filter.split("gaggle::");
    let first = parts.next().unwrap_or_default().to_owned();
    let filter = parts.fold(first, |done, path| {
        match CRATES.iter().find(|(_, modules)| modules.iter().any(|module| path.starts_with(module))) {
            Some((name, _)) => format!("{done}gaggle_{name}::{path}"),
            None => format!("{done}gaggle_{path}"),
        }
    });
    let mut filter = filter.replace("gaggle_cli::verbs", "gaggle_cli::commands");
    for (parent, folder, modules) in GROUPS {
        for module in modules {
            filter = filter.replace(&format!("{parent}::{module}"), &format!("{parent}::{folder}::{module}"));
        }
    }
    filter
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_paths_select_the_same_modules() {
        assert_eq!(with_crate_names("info,gaggle=debug,quinn=warn"), "info,gaggle=debug,quinn=warn");
        assert_eq!(
            with_crate_names("gaggle::core::election=debug,gaggle::web::jobs=off"),
            "gaggle_engine::core::cluster::election=debug,gaggle_web::jobs=off"
        );
        assert_eq!(
            with_crate_names("gaggle::web::api::media,gaggle_web::api"),
            "gaggle_web_api::posts::media,gaggle_web_api"
        );
    }
}

//! Tests of how the topology file and the profile determine which cluster a command connects to.

use super::*;
use crate::profile::ProfileFile;

/// Changes to the repository's root, which has the default topology. All callers choose the same folder, so parallel
/// tests do not conflict.
fn enter_repository() {
    std::env::set_current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).unwrap();
}

fn row(id: &str) -> ProcessRow {
    ProcessRow {
        id: id.parse().unwrap(),
        host: "a".parse().unwrap(),
        addr: "127.0.0.1:7009".parse().unwrap(),
        role: gaggle_base::topology::Role::Worker,
        key: "00".repeat(32),
    }
}

/// A context with a topology file for `cluster`, and a current profile that knows two processes of the cluster `other`.
fn context(home: &Path, cluster: &str) -> Context {
    context_of(home, cluster, "other")
}

fn context_of(home: &Path, cluster: &str, of_profile: &str) -> Context {
    let profiles = Profiles::at(home.join("home"));
    let name: UserName = "ann".parse().unwrap();
    let processes = vec![row("A1"), row("A9")];
    let file =
        ProfileFile { name: name.clone(), cluster: of_profile.into(), topology: None, director: None, processes };
    profiles.begin(&file.name.clone(), file).unwrap().save().unwrap();
    profiles.set_current(&name).unwrap();
    let text = format!(
        "cluster = \"{cluster}\"\n[[host]]\nname = \"a\"\n[[host.process]]\nid = \"A1\"\nrole = \"worker\"\naddr = \"127.0.0.1:7001\"\n"
    );
    std::fs::write(home.join("t.toml"), text).unwrap();
    std::fs::create_dir_all(home.join("certs")).unwrap();
    std::fs::write(home.join("certs/A1.pub"), "00".repeat(32)).unwrap();
    let options = GlobalOptions {
        topology: Some(home.join("t.toml")),
        profile: None,
        via: None,
        timeout: std::time::Duration::from_secs(1),
        json: false,
    };
    Context {
        api: Default::default,
        options,
        output: Output::for_people(),
        profiles,
        command_line: clap::Command::default,
    }
}

fn ways(target: &Target) -> Vec<String> {
    target.processes.iter().map(|row| format!("{} {}", row.id, row.addr.port())).collect()
}

#[test]
fn a_named_file_needs_no_profile() {
    let home = tempfile::tempdir().unwrap();
    let context = context(home.path(), "mine");
    assert_eq!(ways(&context.target().unwrap()), ["A1 7001"]);
    assert_eq!(context.target_of_profile(&context.profile().unwrap()).unwrap_err().kind, Kind::Usage);
    // The file also works if the profile is damaged.
    std::fs::write(home.path().join("home/profiles/ann/profile.toml"), "").unwrap();
    assert_eq!(ways(&context.target().unwrap()), ["A1 7001"]);
    assert!(context.profile().is_err());
}

#[test]
fn an_operator_needs_a_private_key_that_matches_a_published_one() {
    let home = tempfile::tempdir().unwrap();
    let context = context(home.path(), "mine");
    let key = Identity::load_or_make(&home.path().join("certs/private/A1.key")).unwrap();
    assert_eq!(context.target().unwrap().operator().unwrap_err().kind, Kind::Identity);
    std::fs::write(home.path().join("certs/A1.pub"), key.public_key().to_string()).unwrap();
    assert_eq!(context.target().unwrap().operator().unwrap().public_key(), key.public_key());
}

#[test]
fn paths_are_shown_in_their_shortest_form() {
    enter_repository();
    assert_eq!(shown(Path::new("topology/../certs")), "certs");
    assert_eq!(shown(&std::env::current_dir().unwrap().join(DEFAULT_TOPOLOGY)), DEFAULT_TOPOLOGY);
}

#[test]
fn the_suggested_start_command_names_the_local_host() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("t.toml");
    let host = |name: &str, ip: &str| {
        format!(
            "[[host]]\nname = \"{name}\"\n[[host.process]]\nid = \"{name}1\"\nrole = \"worker\"\naddr = \"{ip}:7001\"\n"
        )
    };
    // The addresses in 203.0.113.0/24 are reserved for documentation, so they are never local.
    let started = |b: &str| {
        let hosts = [host("a", "203.0.113.1"), host("b", b)].concat();
        std::fs::write(&path, format!("cluster = \"mine\"\n{hosts}")).unwrap();
        let file = TopologyFile::read(&path).unwrap();
        file.start_command(&file.hosts_here())
    };
    assert_eq!(started("127.0.0.1"), format!("gaggle up --topology {} --host b", path.display()));
    assert!(started("203.0.113.2").ends_with("--host NAME, on the machine of that host"));
}

/// Otherwise a user who enters a folder that an attacker prepared would send posts and passwords to the attacker's
/// cluster.
#[test]
fn a_topology_in_the_current_folder_does_not_redirect_a_profile() {
    enter_repository();
    assert!(Path::new(DEFAULT_TOPOLOGY).exists());
    // The current folder's topology is for a cluster named `lenss`.
    for of_profile in ["other", "lenss"] {
        let home = tempfile::tempdir().unwrap();
        let mut context = context_of(home.path(), "mine", of_profile);
        context.options.topology = None;
        assert_eq!(ways(&context.target_of_profile(&context.profile().unwrap()).unwrap()), ["A1 7009", "A9 7009"]);
    }
}

/// A9's machine was removed from the cluster, and its next owner could use the old key to impersonate the cluster.
#[test]
fn a_profile_forgets_processes_that_were_removed_from_its_topology() {
    let home = tempfile::tempdir().unwrap();
    let context = context(home.path(), "other");
    let mut profile = context.profile().unwrap();
    profile.file.topology = home.path().join("t.toml").canonicalize().ok();
    assert_eq!(ways(&context.target_of_profile(&profile).unwrap()), ["A1 7001"]);
    std::fs::remove_file(home.path().join("certs/A1.pub")).unwrap();
    assert_eq!(ways(&context.target_of_profile(&profile).unwrap()), ["A1 7009", "A9 7009"], "no key is here");
}

#[test]
fn the_processes_of_the_file_and_the_profile_are_merged() {
    let home = tempfile::tempdir().unwrap();
    let context = context(home.path(), "other");
    assert_eq!(ways(&context.target().unwrap()), ["A1 7001", "A9 7009"]);
    assert_eq!(ways(&context.target_of_profile(&context.profile().unwrap()).unwrap()), ["A1 7001", "A9 7009"]);
}

#[test]
fn a_profile_ignores_its_topology_file_once_another_user_owns_it() {
    let home = tempfile::tempdir_in("/tmp").unwrap();
    let mut context = context(home.path(), "other");
    let mut profile = context.profile().unwrap();
    profile.file.topology = context.options.topology.take().map(|path| path.canonicalize().unwrap());
    assert_eq!(ways(&context.target_of_profile(&profile).unwrap()), ["A1 7001"]);
    // Only root can change a file's owner.
    if std::os::unix::fs::chown(home.path().join("t.toml"), Some(54_321), None).is_ok() {
        assert_eq!(ways(&context.target_of_profile(&profile).unwrap()), ["A1 7009", "A9 7009"]);
    }
}

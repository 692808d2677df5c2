//! Which cluster is meant.

use super::*;
use crate::profile::ProfileFile;

/// Makes the repository, which has the default topology, the current folder. Every caller sets the same one.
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

/// A home whose current profile, of the cluster `other`, knows two processes, and a topology file of `cluster`.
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
    // Not even one that can be read.
    std::fs::write(home.path().join("home/profiles/ann/profile.toml"), "").unwrap();
    assert_eq!(ways(&context.target().unwrap()), ["A1 7001"]);
    assert!(context.profile().is_err());
}

#[test]
fn who_has_a_key_that_fits_is_an_operator() {
    let home = tempfile::tempdir().unwrap();
    let context = context(home.path(), "mine");
    let key = Identity::load_or_make(&home.path().join("certs/private/A1.key")).unwrap();
    assert_eq!(context.target().unwrap().operator().unwrap_err().kind, Kind::Identity);
    std::fs::write(home.path().join("certs/A1.pub"), key.public_key().to_string()).unwrap();
    assert_eq!(context.target().unwrap().operator().unwrap().public_key(), key.public_key());
}

#[test]
fn a_path_is_shown_without_detours() {
    enter_repository();
    assert_eq!(shown(Path::new("topology/../certs")), "certs");
    assert_eq!(shown(&std::env::current_dir().unwrap().join(DEFAULT_TOPOLOGY)), DEFAULT_TOPOLOGY);
}

#[test]
fn the_advice_starts_what_belongs_to_this_machine() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("t.toml");
    let host = |name: &str, ip: &str| {
        format!(
            "[[host]]\nname = \"{name}\"\n[[host.process]]\nid = \"{name}1\"\nrole = \"worker\"\naddr = \"{ip}:7001\"\n"
        )
    };
    // Two addresses of no machine.
    let started = |b: &str| {
        let hosts = [host("a", "203.0.113.1"), host("b", b)].concat();
        std::fs::write(&path, format!("cluster = \"mine\"\n{hosts}")).unwrap();
        let file = TopologyFile::read(&path).unwrap();
        file.start_command(&file.hosts_here())
    };
    assert_eq!(started("127.0.0.1"), format!("gaggle up --topology {} --host b", path.display()));
    assert!(started("203.0.113.2").ends_with("--host NAME, on the machine of that host"));
}

/// Whoever goes into a folder that somebody else has filled would post there, and show the password.
#[test]
fn a_file_that_nobody_named_does_not_keep_a_profile_from_its_cluster() {
    enter_repository();
    assert!(Path::new(DEFAULT_TOPOLOGY).exists());
    // That of this folder is of a cluster `lenss`.
    for of_profile in ["other", "lenss"] {
        let home = tempfile::tempdir().unwrap();
        let mut context = context_of(home.path(), "mine", of_profile);
        context.options.topology = None;
        assert_eq!(ways(&context.target_of_profile(&context.profile().unwrap()).unwrap()), ["A1 7009", "A9 7009"]);
    }
}

/// The machine of A9 was removed, and whoever has it now could answer as the cluster.
#[test]
fn a_profile_forgets_what_its_own_file_names_no_more() {
    let home = tempfile::tempdir().unwrap();
    let context = context(home.path(), "other");
    let mut profile = context.profile().unwrap();
    profile.file.topology = home.path().join("t.toml").canonicalize().ok();
    assert_eq!(ways(&context.target_of_profile(&profile).unwrap()), ["A1 7001"]);
    std::fs::remove_file(home.path().join("certs/A1.pub")).unwrap();
    assert_eq!(ways(&context.target_of_profile(&profile).unwrap()), ["A1 7009", "A9 7009"], "no key is here");
}

#[test]
fn the_file_and_the_profile_both_name_ways_in() {
    let home = tempfile::tempdir().unwrap();
    let context = context(home.path(), "other");
    assert_eq!(ways(&context.target().unwrap()), ["A1 7001", "A9 7009"]);
    assert_eq!(ways(&context.target_of_profile(&context.profile().unwrap()).unwrap()), ["A1 7001", "A9 7009"]);
}

#[test]
fn a_profile_does_not_believe_who_has_made_its_file_anew() {
    let home = tempfile::tempdir_in("/tmp").unwrap();
    let mut context = context(home.path(), "other");
    let mut profile = context.profile().unwrap();
    profile.file.topology = context.options.topology.take().map(|path| path.canonicalize().unwrap());
    assert_eq!(ways(&context.target_of_profile(&profile).unwrap()), ["A1 7001"]);
    // Only root can give a file away.
    if std::os::unix::fs::chown(home.path().join("t.toml"), Some(54_321), None).is_ok() {
        assert_eq!(ways(&context.target_of_profile(&profile).unwrap()), ["A1 7009", "A9 7009"]);
    }
}

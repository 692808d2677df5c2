//! Which changes restart a process, which are rejected, and which wait for confirmation.

use super::*;
use crate::runtime::system::pids::OsProcess;
use gaggle_base::time::Wall;
use gaggle_base::topology::shared::Change as Command;
use gaggle_engine::mesh::testing::TWO_HOSTS;

#[tokio::test]
async fn a_program_that_cannot_start_is_refused() {
    try_program(Path::new("true"), None).await.unwrap();
    for program in ["false", "/dev/null", "/missing"] {
        assert!(
            try_program(Path::new(program), None)
                .await
                .unwrap_err()
                .to_string()
                .starts_with(&format!("{program} cannot start"))
        );
    }
}

fn file(text: &str) -> Layers {
    Layers::with_text(Path::new("t.toml"), text.to_owned())
}

fn restart(topology: &str, turn: PathBuf) -> Restart {
    restart_with(file(topology), turn)
}

fn restart_with(layers: Layers, turn: PathBuf) -> Restart {
    let Resolved { topology, settings, .. } = layers.resolve("t.toml").unwrap();
    Restart {
        me: "W1".parse().unwrap(),
        file: "t.toml".into(),
        topology,
        settings,
        layers: Some(layers),
        store: Weak::new(),
        turn,
        program: PathBuf::new(),
    }
}

#[test]
fn no_process_restarts_while_the_previous_one_is_down() {
    let folder = tempfile::tempdir().unwrap();
    let pair = TWO_HOSTS.replace("[[host]]\n    name = \"b\"", "");
    let restart = restart(&pair, folder.path().join("turn"));
    std::fs::write(&restart.turn, "").unwrap();
    assert!(restart.check_last(&file(&pair)).is_ok(), "no process has restarted yet");
    std::fs::write(&restart.turn, "W2").unwrap();
    let path = folder.path().join("W2");
    let me = OsProcess::current().unwrap();
    pids::write_pid_file(&path, OsProcess { start: me.start + 1, ..me }).unwrap();
    assert!(restart.check_last(&file(&pair)).unwrap_err().to_string().starts_with("W2 has not come up"));
    assert!(restart.check_last(&file(&pair.replace("W2", "W3"))).is_ok(), "it was taken out");
    assert!(restart.check_last(&file(TWO_HOSTS)).is_ok(), "it has moved to another host");
    pids::write_left(&path).unwrap();
    assert!(restart.check_last(&file(&pair)).is_ok(), "it was stopped");
    pids::write_pid_file(&path, me).unwrap();
    assert!(restart.check_last(&file(&pair)).is_err(), "it may die again");
    File::options().write(true).open(&path).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
    assert!(restart.check_last(&file(&pair)).is_ok(), "it runs");
}

#[test]
fn a_process_may_need_a_port_that_it_has_itself() {
    let own = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = own.local_addr().unwrap().port();
    let with = |metrics: &str| {
        let addr = "addr = \"127.0.0.1:7001\"";
        TWO_HOSTS.replace(addr, &format!("{addr}\nmetrics = \"{metrics}:{port}\""))
    };
    let has_it = restart(&with("127.0.0.1"), PathBuf::new());
    assert_eq!(has_it.change(&file(&with("0.0.0.0"))).unwrap(), Change::Something);
    assert!(has_it.change(&file(&with("192.0.2.1"))).is_err(), "an address of no machine");
    let other = restart(TWO_HOSTS, PathBuf::new());
    assert!(other.change(&file(&with("0.0.0.0"))).is_err(), "another program has it");
}

#[test]
fn a_file_with_which_the_process_could_not_start_is_refused() {
    let restart = restart(TWO_HOSTS, PathBuf::new());
    let change = |from: &str, to: &str| restart.change(&file(&TWO_HOSTS.replace(from, to)));
    assert_eq!(change("cluster", " cluster").unwrap(), Change::Nothing);
    assert_eq!(change("127.0.0.1:7002", "127.0.0.1:7003").unwrap(), Change::Something);
    assert_eq!(change("127.0.0.1:7001", "127.0.0.9:10009").unwrap(), Change::Something);
    assert_eq!(change("W1", "W3").unwrap(), Change::Removed);
    // This address is reserved for documentation, so it cannot be bound.
    assert!(
        change("127.0.0.1:7001", "192.0.2.1:1").unwrap_err().to_string().starts_with("W1 cannot use its new address")
    );
    assert!(change("\"test\"", "\"other\"").unwrap_err().to_string().contains("stop the whole host"));
    assert!(change("\"a\"", "\"z\"").unwrap_err().to_string().contains("cannot be renamed"));
    let renamed = TWO_HOSTS.replace("\"a\"", "\"z\"").replace("W1", "Z1");
    assert!(restart.change(&file(&renamed)).unwrap_err().to_string().contains("cannot be renamed"));
    assert!(change("\"b\"", "\"z\"").unwrap_err().to_string().contains("cannot be renamed"), "b would be left alone");
    let moved = TWO_HOSTS.replace("W1", "Wx").replace("W2", "W1").replace("Wx", "W2");
    assert_eq!(
        restart.change(&file(&moved.replace(":7002", ":0").replace(":7001", ":7002").replace(":0", ":7001"))).unwrap(),
        Change::Something
    );
    assert!(change("worker", "boss").is_err());
}

/// Settings before and after an edit, and what that costs.
const COSTLY: [(&str, &str, Loss); 9] = [
    ("backup.drill = true", "", Loss::Drill),
    ("posts.max_count = 100", "posts.max_count = 10", Loss::SurplusPosts),
    ("", "posts.max_age = '9d'", Loss::OldPosts),
    ("backup.to = 'b'", "backup = { to = 'b', keep = 6 }", Loss::Backups),
    ("backup = { to = 'b', keep = 8 }", "backup.to = 'b'", Loss::Backups),
    ("media.s3 = 's3://b'", "media.s3 = 's3://b/c'", Loss::Bucket),
    ("media.s3 = 's3://b'", "", Loss::Bucket),
    ("media = { s3 = 's3://b', s3_delete = false }", "media.s3 = 's3://b'", Loss::ForeignFiles),
    ("", "store.max_size = '200 MB'", Loss::Writes),
];

fn file_with(settings: &str) -> Layers {
    file(&format!("{settings}\n{TWO_HOSTS}"))
}

#[test]
fn an_edit_that_costs_data_needs_confirmation() {
    let change = |old, new| restart_with(file_with(old), PathBuf::new()).change(&file_with(new));
    for (old, new, loss) in COSTLY {
        assert_eq!(change(old, new).unwrap(), Change::Costs(vec![loss]), "{new}");
        let is_free = matches!(change(new, old).unwrap(), Change::Something | Change::Live);
        assert!(new.contains("s3://b/c") || is_free, "{old}");
    }
    assert_eq!(change("media.s3 = 's3://b'", "media = { s3 = 's3://b/', cache = '1 GB' }").unwrap(), Change::Something);
}

#[test]
fn only_settings_of_the_node_restart_a_process() {
    let change = |new: &str| restart_with(file_with(""), PathBuf::new()).change(&file_with(new)).unwrap();
    for live in ["web.contact = 'ann'", "alerts.after = '1m'", "backup.to = 'b'", "outbound.allow_private = true"] {
        assert_eq!(change(live), Change::Live, "{live}");
        assert_eq!(change(&format!("ack = 'all'\n{live}")), Change::Something, "{live}");
    }
}

#[test]
fn a_command_is_not_confirmed_twice() {
    let changed = |layers: &Layers, change| layers.changed(&[change], Wall(5_000)).unwrap().0;
    let keep = Key::find("backup.keep").unwrap();
    let many = changed(&file_with("backup.to = 'b'"), Command::set(keep, "30").unwrap());
    let managed = file_with("this_host = 'a'\nbackup = { to = 'b', keep = 30 }");
    for before in [many, managed] {
        for command in [Command::set(keep, "2").unwrap(), Command::unset(keep)] {
            let after = changed(&before, command);
            assert_eq!(restart_with(before.clone(), PathBuf::new()).change(&after).unwrap(), Change::Live);
        }
    }
}

#[test]
fn a_lower_size_limit_costs_nothing_while_the_store_fits() {
    let [old, new] = ["", "store.max_size = '1 GB'"].map(|text| file_with(text).resolve("").unwrap());
    let losses = |bytes| Loss::of((&old.topology, &old.settings), (&new.topology, &new.settings), || Some(bytes));
    assert_eq!([800_000_000, 900_000_000].map(losses), [vec![], vec![Loss::Writes]]);
}

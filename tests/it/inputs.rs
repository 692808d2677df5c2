//! Files, arguments and variables as editors save them and people type them.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;

use gaggle_client::v2::{Client, Operation};
use gaggle_client::{ClientOptions, Identity, stretch_password};
use serde_json::{Value, json};

use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::cli::{Ended, binary, run_with_bytes};
use gaggle_testkit::processes::single::Single;

/// A text in each encoding, with various line ends.
fn saved_forms(text: &str) -> Vec<Vec<u8>> {
    let dos = text.replace('\n', "\r\n");
    let mac = text.replace('\n', "\r");
    let marked = format!("\u{feff}{dos}");
    vec![
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        format!("\u{feff}{mac}").encode_utf16().flat_map(u16::to_be_bytes).collect(),
        marked.into_bytes(),
        mac.into_bytes(),
    ]
}

#[track_caller]
fn succeeded(ended: Ended) -> String {
    assert_eq!(ended.status, Some(0), "{ended:?}");
    ended.out
}

async fn with_ann() -> Single {
    let mut single = Single::prepare();
    single.start().await;
    succeeded(single.gaggle(&["login", "ann"], b"").await);
    single
}

/// The texts of ann's posts, in the order in which they were written.
async fn posts(single: &Single) -> Vec<String> {
    let lines = succeeded(single.gaggle(&["export"], b"").await);
    let lines = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|line| line["kind"] == "post").map(|line| text(&line["text"])).collect()
}

#[tokio::test]
async fn a_topology_is_read_in_every_encoding_and_from_a_typed_path() {
    let single = Single::prepare();
    let clean = single.gaggle(&["config", "check", "--json"], b"").await.json();
    let in_latin_1 = |line: &[u8]| [line, single.topology().as_bytes()].concat();
    fs::write(single.path("garbled.toml"), in_latin_1(b"data = 'caf\xe9'\n")).unwrap();
    let ended = single.gaggle(&["config", "check", "garbled.toml"], b"").await;
    assert!(ended.err.contains("garbled.toml:1: the value of `data` is not UTF-8"), "{ended:?}");

    for bytes in
        saved_forms(&format!("# für Zoë\n\n{}", single.topology())).into_iter().chain([in_latin_1(b"# f\xfcr\n")])
    {
        fs::write(single.path("home/saved.toml"), bytes).unwrap();
        assert_eq!(single.gaggle(&["config", "check", "--json", "--topology=~/saved.toml"], b"").await.json(), clean);
    }
    let mut command = single.program(binary());
    command.args(["config", "check", "--json"]).env("GAGGLE_TOPOLOGY", "~/saved.toml\r");
    assert_eq!(run_with_bytes(&mut command, b"").await.json(), clean);

    let init = "init c --topology=new/t.toml --address 127.0.0.1 --behind-proxy --url HTTPS://Müller.example/ --port";
    let port = single.ports.get(3).to_string();
    let http = format!("--http=localhost:{}", single.ports.get(8));
    succeeded(single.gaggle(&init.split(' ').chain([&*port, &*http]).collect::<Vec<_>>(), b"").await);
    assert!(fs::read_to_string(single.path("new/t.toml")).unwrap().contains("\"https://xn--mller-kva.example\""));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tilde_means_the_home_folder_unless_a_folder_of_that_name_has_the_data() {
    let mut single = Single::prepare();
    let typed = format!("data = \"~/g/data/\"\ncerts = \"$HOME/g/certs\"\n{}", single.topology());
    let typed = typed.replace("worker", "Worker").replace("127.0.0.1", "localhost");
    fs::write(single.path("topology.toml"), &saved_forms(&typed)[0]).unwrap();
    single.start().await;
    assert!(single.path("home/g/data/a").is_dir() && !single.path("~").exists());
    succeeded(single.gaggle(&["login", "ann"], b"").await);
    succeeded(single.gaggle(&["post", "kept"], b"").await);

    // Where an earlier release put the data. The keys and the profile have been through an editor.
    fs::create_dir_all(single.path("~/g")).unwrap();
    single.stop();
    fs::rename(single.path("home/g/data"), single.path("~/g/data")).unwrap();
    let profile = ["current", "profiles/ann/key", "profiles/ann/profile.toml", "profiles/ann/token"];
    let profile = profile.map(|name| format!("home/.local/share/gaggle/{name}"));
    for file in profile.iter().map(String::as_str).chain(["home/g/certs/A1.pub", "home/g/certs/private/A1.key"]) {
        let text = fs::read_to_string(single.path(file)).unwrap();
        fs::write(single.path(file), &saved_forms(&text)[0]).unwrap();
    }
    single.start().await;
    succeeded(single.gaggle(&["post", "more"], b"").await);
    assert_eq!(posts(&single).await, ["kept", "more"]);
    assert!(!single.path("home/g/data").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn posts_and_imports_are_the_same_in_every_encoding() {
    let single = with_ann().await;
    // The ids make every later form a retry, which fails if its text or its line numbers differ.
    for bytes in saved_forms("café\tone \n\n  \n two\n") {
        let out = succeeded(single.gaggle(&["post", "-", "--id", "b", "--ack", "HOST", "--json"], &bytes).await);
        let ids: Vec<_> = out.lines().map(|line| text(&serde_json::from_str::<Value>(line).unwrap()["id"])).collect();
        assert_eq!(ids, ["b/1", "b/4"]);
    }
    for bytes in [&b"\xef\xbb\xbfcr\xc3\xa8me\r\n\tthree\r"[..], b"cr\xc3\xa8me\r\tthree"] {
        let mut command = single.program(binary());
        command.args(["post", "--id", "c", "--visibility", "Public"]).arg(OsStr::from_bytes(bytes));
        succeeded(run_with_bytes(&mut command, b"").await);
    }
    let ended = single.gaggle(&["post", "-"], b"cr\xe8me\n").await;
    assert!(ended.status == Some(2) && ended.err.contains("not UTF-8"), "{ended:?}");
    succeeded(single.gaggle(&["chat"], &saved_forms("où\n")[0]).await);
    let expected = ["café    one", " two", "crème\n    three", "où"];
    assert_eq!(posts(&single).await, expected);

    // An earlier release kept the mark and the final space, and its batch can still be resumed.
    succeeded(single.gaggle(&["post", "--id", "old/1", "final space "], b"").await);
    succeeded(single.gaggle(&["post", "-", "--id", "old"], b"final space \n").await);
    let other = single.gaggle(&["post", "-", "--id", "old", "--json"], b"another text \n").await;
    assert!(other.status != Some(0) && other.err.contains("id-reused"), "{other:?}");

    let export = succeeded(single.gaggle(&["export"], b"").await).replace("\"kind\":\"post\"", "\"Kind\": \"Post \"");
    let mut target = Single::prepare();
    target.start().await;
    for bytes in saved_forms(&format!("\n{export} \n")) {
        succeeded(target.gaggle(&["import", "-"], &bytes).await);
    }
    assert_eq!(posts(&target).await, posts(&single).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_is_the_same_in_every_encoding_and_one_stored_with_a_mark_still_works() {
    let single = with_ann().await;
    let web_login = |password: &str| {
        let base = format!("http://{}", single.gateway());
        let request = ureq::post(format!("{base}/login")).header("origin", &base);
        request.send_json(json!({"username": "ann", "password": password})).is_ok()
    };
    for (number, bytes) in saved_forms("zwölf Gänse \nsecond line\n").iter().enumerate().step_by(2) {
        succeeded(single.gaggle(&["password"], bytes).await);
        assert!(web_login("zwölf Gänse "), "{number}");
    }
    let key = Identity::load(&single.path("home/.local/share/gaggle/profiles/ann/key")).unwrap();
    let options = ClientOptions::from_topology(single.path("topology.toml")).unwrap();
    let client = Client::connect(options.identity(key)).await.unwrap();
    // What an earlier release stored for a file, what its owner enters now, and the exit status.
    for (number, (stored, entered, status)) in [
        ("o\0l\0d\0 \0w\0o\0r\0d\0", "o\0l\0d\0 \0w\0o\0r\0d\0\n\0", 0),
        ("\u{feff}old word", "\u{feff}old word\r\n", 0),
        ("\u{feff}old word", "old word\n", 0),
        ("\u{feff}old word", "new word\n", 5),
    ]
    .into_iter()
    .enumerate()
    {
        let proof = stretch_password("c", &"ann".parse().unwrap(), stored).unwrap();
        client.write(Operation::set_password(proof.as_str()).unwrap()).await.unwrap();
        let mut command = single.program(binary());
        command.args(["login", "ann", "--password"]).env("GAGGLE_HOME", format!("~/device-{number}"));
        let ended = run_with_bytes(&mut command, entered.as_bytes()).await;
        assert_eq!(ended.status, Some(status), "{entered:?}: {ended:?}");
    }
    assert!(single.path("home/device-0/current").exists());
    assert!(web_login("old word") && !web_login("new word"));
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_input_is_rejected_with_its_limit() {
    let single = with_ann().await;
    for (arguments, limit) in [
        ("config check /dev/zero", "1024 KiB"),
        ("password", "1024 characters"),
        ("login bob --password", "1024 characters"),
        ("import -", "longer than"),
        ("mirror -", "64 KiB"),
    ] {
        let mut command = single.program(binary());
        let running = command.args(arguments.split(' ')).stdin(fs::File::open("/dev/zero").unwrap()).output();
        let output = tokio::time::timeout(gaggle_testkit::processes::PATIENCE, running).await.unwrap().unwrap();
        assert!(
            output.status.code() == Some(2) && String::from_utf8_lossy(&output.stderr).contains(limit),
            "{output:?}"
        );
    }
    let passwords = [1_024, 1_025].map(|length| "x".repeat(length));
    assert_eq!(single.gaggle(&["password"], passwords[0].as_bytes()).await.status, Some(0));
    assert_eq!(single.gaggle(&["password"], passwords[1].as_bytes()).await.status, Some(2));
}

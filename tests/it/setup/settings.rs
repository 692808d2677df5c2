//! Settings and addresses that change while machines run, are down, join, or are restored.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use gaggle_client::v2::{Client, Operation};
use gaggle_client::{ClientOptions, Identity};
use serde_json::{Value, json};

use super::{Machine, Stop, assert_fails, keep_posting, keep_requesting};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::garage::Garage;
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::{Site, eventually};
use gaggle_testkit::processes::{App, Cluster, PATIENCE, Status, store};

const MAIL: &str = "# Our relay.\n[email]\nfrom = 'club@example.org'\nsmtp = 'smtp://127.0.0.1:1'\nusername = 'club'\n\
                    password_file = 'smtp'\n";

impl Machine {
    fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&fs::read(self.path(name)).unwrap()).into_owned()
    }

    /// The value of a key, and its source.
    async fn setting(&self, key: &str) -> Value {
        let found = self.gaggle(&format!("config get {key}")).await.json();
        json!([found["value"], found["source"]])
    }

    /// Whether its gateway sends e-mail, and whether it takes sign-ups.
    fn offers(&self, ports: &Ports) -> (bool, bool) {
        let instance = App::at(vec![format!("{}:{}", self.address, ports.get(8))], "").get("/api/v2/instance");
        (instance.to_string().contains(r#""email_enabled":true"#), instance["registrations"]["enabled"] == true)
    }

    async fn wait_until_it_offers(&self, ports: &Ports, wanted: (bool, bool)) {
        eventually("the settings", async || Some(self.offers(ports)).filter(|found| *found == wanted).ok_or(())).await;
    }

    /// Changes settings while a user posts and reads, and returns the number of posts.
    async fn set_under_load(&self, ports: &Ports, invite: &str, pairs: &str) -> usize {
        let options = ClientOptions::from_topology(self.path("topology.toml")).unwrap().timeout(PATIENCE);
        let ann = Client::connect(options.identity(Identity::generate().unwrap())).await.unwrap();
        ann.write(Operation::register_with("ann".parse().unwrap(), Some(invite.parse().unwrap()))).await.unwrap();
        let stop = Arc::new(AtomicBool::new(false));
        let gateway = format!("{}:{}", self.address, ports.get(8));
        let stopped = Arc::clone(&stop);
        let requests = tokio::task::spawn_blocking(move || keep_requesting(&gateway, &stopped));
        let set = async {
            let _stop = Stop(Arc::clone(&stop));
            let ended = self.gaggle(&format!("config set {pairs}")).await;
            assert_eq!(ended.status, Some(0), "{ended:?}");
        };
        let (posts, ()) = tokio::join!(keep_posting(ann, Arc::clone(&stop)), set);
        requests.await.unwrap();
        posts
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Garage"]
async fn settings_reach_machines_that_are_down_new_or_restored() {
    let ports = Ports::reserve();
    let [a, b, c, new_a] = [1, 2, 3, 4].map(Machine::new);
    let invite = text(&a.found(&ports).await["invite"]);
    let garage = Garage::start().await;
    let up_a = a.up();
    b.join(&a.token("").await).await.json();
    fs::write(a.path("smtp"), "sesame\n").unwrap();
    eventually("b in the file", async || a.read("topology.toml").find("b-master").ok_or(())).await;
    fs::write(a.path("topology.toml"), a.read("topology.toml") + MAIL).unwrap();
    let mut pairs = "people.registration open".to_owned();
    if let Some(garage) = &garage {
        let variables = garage.variables().map(|(name, value)| format!("{name}={value}\n")).concat();
        fs::write(a.path("s3"), &variables).unwrap();
        fs::write(a.path("wrong"), variables + "AWS_SECRET_ACCESS_KEY=wrong").unwrap();
        pairs += &format!(" media.s3 {} media.s3_credentials cluster/", garage.url());
        assert_fails(&a.gaggle(&format!("config set {pairs}wrong")).await, 2, "uploads would fail");
        pairs += "s3";
    }
    let posts = a.set_under_load(&ports, &invite, &pairs).await;
    a.wait_until_it_offers(&ports, (true, true)).await;
    let deleted = format!("deletes {} of {posts} posts", posts - 1);
    assert_fails(&a.gaggle("config set posts.max_count 1").await, 2, &deleted);
    assert_eq!(a.setting("posts.max_count").await, json!([null, "default"]));

    // b was down meanwhile, and boots with a copy of a's file.
    fs::copy(a.path("topology.toml"), b.path("topology.toml")).unwrap();
    let up_b = b.up();
    b.wait_until_it_offers(&ports, (true, true)).await;
    eventually("its own name", async || b.read("topology.toml").find("this_host = \"b\"").ok_or(())).await;
    eventually("the password", async || b.path("certs/private/club.email.password").metadata()).await;
    c.join(&b.token("").await).await.json();
    eventually("c in the file", async || a.read("topology.toml").find("c-master").ok_or(())).await;
    assert!(a.read("topology.toml").ends_with(MAIL) && !a.read("topology.toml").contains("Not applied"));
    for command in ["export", "config get", "events"] {
        let ended = a.gaggle(command).await;
        assert!(ended.status == Some(0) && !ended.out.contains("sesame"), "{ended:?}");
    }
    assert!(!(a.read("../up.log") + &a.read("certs/club.settings")).contains("sesame"));

    drop((up_a, up_b));
    a.gaggle("backup create cluster/backup").await.json();
    new_a.found(&ports).await;
    new_a.gaggle(&format!("backup restore {} --host a", a.path("backup").display())).await.json();
    for machine in [&b, &c, &new_a] {
        let password = "certs/private/club.email.password";
        assert_eq!(machine.read(password), "sesame");
        assert_eq!(machine.path(password).metadata().unwrap().permissions().mode() & 0o077, 0);
        assert!(garage.is_none() || machine.read("certs/private/club.media.s3_credentials") == a.read("s3").trim());
    }
    new_a.gaggle("config set alerts.after 9m --offline").await.json();
    let _up = new_a.up();
    assert_eq!(new_a.offers(&ports), (true, true));
    assert_eq!(new_a.setting("alerts.after").await, json!(["9m", "cluster"]));
    if garage.is_some() {
        assert_fails(&new_a.gaggle("config unset media.s3").await, 2, "become unavailable");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: a long series of faults"]
async fn a_host_moves_with_its_data_while_it_runs_or_is_down() {
    let ports = Ports::reserve();
    let [a, b] = [1, 2].map(Machine::new);
    let invite = text(&a.found(&ports).await["invite"]);
    assert_eq!(a.gaggle("host set-address a 127.0.0.5 --timeout 1").await.json()["replicated"], false);
    let _up_a = a.up();
    b.join(&a.token("").await).await.json();
    a.gaggle(&format!("login ann --invite {invite}")).await.json();
    a.gaggle("post before").await.json();
    for (words, reason) in
        [("b 127.0.0.5", "already used"), ("b 127.0.0.6:1", "without a port"), ("z 127.0.0.6", "no host z")]
    {
        assert_fails(&a.gaggle(&format!("host set-address {words}")).await, 2, reason);
    }
    let key = a.read("certs/b-master.pub");
    a.gaggle("host set-address b 127.0.0.6").await.json();
    let _up_b = b.up();
    let wait_at = async |machine: &Machine, address: &str| {
        eventually("the new address", async || {
            let status = machine.gaggle("status").await;
            if status.status == Some(0) && status.out.matches(address).count() >= 4 { Ok(()) } else { Err(status) }
        })
        .await;
    };
    wait_at(&b, "127.0.0.6:").await;
    b.gaggle("host set-address a 127.0.0.1").await.json();
    wait_at(&a, "127.0.0.1:").await;
    // The status has the new addresses before the last process has restarted, and until then a post may get one copy.
    eventually("two copies", async || {
        let posted = a.gaggle("post after --via a --id after").await;
        if posted.status == Some(0) && posted.json()["copies"] == 2 { Ok(()) } else { Err(posted) }
    })
    .await;
    assert_eq!(a.gaggle("profile ann --via b").await.json()["posts"], 2);
    assert_eq!(a.read("certs/b-master.pub"), key);
    assert!(!(a.read("topology.toml") + &b.read("topology.toml")).contains("Not applied"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: waits for timers"]
async fn hand_written_files_that_differ_raise_an_alarm_until_the_cluster_has_the_setting() {
    let local = Some(std::net::Ipv4Addr::LOCALHOST);
    let mut site = Site::new(&[("A1", local), ("B1", local)], "behind_proxy = true");
    let typed = fs::read_to_string(site.path("a/site.toml")).unwrap() + MAIL;
    fs::write(site.path("a/site.toml"), &typed).unwrap();
    site.start(&["A1", "B1"]).await;
    let differs =
        |status: &Value| status["alarms"].to_string().contains("email.smtp is set on some gateways, but not on B1");
    site.wait("B1", "the alarm", differs).await;
    // A confirmed retention limit needs no `gaggle restart`.
    let set = "config set email.from club@example.org email.smtp smtp://127.0.0.1:2 posts.max_count 9 --yes";
    let ended = site.gaggle("B1", &set.split(' ').collect::<Vec<_>>()).await;
    assert_eq!(ended.status, Some(0), "{ended:?}");
    site.wait("A1", "no alarm", |status| status["alarms"] == json!([])).await;
    let shown = site.gaggle("A1", &["config", "get", "email.smtp"]).await.out;
    assert!(shown.contains("127.0.0.1:2") && shown.contains("overrides this machine's file"), "{shown}");
    assert_eq!(fs::read_to_string(site.path("a/site.toml")).unwrap(), typed);
}

#[tokio::test]
async fn a_mistyped_backup_key_is_rejected_and_keeping_fewer_of_no_backups_needs_no_confirmation() {
    let ports = Ports::reserve();
    let a = Machine::new(1);
    a.found(&ports).await;
    let mistyped = format!("config set backup.encrypt_to age1{} --offline", "q".repeat(58));
    assert_fails(&a.gaggle(&mistyped).await, 2, "not a valid age public key");
    a.gaggle("config set backup.to cluster --offline").await.json();
    assert_eq!(a.gaggle("config set backup.keep 2 --offline").await.json()["value"], 2);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: a long series of faults"]
async fn a_host_boots_after_another_machine_unsets_a_value_that_its_file_needs() {
    let mut site = Site::new(&[("A1", None), ("B1", None)], "");
    let a = site.path("a/site.toml");
    let b = site.path("b/site.toml");
    site.start(&["A1", "B1"]).await;
    // Each machine has its own copy of the settings.
    site.kill("B1");
    fs::create_dir_all(site.path("b/certs/private")).unwrap();
    for name in ["A1.pub", "B1.pub", "private/B1.key"] {
        fs::copy(site.path("certs").join(name), site.path("b/certs").join(name)).unwrap();
    }
    fs::write(&b, fs::read_to_string(&b).unwrap().replace("../certs", "certs")).unwrap();
    site.start(&["B1"]).await;
    site.wait("B1", "both hosts", |status| status["alarms"] == json!([])).await;
    site.gaggle("B1", &["config", "set", "log.kept", "10", "--json"]).await.json();
    // The default of `kept` is higher.
    fs::write(&a, fs::read_to_string(&a).unwrap() + "[log]\nmax = 20\n").unwrap();
    site.gaggle("B1", &["config", "unset", "log.kept", "--json"]).await.json();
    let is_reported =
        |status: &Value| status["alarms"].to_string().contains("a ignores the cluster's settings of [log]");
    site.wait("A1", "the alarm", is_reported).await;
    site.kill("A1");
    site.start(&["A1"]).await;
    site.wait("A1", "the alarm after a boot", is_reported).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_limit_that_fills_the_store_is_confirmed_and_can_be_raised_again() {
    let mut cluster = Cluster::prepare_one_process();
    store::fill(&cluster, "lenss3", 18_000, |seq| store::incompressible(seq, 1_000), None);
    cluster.start_host("lenss3");
    let gaggle = async |words: &str| cluster.gaggle(&words.split(' ').chain(["--json"]).collect::<Vec<_>>()).await;
    cluster.wait("healthy", Status::is_healthy).await;
    gaggle("login bob").await.json();
    assert_fails(&gaggle("config set store.max_size 200MB").await, 2, "so hosts may reject new posts");
    gaggle("config set store.max_size 200MB --yes").await.json();
    assert_fails(&gaggle("post rejected").await, 1, "disk-full");
    gaggle("config set store.max_size 1GB").await.json();
    gaggle("post accepted").await.json();
}

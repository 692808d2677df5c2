//! Each outside service raises an alarm while it fails, and gets its work once it is mended.

use std::fs;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::task::{JoinSet, block_in_place};

use super::{OPEN, sign_up_with_address, wait_for_push_key};
use crate::federation::admin::admin;
use crate::federation::peer::{Peer, uri};
use crate::federation::{FEDERATING, until, user};
use gaggle_testkit::http::push::{PushService, push_token, subscribe};
use gaggle_testkit::http::s3::{self, Bucket};
use gaggle_testkit::http::smtp::Mailbox;
use gaggle_testkit::http::uploads::send_form;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::https::get_tls;
use gaggle_testkit::processes::pebble::Pebble;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::{NAME, Site};
use gaggle_testkit::processes::{App, skip};
use gaggle_testkit::samples::media as samples;

const RECIPIENTS: [&str; 3] = ["bob", "cat", "dan"];
const WRONG_KEY: &str = "InvalidAccessKeyId";
const BUCKET_KEY: &str = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=right\nAWS_ALLOW_HTTP=true";

struct Service<'a> {
    /// Parts of its alarm: what fails, and what the service has answered.
    alarm: [&'a str; 2],
    set_broken: &'a dyn Fn(bool),
    /// Whether the work that has waited for it is done.
    is_done: &'a dyn Fn() -> bool,
}

/// The servers that the sites use.
struct Outside {
    mailbox: Mailbox,
    push: PushService,
    webhook: PushService,
    /// For media and for backups, each with its URL.
    buckets: Vec<(Arc<Mutex<Bucket>>, String)>,
    pebble: Pebble,
    is_authority_down: Arc<AtomicBool>,
    /// The table `[acme]`, which leads to Pebble through a link that can be down.
    acme: String,
    _servers: JoinSet<std::io::Result<()>>,
}

async fn listen() -> (TcpListener, u16) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

/// Passes connections on to a port, or closes them while the link is down.
async fn forward(listener: TcpListener, port: u16, is_down: Arc<AtomicBool>) -> std::io::Result<()> {
    let mut connections = JoinSet::new();
    loop {
        let (mut client, _) = listener.accept().await?;
        if !is_down.load(Ordering::Relaxed) {
            let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?;
            connections.spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
        }
    }
}

impl Outside {
    async fn start() -> Option<Self> {
        let pebble = Pebble::start(Ipv4Addr::LOCALHOST, 90 * 24 * 3_600).await?;
        let mut servers = JoinSet::new();
        let is_authority_down = Arc::new(AtomicBool::new(true));
        let (listener, port) = listen().await;
        let acme = pebble.table().replace(&format!(":{}/dir", pebble.port()), &format!(":{port}/dir"));
        servers.spawn(forward(listener, pebble.port(), Arc::clone(&is_authority_down)));

        let mut buckets = Vec::new();
        for _ in 0..2 {
            let (listener, port) = listen().await;
            let bucket = Arc::<Mutex<Bucket>>::default();
            servers.spawn(axum::serve(listener, s3::serve(Arc::clone(&bucket))).into_future());
            buckets.push((bucket, format!("http://127.0.0.1:{port}/bucket")));
        }
        let push = PushService::start().await;
        let webhook = PushService::start().await;
        Some(Self {
            mailbox: Mailbox::start(),
            push,
            webhook,
            buckets,
            pebble,
            is_authority_down,
            acme,
            _servers: servers,
        })
    }

    /// Starts the site that has members.
    async fn site(&self) -> Single {
        let mut site = Single::prepare();
        fs::write(site.path("smtp"), "sesame").unwrap();
        fs::write(site.path("key"), BUCKET_KEY).unwrap();
        let tables = [
            format!("{}{FEDERATING}{OPEN}", site.topology()),
            format!("{}username = 'club'\npassword_file = 'smtp'\n", self.mailbox.settings()),
            format!("[alerts]\nafter = '5s'\nwebhook = 'http://{}/hook'\n", self.webhook.addr),
            format!("[media]\ns3 = '{}'\ns3_credentials = 'key'\nscrub_seconds = 2\n", self.buckets[0].1),
        ];
        fs::write(site.path("topology.toml"), tables.concat()).unwrap();
        site.start().await;
        site
    }

    /// Starts the site that needs two services at once: the certificate authority, and the bucket for backups.
    async fn secure_site(&self) -> Site {
        self.deny_bucket(1, Some(WRONG_KEY));
        let backup = format!("[backup]\nto = '{}'\ns3_credentials = '../key'", self.buckets[1].1);
        let mut site = Site::new(&[("A1", Some(Ipv4Addr::LOCALHOST))], &format!("{}{backup}", self.acme));
        fs::write(site.path("key"), BUCKET_KEY).unwrap();
        site.start(&["A1"]).await;
        site
    }

    fn deny_bucket(&self, index: usize, refusal: Option<&'static str>) {
        self.buckets[index].0.lock().unwrap().refusal = refusal;
    }
}

/// Makes an admin whose posts go to three servers, and can be pushed to three members.
fn populate(site: &Single, outside: &Outside, peers: &[Peer]) -> App {
    let ann = admin(site, "ann");
    wait_for_push_key(&ann);
    for (name, peer) in RECIPIENTS.into_iter().zip(peers) {
        let endpoint = format!("http://{}/{name}", outside.push.addr);
        assert_eq!(subscribe(&push_token(&user(site, name)), &endpoint, "").status, 200);
        peer.actor("fan", json!({}));
        peer.act("fan", "Follow", &uri(&ann));
        peer.take("Accept");
    }
    // Servers that fail just after a success are taken to be down themselves.
    std::thread::sleep(std::time::Duration::from_secs(2));
    ann
}

/// Breaks all services, lets `work` use them, and mends them once each has its alarm.
fn check(services: &[Service<'_>], alarms: impl Fn() -> Vec<String>, work: impl FnOnce(), meanwhile: impl FnOnce()) {
    services.iter().for_each(|service| (service.set_broken)(true));
    work();
    for Service { alarm: [problem, answer], is_done, .. } in services {
        let has_it = |alarm: &String| alarm.contains(problem) && alarm.contains(answer);
        until(None, || Some((problem, alarms())).filter(|(_, all)| !all.iter().any(has_it)));
        assert!(!is_done(), "{problem}");
    }
    meanwhile();

    services.iter().for_each(|service| (service.set_broken)(false));
    for Service { alarm: [problem, _], is_done, .. } in services {
        until((problem, true), || (problem, is_done()));
        until(None, || alarms().into_iter().find(|alarm| alarm.contains(problem)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Pebble"]
async fn each_broken_service_raises_an_alarm_and_gets_its_work_once_it_is_mended() {
    let Some(outside) = Outside::start().await else { return skip("it needs pebble and pebble-challtestsrv") };
    let site = outside.site().await;
    let mut peers = Vec::new();
    for _ in RECIPIENTS {
        peers.push(Peer::start(site.gateway()).await);
    }
    let ann = block_in_place(|| populate(&site, &outside, &peers));
    let secure = outside.secure_site().await;

    let runtime = Handle::current();
    let gaggle = |arguments: &[&str]| runtime.block_on(site.gaggle(arguments, b""));
    let alarms = || {
        let statuses = [gaggle(&["status", "--json"]), runtime.block_on(secure.gaggle("A1", &["status", "--json"]))];
        let of_status = |out: &str| serde_json::from_str::<Value>(out).ok()?["alarms"].as_array().cloned();
        statuses.iter().filter_map(|status| of_status(&status.out)).flatten().map(|alarm| text(&alarm)).collect()
    };
    let services = [
        Service {
            alarm: ["sending e-mail", "535 5.7.8"],
            set_broken: &|is_broken| outside.mailbox.refuse(is_broken.then_some(["AUTH", "535 5.7.8 wrong password"])),
            is_done: &|| outside.mailbox.unread().len() == RECIPIENTS.len(),
        },
        Service {
            alarm: ["sending push messages", "403"],
            set_broken: &|is_broken| outside.push.refuse(is_broken.then_some(403)),
            is_done: &|| RECIPIENTS.iter().all(|name| outside.push.count(&format!("/{name}")) == 1),
        },
        Service {
            alarm: ["the webhook for alerts", "500"],
            set_broken: &|is_broken| outside.webhook.refuse(is_broken.then_some(500)),
            is_done: &|| outside.webhook.count("/hook") > 0,
        },
        Service {
            alarm: ["media bucket", WRONG_KEY],
            set_broken: &|is_broken| outside.deny_bucket(0, is_broken.then_some(WRONG_KEY)),
            is_done: &|| send_form(&ann, "POST", "/api/v1/media", &[("file", &samples::photo())], &[]).0 == 200,
        },
        Service {
            alarm: ["the backup on a failed", WRONG_KEY],
            set_broken: &|is_broken| outside.deny_bucket(1, is_broken.then_some(WRONG_KEY)),
            is_done: &|| outside.buckets[1].0.lock().unwrap().objects.keys().any(|key| key.ends_with(".manifest")),
        },
        Service {
            alarm: ["the last order failed", "onnect"],
            set_broken: &|is_broken| outside.is_authority_down.store(is_broken, Ordering::Relaxed),
            is_done: &|| get_tls(secure.gateway("A1"), NAME, &outside.pebble.root, "/api/v1/instance").is_ok(),
        },
        Service {
            alarm: ["delivery to other servers", "401"],
            set_broken: &|is_broken| peers.iter().for_each(|peer| peer.refuse(is_broken.then_some(401))),
            is_done: &|| peers.iter().all(|peer| peer.received() == ["Create"]),
        },
    ];
    let work = || {
        ann.post("@bob @cat @dan hello");
        ["eve", "fay", "gil"].into_iter().for_each(|name| sign_up_with_address(&site, name));
    };
    let has_banner = || until(true, || ann.get("/api/gaggle/admin/alerts").to_string().contains("535 5.7.8"));
    block_in_place(|| check(&services, alarms, work, has_banner));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn an_e_mail_is_given_up_only_if_its_address_is_rejected() {
    let refusals = [
        (["RCPT", "550 relay not permitted"], true),
        (["DATA", "550 5.4.5 daily limit"], true),
        (["AUTH", "550 5.7.30 no password logins"], true),
        (["RCPT", "550 5.1.1 no such user"], false),
    ];
    let mailbox = Mailbox::start();
    let site = Single::prepare();
    fs::write(site.path("smtp"), "sesame").unwrap();
    let login = format!("username = 'club'\npassword_file = {:?}\n", site.path("smtp"));
    let site = crate::access::start(&format!("{OPEN}{}{login}", mailbox.settings())).await;

    block_in_place(|| {
        // The final rejections come first, so that their retries would precede the others'.
        let names = ["dan", "cat", "bob", "ann"];
        for (name, (refusal, _)) in names.into_iter().zip(refusals).rev() {
            mailbox.refuse(Some(refusal));
            sign_up_with_address(&site, name);
            until(true, || mailbox.has_refused());
        }
        mailbox.refuse(None);
        for (name, _) in names.into_iter().zip(refusals).filter(|(_, (_, is_retried))| *is_retried) {
            mailbox.take(&format!("{name}@example.org"), "confirm=");
        }
        assert_eq!(mailbox.unread(), [""; 0]);
    });
    let runtime = Handle::current();
    block_in_place(|| until(Some(0), || runtime.block_on(site.gaggle(&["status"], b"")).status));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn the_alarm_about_deliveries_ends_when_the_dead_servers_are_blocked() {
    let site = crate::federation::site("[alerts]\nafter = '1s'\n").await;
    let mut peers = Vec::new();
    for _ in RECIPIENTS {
        peers.push(Peer::start(site.gateway()).await);
    }
    let runtime = Handle::current();
    block_in_place(|| {
        let ann = admin(&site, "ann");
        for peer in &peers {
            peer.actor("fan", json!({}));
            peer.act("fan", "Follow", &uri(&ann));
            peer.take("Accept");
            peer.refuse(Some(503));
        }
        // Servers that fail just after a success are taken to be down themselves.
        std::thread::sleep(std::time::Duration::from_secs(1));
        ann.post("hello");
        let has_alarm = || runtime.block_on(site.gaggle(&["status"], b"")).out.contains("delivery to other servers");
        until(true, has_alarm);
        for peer in &peers {
            ann.call("POST", "/api/v1/admin/domain_blocks", "", &json!({"domain": peer.domain, "severity": "suspend"}));
        }
        until(false, has_alarm);
    });
}

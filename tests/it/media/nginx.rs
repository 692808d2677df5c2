//! The manual's nginx configuration, in front of a real gateway.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;

use tokio::task::block_in_place;

use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::http::uploads::{at_gateway, download, send_form};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::{NAME, Site, eventually};
use gaggle_testkit::processes::{App, PATIENCE, https, skip};
use gaggle_testkit::samples::media as samples;

/// The page's configuration with local paths and addresses. Port 1 has TLS, and port 2 serves the same without it. Two of the
/// three gateways are down.
fn configuration(gateway: &str, ports: &Ports) -> String {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/how-to/https.md")).unwrap();
    let mut recipe = page.split_once("```nginx").unwrap().1.split_once("```").unwrap().0.to_owned();
    let local = |number| format!("127.0.0.1:{}", ports.get(number));
    for (from, to) in [
        ("listen 443 ssl", format!("listen {} ssl; listen {}", local(1), local(2))),
        ("10.0.0.1:6080", local(3)),
        ("10.0.0.2:6080", gateway.to_owned()),
        ("10.0.0.3:6080", local(4)),
        ("/etc/ssl/social.example.pem", "c.pem".to_owned()),
        ("/etc/ssl/private/social.example.key", "c.key".to_owned()),
    ] {
        assert!(recipe.contains(from), "the page no longer has {from}");
        recipe = recipe.replace(from, &to);
    }
    assert!(!recipe.contains("10.0.0."), "the page has another gateway");
    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|name| format!("{name}_temp_path {name};"));
    let main = "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}";
    format!("{main} http {{ access_log off; {} {recipe} }}", paths.concat())
}

fn check_uploads(app: &App) {
    let padded = |bytes| [samples::photo(), vec![0; bytes]].concat();
    for (path, bytes) in [("/api/v1/media", 1_700_000), ("/api/v2/media", 15_000_000)] {
        let (status, media) = send_form(app, "POST", path, &[("file", &padded(bytes))], &[]);
        assert_eq!(status, 200, "{media}");
        assert_eq!(image::load_from_memory(&download(&at_gateway(app, &media["url"]))).unwrap().width(), 64);
    }
    let (status, error) = send_form(app, "POST", "/api/v2/media", &[("file", &padded(16_000_000))], &[]);
    assert!(status == 413 && text(&error["error"]).contains("at most 16 MB"), "{error}");
}

fn check_streams(app: &App) {
    let mut events = app.stream(&app.gateways[0], "user", &[]).unwrap().map(Result::unwrap);
    app.post("through the proxy");
    assert!(events.find(|line| line.starts_with("data:")).unwrap().contains("through the proxy"));

    let mut socket = TcpStream::connect(&app.gateways[0]).unwrap();
    socket.set_read_timeout(Some(PATIENCE)).unwrap();
    let request = format!(
        "GET /api/v1/streaming?stream=user&access_token={} HTTP/1.1\r\nhost: {NAME}\r\nconnection: upgrade\r\n\
         upgrade: websocket\r\nsec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n",
        app.token
    );
    socket.write_all(request.as_bytes()).unwrap();
    assert_eq!(BufReader::new(socket).lines().next().unwrap().unwrap(), "HTTP/1.1 101 Switching Protocols");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nginx"]
async fn the_nginx_recipe_passes_uploads_and_streams() {
    let is_installed = |program: &&str| Command::new(program).arg("-v").output().is_ok();
    let Some(program) = ["nginx", "/usr/sbin/nginx"].into_iter().find(is_installed) else {
        return skip("nginx is not installed");
    };
    let (site, anonymous) = start().await;
    let ports = Ports::reserve();
    let folder = site.path("");
    let root = https::self_signed(&folder, NAME);
    std::fs::write(site.path("nginx.conf"), configuration(&anonymous.gateways[0], &ports)).unwrap();
    let nginx = Up::other(&[program, "-p", folder.to_str().unwrap(), "-c", "nginx.conf"], &folder);
    let ready = || https::get_tls((Ipv4Addr::LOCALHOST, ports.get(1)).into(), NAME, &root, "/api/v2/instance");
    assert_eq!(eventually("nginx", async || ready().map_err(|error| (error, nginx.log_tail()))).await.status, 200);
    block_in_place(|| {
        let app = App::register(vec![format!("127.0.0.1:{}", ports.get(2))], "ann");
        check_uploads(&app);
        check_streams(&app);
    });
}

/// Starts a site at the current cluster version, and returns it with an anonymous client.
async fn start() -> (Site, App) {
    let settings = "behind_proxy = true\n[people]\nregistration = \"open\"\npublic = true";
    let mut site = Site::new(&[("A1", Some(Ipv4Addr::LOCALHOST))], settings);
    site.start(&["A1"]).await;
    let anonymous = App::at(vec![site.gateway("A1").to_string()], "");
    tokio::task::block_in_place(|| wait_for_current_version(&anonymous));
    (site, anonymous)
}

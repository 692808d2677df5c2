//! Link previews, from a web server that the test runs on loopback.

use std::io::{BufReader, Read};
use std::net::TcpListener;

use flate2::read::{DeflateEncoder, GzEncoder, ZlibEncoder};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::site::Site;
use gaggle_testkit::http::pages::respond;
use gaggle_testkit::http::posts::{eventually, path, post, users};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

/// Waits for the next request, responds with a page in Windows-1252, and returns the request's path.
fn serve(server: &TcpListener, title: &[u8]) -> String {
    let rest = b"</title><meta property=og:description content='a &amp; b'>";
    respond(server, "content-type: text/html", &[b"<meta charset=windows-1252><title>", title, rest].concat())
}

/// The header and the body of pages with this title, from servers that mislabel or always compress them.
fn awkward_pages(title: &str) -> [(&'static str, Vec<u8>); 6] {
    let page = format!("<meta charset=Shift_JIS><title>{title}</title>");
    let shift_jis = encoding_rs::SHIFT_JIS.encode(&page).0.into_owned();
    // It expands to more than is read of a page.
    let long = page.clone() + &" ".repeat(2 << 20);
    let level = flate2::Compression::fast();
    let all = |encoder: &mut dyn Read| BufReader::new(encoder).bytes().map(Result::unwrap).collect();
    [
        ("content-type: text/html; charset=utf-8", shift_jis.clone()),
        ("content-type: text/html; charset=iso-8859-1", shift_jis),
        ("content-type: text/html; charset=iso-8859-1", page.clone().into_bytes()),
        ("content-encoding: gzip", all(&mut GzEncoder::new(long.as_bytes(), level))),
        ("content-encoding: deflate", all(&mut ZlibEncoder::new(page.as_bytes(), level))),
        ("content-encoding: deflate", all(&mut DeflateEncoder::new(page.as_bytes(), level))),
    ]
}

/// A card's picture is a clean copy on this site, which ends with its post.
fn check_pictures(ann: &App, server: &TcpListener) {
    let with_picture = |picture: &[u8]| {
        let status = post(ann, &json!({"status": format!("http://{}/geese/page", server.local_addr().unwrap())}));
        let page =
            b"<title>Geese</title><meta property=og:image content=a.jpg><meta property=og:image:alt content=Two>";
        respond(server, "content-type: text/html", page);
        assert_eq!(respond(server, "content-type: image/jpeg", picture), "/geese/a.jpg");
        eventually("a card", || Some(ann.get(&path(&status, ""))).filter(|status| status["card"].is_object()))
    };
    assert_eq!(with_picture(b"<svg onload='alert(1)'/>")["card"]["image"], Value::Null);
    let status = with_picture(&samples::jpeg((64, 48), 1, None));
    assert_eq!(json!(["width", "height", "image_description"].map(|key| &status["card"][key])), json!([64, 48, "Two"]));
    let image = text(&status["card"]["image"]);
    let url = format!("http://{}{}", ann.gateways[0], image.strip_prefix("https://gaggle.test").unwrap());
    let bytes = ann.agent.get(&url).call().unwrap().body_mut().read_to_vec().unwrap();
    assert!(bytes.starts_with(b"\xff\xd8") && !samples::has_secret(&bytes));
    assert_eq!(ann.get("/api/v2/search?q=has:embed+geese")["statuses"][0]["id"], status["id"]);
    ann.call("DELETE", &path(&status, ""), "", &json!({}));
    eventually("the picture to go", || (ann.agent.get(&url).call().unwrap().status() == 404).then_some(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_gets_a_preview_that_only_the_readers_of_its_post_see() {
    let settings = "[people]\nregistration = \"open\"\n[outbound]\nallow_private = true";
    let site = Site::behind_proxy(settings);
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let link = |path: &str| format!("http://{}{path}", server.local_addr().unwrap());
    block_in_place(|| {
        let [ann, bob] = users(&site.gateway(), ["ann", "bob"]);
        let card = |status: &Value| {
            eventually("a card", || Some(ann.get(&path(status, ""))["card"].take()).filter(Value::is_object))
        };
        post(&ann, &json!({"status": format!("@bob {}", link("/once")), "visibility": "direct"}));
        let private = post(&ann, &json!({"status": link("/secret"), "visibility": "private"}));
        assert_eq!(serve(&server, b"Secret"), "/secret", "a direct message gets no preview");
        assert_eq!(card(&private)["title"], "Secret");

        let status = post(&ann, &json!({"status": format!("see {} and {}", link("/first"), link("/second"))}));
        assert_eq!(serve(&server, b"Caf\xe9"), "/first");
        let first = card(&status);
        let shown = ["url", "title", "description", "image"].map(|key| first[key].clone());
        assert_eq!(json!(shown), json!([link("/first"), "Caf\u{e9}", "a & b", null]));
        assert_eq!(bob.get("/api/v1/timelines/public")[0]["card"], first);

        let edited = ann.call("PUT", &path(&status, ""), "", &json!({"status": link("/third")}));
        assert_eq!(edited["card"], Value::Null);
        assert_eq!(serve(&server, b"Third"), "/third");
        assert_eq!(card(&status)["title"], "Third");

        let title = "将棋クラブからのお知らせ";
        let pages = awkward_pages(title);
        let posts: Vec<Value> =
            (0..pages.len()).map(|n| post(&ann, &json!({"status": link(&format!("/{n}"))}))).collect();
        for (header, body) in &pages {
            let number: usize = respond(&server, header, body)[1..].parse().unwrap();
            assert_eq!(card(&posts[number])["title"], title, "{header}");
        }

        check_pictures(&ann, &server);

        // The same link in another post reveals nothing about the private one.
        assert_eq!(post(&bob, &json!({"status": link("/secret")}))["card"], Value::Null);
        assert_eq!(bob.get("/api/v1/trends/links"), json!([]));
    });
}

//! Link previews, from a web server that the test runs on loopback.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener};

use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::harness::site::Site;
use crate::polls::{eventually, path, post, users};

/// Waits for the next request, responds with a page in Windows-1252, and returns the request's path.
fn serve(server: &TcpListener, title: &[u8]) -> String {
    let (mut socket, _) = eventually("a request", || server.accept().ok());
    socket.set_nonblocking(false).unwrap();
    let head: Vec<String> =
        BufReader::new(&socket).lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
    let rest = b"</title><meta property=og:description content='a &amp; b'><meta property=og:image content=/a.png>";
    let body = [b"<meta charset=windows-1252><title>", title, rest].concat();
    write!(socket, "HTTP/1.1 200 OK\r\ncontent-type: text/html\r\ncontent-length: {}\r\n\r\n", body.len()).unwrap();
    socket.write_all(&body).unwrap();
    head[0].split(' ').nth(1).unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_gets_a_preview_that_only_the_readers_of_its_post_see() {
    let settings = "behind_proxy = true\n[people]\nregistration = \"open\"\n[outbound]\nallow_private = true";
    let mut site = Site::new(&[("A1", Some(Ipv4Addr::LOCALHOST))], settings);
    site.start(&["A1"]).await;
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let link = |path: &str| format!("http://{}{path}", server.local_addr().unwrap());
    block_in_place(|| {
        let [ann, bob] = users(&site.gateway("A1").to_string(), ["ann", "bob"]);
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

        // The same link in another post reveals nothing about the private one.
        assert_eq!(post(&bob, &json!({"status": link("/secret")}))["card"], Value::Null);
        assert_eq!(bob.get("/api/v1/trends/links"), json!([]));
    });
}

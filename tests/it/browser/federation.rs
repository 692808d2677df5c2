//! A user of one site meets a user of another.

use std::path::Path;

use serde_json::json;

use super::first_day::check_size;
use super::{Driver, PASSWORD, Page};
use crate::federation::{follow, handle, home, list, notifications, send, site, texts, until, user};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::archives::{PUBLIC, create, zip};

/// HTML as other programs write it, with attempts to pass for the UI. Gaggle itself sends only paragraphs and links.
const ARTICLE: &str = r#"<p class="warning button" data-action="like"><strong>Tea</strong> for
<a class="u-url mention" href="https://c.example/users/cat">@<span>cat</span></a>
<a class="mention hashtag" href="https://c.example/tags/tea">#<span>tea</span></a></p>
<blockquote><p>Boil <em>fresh</em> water.</p></blockquote><ol start="3"><li>Pour</li><li>Wait</li></ol><pre><code>steep(3)
  .pour()</code></pre><p><a href="https://c.example/a"><span class="invisible">https://</span>c.example/a</a>
<a href="https://evil.example/">https://bank.example</a></p>"#;

impl Page {
    fn wait_for_element(&self, selector: &str) {
        self.wait_until(&format!("document.querySelector({selector:?})"));
    }

    fn search(&self, text: &str) {
        self.ask("document.querySelector('main [type=search]').value = ''");
        self.write("main [type=search]", &format!("{text}\n"));
    }
}

fn find_and_follow(ann: &Page, bob: &App) {
    ann.follow_link("/search");
    ann.wait_for("main [type=search]");
    // This port closes each connection at once.
    let broken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let server = broken.local_addr().unwrap();
    #[expect(clippy::disallowed_methods, reason = "the thread ends with the test process")]
    std::thread::spawn(move || broken.incoming().for_each(drop));
    ann.search(&format!("@bob@{server}"));
    ann.wait_for_text(&format!("{server} could not be reached"));
    ann.check_accessibility("federation-unreachable");
    ann.search(&format!("@{}", handle(bob)));
    ann.wait_for_element("[data-about=lookup] .person");
    ann.follow_link(&format!("/@{}", handle(bob)));
    ann.click(".profile [data-action=follow]");
    ann.wait_for(".profile [data-action=follow][aria-pressed=true]");
    let original = ann.ask("return document.querySelector('.profile .original').href");
    assert_eq!(original, format!("http://{}/@bob", bob.gateways[0]));
    ann.check_accessibility("federation-profile");
}

/// Returns the path of Bob's post on Ann's site.
fn read_and_reply(ann: &Page, bob: &App, gateway: &str) -> String {
    send(bob, "statuses", json!({"status": format!("#tea with @ann@{gateway}")}));
    ann.follow_link("/");
    ann.check(&["#tea with @ann".into()]);
    let links =
        "return [...document.querySelectorAll('main article .text a')].map((link) => link.getAttribute('href'))";
    assert_eq!(ann.ask(links), json!(["/tags/tea", "/@ann"]));
    let path = text(&ann.ask("return document.querySelector('main article a.when').pathname"));
    ann.click("main article [data-action=reply]");
    ann.write("dialog textarea", "gladly");
    assert_eq!(ann.ask("return document.querySelector('dialog textarea').value"), format!("@{} gladly", handle(bob)));
    ann.click("dialog [data-action=send]");
    until(["follow ann", "mention ann"], || notifications(bob));
    ann.follow_link(&path);
    ann.wait_for_element(".post.main .original");
    ann.choose(".post.main", "flag");
    ann.wait_for("dialog [name=forward]");
    ann.check_accessibility("federation-report");
    ann.click("dialog [aria-label=Close]");
    path
}

fn check_markup(ann: &Page) {
    let status = json!({"content": ARTICLE, "tags": [{"name": "tea"}],
        "mentions": [{"id": "2", "acct": "cat@c.example", "url": "https://c.example/@cat"}],
        "media_attachments": [{"id": "3", "type": "unknown", "url": "https://c.example/menu.pdf", "meta": {}}]});
    // The stored post is frozen, because the UI would read the real one again.
    ann.ask(&format!(
        "return import(document.querySelector('[rel=modulepreload][href$=\"/posts.js\"]').href).then(({{ signalOf }}) => {{
            const post = signalOf(document.querySelector('.post.main').dataset.post);
            post.set({{ ...post.value, ...{status} }});
            post.set = () => {{}};
        }})"
    ));
    ann.wait_for_element(".post.main ol[start='3'] li");
    ann.wait_for_element(".post.main a.file[href='https://c.example/menu.pdf']");
    let links =
        "return [...document.querySelectorAll('.post.main .text a')].map((a) => [a.innerText, a.getAttribute('href')])";
    let expected = json!([
        ["@cat@c.example", "/@cat@c.example"],
        ["#tea", "/tags/tea"],
        ["c.example/a", "https://c.example/a"],
        ["https://bank.example (evil.example)", "https://evil.example/"]
    ]);
    assert_eq!(ann.ask(links), expected);
    assert_eq!(
        ann.ask("return document.querySelectorAll('.post.main .text :is([class]:not(a), [data-action])').length"),
        0
    );
    ann.check_accessibility("federation-article");
}

fn check_crawlers(bob: &App, gateway: &str, post: &str) {
    let get = |path: &str| bob.agent.get(format!("http://{gateway}{path}")).call().unwrap();
    let profile = format!("/@{}", handle(bob));
    let under_local_name = post.replace(&profile, "/@ann");
    for path in [&profile, post, &under_local_name, &format!("{profile}/tagged/tea")] {
        let page = get(path).body_mut().read_to_string().unwrap();
        assert!(page.contains(r#"content="noindex""#) && !page.contains("og:"), "{path}: {page}");
    }
    let canonical = format!(r#"rel="canonical" href="http://{}/@bob"#, bob.gateways[0]);
    assert!(get(post).body_mut().read_to_string().unwrap().contains(&canonical));
    for path in [format!("{profile}.rss"), format!("/api/oembed?url=http://{gateway}{post}")] {
        assert_eq!(get(&path).status(), 404, "{path}");
    }
}

fn keep_local_then_share(ann: &Page, bob: &App, gateway: &str) {
    follow(bob, &format!("ann@{gateway}"));
    ann.open(gateway);
    ann.write(".compose-here textarea", "among us");
    ann.click("main [data-action=members-only]");
    ann.click("main [data-action=poll]");
    ann.write(".poll-fields > input:nth-of-type(1)", "green");
    ann.write(".poll-fields > input:nth-of-type(2)", "black");
    ann.check_accessibility("federation-composer");
    ann.click("main [data-action=send]");
    ann.wait_for_element("main article .visibility-mark.members");
    // Deliveries keep their order, so the earlier post would be there by now.
    ann.post("for all");
    let has = |wanted: &str| home(bob).iter().any(|post| post == wanted);
    until(true, || has("for all"));
    assert!(!has("among us"));

    let remote_posts = "document.querySelectorAll('main article[data-author^=\"bob@\"]').length";
    ann.follow_link("/everybody");
    ann.wait_for_element("main[data-place='/everybody'] .visibility-mark.members");
    assert_eq!(ann.ask(&format!("return {remote_posts}")), 0);
    ann.follow_link("/everybody?from=all");
    ann.wait_until(&format!("{remote_posts} === 1"));
    ann.check_accessibility("federation-timeline");

    let outbox = json!({"orderedItems": [create(1, PUBLIC, "from before", &json!(null))]});
    let archive = json!(zip(&vec![("outbox.json", outbox.to_string().into())]));
    ann.ask(&format!(
        "return fetch('/api/gaggle/import', {{ method: 'POST', body: new Uint8Array({archive}) }}).then((all) => all.text())"
    ));
    ann.open(&format!("{gateway}/@ann"));
    ann.choose("main article:has(.visibility-mark.local)", "globe");
    ann.click("dialog [data-action=confirm]");
    ann.wait_until("!document.querySelector('.visibility-mark.local')");
    let account = text(&bob.get(&format!("/api/v1/accounts/lookup?acct=ann@{gateway}"))["id"]);
    until(true, || bob.get(&format!("/api/v1/accounts/{account}/statuses")).to_string().contains("from before"));
}

/// Nobody on Ann's site follows the author.
fn find_post(ann: &Page, author: &App) {
    let post = send(author, "statuses", json!({"status": "not delivered"}));
    ann.follow_link("/search");
    ann.wait_for("main [type=search]");
    ann.search(&text(&post["url"]));
    ann.wait_until("document.querySelector('[data-about=lookup] article')?.innerText.includes('not delivered')");
}

fn write_message(ann: &Page, cat: &App) {
    ann.follow_link("/conversations");
    ann.click("[data-action=new-message]");
    ann.write("[name=recipient]", &format!("@{}\n", handle(cat)));
    ann.write(".chat + .compose textarea", "psst\n");
    until(["@cat psst"], || {
        texts(&Vec::from_iter(list(cat, "conversations").iter().map(|one| one["last_status"].clone())))
    });
    ann.follow_link("/");
    ann.write(".compose-here textarea", "@cat@127.");
    ann.wait_until(&format!("document.querySelector('.options')?.innerText.includes('@{}')", handle(cat)));
}

fn administer(ann: &Page, bob: &App, folder: &Path) {
    ann.follow_link("/admin");
    ann.follow_link("/admin/federation");
    ann.wait_for_element(&format!("[data-server='http://{}']", bob.gateways[0]));
    ann.click("[data-action=add-block]");
    ann.write("dialog [name=domain]", "spam.example");
    ann.click("[data-action=save-block]");
    let file = folder.join("domains.csv");
    for (list, domain) in [("blocks", "junk.example"), ("allows", "friends.example")] {
        std::fs::write(&file, format!("#domain,#public_comment\n{domain},ads\nb*d.example,\n")).unwrap();
        ann.wait_until("!document.querySelector('dialog')");
        ann.write(&format!("[data-about={list}] [type=file]"), file.to_str().unwrap());
        ann.click(&format!("[data-about={list}] [data-action=import-domains]"));
        ann.wait_for_text(domain);
        ann.wait_until(&format!(
            "document.querySelector('[data-about={list}] [data-about=skipped]')?.innerText.includes('b*d.example: ')"
        ));
    }
    ann.wait_for_text("Public comment: ads");
    ann.wait_for_text("spam.example");
    ann.ask("scrollTo(0, 0)");
    ann.check_accessibility("federation-admin");
    let export =
        "return fetch(document.querySelector('[data-about=blocks] a[download]').href).then((file) => file.text())";
    assert!(text(&ann.ask(export)).contains("\njunk.example,suspend,"));
    ann.follow_link("/admin/config");
    ann.write("[name='federation.reject_words']", "casino");
    ann.click("[data-action=save-federation]");
    ann.wait_for_text("Saved.");
    ann.follow_link("/admin/accounts");
    ann.write("[name=account]", &handle(bob));
    ann.wait_for_element(&format!("[data-account='{}']", handle(bob)));
}

fn move_away(ann: &Page, cat: &App, gateway: &str) {
    send(cat, "accounts/alias", json!({"also_known_as_uris": [format!("ann@{gateway}")]}));
    ann.follow_link("/settings");
    ann.write("[name=alias]", &format!("@{}\n", handle(cat)));
    ann.wait_for("[data-action=remove-alias]");
    ann.click("[data-action=move-account]");
    ann.write("dialog [name=target]", &handle(cat));
    ann.write("dialog [name=current_password]", &format!("{PASSWORD}\n"));
    ann.wait_for("[data-action=cancel-move]");
    ann.check_accessibility("federation-move");
    ann.follow_link("/@ann");
    ann.wait_for_element(&format!("[data-about=moved] a[href='/@{}']", handle(cat)));
}

/// The pages to which other sites link, and what a visitor from another server gets.
fn arrive_from_elsewhere(ann: &Page, visitor: &Page, cat: &App, gateway: &str) {
    let open = |page: &Page, path: &str| page.open(&format!("{gateway}{path}"));
    open(ann, &format!("/authorize_interaction?uri=acct:{}", handle(cat)));
    ann.wait_for(".profile [data-action=follow]");
    open(ann, "/share?title=Thaw&text=%3Cb%3E");
    // The draft from before stays apart.
    ann.wait_until("document.querySelector('dialog textarea')?.value === 'Thaw\\n\\n<b>'");
    ann.click("dialog [data-action=send]");
    ann.wait_until("!document.querySelector('dialog textarea')");

    open(visitor, "/privacy-policy");
    visitor.wait_for_element("main .prose p");
    open(visitor, "/@ann");
    visitor.wait_for_text(&format!("@ann@{gateway}"));
    visitor.click("[data-action=follow-from-elsewhere]");
    visitor.write("dialog [name=server]", "nonsense\n");
    visitor.wait_for_text("Enter a domain");
    visitor.check_accessibility("federation-visitor");
    visitor.click("dialog [aria-label=Close]");
    visitor.click("main article [data-action=reply]");
    visitor.wait_for("dialog [name=server]");
}

/// The queue of a server that is down names the cause, and offers a retry and a block.
fn check_dead_server(ann: &Page, bob: &App) {
    super::answer(ann, "", &format!("@{} are you there?", handle(bob)));
    ann.follow_link("/admin");
    ann.follow_link("/admin/federation");
    ann.wait_for_text("The server refuses connections");
    assert!(!text(&ann.text()).contains("os error"));
    ann.check_accessibility("federation-failing");
    ann.click("[data-action=retry-server]");
    ann.wait_for_text("Delivery is being retried.");
    ann.click("[data-action=block-server]");
    ann.wait_until("document.querySelector('dialog [name=domain]')?.value === '127.0.0.1'");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: takes over a minute, and needs Chromium"]
async fn a_user_finds_follows_and_answers_a_user_of_another_site() {
    let Some(driver) = Driver::start() else { return };
    let (here, mut there) = tokio::join!(site(""), site(""));
    let (ann, bob) = tokio::task::block_in_place(|| {
        let gateway = here.gateway();
        let bob = user(&there, "bob");
        let cat = user(&there, "cat");
        let ann = Page::sign_up(&driver, &gateway, "ann", PASSWORD);
        check_size(&ann, "Home on a site that federates");
        ann.click("[data-action=close-welcome]");
        ann.click("[data-action=accept-offer]");
        ann.wait_for_element("main[data-place='/admin/site']");
        find_and_follow(&ann, &bob);
        let post = read_and_reply(&ann, &bob, &gateway);
        check_markup(&ann);
        check_crawlers(&bob, &gateway, &post);
        keep_local_then_share(&ann, &bob, &gateway);
        write_message(&ann, &cat);
        find_post(&ann, &cat);
        administer(&ann, &bob, &here.path(""));
        arrive_from_elsewhere(&ann, &Page::new(&driver, "visitor"), &cat, &gateway);
        move_away(&ann, &cat, &gateway);
        (ann, bob)
    });
    there.stop();
    tokio::task::block_in_place(|| check_dead_server(&ann, &bob));
}

//! Pictures in the web UI.

mod archives;

use serde_json::json;

use super::{Network, PASSWORD, Page, in_browser};
use gaggle_testkit::samples::media as samples;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn pictures_survive_a_reload_and_another_browser_sees_them_live() {
    in_browser(|driver, gateway| {
        let folder = tempfile::tempdir().unwrap();
        let [ann, bob] = ["ann", "bob"].map(|name| Page::register(driver, gateway, name, PASSWORD));
        bob.act("follow", "ann");
        ann.set_network(Network::Cut);
        for orientation in [1, 6] {
            let path = folder.path().join(format!("{orientation}.jpg"));
            std::fs::write(&path, samples::jpeg((64, 32), orientation, None)).unwrap();
            ann.write(".compose-here [type=file]", path.to_str().unwrap());
        }
        ann.write(".uploads li:last-child textarea", "a flag");
        ann.click("[data-action=move-up]");
        ann.click("[data-action=sensitive]");
        ann.click("main [data-action=send]");
        ann.wait_until("document.querySelector('.on-its-way')");
        ann.open(gateway);
        ann.set_network(Network::Whole);
        ann.open(gateway);

        bob.wait_until(
            "(document.querySelector('[data-action=show-new]')?.click(), document.querySelector('.gallery canvas'))",
        );
        assert_eq!(bob.ask("return document.querySelectorAll('.gallery img').length"), 0, "sensitive pictures wait");
        let height = "return document.querySelector('.gallery').offsetHeight";
        let hidden_height = bob.ask(height);
        bob.click("[data-action=reveal]");
        bob.wait_until(
            "[...document.querySelectorAll('.gallery img')].map((one) => one.naturalWidth).join() === '32,64'",
        );
        assert_eq!(bob.ask(height), hidden_height);
        assert_eq!(bob.ask("return document.querySelector('.gallery img').alt"), json!("a flag"));

        bob.click("[data-action=view]");
        bob.wait_until("document.querySelector('.viewer .caption')?.innerText === 'a flag'");
        bob.write("dialog [data-action=next]", "\u{e014}");
        bob.wait_until("document.querySelector('.viewer [role=status]').innerText === '2 of 2'");

        ann.post("no picture");
        ann.check(&["no picture".into()]);
        ann.open(&format!("{gateway}/@ann/media"));
        ann.wait_until(
            "document.querySelector('main .gallery') && document.querySelectorAll('main article').length === 1",
        );
    })
    .await;
}

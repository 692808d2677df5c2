//! Importing an archive in Settings.

use crate::browser::{PASSWORD, Page, in_browser};
use gaggle_testkit::samples::archives as samples;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_archive_is_imported_in_settings_and_downloaded_again() {
    in_browser(|driver, gateway| {
        let folder = tempfile::tempdir().unwrap();
        let ann = Page::register(driver, gateway, "ann", PASSWORD);
        ann.open(&format!("{gateway}/settings"));
        let import = |name: &str, bytes: &[u8], expected: &str| {
            let path = folder.path().join(name);
            std::fs::write(&path, bytes).unwrap();
            ann.write("[data-about=import] [type=file]", path.to_str().unwrap());
            ann.click("[data-action=import]");
            ann.wait_until(&format!("document.querySelector('[data-about=import]').innerText.includes('{expected}')"));
        };
        import("people.csv", b"ben@old.example\n", "does not say");
        import("archive.zip", &samples::zip(&samples::mastodon()), "5 of 7 imported, 0 already here, 2 skipped");
        ann.ask("document.querySelector('[data-about=import] summary').click()");
        ann.wait_until("document.querySelector('[data-about=import] details[open]').innerText.includes('statuses/7')");
        ann.check_accessibility("import");
        ann.ask("fetch(document.querySelector('[data-about=archive] a').href).then((r) => r.text()).then((t) => (window.zip = t))");
        ann.wait_until("window.zip?.startsWith('PK') && zip.includes('media_attachments/')");
        ann.open(&format!("{gateway}/@ann"));
        ann.wait_until("document.querySelector('main .gallery') && document.body.innerText.includes('first & best')");
    })
    .await;
}

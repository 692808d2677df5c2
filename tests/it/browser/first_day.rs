//! A member's first day on a private site, and the size of the first page load.

use tokio::task::block_in_place;

use super::{Driver, PASSWORD, Page};
use crate::access::start;
use gaggle_testkit::http::browser::code_at;
use gaggle_testkit::processes::app::text;

/// What the first page load may transfer, with headers.
const FIRST_LOAD_BYTES_MAX: u64 = 150_000;

/// The bytes that the page, its files and its API requests have transferred.
const TRANSFERRED: &str =
    "return [...performance.getEntriesByType('navigation'), ...performance.getEntriesByType('resource')]
    .reduce((sum, { encodedBodySize }) => sum + encodedBodySize + 300, 0)";

pub(super) fn check_size(page: &Page, view: &str) {
    let bytes = page.ask(TRANSFERRED).as_u64().unwrap();
    println!("the first load of {view} transfers {bytes} bytes");
    assert!((50_000..=FIRST_LOAD_BYTES_MAX).contains(&bytes), "{view}: {bytes} bytes");
}

fn join(page: &Page, gateway: &str, invite: &str, [width, height]: [u32; 2]) {
    page.open(&format!("{gateway}/signup?invite={invite}"));
    page.write("[name=username]", page.name);
    check_size(page, "the sign-up page");
    page.check_accessibility("sign-up");
    page.set_size(width, height);
    page.click("[data-action=register]");
    page.wait_for("[name=password]:invalid");
    page.write("[name=password]", PASSWORD);
    page.click("[data-action=register]");
    page.wait_until("document.querySelector('main h1')?.innerText === 'Home'");
    check_size(page, "Home");
}

/// Turns two-factor authentication on, and logs in with it at a post's URL.
fn protect(page: &Page, gateway: &str) {
    page.open(&format!("{gateway}/settings"));
    page.wait_for("[data-action=totp]");
    page.wait_for("[data-action=import]");
    page.check_accessibility("settings");
    page.click("[data-action=totp]");
    page.write("dialog [name=current_password]", PASSWORD);
    page.check_accessibility("two-factor-setup");
    let secret = text(&page.ask("return document.querySelector('[data-about=secret]').innerText")).replace(' ', "");
    page.write("dialog [name=otp_attempt]", &code_at(&secret, 0));
    page.click("dialog [data-action=confirm]");
    page.wait_for("dialog [name=recovery_codes]");
    let codes = text(&page.ask("return document.querySelector('[name=recovery_codes]').value"));
    page.click("dialog [data-action=done]");
    page.click("[data-action=leave]");
    page.click("[data-action=forgot]");
    page.wait_until("document.title === 'Forgot password?'");
    page.check_accessibility("forgot-password");

    page.open(&format!("{gateway}/@{}", page.name));
    page.wait_until("document.querySelector('[data-about=why]')?.innerText.includes('private')");
    page.write("[name=username]", page.name);
    page.write("[name=password]", PASSWORD);
    page.click("[data-action=log-in]");
    page.write("[name=otp_attempt]", codes.lines().next().unwrap());
    page.check_accessibility("log-in");
    page.click("[data-action=log-in]");
    page.check(&["hello from the phone".into()]);
}

/// The admin lets a member back in who has lost the password and the authenticator.
fn recover(admin: &Page, member: &Page, gateway: &str) {
    admin.open(&format!("{gateway}/admin/accounts"));
    admin.choose("[data-account=bob]", "link");
    admin.click("dialog [data-action=confirm]");
    admin.wait_for("dialog [name=link]");
    admin.check_accessibility("reset-link");
    let link = text(&admin.ask("return document.querySelector('dialog [name=link]').value"));
    member.wait_for(".login [name=username]");
    member.open(link.trim_start_matches("http://"));
    member.click(".card button");
    member.write("dialog [name=password]", "another horse");
    member.click("dialog [data-action=set-password]");
    member.wait_until("!document.querySelector('dialog')");
    member.check(&["hello from the phone".into()]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Chromium"]
async fn an_invited_member_chooses_a_password_and_posts_on_a_phone_and_on_a_desktop() {
    let Some(driver) = Driver::start() else { return };
    let single = start("[people]\nregistration = \"invite\"\npublic = false\n").await;
    let gateway = single.gateway();
    let first = single.gaggle(&["invite", "--json"], b"").await.json();
    let ann = block_in_place(|| {
        let ann = Page::new(&driver, "ann");
        join(&ann, &gateway, &text(&first["invite"]), [1_280, 800]);
        ann.post("hello from the desktop");
        ann.check(&["hello from the desktop".into()]);
        ann.check_accessibility("first-post");
        ann
    });
    single.gaggle(&["admin", "grant", "ann", "--json"], b"").await.json();
    block_in_place(|| {
        ann.open(&format!("{gateway}/admin/invites"));
        ann.click("[data-action=new-invite]");
        ann.write("dialog [name=note]", "for Bob");
        ann.click("dialog [data-action=confirm]");
        ann.wait_for("dialog [name=link]");
        let link = text(&ann.ask("return document.querySelector('dialog [name=link]').value"));
        ann.click("dialog [data-action=done]");
        ann.click("[name=approval]");
        let apply = "fetch('/api/v1/accounts', { method: 'POST', credentials: 'omit', \
            body: new URLSearchParams('username=cat&password=correct+horse&reason=I+play+on+Tuesdays') })";
        ann.wait_until("(await (await fetch('/api/v2/instance')).json()).registrations.approval_required");
        assert_eq!(ann.ask(&format!("return {apply}.then(({{ ok }}) => ok)")), true);
        ann.open(&gateway);
        ann.wait_for_text("1 pending sign-up");
        ann.follow_link("/admin/invites");
        ann.wait_for("[data-action=approve]");
        ann.check_accessibility("admin-invites");
        ann.click("[data-action=approve]");
        ann.wait_until("(await fetch('/api/v1/accounts/lookup?acct=cat')).ok");

        let bob = Page::new(&driver, "bob");
        join(&bob, &gateway, link.rsplit('=').next().unwrap(), [390, 844]);
        bob.click("[data-action=write]");
        bob.write("dialog textarea", "hello from the phone");
        bob.click("dialog [data-action=send]");
        bob.check(&["hello from the phone".into()]);
        protect(&bob, &gateway);
        recover(&ann, &bob, &gateway);
    });
}

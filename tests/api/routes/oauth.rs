//! OAuth by RFC 6749, 6750, 7009 and 8252, the session cookie, and the rate limit headers.

use data_encoding::BASE64;

use super::start;
use gaggle_testkit::http::forms::{
    OWN_PAGE, Reply, authorize, code_of, cookie_of, log_in, register_app, send, with_token,
};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

const ME: &str = "/api/v1/accounts/verify_credentials";
const APP: &str = "/api/v1/apps/verify_credentials";
const PASSWORD_GRANT: &str = "grant_type=password&username=ann&password=correct+horse";
/// The example in appendix B of RFC 7636.
const VERIFIER: &str = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk";
const CHALLENGE: &str = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM";

fn post(anonymous: &App, path: &str, form: &str) -> Reply {
    send(anonymous, "POST", path, &[], form)
}

fn token(anonymous: &App, form: &str) -> String {
    text(&post(anonymous, "/oauth/token", form).json["access_token"])
}

/// The client id and the secret in the result of `register_app`.
fn credentials(app: &str) -> (&str, &str) {
    app.strip_prefix("client_id=").unwrap().split_once("&client_secret=").unwrap()
}

fn check_revocation(anonymous: &App) {
    let [app, other] = [(); 2].map(|()| register_app(anonymous, "urn:x", "read+write"));
    let (id, secret) = credentials(&app);
    let [own, second] = [(); 2].map(|()| token(anonymous, &format!("{app}&grant_type=client_credentials")));
    assert!(!own.contains(secret));
    let released = format!("app.{id}.{secret}");
    let users = token(anonymous, &format!("{app}&{PASSWORD_GRANT}"));
    let status = |token: &str, path| send(&with_token(anonymous, token), "GET", path, &[], "").status;
    for token in [&own, &released, &users] {
        let revoke =
            |client: &str| post(anonymous, "/oauth/revoke", &format!("{client}&token={token}&token_type_hint=x"));
        assert_eq!(revoke(&other).error(), (403, "unauthorized_client"));
        assert_eq!(revoke(&format!("{app}x")).error(), (401, "invalid_client"));
        assert_eq!([status(token, APP), status(token, "/api/v1/timelines/public")], [200; 2]);
        assert_eq!([revoke(&app).status, revoke(&app).status], [200; 2]);
        assert_eq!([status(token, APP), status(token, "/api/v1/timelines/public")], [401; 2]);
    }
    let form = "username=bob&password=correct+horse&email=b@a.example&agreement=true&locale=de&reason=&date_of_birth=1990-01-01";
    assert_eq!(
        [&own, &second].map(|token| post(&with_token(anonymous, token), "/api/v1/accounts", form).status),
        [401, 200]
    );
    assert_eq!(status(&format!("app.{id}.guess"), APP), 401);
    assert_eq!(post(anonymous, "/oauth/revoke", &format!("{app}&token=unknown")).status, 200);
}

fn check_redirects(anonymous: &App, cookie: &str) {
    for uri in
        ["javascript:alert(1)", "JavaScript://x/", "data:text/html,x", "vbscript:x", "file:///x", "/back", "https:x"]
    {
        assert_eq!(post(anonymous, "/api/v1/apps", &format!("client_name=x&redirect_uris={uri}")).status, 422, "{uri}");
    }
    let uris = "http://127.0.0.1:7/back+http://[::1]/back+https://app.example/back+com.example.app:/back";
    let app = register_app(anonymous, uris, "read");
    let client = format!("client_id={}", credentials(&app).0);
    let request =
        format!("{client}&response_type=code&code_challenge={CHALLENGE}&code_challenge_method=S256&state=s&lang=de");
    for uri in ["http://127.0.0.1:50123/back", "http://127.0.0.1/back", "http://[::1]:9/back", "com.example.app:/back"]
    {
        let allowed = authorize(anonymous, cookie, &format!("{request}&redirect_uri={uri}"));
        assert!(allowed.header("location").starts_with(uri) && allowed.header("location").ends_with("&state=s"));
        let form =
            format!("{client}&grant_type=authorization_code&code={}&code_verifier={VERIFIER}", code_of(&allowed));
        let exchange = |uri: &str| post(anonymous, "/oauth/token", &format!("{form}&redirect_uri={uri}")).status;
        assert_eq!([exchange("http://127.0.0.1:7/back"), exchange(uri), exchange(uri)], [400, 200, 400], "{uri}");
    }
    for uri in [
        "http://127.0.0.1:8/other",
        "http://localhost:7/back",
        "https://app.example:8/back",
        "http://127.0.0.1:7@a.example/back",
    ] {
        let rejected = authorize(anonymous, cookie, &format!("{request}&redirect_uri={uri}"));
        assert_eq!((rejected.status, rejected.header("location")), (400, ""), "{uri}");
    }
    for (wrong, error) in [
        ("scope=write", "invalid_scope"),
        ("response_type=token", "unsupported_response_type"),
        ("code_challenge=x", "invalid_request"),
    ] {
        let path = format!("/oauth/authorize?{client}&redirect_uri=https://app.example/back&state=s&{wrong}");
        let reply = send(anonymous, "GET", &path, &[], "");
        assert_eq!((reply.status, reply.header("location")), (400, ""), "only the user may leave the site");
        let mut page = anonymous.agent.get(format!("http://{}{path}", anonymous.gateways[0])).call().unwrap();
        let page = page.body_mut().read_to_string().unwrap();
        assert!(page.contains(&format!("href=\"https://app.example/back?error={error}&amp;")), "{page}");
        assert!(page.contains("&amp;state=s\">return to <b>app.example</b>"), "{page}");
    }
}

fn check_reused_code(anonymous: &App, cookie: &str) {
    let [app, other] = [(); 2].map(|()| register_app(anonymous, "urn:x", "read"));
    let [first, second] = [(); 2]
        .map(|()| format!("grant_type=authorization_code&code={}", code_of(&authorize(anonymous, cookie, &app))));
    let tokens = [&first, &second].map(|grant| with_token(anonymous, &token(anonymous, &format!("{app}&{grant}"))));
    let devices = || {
        send(anonymous, "GET", "/api/gaggle/access", &[("cookie", cookie)], "").json["devices"]
            .as_array()
            .unwrap()
            .len()
    };
    let before = devices();
    for (client, expected) in [(&other, [200, 200]), (&app, [401, 200]), (&app, [401, 200])] {
        assert_eq!(post(anonymous, "/oauth/token", &format!("{client}&{first}")).error(), (400, "invalid_grant"));
        assert_eq!(tokens.each_ref().map(|token| send(token, "GET", ME, &[], "").status), expected);
    }
    assert_eq!(devices(), before - 1);
}

fn check_token_endpoint(anonymous: &App) {
    let app = register_app(anonymous, "urn:x", "read:statuses+write");
    for (form, expected) in [
        ("", "invalid_request"),
        ("grant_type=authorization_code", "invalid_request"),
        ("grant_type=password", "invalid_request"),
        ("grant_type=password&grant_type=client_credentials", "invalid_request"),
        ("grant_type=refresh_token&scope=follow", "unsupported_grant_type"),
        ("grant_type=authorization_code&code=x", "invalid_grant"),
        ("grant_type=client_credentials&scope=push", "invalid_scope"),
    ] {
        assert_eq!(post(anonymous, "/oauth/token", &format!("{app}&{form}")).error(), (400, expected), "{form}");
    }
    let (id, secret) = credentials(&app);
    let basic = |secret: &str| {
        let header = format!("basic {}", BASE64.encode(format!("{id}:{secret}").as_bytes()));
        send(anonymous, "POST", "/oauth/token", &[("authorization", &header)], "grant_type=client_credentials")
    };
    let issued = basic(&secret.bytes().map(|byte| format!("%{byte:02X}")).collect::<Vec<_>>().concat());
    assert_eq!(issued.json["scope"], "read:statuses", "{issued:?}");
    assert_eq!([issued.header("cache-control"), issued.header("pragma")], ["no-store", "no-cache"]);
    let wrong = basic("wrong");
    assert_eq!((wrong.error(), wrong.header("www-authenticate")), ((401, "invalid_client"), "Basic realm=\"Gaggle\""));
}

fn check_bearer(ann: &App, anonymous: &App) {
    let app = register_app(anonymous, "urn:x", "profile");
    let profile = token(anonymous, &format!("{app}&{PASSWORD_GRANT}&scope=profile"));
    for (token, status, challenge) in [
        ("", 401, ""),
        ("a.wrong", 401, ", error=\"invalid_token\""),
        (&profile, 403, ", error=\"insufficient_scope\", scope=\"read:mutes\""),
    ] {
        let reply = send(&with_token(ann, token), "GET", "/api/v1/mutes", &[], "");
        assert_eq!(
            (reply.status, reply.header("www-authenticate")),
            (status, &*format!("Bearer realm=\"Gaggle\"{challenge}"))
        );
    }
    for path in [ME, APP] {
        assert_eq!(send(anonymous, "GET", path, &[("authorization", &format!("bEARER  {profile}"))], "").status, 200);
        assert_eq!(send(anonymous, "GET", &format!("{path}?access_token={profile}"), &[], "").status, 200);
    }
    assert_eq!(post(anonymous, "/api/v1/statuses", &format!("status=hi&access_token={}", ann.token)).status, 200);
}

fn check_cookies(ann: &App, anonymous: &App) {
    let set = |reply: &Reply| {
        Vec::from_iter(reply.headers.get_all("set-cookie").iter().map(|one| one.to_str().unwrap().to_owned()))
    };
    let login = log_in(ann, "");
    let cookie = cookie_of(&login);
    assert!(cookie.starts_with("__Host-gaggle=p."), "{cookie}");
    assert_eq!(set(&login), [format!("{cookie}; Path=/; Max-Age=31536000; HttpOnly; SameSite=Lax; Secure")]);
    let me = |cookie: &str| send(anonymous, "GET", ME, &[("cookie", cookie)], "");
    let older = cookie.strip_prefix("__Host-").unwrap();
    let planted = cookie_of(&log_in(&App { name: "bob".to_owned(), ..anonymous.clone() }, "")).replace("__Host-", "");
    assert_eq!(me(&format!("{planted}; {cookie}")).json["acct"], "ann");
    assert_eq!((me(&planted).status, set(&me(&planted))), (401, vec![]), "a sibling domain can set the older name");
    let resume = |page, cookie| {
        send(anonymous, "POST", "/login/resume", &[page, ("cookie", cookie)], format!("account={}", ann.id))
    };
    assert_eq!(
        [resume(OWN_PAGE, planted.as_str()).status, resume(("sec-fetch-site", "same-site"), older).status],
        [401, 403]
    );
    assert_eq!(set(&resume(OWN_PAGE, older)), set(&login), "the browser's own session moves to the newer name");
    let logout = send(anonymous, "POST", "/logout", &[OWN_PAGE, ("cookie", &format!("{older}; {cookie}"))], "");
    assert!(
        set(&logout).len() == 2 && set(&logout).iter().all(|cookie| cookie.contains("=; Path=/; Max-Age=0;")),
        "{logout:?}"
    );
    assert_eq!([me(&cookie).status, resume(OWN_PAGE, older).status], [401; 2]);
}

fn check_rate_limits(ann: &App, anonymous: &App) {
    let limits = |reply: &Reply| {
        assert!(reply.header("access-control-expose-headers").contains("X-RateLimit-Reset"));
        let reset: jiff::Timestamp = reply.header("x-ratelimit-reset").parse().unwrap();
        assert!(reset > jiff::Timestamp::UNIX_EPOCH && reply.header("x-ratelimit-reset").ends_with(".000Z"));
        ["limit", "remaining"].map(|name| reply.header(&format!("x-ratelimit-{name}")).parse::<u64>().unwrap())
    };
    for (app, path, expected) in [(ann, ME, 2_000), (anonymous, ME, 1_000), (anonymous, "/api/v1/nothing", 1_000)] {
        let [limit, remaining] = limits(&send(app, "GET", path, &[], ""));
        assert!(limit == expected && (1..=limit).contains(&remaining), "{path}: {remaining} of {limit}");
    }
    // The tightest limit is that on password checks, which takes a minute to refill by one.
    let cookie = cookie_of(&log_in(ann, ""));
    let guess = || send(anonymous, "DELETE", "/api/gaggle/account", &[OWN_PAGE, ("cookie", &cookie)], "");
    assert_eq!(limits(&guess()), [10, 9]);
    let rejected = (0..30).map(|_| guess()).find(|reply| reply.status == 429).unwrap();
    assert_eq!(limits(&rejected), [10, 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn oauth_and_http_follow_their_standards() {
    let (_site, anonymous) = start();
    tokio::task::block_in_place(|| {
        let ann = App::register(anonymous.gateways.clone(), "ann");
        check_revocation(&anonymous);
        check_redirects(&anonymous, &cookie_of(&log_in(&ann, "")));
        check_reused_code(&anonymous, &cookie_of(&log_in(&ann, "")));
        check_token_endpoint(&anonymous);
        check_bearer(&ann, &anonymous);
        check_cookies(&ann, &anonymous);
        check_rate_limits(&ann, &anonymous);
    });
}

//! One chromedriver and a pool of browsers, which all tests share.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::num::NonZero;
use std::process::{Child, Command, Stdio};
use std::sync::{LazyLock, Mutex};

use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::skip;
use serde_json::{Value, json};
use tokio::runtime::Builder;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::block_in_place;
use ureq::http::Response;
use ureq::{Agent, Body};

/// One browser test per core. Unlike the other tests they keep a core busy, and a starved page times its requests out.
static CORES: LazyLock<Semaphore> =
    LazyLock::new(|| Semaphore::new(std::thread::available_parallelism().map_or(1, NonZero::get)));

/// The command line of each browser.
const BROWSER_ARGUMENTS: &[&str] = &[
    "--headless=new",
    "--no-sandbox",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--window-size=1280,800",
    // A moving element could escape a click.
    "--force-prefers-reduced-motion",
    // Without a pipe, a browser outlives its driver.
    "--remote-debugging-pipe",
    // The rest saves CPU time: fewer processes, no background services, and no WebUI in the browser's own window.
    "--in-process-gpu",
    "--enable-features=NetworkServiceInProcess2",
    "--disable-field-trial-config",
    "--disable-extensions",
    "--disable-component-update",
    "--disable-component-extensions-with-background-pages",
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,WebUIOmniboxFullPopup,InitialWebUI,WebUIReloadButton,\
     PreloadTopChromeWebUI,SpareRendererForSitePerProcess",
];

/// A folder for browsers' profiles and shared memory. It is in RAM if there is room, which containers often lack.
fn browser_folder() -> tempfile::TempDir {
    const RAM: &str = "/dev/shm";
    let has_room = rustix::fs::statvfs(RAM).is_ok_and(|disk| disk.f_bavail * disk.f_frsize >= 4 << 30);
    has_room.then(|| tempfile::tempdir_in(RAM).ok()).flatten().unwrap_or_else(|| tempfile::tempdir().unwrap())
}

/// Runs chromedriver until this program closes the pipe, however it ends. Then it removes the browsers' folder.
const KEEPER: &str = r#"trap '' INT TERM HUP
chromedriver --port="$1" & exec >&-
read -r _; kill -9 $!; sleep 2; rm -rf "$TMPDIR""#;

/// The chromedriver of all tests; `None` if it is not installed.
static SERVER: LazyLock<Option<Server>> = LazyLock::new(Server::start);
/// The sessions of browsers that no test uses. Starting one takes longer than many tests.
static IDLE: Mutex<Vec<String>> = Mutex::new(Vec::new());

struct Server {
    address: String,
    _keeper: Child,
    _ports: Ports,
}

impl Server {
    fn start() -> Option<Self> {
        Command::new("chromedriver").arg("--version").output().ok()?;
        // With `--port=0` it picks a port that is free for IPv6, and exits if that port is taken for IPv4.
        let mut command = Command::new("sh");
        let ports = Ports::reserve();
        command.args(["-c", KEEPER, "sh", &ports.get(1).to_string()]).env("TMPDIR", browser_folder().keep());
        let mut keeper = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let output = BufReader::new(keeper.stdout.take().unwrap());
        let mut printed = Vec::new();
        let server =
            Self { address: format!("http://127.0.0.1:{}/session", ports.get(1)), _keeper: keeper, _ports: ports };
        let mut lines = output.lines().map_while(Result::ok).inspect(|line| printed.push(line.clone()));
        assert!(lines.any(|line| line.contains("started successfully")), "chromedriver has ended: {printed:#?}");
        Some(server)
    }
}

/// A test's permit to use browsers.
pub(super) struct Driver {
    server: &'static Server,
    /// A test clears this if it needs a new profile.
    pub(super) reuses_browsers: Cell<bool>,
    _core: SemaphorePermit<'static>,
}

impl Driver {
    /// Waits for a free core. Returns `None` if chromedriver is not installed: then the test is skipped.
    pub(super) fn start() -> Option<Self> {
        let Some(server) = SERVER.as_ref() else {
            skip("chromedriver is not installed");
            return None;
        };
        // Not every test has a runtime.
        let core = block_in_place(|| Builder::new_current_thread().build().unwrap().block_on(CORES.acquire())).unwrap();
        Some(Self { server, reuses_browsers: Cell::new(true), _core: core })
    }

    /// The URL of a session whose browser has one empty tab and no data.
    pub(super) fn take_browser(&self, agent: &Agent) -> String {
        let idle = IDLE.lock().unwrap().pop_if(|_| self.reuses_browsers.get());
        idle.unwrap_or_else(|| {
            let wanted = json!({"capabilities": {"alwaysMatch": {"goog:chromeOptions": {"args": BROWSER_ARGUMENTS}}}});
            let session = value(agent.post(&self.server.address).send_json(wanted)).unwrap();
            format!("{}/{}", self.server.address, session["sessionId"].as_str().unwrap())
        })
    }
}

/// Keeps a browser that has visited these origins for the next test, or closes it if its state is in doubt.
pub(super) fn release_browser(agent: &Agent, session: &str, origins: &BTreeSet<String>) {
    if !std::thread::panicking() && reset(agent, session, origins).is_ok() {
        IDLE.lock().unwrap().push(session.to_owned());
    } else {
        let _ = agent.delete(session).call();
    }
}

/// Emulation and injected scripts end with their tab. The rest belongs to the profile.
fn reset(agent: &Agent, session: &str, origins: &BTreeSet<String>) -> Result<(), String> {
    let post = |command: &str, body: Value| value(agent.post(format!("{session}/{command}")).send_json(body));
    let delete = |command: &str| value(agent.delete(format!("{session}/{command}")).call());
    let tabs = value(agent.get(format!("{session}/window/handles")).call())?;
    let empty = post("window/new", json!({"type": "tab"}))?;
    for tab in tabs.as_array().into_iter().flatten() {
        post("window", json!({"handle": tab}))?;
        delete("window")?;
    }
    post("window", json!({"handle": empty["handle"]}))?;
    delete("chromium/network_conditions")?;
    let devtools = |command: &str, params: Value| post("goog/cdp/execute", json!({"cmd": command, "params": params}));
    for origin in origins {
        devtools("Storage.clearDataForOrigin", json!({"origin": origin, "storageTypes": "all"}))?;
    }
    ["Network.clearBrowserCookies", "Network.clearBrowserCache", "Browser.resetPermissions", "Page.bringToFront"]
        .into_iter()
        .try_for_each(|command| devtools(command, json!({})).map(drop))
}

/// The result of a WebDriver command.
fn value(response: Result<Response<Body>, ureq::Error>) -> Result<Value, String> {
    let mut body: Value =
        response.and_then(|response| response.into_body().read_json()).map_err(|error| error.to_string())?;
    if body["value"]["error"].is_null() { Ok(body["value"].take()) } else { Err(body.to_string()) }
}

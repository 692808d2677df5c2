//! Checks the accessibility of a view with axe-core. `.ci/run` installs it, and names its script in `GAGGLE_AXE`.
//!
//! If `GAGGLE_SCREENSHOTS` names a folder, each checked view is also saved there.

use std::path::Path;
use std::sync::LazyLock;

use serde_json::json;

use super::Page;
use gaggle_testkit::processes::skip;

/// The source of axe-core, if it is installed.
static AXE: LazyLock<Option<String>> = LazyLock::new(|| {
    let source = std::env::var_os("GAGGLE_AXE").map(|path| std::fs::read_to_string(path).unwrap());
    if source.is_none() {
        skip("GAGGLE_AXE does not name axe.min.js, so accessibility is not checked");
    }
    source
});

/// Each screen's name, size and colour scheme.
const SCREENS: [(&str, [u32; 2], &str); 2] = [("phone", [390, 844], "dark"), ("desktop", [1280, 800], "light")];

/// Waits for transitions of colours, and returns each violated rule with its elements.
const RUN: &str =
    "const ends = document.getAnimations().filter((one) => one instanceof CSSTransition).map((one) => one.finished);
    return Promise.allSettled(ends).then(() => axe.run({ resultTypes: ['violations'] })).then(({ violations }) =>
        violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`)))";

impl Page {
    /// Checks the open view on a phone in the dark scheme, and on a desktop in the light one: axe-core must find nothing, and
    /// the view must not scroll sideways. The page keeps its size.
    pub(super) fn check_accessibility(&self, view: &str) {
        if let Some(source) = AXE.as_ref().filter(|_| self.ask("return !window.axe") == true) {
            self.ask(source);
        }
        let [width, height] = serde_json::from_value(self.ask("return [innerWidth, innerHeight]")).unwrap();
        let emulate = |command: &str, params| {
            self.send("/goog/cdp/execute", &json!({"cmd": format!("Emulation.{command}"), "params": params}));
        };
        for (screen, [width, height], scheme) in SCREENS {
            self.set_size(width, height);
            emulate("setEmulatedMedia", json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]}));
            self.wait_until(&format!("innerWidth === {width}"));
            if let Some(folder) = std::env::var_os("GAGGLE_SCREENSHOTS") {
                let shot = self.send("/goog/cdp/execute", &json!({"cmd": "Page.captureScreenshot", "params": {}}));
                let png = data_encoding::BASE64.decode(shot["data"].as_str().unwrap().as_bytes()).unwrap();
                std::fs::write(Path::new(&folder).join(format!("{view}-{screen}.png")), png).unwrap();
            }
            let is_too_wide = self.ask("return document.documentElement.scrollWidth > innerWidth");
            assert_eq!(is_too_wide, false, "{view} scrolls sideways on a {screen}");
            if AXE.is_some() {
                assert_eq!(self.ask(RUN), json!([]), "axe-core on {view}, on a {screen}");
            }
        }
        self.set_size(width, height);
        emulate("setEmulatedMedia", json!({"features": []}));
    }
}

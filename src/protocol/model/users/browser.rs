//! The names of browsers in the list of devices.

/// The purpose in the request id of the write that names a browser session. Up to release 822c9c7a, only the name marks one.
pub const SESSION: &str = "session";

/// A part of a user agent, and its name. Most user agents also name other browsers, so the order matters.
const BROWSERS: [(&str, &str); 5] =
    [("Edg", "Edge"), ("OPR", "Opera"), ("Firefox", "Firefox"), ("Chrom", "Chrome"), ("Safari", "Safari")];
const SYSTEMS: [&str; 6] = ["iPhone", "iPad", "Android", "Windows", "Mac", "Linux"];
const UNKNOWN: &str = "Browser";

/// Names a browser from its user agent, such as `Firefox on Linux`.
pub fn name(agent: &str) -> String {
    let browser = BROWSERS.iter().find(|(mark, _)| agent.contains(mark)).map_or(UNKNOWN, |(_, name)| *name);
    let system = SYSTEMS.into_iter().find(|system| agent.contains(system));
    system.map_or_else(|| browser.to_owned(), |system| format!("{browser} on {system}"))
}

/// Whether [`name`] can return this.
pub fn is_name(text: &str) -> bool {
    let parts = text.split_once(" on ").filter(|(_, system)| SYSTEMS.contains(system));
    let browser = parts.map_or(text, |(browser, _)| browser);
    browser == UNKNOWN || BROWSERS.iter().any(|(_, name)| *name == browser)
}

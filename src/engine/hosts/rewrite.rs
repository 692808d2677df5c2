//! Updates the generated part of a topology file, and keeps whatever an operator typed there.
//!
//! Comments and tables other than `[[host]]` stay, after the hosts. A line that was typed into a host cannot take effect,
//! because all machines must derive the same hosts, so it becomes a comment.

use std::collections::BTreeSet;

use super::roster::Roster;
use gaggle_base::id::HostId;
use gaggle_base::topology::Topology;
use gaggle_base::topology::shared::Overrides;
use gaggle_protocol::model::cluster::host::Member;
use gaggle_protocol::model::cluster::layout::{Layout, LayoutError, MARKER};

/// Precedes a line that was typed into a host.
const NOT_APPLIED: &str = "# Not applied (use `gaggle host` or `gaggle config`): ";

/// What a machine's topology file must say.
pub struct Rewrite<'a> {
    /// This machine's host.
    pub host: HostId,
    /// The hosts.
    pub members: &'a [Member],
    /// The cluster's settings.
    pub overrides: &'a Overrides,
    /// The roster, from which earlier versions of the file were generated.
    pub roster: &'a Roster,
    /// The last generated file, if it is known. Other settings may have given it other gateway addresses.
    pub previous: &'a str,
}

/// Everything that the operator typed around the hosts, except `this_host`, if the file has the marker.
pub fn typed_settings(text: &str) -> Option<String> {
    let (above, below) = text.split_once(MARKER)?;
    let shared: String = above.split_inclusive('\n').filter(|line| !names_host(line)).collect();
    Some(shared + &typed_below(below, |_| true))
}

fn names_host(line: &str) -> bool {
    line.trim_start().starts_with("this_host")
}

impl Rewrite<'_> {
    /// The new text of a file. It is the old one if only blank lines would change.
    pub fn apply(&self, text: &str) -> Result<String, LayoutError> {
        let (above, below) = text.split_once(MARKER).unwrap_or((text, ""));
        let own = format!("this_host = \"{}\"\n", self.host);
        let is_foreign = |line: &str| names_host(line) && !line.starts_with(own.trim_end());
        let above: String =
            above.split_inclusive('\n').map(|line| if is_foreign(line) { own.as_str() } else { line }).collect();
        let layout = Layout::new(&format!("{above}{}", typed_below(below, |_| true)), self.overrides)?;
        let history: String = self.roster.history().filter_map(|member| layout.hosts(&[member]).ok()).collect();
        let gateways = self.previous.lines().filter(|line| line.starts_with("http = "));
        let generated: BTreeSet<&str> = history.lines().chain(gateways).collect();
        let typed = typed_below(below, |line| generated.contains(line));
        let gap = if typed.is_empty() { "" } else { "\n" };
        let new = format!("{above}{MARKER}{}{gap}{typed}", layout.hosts(self.members)?);
        Topology::parse_overridden(&new, "", self.overrides)?;
        let has_text = |line: &&str| !line.trim().is_empty();
        Ok(if new.lines().filter(has_text).eq(text.lines().filter(has_text)) { text.to_owned() } else { new })
    }
}

/// The operator's lines below the marker.
fn typed_below(below: &str, is_generated: impl Fn(&str) -> bool) -> String {
    let mut typed = String::new();
    let mut is_in_host = true;
    for line in below.lines() {
        let code = line.trim();
        if code.starts_with('[') {
            let table = code.trim_start_matches('[').split(['.', ']']).next().unwrap_or_default();
            is_in_host = table.trim().eq_ignore_ascii_case("host");
        }
        if !is_in_host || code.starts_with('#') {
            typed.extend([line, "\n"]);
        } else if !code.is_empty() && !is_generated(code) {
            typed.extend([NOT_APPLIED, code, "\n"]);
        }
    }
    typed
}

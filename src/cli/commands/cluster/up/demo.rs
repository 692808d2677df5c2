//! `up --demo`: runs the [`demo`], and prints its link.

use serde_json::json;

use crate::commands::account::device::{login_link, new_code};
use crate::context::{REFERENCE_TEXT, TopologyFile};
use crate::failure::Failure;
use crate::output::{Output, read_or_not};
use crate::tasks::interrupted;
use gaggle_base::topology::Topology;
use gaggle_ops::clock::now;
use gaggle_ops::demo;

/// Runs until it is interrupted. It reads no configuration and no profile.
pub(super) async fn run(output: Output) -> Result<(), Failure> {
    let started = now();
    let code = new_code(3)?;
    let model = Topology::parse(REFERENCE_TEXT, "lenss.toml").map_err(|error| Failure::failed(error.to_string()))?;
    output.notice("starting", "starting a demo cluster; Ctrl-C stops it and deletes its data");
    let on_ready = |file: &TopologyFile| {
        let seconds = started.elapsed().as_secs_f64();
        let path = file.path.display().to_string();
        let text = format!("ready in {seconds:.2} s; commands reach it with --topology {path}");
        read_or_not(output.print(json!({"ready": true, "seconds": seconds, "topology": path}), &text))?;
        let Some(gateway) = file.topology.processes().find_map(|process| process.http) else { return Ok(()) };
        // All ports share a cookie, so a login at 127.0.0.1 would replace the session of a real cluster there.
        let link = login_link(&format!("http://localhost:{}", gateway.port()), demo::GUEST, &code);
        read_or_not(output.print(json!({"url": link}), &format!("open {link}")))
    };
    demo::run(&model, &code, interrupted(), on_ready).await
}

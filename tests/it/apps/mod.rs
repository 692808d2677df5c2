//! The guarantees for apps, which time out, retry at any gateway and poll by id.
//!
//! A partition is made by running its sides one after the other, so that they never exchange a message.

mod abandoned;
mod acts;
mod connection;
mod delays;
mod late;
mod post_ids;

use std::net::Ipv4Addr;

use serde_json::Value;

use gaggle_testkit::processes::App;
use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::site::{self, Site};

/// Hosts with one process and one gateway each, and their users, whose apps use the first host.
async fn cluster<const N: usize>(hosts: &[&'static str], names: [&str; N]) -> (Site, [App; N]) {
    cluster_under(Vec::new(), hosts, names).await
}

/// [`cluster`] with these words before each process's command line.
async fn cluster_under<const N: usize>(
    wrapper: Vec<String>,
    hosts: &[&'static str],
    names: [&str; N],
) -> (Site, [App; N]) {
    let processes = Vec::from_iter(hosts.iter().map(|id| (*id, Some(Ipv4Addr::LOCALHOST))));
    let mut site = Site::new(&processes, "[people]\nregistration = \"open\"");
    site.start_with(&[wrapper, vec![binary().to_owned()]].concat(), hosts).await;
    await_gateways(&site, hosts).await;
    converged(&site).await;
    let users = names.map(|name| App::register(vec![site.gateway(hosts[0]).to_string()], name));
    converged(&site).await;
    (site, users)
}

/// Starts hosts, and waits until their gateways are ready.
async fn start(site: &mut Site, hosts: &[&'static str]) {
    site.start(hosts).await;
    await_gateways(site, hosts).await;
}

async fn await_gateways(site: &Site, hosts: &[&str]) {
    for id in hosts {
        let probe = App::at(Vec::new(), "");
        let readyz =
            || probe.send(&site.gateway(id).to_string(), "GET", "/readyz", "", "").map_err(|error| error.to_string());
        site::eventually("a gateway", async || {
            readyz().and_then(|(status, body)| (status == 200).then_some(()).ok_or(body))
        })
        .await;
    }
}

/// Stops one side of a partition, and starts the other.
async fn switch(site: &mut Site, from: &[&str], to: &[&'static str]) {
    from.iter().for_each(|id| site.kill(id));
    start(site, to).await;
}

/// Waits until every host sees all hosts serve the same data.
async fn converged(site: &Site) {
    for id in site.running.keys() {
        let agree =
            |hosts: &Vec<Value>| hosts.iter().all(|host| host["up"] == true && host["digest"] == hosts[0]["digest"]);
        site.wait(id, "convergence", |status| status["hosts"].as_array().is_some_and(agree)).await;
    }
}

/// The same app at another gateway.
fn at(site: &Site, id: &str, user: &App) -> App {
    App { gateways: vec![site.gateway(id).to_string()], ..user.clone() }
}

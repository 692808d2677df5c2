//! The monitoring endpoints of a process: `/metrics` for Prometheus, `/livez` and `/readyz`. They are served if the
//! topology gives the process a `metrics` address.
//!
//! All values come from the node's status. This module has no counters of its own, so it reports nothing that
//! `gaggle status` does not. `docs/reference/metrics.md` lists the metrics.

use std::future::ready;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Extension, Router};
use prometheus_client::encoding::text;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout};
use tower::{Layer, service_fn};

use super::event::Event;
use gaggle_base::id::{HostId, ProcessId};
use gaggle_base::{convert, limits};
use gaggle_engine::mesh::io::Input;
use gaggle_engine::wire::client::{ClusterStatus, HostStatus};
use gaggle_engine::wire::health::{ClusterHealth, GatewayStatus};
use gaggle_engine::wire::heartbeat::Life;
use gaggle_engine::wire::report::HostHealth;
use gaggle_net::{LocalStatus, Places};

/// The most bytes of a request's headers.
const HEADERS_MAX: usize = 16 << 10;
/// The most connections in total. The process needs its file descriptors for other work.
const CONNECTIONS_MAX: usize = 128;
/// The most connections from one address.
const ADDRESS_CONNECTIONS_MAX: usize = 16;

/// Why an endpoint responds with 503.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Unavailable {
    #[error("{0} does not respond")]
    Hung(ProcessId),
    #[error("{0} is not in the cluster")]
    NotMember(ProcessId),
    #[error("{0} is drained")]
    Drained(ProcessId),
    #[error("{0} has no primary")]
    NoPrimary(HostId),
    #[error("the cluster is enabling its features")]
    Starting,
    /// The process's gateway has an alarm with this code.
    #[error("its gateway reports {0}")]
    Gateway(String),
    #[error(transparent)]
    Encoding(#[from] std::fmt::Error),
}

/// The monitored process, and the channel to its driver.
#[derive(Debug, Clone)]
struct Watched {
    me: ProcessId,
    events: mpsc::Sender<Event>,
}

/// Reports this process's state to its node, and serves the metrics if there is a listener for them.
pub(super) async fn run(metrics: Option<TcpListener>, me: ProcessId, events: mpsc::Sender<Event>) {
    let metrics = async {
        if let Some(listener) = metrics
            && let Err(error) = serve(listener, me, events.clone()).await
        {
            tracing::error!(%error, "cannot serve metrics");
        }
    };
    tokio::join!(metrics, report(me, events.clone()));
}

/// Passes the changes of [`LocalStatus`] to the node, and answers its queries, until the process ends.
async fn report(me: ProcessId, events: mpsc::Sender<Event>) {
    let (mut parts, mut queries) = LocalStatus::get().attach();
    let watched = Watched { me, events };
    let mut sent = None;
    loop {
        let (report, expiry) = {
            let parts = parts.borrow_and_update();
            (parts.report(me), parts.expiry())
        };
        let is_new = sent.replace(report.clone()).as_ref() != Some(&report);
        if is_new && watched.events.send(Event::Input(Input::Reported(report))).await.is_err() {
            return;
        }
        // A gateway that confirms an unchanged state does not wake this task, so an expired report is polled.
        let next = expiry.unwrap_or_else(Instant::now).max(Instant::now() + limits::REPORT_INTERVAL);
        tokio::select! {
            // A query must see the alarm that its sender has just raised.
            biased;
            Ok(()) = parts.changed() => {}
            () = sleep_until(next), if expiry.is_some() => {}
            Some(query) = queries.recv() => {
                if let Ok((_, health)) = watched.status().await {
                    // The caller may have stopped waiting.
                    let _ = query.send(health);
                }
            }
            else => return,
        }
    }
}

/// Serves the endpoints until the process ends.
async fn serve(listener: TcpListener, me: ProcessId, events: mpsc::Sender<Event>) -> std::io::Result<()> {
    let routes = Router::new()
        .route("/metrics", get(metrics))
        .route("/livez", get(async |State(watched): State<Watched>| answer(watched.status().await.map(|_| ()))))
        .route("/readyz", get(async |State(watched): State<Watched>| answer(watched.readiness().await)))
        .with_state(Watched { me, events });
    let mut server = axum_server::from_tcp(listener)?.http1_only().first_request_timeout(limits::STREAM_TIMEOUT);
    server.http_builder().http1().max_buf_size(HEADERS_MAX).header_read_timeout(limits::STREAM_TIMEOUT);
    let places = Places::new(CONNECTIONS_MAX, ADDRESS_CONNECTIONS_MAX);
    let admit = |from: SocketAddr| {
        let place = places.take(convert::network(from.ip())).ok_or("too many connections");
        ready(place.map(|place| Extension(Arc::new(place)).layer(routes.clone())))
    };
    server.serve(service_fn(admit)).await
}

fn answer(result: Result<(), Unavailable>) -> (StatusCode, String) {
    match result {
        Ok(()) => (StatusCode::OK, "ok\n".to_owned()),
        Err(reason) => (StatusCode::SERVICE_UNAVAILABLE, format!("{reason}\n")),
    }
}

async fn metrics(State(watched): State<Watched>) -> axum::response::Response {
    match watched.status().await.and_then(|(status, health)| Ok(encode(&status, &health)?)) {
        Ok(text) => {
            let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
            ([(header::CONTENT_TYPE, kind)], text).into_response()
        }
        Err(reason) => answer(Err(reason)).into_response(),
    }
}

impl Watched {
    /// Asks the driver for the node's status. Fails after a timeout if the driver hangs.
    async fn status(&self) -> Result<(ClusterStatus, ClusterHealth), Unavailable> {
        let (answer, status) = oneshot::channel();
        let ask = async {
            self.events.send(Event::Status(answer)).await.ok()?;
            status.await.ok()
        };
        let status = timeout(limits::STREAM_TIMEOUT, ask).await.ok().flatten();
        status.ok_or(Unavailable::Hung(self.me))
    }

    async fn readiness(&self) -> Result<(), Unavailable> {
        let (status, health) = self.status().await?;
        readiness(&status, self.me)?;
        if health.is_starting() {
            return Err(Unavailable::Starting);
        }
        let own = health.gateways.into_iter().find(|gateway| gateway.process == self.me);
        own.and_then(|gateway| gateway.problem).map_or(Ok(()), |problem| Err(Unavailable::Gateway(problem.code)))
    }
}

/// Checks that users can be sent to this process: it is not drained, and some process of its host is the primary.
fn readiness(status: &ClusterStatus, me: ProcessId) -> Result<(), Unavailable> {
    let is_mine = |host: &&HostStatus| host.processes.iter().any(|process| process.id == me);
    let host = status.hosts.iter().find(is_mine).ok_or(Unavailable::NotMember(me))?;
    if host.report.as_ref().is_some_and(|report| report.health.drained.contains(&me)) {
        return Err(Unavailable::Drained(me));
    }
    host.serving.map(|_| ()).ok_or(Unavailable::NoPrimary(host.name))
}

type Labels = Vec<(&'static str, String)>;

fn register(registry: &mut Registry, name: &str, help: &str, values: Vec<(Labels, f64)>) {
    let family = Family::<Labels, Gauge<f64, AtomicU64>>::default();
    for (labels, value) in values {
        family.get_or_create(&labels).set(value);
    }
    registry.register(name, help, family);
}

/// Registers the metrics that come from the reports of processes.
fn register_health(registry: &mut Registry, health: &ClusterHealth) {
    let mut add = |name, help, value: fn(&GatewayStatus) -> Option<f64>| {
        let labels = |gateway: &GatewayStatus| {
            vec![("host", gateway.host.to_string()), ("process", gateway.process.to_string())]
        };
        let values = health.gateways.iter().filter_map(|gateway| Some((labels(gateway), value(gateway)?)));
        register(registry, name, help, values.collect());
    };
    add("gateway_ready", "Whether the gateway serves apps", |gateway| Some(u8::from(gateway.is_ready()).into()));
    add("gateway_connections", "Number of open connections to the gateway", |gateway| Some(gateway.connections.into()));
    add("gateway_certificate_expiry_seconds", "When the gateway's certificate expires, as Unix time", |gateway| {
        gateway.certificate_expires.map(|time| time as f64)
    });
    let gauges = health.processes.iter().flat_map(|report| report.gauges.iter().map(|gauge| (report.process, gauge)));
    let gauges = gauges.map(|(process, gauge)| {
        (vec![("process", process.to_string()), ("name", gauge.name.clone())], gauge.value as f64)
    });
    register(
        registry,
        "process_gauge",
        "A measurement by the process, in the unit that its name ends with",
        gauges.collect(),
    );
}

fn encode(status: &ClusterStatus, health: &ClusterHealth) -> Result<String, std::fmt::Error> {
    let mut registry = Registry::with_prefix("gaggle");
    register_health(&mut registry, health);
    let mut add = |name: &str, help: &str, values: Vec<(Labels, f64)>| register(&mut registry, name, help, values);
    add("alarms", "Number of alarms that gaggle status lists", vec![(vec![], status.alarms.len() as f64)]);
    let hosts = |value: &dyn Fn(&HostStatus) -> f64| {
        status.hosts.iter().map(|host| (vec![("host", host.name.to_string())], value(host))).collect()
    };
    let health = |value: fn(&HostHealth) -> f64| {
        let reported = status.hosts.iter().filter_map(|host| Some((host, host.health()?)));
        reported.map(|(host, health)| (vec![("host", host.name.to_string())], value(health))).collect()
    };
    add("host_up", "Whether the host is reachable", hosts(&|host| f64::from(u8::from(host.up))));
    add("host_clients", "Number of connected clients", hosts(&|host| f64::from(host.sessions)));
    add("host_entries", "Number of entries that the host has", hosts(&|host| host.entries as f64));
    add(
        "host_lag_entries",
        "Number of entries from other hosts that the host does not have yet",
        hosts(&|host| host.lag as f64),
    );
    add("host_epoch", "The host's epoch, which increases with each new primary", hosts(&|host| host.epoch.0 as f64));
    add("host_store_bytes", "Size of the host's store", hosts(&|host| host.disk_bytes as f64));
    add("host_disk_free_bytes", "Free space on the host's disk", health(|health| health.disk_free as f64));
    add(
        "host_commit_seconds",
        "Typical commit latency of the host's disk",
        health(|health| health.commit_us as f64 / 1e6),
    );
    let processes = status.hosts.iter().flat_map(|host| host.processes.iter().map(move |process| (host, process)));
    let processes = processes.map(|(host, process)| {
        (
            vec![("host", host.name.to_string()), ("process", process.id.to_string())],
            f64::from(u8::from(process.life == Life::Up)),
        )
    });
    add("process_up", "Whether the process is running", processes.collect());
    let heard = status.hosts.iter().flat_map(|host| {
        let heard = host.report.iter().flat_map(|report| &report.health.heard);
        heard.map(|other| (vec![("host", host.name.to_string()), ("from", other.host.to_string())], other))
    });
    let heard: Vec<_> = heard.collect();
    let lost = heard.iter().map(|(labels, heard)| (labels.clone(), f64::from(heard.lost_percent) / 100.0));
    add(
        "lost_ratio",
        "Packet loss from the other host; 0 below the alarm threshold, 1 if no packets arrive",
        lost.collect(),
    );
    let clocks = heard.iter().filter(|(_, heard)| !heard.is_silent());
    let clocks = clocks.map(|(labels, heard)| (labels.clone(), heard.clock_us as f64 / 1e6));
    add("clock_offset_seconds", "The other host's clock minus this host's clock", clocks.collect());
    let mut out = String::new();
    text::encode(&mut out, &registry)?;
    Ok(out)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;
    use gaggle_base::time::Hlc;
    use gaggle_engine::mesh::node::Node;
    use gaggle_engine::mesh::testing::{at, config, id, two_hosts};
    use gaggle_engine::wire::health::ProcessReport;
    use gaggle_engine::wire::report::{HeardHost, HostHealth, HostReport};

    fn names(text: &str) -> BTreeSet<&str> {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        words.filter(|word| word.starts_with("gaggle_")).collect()
    }

    #[test]
    fn the_documentation_names_every_metric_and_no_other() {
        let mut status = Node::new(config(two_hosts(), "W1"), at(0)).cluster_status(at(0));
        let host = status.hosts[0].name;
        let other = status.hosts[1].name;
        let heard = vec![HeardHost { host: other, clock_us: 0, lost_percent: 30 }];
        let health = HostHealth { heard, ..HostHealth::default() };
        let differing = Vec::new();
        let report = HostReport { host, at: Hlc(1), wire: 1, trimmed_before: Hlc::ZERO, differing, health };
        status.hosts[0].report = Some(report);
        let process = id("W1");
        let certificate_expires = Some(9);
        let gateway =
            GatewayStatus { is_listening: true, certificate_expires, ..GatewayStatus::from_parts(process, host, 2) };
        let gauges = vec![gaggle_engine::wire::health::Gauge { name: "used_bytes".into(), value: 7 }];
        let processes = vec![ProcessReport { gauges, ..ProcessReport::from_parts(process) }];
        let health =
            ClusterHealth { gateways: vec![gateway], processes, hosts_up: vec![host], ..ClusterHealth::default() };
        let text = encode(&status, &health).unwrap();
        assert!(text.contains("gaggle_gateway_ready{host=\"a\",process=\"W1\"} 1.0"), "{text}");
        assert!(text.contains("gaggle_process_gauge{process=\"W1\",name=\"used_bytes\"} 7.0"), "{text}");
        assert!(text.contains("gaggle_process_up{host=\"a\",process=\"W1\"} 1.0"), "{text}");
        let page = include_str!("../../../docs/reference/metrics.md");
        let board = include_str!("../../../docs/reference/grafana.json");
        assert_eq!(names(page), names(&text));
        assert!(names(board).is_subset(&names(&text)), "{:?}", names(board));
        assert!(serde_json::from_str::<serde_json::Value>(board).is_ok());
        // An outdated report has only default values, which must not be exported.
        status.hosts[0].report.iter_mut().for_each(|report| report.health = HostHealth::default());
        assert!(!encode(&status, &health).unwrap().contains("gaggle_host_disk_free_bytes{"));
    }

    #[tokio::test]
    async fn a_connection_too_many_is_closed_unanswered() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let addr = listener.local_addr().unwrap();
        let count = async {
            let mut answered = Vec::new();
            while answered.len() <= CONNECTIONS_MAX {
                let mut stream = TcpStream::connect(addr).await.unwrap();
                stream.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
                let Ok(_) = stream.read_u8().await else { break };
                answered.push(stream);
            }
            answered.len()
        };
        tokio::select! {
            ended = serve(listener, id("W1"), mpsc::channel(1).0) => panic!("{ended:?}"),
            count = count => assert_eq!(count, ADDRESS_CONNECTIONS_MAX),
        }
    }

    #[test]
    fn a_process_is_ready_if_its_host_serves() {
        let mut status = Node::new(config(two_hosts(), "W1"), at(0)).cluster_status(at(0));
        assert!(readiness(&status, id("W1")).is_err());
        status.hosts[0].serving = Some(id("W1"));
        assert_eq!(readiness(&status, id("W1")), Ok(()));
        assert!(readiness(&status, id("W2")).is_err(), "that host is down");
    }
}

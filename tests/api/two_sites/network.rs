//! The network between the sites, which delays, repeats and refuses requests.

use std::collections::BTreeMap;

use axum::body::{Body, Bytes};
use axum::http::{Method, Request, Response};
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};

use super::host::{DOMAINS, Host};
use super::options::{Dice, Fault, Trace};
use gaggle_web::SimulatedNetwork;

/// The longest delay of a request, and of its repeat.
const DELAY_MS: usize = 3_000;
const CACHE_MS: usize = 180_000;

type Responder = oneshot::Sender<Response<Body>>;

/// An attempt to deliver an activity.
pub(super) struct Delivery {
    pub(super) activity: Value,
    pub(super) sent_ms: usize,
    /// When the inbox gave a response after which other servers do not retry.
    pub(super) answered_ms: Option<usize>,
}

/// A request on its way.
struct Flight {
    label: String,
    request: Option<Request<Vec<u8>>>,
    to: usize,
    due_ms: usize,
    response: Option<oneshot::Receiver<Response<Bytes>>>,
    /// `None` if the sender gets no response.
    responder: Option<Responder>,
    /// Its place among the deliveries, unless it is a fetch.
    delivery: Option<usize>,
}

pub(super) struct Network {
    pub(super) faults: Vec<Fault>,
    pub(super) deliveries: Vec<Delivery>,
    /// The host that gets all requests for its site, in place of a random one.
    pub(super) pinned: Option<usize>,
    /// How long a request takes without a fault.
    pub(super) delay_ms: usize,
    /// Whether deliveries get 202 without arriving.
    pub(super) drops_deliveries: bool,
    /// The URIs that give 410. A Gaggle responds with 404 for a deleted post.
    pub(super) gone: Vec<String>,
    /// The number of documents that were requested.
    pub(super) fetches: usize,
    /// How far the date is ahead of the virtual time.
    pub(super) skipped_ms: usize,
    /// Documents by their ids, each with the date at which it expires.
    cache: BTreeMap<String, (usize, Bytes)>,
    dice: Dice,
    /// The requests of each host.
    sources: Vec<mpsc::Receiver<(Request<Vec<u8>>, Responder)>>,
    flights: Vec<Flight>,
}

/// An activity in a few words, with the ends of its ids.
fn summary(value: &Value) -> String {
    let id = value.as_str().or(value["id"].as_str()).unwrap_or_default();
    let (Some(actor), Some(kind)) = (value["actor"].as_str(), value["type"].as_str()) else { return id.to_owned() };
    format!("{kind}#{}({actor}, {})", &id[id.len().saturating_sub(3)..], summary(&value["object"]))
}

/// The id of an actor or a public post.
fn cacheable(body: &[u8]) -> Option<String> {
    let document: Value = serde_json::from_slice(body).ok()?;
    let is_public = document["type"] == "Person" || document["to"][0] == gaggle_federation::PUBLIC;
    document["id"].as_str().filter(|_| is_public).map(str::to_owned)
}

impl Network {
    pub(super) fn new(dice: Dice) -> Self {
        Self {
            faults: Vec::new(),
            deliveries: Vec::new(),
            pinned: None,
            delay_ms: 0,
            drops_deliveries: false,
            gone: Vec::new(),
            fetches: 0,
            skipped_ms: 0,
            cache: BTreeMap::new(),
            dice,
            sources: Vec::new(),
            flights: Vec::new(),
        }
    }

    /// Connects the next host.
    pub(super) fn connect(&mut self) -> SimulatedNetwork {
        let (sender, source) = mpsc::channel(64);
        self.sources.push(source);
        sender
    }

    pub(super) fn is_idle(&self) -> bool {
        self.flights.is_empty()
    }

    fn strikes(&mut self, fault: Fault, one_in: usize) -> bool {
        self.faults.contains(&fault) && self.dice.one_in(one_in)
    }

    /// Takes new requests, starts those that are due, and returns their responses.
    pub(super) fn step(&mut self, hosts: &[Host], trace: &mut Trace) {
        for (index, host) in hosts.iter().enumerate() {
            while let Ok((request, responder)) = self.sources[index].try_recv() {
                self.send(hosts, host, request, responder, trace);
            }
        }
        self.flights.retain_mut(|flight| {
            if let Some(request) = flight.request.take_if(|_| flight.due_ms <= trace.now_ms) {
                flight.response = Some(hosts[flight.to].request(request));
            }
            let Some(mut response) = flight.response.as_mut().and_then(|one| one.try_recv().ok()) else { return true };
            if let Some(id) = cacheable(response.body()) {
                let date = trace.now_ms + self.skipped_ms;
                if let Some((_, body)) = self.cache.get(&id).filter(|(expiry, _)| date < *expiry) {
                    flight.label += if body == response.body() { "" } else { " (stale)" };
                    *response.body_mut() = body.clone();
                    response.headers_mut().remove("content-length");
                } else if self.faults.contains(&Fault::Cache) {
                    self.cache.insert(id, (date + CACHE_MS, response.body().clone()));
                }
            }
            let status = response.status().as_u16();
            let error = if status >= 400 { String::from_utf8_lossy(response.body()) } else { "".into() };
            trace.note(format!("    {} at {}: {status} {error}", flight.label, hosts[flight.to].name));
            if let Some(index) = flight.delivery.filter(|_| matches!(status, 202 | 403)) {
                self.deliveries[index].answered_ms.get_or_insert(trace.now_ms);
            }
            if let Some(responder) = flight.responder.take() {
                drop(responder.send(response.map(Body::from)));
            }
            false
        });
    }

    fn send(
        &mut self,
        hosts: &[Host],
        from: &Host,
        request: Request<Vec<u8>>,
        responder: Responder,
        trace: &mut Trace,
    ) {
        assert_eq!(request.uri().host(), Some(DOMAINS[1 - from.site]));
        let is_delivery = request.method() == Method::POST;
        let now = trace.now_ms;
        self.fetches += usize::from(!is_delivery);
        if (is_delivery && self.drops_deliveries) || self.gone.contains(&request.uri().to_string()) {
            let status = if is_delivery { 202 } else { 410 };
            return drop(responder.send(Response::builder().status(status).body(Body::empty()).unwrap()));
        }
        let activity: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        let what = if is_delivery { summary(&activity) } else { format!("GET {}", request.uri()) };
        let label = format!("{}@{now} {what}", from.name);
        let delivery = is_delivery.then_some(self.deliveries.len());
        // A 403 for a new post means that it is not wanted.
        let refusals = [401, 404, 429, 500, 503, if activity["type"] == "Create" { 503 } else { 403 }];
        self.deliveries.extend(is_delivery.then_some(Delivery { activity, sent_ms: now, answered_ms: None }));
        let (fault, one_in, statuses): (_, _, &[u16]) =
            if is_delivery { (Fault::Refuse, 8, &refusals) } else { (Fault::Fetch, 3, &[404, 503]) };
        if self.strikes(fault, one_in) {
            let status = statuses[self.dice.below(statuses.len())];
            trace.note(format!("    {label}: {status} from a proxy"));
            return drop(responder.send(Response::builder().status(status).body(Body::empty()).unwrap()));
        }
        let delay = if self.strikes(Fault::Delay, 8) { self.dice.below(DELAY_MS) } else { self.delay_ms };
        let is_lost = is_delivery && self.strikes(Fault::Repeat, 12);
        let mut copies = vec![if is_lost { (" (no response)", delay, None) } else { ("", delay, Some(responder)) }];
        if is_delivery && self.strikes(Fault::Repeat, 5) {
            copies.push((" (repeat)", delay + self.dice.below(DELAY_MS), None));
        }
        let targets = Vec::from_iter((0..hosts.len()).filter(|index| hosts[*index].site != from.site));
        for (remark, delay, responder) in copies {
            let label = format!("{label}{remark}");
            let request = Some(request.clone());
            let pinned = self.pinned.filter(|host| targets.contains(host));
            let to = pinned.unwrap_or_else(|| targets[self.dice.below(targets.len())]);
            self.flights.push(Flight { label, request, to, due_ms: now + delay, response: None, responder, delivery });
        }
    }
}

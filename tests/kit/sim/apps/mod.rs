//! Apps: users who reach the cluster through [gateways](gateway), and whom [`super::history::apps`] checks.
//!
//! An app has no session token. It times out, and then retries at another gateway or gives up, while the request may still
//! run. It flips toggles, at times with overlapping requests, posts for the other apps' users, and polls its notifications
//! with `since_id`. Apps deal only with each other, so the other checkers need no model of their entries.

mod end;
mod gateway;

use std::collections::BTreeMap;

use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::time::Hlc;
use gaggle_client::v2::{Notification, NotificationKind, PostId};
use gaggle_engine::wire::client::ServerFrame;

use super::Options;
use super::dice::SeededRng;
use super::history::apps::{Ack, Act, Intent, Page, Subject, Toggle};
use super::world::{Event, World};
pub use gateway::AppBug;
use gateway::{Gateway, HttpRequest};

/// The apps of a run that has any.
const APPS: usize = 3;
/// The part of a seed's randomness for apps and gateways.
const DICE: u64 = 1 << 45;
/// The bounds of an app's timeout, and of the pause between two acts, in microseconds.
const TIMEOUT: (u64, u64) = (200_000, 2_000_000);
const PAUSE: (u64, u64) = (10_000, 250_000);
/// Of 1,000 toggles, so many are undone after so many microseconds, unless they have their response by then.
const OVERLAPPED: u64 = 400;
const OVERLAP_AFTER: (u64, u64) = (100, 20_000);

/// An event of an app or a gateway.
#[derive(Debug)]
pub(crate) enum AppEvent {
    /// An app begins its next act.
    Begin { app: usize },
    /// A user undoes this act while its request is still open.
    Undo { act: usize },
    /// An app stops waiting for a request.
    Timeout { request: u64 },
    /// A gateway sends a request's step again, unless it has got further than the attempt with this number.
    Retry { request: u64, number: u64 },
    /// A frame of a primary reaches a gateway.
    Frame { gateway: usize, host: usize, frame: Box<ServerFrame> },
}

/// What an app gets from a gateway.
#[derive(Debug)]
enum HttpResponse {
    Acknowledged(Ack),
    /// The notifications up to the newest position that may be shown, and a page without subjects.
    Notifications(Vec<Notification>, Page),
    Rejected,
}

#[derive(Debug)]
struct App {
    gateway: usize,
    /// How many of 1,000 acts it begins at another gateway.
    roaming: u64,
    /// The act after which it begins the next, as an index into the history.
    act: Option<usize>,
    is_registered: bool,
    /// The toggle that it flips for now, and the value that it last asked for.
    toggle: Option<(Toggle, bool)>,
    since_id: Hlc,
}

/// The apps and gateways of a run.
#[derive(Debug)]
pub(crate) struct Apps {
    dice: SeededRng,
    apps: Vec<App>,
    /// One on each host.
    gateways: Vec<Gateway>,
    requests: BTreeMap<u64, HttpRequest>,
    /// The acknowledged public posts, with their authors.
    posts: Vec<(usize, PostId)>,
    /// Whether the run ends: apps begin no acts of their own, and give up no poll.
    is_ending: bool,
}

fn name(app: usize) -> String {
    format!("app{app}")
}

fn key(app: usize) -> PublicKey {
    PublicKey([0xa0 + u8::try_from(app).unwrap(); 32])
}

impl Apps {
    pub(crate) fn new(options: &Options, hosts: usize) -> Self {
        let mut dice = SeededRng::of(options.seed, DICE);
        let app = |_| App {
            gateway: dice.index(hosts),
            roaming: [0, 100, 500][dice.index(3)],
            act: None,
            is_registered: false,
            toggle: None,
            since_id: Hlc::ZERO,
        };
        let apps = (0..APPS).filter(|_| super::shape::has_apps(options)).map(app).collect();
        let gateways = (0..hosts).map(|_| Gateway::default()).collect();
        Self { dice, apps, gateways, requests: BTreeMap::new(), posts: Vec::new(), is_ending: false }
    }

    pub(crate) fn has_account(&self, user: UserId) -> bool {
        (0..self.apps.len()).any(|app| UserId::of(&key(app)) == user)
    }

    fn draw_intent(&mut self, app: usize, unique: u64) -> Intent {
        let other = (app + 1 + self.dice.index(APPS - 1)) % APPS;
        match self.dice.between(0, 100) {
            _ if !self.apps[app].is_registered => Intent::Register,
            _ if !self.apps[other].is_registered => Intent::Poll,
            0..25 => {
                let is_direct = self.dice.chance(500);
                let text = if is_direct { format!("note {unique}") } else { format!("@{} {unique}", name(other)) };
                Intent::Post { text, to: other, is_direct }
            }
            25..65 => {
                // Only the last acts on a toggle decide its value, so apps leave many toggles behind during the faults.
                let current = self.apps[app].toggle.take().filter(|_| self.dice.chance(700));
                let (toggle, was_on) = current.unwrap_or_else(|| (self.draw_toggle(other), false));
                let value = was_on ^ self.dice.chance(850);
                self.apps[app].toggle = Some((toggle.clone(), value));
                Intent::Set(toggle, value)
            }
            _ => Intent::Poll,
        }
    }

    fn draw_toggle(&mut self, other: usize) -> Toggle {
        let posts = Vec::from_iter(self.posts.iter().filter(|(author, _)| *author == other).map(|(_, post)| post));
        match (self.dice.pick(&posts), self.dice.between(0, 10)) {
            (Some(post), 0..5) => Toggle::Like(other, post.clone()),
            (Some(post), 5..9) => Toggle::Bookmark(post.clone()),
            (_, _) => Toggle::Follow(other),
        }
    }
}

impl World {
    pub(crate) fn start_apps(&mut self) {
        for app in 0..self.apps.apps.len() {
            let after = self.apps.dice.between(100_000, 600_000);
            self.after(after, Event::App(AppEvent::Begin { app }));
        }
    }

    pub(crate) fn on_app_event(&mut self, event: AppEvent) {
        self.record_clocks();
        match event {
            AppEvent::Begin { .. } | AppEvent::Undo { .. } if self.clock >= self.calls_until || self.apps.is_ending => {
            }
            AppEvent::Begin { app } => {
                let unique = self.fresh_id();
                let intent = self.apps.draw_intent(app, unique);
                self.begin_act(app, intent);
            }
            AppEvent::Undo { act } => {
                if let Act { user, intent: Intent::Set(toggle, value), ack: None, .. } = &self.history.apps.acts[act] {
                    self.send_act(*user, Intent::Set(toggle.clone(), !value));
                }
            }
            AppEvent::Timeout { request } => self.on_app_timeout(request),
            AppEvent::Retry { request, number } => self.on_gateway_retry(request, number),
            AppEvent::Frame { gateway, host, frame } => self.on_gateway_frame(gateway, host, *frame),
        }
    }

    /// Reports the errors of the hosts' clocks to the checker.
    pub(crate) fn record_clocks(&mut self) {
        let truth = self.wall().0;
        self.clocks.iter().for_each(|clocks| self.history.apps.on_clock(clocks.wall(self.clock).0, truth));
    }

    fn begin_act(&mut self, app: usize, intent: Intent) {
        let Apps { dice, apps, gateways, .. } = &mut self.apps;
        if dice.chance(apps[app].roaming) {
            apps[app].gateway = dice.index(gateways.len());
        }
        apps[app].act = Some(self.history.apps.acts.len());
        self.send_act(app, intent);
    }

    /// Sends an act to the app's gateway. Its user may undo a toggle without waiting for the response.
    fn send_act(&mut self, app: usize, intent: Intent) {
        let act = self.history.apps.acts.len();
        if matches!(intent, Intent::Set(..)) && self.apps.dice.chance(OVERLAPPED) {
            let after = self.apps.dice.between(OVERLAP_AFTER.0, OVERLAP_AFTER.1);
            self.after(after, Event::App(AppEvent::Undo { act }));
        }
        let has_key = matches!(intent, Intent::Post { .. } | Intent::Set(..)) && self.apps.dice.chance(500);
        let begun_at = self.clock;
        let gateways = Vec::new();
        let attempts = Vec::new();
        self.history.apps.acts.push(Act { user: app, intent, has_key, begun_at, gateways, attempts, ack: None });
        self.send_request(act);
    }

    /// Sends the HTTP request of an act.
    fn send_request(&mut self, act: usize) {
        let app = self.history.apps.acts[act].user;
        let gateway = self.apps.apps[app].gateway;
        self.history.apps.acts[act].gateways.push(gateway);
        let request = self.fresh_id();
        let intent = self.history.apps.acts[act].intent.clone();
        self.note(|| format!("app{app} sends request {request} to gateway {gateway}: {intent:?}"));
        let timeout = self.apps.dice.between(TIMEOUT.0, TIMEOUT.1);
        self.after(timeout, Event::App(AppEvent::Timeout { request }));
        self.accept_request(gateway, request, act);
    }

    fn on_app_timeout(&mut self, request: u64) {
        let Some(act) = self.abandon_request(request) else { return };
        let app = self.history.apps.acts[act].user;
        self.note(|| format!("app{app} abandons request {request}"));
        self.history.apps.tally.timeouts += 1;
        let Apps { dice, apps, gateways, is_ending, .. } = &mut self.apps;
        if apps[app].roaming > 0 {
            apps[app].gateway = dice.index(gateways.len());
        }
        if *is_ending || dice.chance(600) { self.send_request(act) } else { self.end_act(app, act) }
    }

    fn on_http_response(&mut self, act: usize, response: HttpResponse) {
        let Act { user: app, intent, .. } = self.history.apps.acts[act].clone();
        match response {
            HttpResponse::Acknowledged(ack) => {
                self.note(|| format!("app{app} gets {ack:?}"));
                self.apps.apps[app].is_registered = true;
                if matches!(intent, Intent::Post { is_direct: false, .. }) {
                    let post = PostId { author: UserId::of(&key(app)), request: ack.attempt.id.clone() };
                    self.apps.posts.push((app, post));
                }
                self.history.apps.acts[act].ack = Some(ack);
            }
            HttpResponse::Notifications(found, page) => self.on_notifications(app, &found, page),
            HttpResponse::Rejected => {}
        }
        self.end_act(app, act);
    }

    fn on_notifications(&mut self, app: usize, found: &[Notification], mut page: Page) {
        let since_id = self.apps.apps[app].since_id;
        for one in found.iter().filter(|one| one.timestamp.hlc > since_id) {
            // A host that lacks an account's registration shows its id.
            let is_sender = |by: &usize| one.by == name(*by) || one.by == format!("~{}", UserId::of(&key(*by)));
            let subject = match ((0..APPS).find(is_sender), one.kind, &one.post) {
                (Some(by), NotificationKind::Follow, _) => Subject::Toggle(by, Toggle::Follow(app)),
                (Some(by), NotificationKind::Like, Some(post)) => {
                    Subject::Toggle(by, Toggle::Like(app, post.post_id()))
                }
                (Some(_), NotificationKind::Mention, Some(post)) => {
                    self.history.apps.tally.late += u64::from(post.timestamp != one.timestamp);
                    Subject::Post(post.post_id())
                }
                (_, _, _) => return self.fail(format!("app{app} is notified of something that nobody did: {one:?}")),
            };
            self.note(|| format!("app{app} is notified at {:?} of {subject:?}", one.timestamp.hlc));
            page.subjects.push(subject);
            self.apps.apps[app].since_id = self.apps.apps[app].since_id.max(one.timestamp.hlc);
        }
        let verdict = self.history.apps.on_page(app, page, self.history.losses.replaced_host());
        self.judge(verdict);
    }

    fn end_act(&mut self, app: usize, act: usize) {
        if self.apps.apps[app].act.take_if(|awaited| *awaited == act).is_none() {
            return;
        }
        let after = self.apps.dice.between(PAUSE.0, PAUSE.1);
        self.after(after, Event::App(AppEvent::Begin { app }));
    }
}

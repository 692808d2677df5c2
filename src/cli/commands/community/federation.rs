//! `federation`: the state of deliveries, and the rules for domains.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::blocklists;
use crate::context::Context;
use crate::display::escape::escape;
use crate::failure::{Failure, Kind};
use crate::output::{Output, rfc3339, seconds_text};
use crate::runner::{CliCommand, as_operator};
use crate::session::Session;
use crate::table::table_within;
use gaggle_base::convert::{self, text};
use gaggle_base::error::ErrorCode;
use gaggle_client::v2::federation_model::{DomainRule, ServerStatus, Severity};
use gaggle_client::v2::relay::{Relay, RelayState};
use gaggle_federation::discovery::parse_domain;
use gaggle_ops::federation::{COMMENT_CHARS_MAX, Imported, Rules, State, Status};
use gaggle_ops::{relays, settings};

/// The largest block list.
const LIST_BYTES_MAX: usize = 8 << 20;

/// Show deliveries to other servers, and block or allow domains (operators only)
#[derive(Debug, Args)]
#[command(
    after_help = "`gaggle config set federation.enabled true` turns federation on. A rule also applies to the subdomains of its domain.\n\nExamples:\n  gaggle federation status\n  gaggle federation block spam.example"
)]
pub(crate) struct Federation {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show whether the site federates, each server's queue and last error, and the rules
    #[command(after_help = "Example:\n  gaggle federation status")]
    Status,
    /// Exchange nothing with a domain, and hide its accounts; nothing is deleted
    #[command(
        after_help = "Examples:\n  gaggle federation block spam.example --comment 'Adverts'\n  gaggle federation block loud.example --silence --reject-media\n  gaggle federation block --from blocklist.csv"
    )]
    Block(Block),
    /// Federate fully with a domain, even in allow-list mode or below a blocked domain
    #[command(after_help = "Example:\n  gaggle federation allow example.org")]
    Allow {
        /// A domain, such as example.org
        #[arg(value_parser = domain)]
        domain: String,
    },
    /// Remove the rule of a domain, whether it blocks or allows
    #[command(after_help = "Example:\n  gaggle federation remove example.org")]
    Remove {
        /// A domain that `gaggle federation status` lists
        #[arg(value_parser = domain)]
        domain: String,
    },
    /// Block the domains of a published list, which is fetched now and then daily
    #[command(
        after_help = "A rule of your own wins. A block that would cut follows waits until you block or allow its domain.\n\nExample:\n  gaggle federation subscribe https://example.org/blocklist.csv"
    )]
    Subscribe {
        /// The URL of a list in CSV, JSON or plain lines
        url: String,
    },
    /// End the subscription to a list, and lift the blocks that only it has caused
    #[command(after_help = "Example:\n  gaggle federation unsubscribe https://example.org/blocklist.csv")]
    Unsubscribe {
        /// A URL that `gaggle federation status` lists
        url: String,
    },
    /// Fetch all subscribed lists now
    #[command(after_help = "Example:\n  gaggle federation refresh")]
    Refresh,
    /// Subscribe to relays, which pass on the public posts of many servers
    #[command(subcommand, after_help = "Example:\n  gaggle federation relay add https://relay.example/inbox")]
    Relay(RelayAction),
    /// Retry the queue of a server now, instead of after its pause
    #[command(after_help = "Examples:\n  gaggle federation retry example.org\n  gaggle federation retry")]
    Retry {
        /// A domain or origin that `gaggle federation status` lists; without one, every server that fails
        server: Option<String>,
    },
}

#[derive(Debug, Subcommand)]
enum RelayAction {
    /// Subscribe to a relay, and perhaps publish to it
    #[command(
        after_help = "Examples:\n  gaggle federation relay add https://relay.example/inbox\n  gaggle federation relay add https://relay.example/inbox --publish"
    )]
    Add {
        /// The URL of the relay's inbox or actor
        #[arg(value_parser = relay_url)]
        url: String,
        /// Also send it this site's public posts from now on; adding it again without this flag stops that
        #[arg(long)]
        publish: bool,
    },
    /// End a subscription; its posts expire like other remote posts
    #[command(after_help = "Example:\n  gaggle federation relay remove https://relay.example/inbox")]
    Remove {
        /// A URL that `gaggle federation relay list` shows
        #[arg(value_parser = relay_url)]
        url: String,
    },
    /// Show the relays, and whether each has accepted
    #[command(after_help = "Example:\n  gaggle federation relay list")]
    List,
}

#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
struct Block {
    /// A domain, such as spam.example
    #[arg(value_parser = domain, required_unless_present = "from")]
    domain: Option<String>,
    /// Keep federating, but show its posts only to their followers
    #[arg(long)]
    silence: bool,
    /// Keep federating, but load none of its media
    #[arg(long)]
    reject_media: bool,
    /// A note for admins and operators
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// Block the domains of a list in CSV, JSON or plain lines; allowed domains stay allowed
    #[arg(long, value_name = "FILE", conflicts_with_all = ["domain", "silence", "reject_media", "comment"])]
    from: Option<PathBuf>,
}

fn domain(text: &str) -> Result<String, &'static str> {
    parse_domain(text.trim()).ok_or("expected a domain such as example.org, without https:// or a user name")
}

impl CliCommand for Federation {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let file = context.topology()?;
        as_operator(context, async |session| {
            let layers = settings::read(&file, Some(session.client())).await?;
            let rules = Rules::read(&layers, session.client());
            match self.action {
                Action::Status => print_status(session.output(), &Status::read(&layers, session.client()).await?),
                Action::Retry { server } => retry(session, server.as_deref()).await,
                Action::Subscribe { url } => blocklists::subscribe(session, &layers, &url).await,
                Action::Unsubscribe { url } => blocklists::unsubscribe(session, &layers, &url).await,
                Action::Refresh => blocklists::refresh(session, &layers).await,
                Action::Relay(action) => action.run(session).await,
                Action::Block(block) => block.run(session, &rules.await?).await,
                Action::Allow { domain } => {
                    let rules = rules.await?;
                    set(session, &rules, &domain, rules.allowing(&domain)).await
                }
                Action::Remove { domain } => set(session, &rules.await?, &domain, None).await,
            }
        })
    }
}

async fn retry(session: &Session, server: Option<&str>) -> Result<(), Failure> {
    let origins = session.client().retry_servers(server).await?;
    let text = match server {
        _ if !origins.is_empty() => {
            format!("retrying {}; `gaggle federation status` shows the result", origins.join(", "))
        }
        Some(server) => {
            return Err(Failure::usage(format!("nothing was sent to {server}: see `gaggle federation status`")));
        }
        None => "no server is failing".to_owned(),
    };
    session.output().print(json!({"servers": origins}), &escape(&text))
}

fn relay_url(text: &str) -> Result<String, &'static str> {
    let url = gaggle_federation::http_url(text.trim());
    url.map(String::from).ok_or("expected a URL such as https://relay.example/inbox")
}

impl RelayAction {
    async fn run(self, session: &Session) -> Result<(), Failure> {
        let row = |relay: &Relay| json!({"url": relay.url, "state": relay.state, "publish": relay.publish_to.is_some(), "error": relay.error.as_deref().map(escape)});
        let (relay, text) = match self {
            Self::Add { url, publish } => {
                let exchange = if publish { relays::Exchange::Publish } else { relays::Exchange::Subscribe };
                let relay = relays::add(session.client(), &url, exchange).await?;
                let verb = if publish { "subscribing and publishing" } else { "subscribing" };
                let next = match relay.state == RelayState::Accepted {
                    true if publish => "it has accepted",
                    true => "it has accepted, and gets no posts of this site",
                    false => "`gaggle federation relay list` shows when it has accepted",
                };
                (relay, format!("{verb} to {url}; {next}"))
            }
            Self::Remove { url } => (relays::remove(session.client(), &url).await?, format!("unsubscribed from {url}")),
            Self::List => {
                let rows = Vec::from_iter(relays::list(session.client()).await?.iter().map(row));
                let text = if rows.is_empty() {
                    "no relays".to_owned()
                } else {
                    table_within(rows.clone(), None, &[]).to_string()
                };
                return session.output().print(json!({"relays": rows}), &text);
            }
        };
        session.output().print(row(&relay), &text)
    }
}

impl Block {
    async fn run(self, session: &Session, rules: &Rules) -> Result<(), Failure> {
        let Some(domain) = self.domain else { return import(session, rules, &self.from.unwrap_or_default()).await };
        let severity = match (self.silence, self.reject_media) {
            (true, _) => Severity::Silence,
            (false, true) => Severity::Noop,
            (false, false) => Severity::Suspend,
        };
        let mut rule = DomainRule { rejects_media: self.reject_media, ..rules.with_severity(&domain, severity) };
        if let Some(comment) = self.comment {
            rule.private_comment = convert::plain(comment.trim());
            if rule.private_comment.chars().count() > COMMENT_CHARS_MAX {
                return Err(Failure::usage(format!("a comment can have at most {COMMENT_CHARS_MAX} characters")));
            }
        }
        set(session, rules, &domain, Some(rule)).await
    }
}

/// Stores or removes a rule, and prints how the domain is treated now.
async fn set(session: &Session, rules: &Rules, domain: &str, rule: Option<DomainRule>) -> Result<(), Failure> {
    let applied = rules.applied(domain, rule.as_ref());
    let applied = applied.as_ref();
    let state = match applied {
        _ if rules.is_allow_list && applied.is_none_or(|rule| rule.severity != Severity::Allow) => {
            "blocked, because the site federates only with allowed domains".to_owned()
        }
        Some(parent) if parent.domain != domain => format!("{}, by the rule for {}", effect(parent), parent.domain),
        Some(listed) if rule.is_none() => {
            format!("{}, by a subscribed list; `gaggle federation allow` overrules that", effect(listed))
        }
        Some(rule) => effect(rule),
        None => "allowed, and has no rule".to_owned(),
    };
    if !rules.set(session.client(), domain, rule.as_ref()).await? {
        let code = if rule.is_some() { ErrorCode::AlreadyJoined } else { ErrorCode::NotJoined };
        return Err(Failure::new(Kind::Refused(code), format!("nothing to change: {domain} is {state}")));
    }
    let value = json!({"domain": domain, "rule": rule.as_ref().map(rule_json)});
    session.output().print(value, &escape(&format!("{domain} is {state}")))
}

async fn import(session: &Session, rules: &Rules, path: &Path) -> Result<(), Failure> {
    let list = text::read_file(path, LIST_BYTES_MAX)
        .map_err(|error| Failure::usage(format!("cannot read {}: {error}", path.display())))?;
    let Imported { added, changed, unchanged, skipped, kept, ignored_columns } =
        rules.import(session.client(), &list).await?;
    for column in &ignored_columns {
        session.output().notice("ignored_column", &format!("ignored the unknown column \"{column}\""));
    }
    for domain in &kept {
        session.output().notice("kept", &format!("{domain} stays blocked more strictly than the list says"));
    }
    for (domain, reason) in &skipped {
        session.output().notice("skipped", &format!("skipped {domain}: {reason}"));
    }
    let skipped = skipped.len();
    session.output().print(
        json!({"added": added, "changed": changed, "unchanged": unchanged, "skipped": skipped, "kept": kept}),
        &format!("{added} added, {changed} changed, {unchanged} unchanged, {skipped} skipped"),
    )
}

/// What a rule does to its domain, as the end of a sentence.
fn effect(rule: &DomainRule) -> String {
    let state = match rule.severity {
        Severity::Allow | Severity::Noop => "allowed",
        Severity::Silence => "silenced",
        Severity::Suspend => return "blocked".to_owned(),
    };
    match (rule.rejects_media, rule.rejects_reports) {
        (false, false) => state.to_owned(),
        (true, false) => format!("{state}, without its media"),
        (false, true) => format!("{state}, without its reports"),
        (true, true) => format!("{state}, without its media and reports"),
    }
}

fn rule_json(rule: &DomainRule) -> Value {
    let severity = match rule.severity {
        Severity::Allow => "allow",
        Severity::Noop => "noop",
        Severity::Silence => "silence",
        Severity::Suspend => "suspend",
    };
    json!({
        "domain": rule.domain,
        "severity": severity,
        "reject_media": rule.rejects_media,
        "reject_reports": rule.rejects_reports,
        "public_comment": rule.public_comment,
        "private_comment": rule.private_comment,
    })
}

fn server_json(server: &ServerStatus) -> Value {
    json!({
        "origin": server.origin,
        "queued": server.queued,
        "last_success": server.last_success.map(rfc3339),
        "last_error": server.last_error.as_ref().map(|(_, error)| error),
        "last_error_at": server.last_error.as_ref().map(|(at, _)| rfc3339(*at)),
        "failing_since": server.failing_since.map(rfc3339),
    })
}

fn print_status(output: Output, status: &Status) -> Result<(), Failure> {
    let Status { state, pinned_url, outbox, delayed, servers, rules } = status;
    let in_effect = || rules.all.in_effect.values().map(|caused| &caused.rule);
    let with_sources = |rule: &DomainRule| {
        let mut json = rule_json(rule);
        json["blocklists"] = rules.all.sources(&rule.domain).into();
        json
    };
    let value = json!({
        "enabled": *state != State::Off,
        "ready": *state == State::Ready,
        "url": pinned_url,
        "allow_list": rules.is_allow_list,
        "outbox": outbox,
        "delayed": delayed,
        "servers": Value::from_iter(servers.iter().map(server_json)),
        "rules": Value::from_iter(in_effect().map(with_sources)),
        "blocklists": blocklists::entities(&rules.all),
    });
    let state = match state {
        State::Off => "off; `gaggle config set federation.enabled true` turns it on",
        State::Drill => "paused, because this cluster is a drill",
        State::OtherUrl => "paused, because web.url is not the pinned URL",
        State::Starting => "on, but not ready: it needs a gateway, most hosts up, and all of them upgraded",
        State::Ready => "on",
    };
    let mut lines = vec![format!("federation is {state}")];
    lines.extend(pinned_url.iter().map(|url| format!("pinned URL: {}", escape(url))));
    lines.extend(pinned_url.iter().map(|_| format!("outbox: {outbox} new, {delayed} waiting for a retry")));
    lines.extend(rules.is_allow_list.then(|| "only allowed domains federate".to_owned()));
    lines.extend(rules.all.lists.iter().map(|list| blocklists::describe(&rules.all, &list.value)));
    let server_row = |server: &ServerStatus| {
        json!({
            "server": escape(&server.origin),
            "queued": server.queued,
            "last_success": server.last_success.map(seconds_text),
            "failing_since": server.failing_since.map(seconds_text),
            "last_error": server.last_error.as_ref().map(|(at, error)| format!("{} {}", seconds_text(*at), escape(error))),
        })
    };
    let rule_row = |rule: &DomainRule| {
        let comments = format!("{} {}", rule.private_comment, rule.public_comment).replace('\n', " ");
        let lists = rules.all.sources(&rule.domain);
        let source = if lists.is_empty() { "admin".to_owned() } else { escape(&lists.join(" ")) };
        json!({"domain": escape(&rule.domain), "rule": effect(rule), "source": source, "comment": escape(comments.trim())})
    };
    let tables: [Vec<Value>; 2] = [servers.iter().map(server_row).collect(), in_effect().map(rule_row).collect()];
    let tables = tables.into_iter().filter(|rows| !rows.is_empty());
    lines.extend(tables.map(|rows| format!("\n{}", table_within(rows, None, &[]))));
    output.print(value, &lines.join("\n"))
}

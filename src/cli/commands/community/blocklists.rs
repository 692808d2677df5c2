//! `federation subscribe`, `unsubscribe` and `refresh`.

use serde_json::{Value, json};

use crate::display::escape::escape;
use crate::failure::{Failure, Kind};
use crate::output::seconds_text;
use crate::session::Session;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::UserId;
use gaggle_base::topology::shared::{Layers, Resolved};
use gaggle_client::v2::DomainRules;
use gaggle_client::v2::blocklist::Blocklist;
use gaggle_web::federation::blocklists::{Blocklists, Changes, entity};

fn resolve(layers: &Layers) -> Result<Resolved, Failure> {
    layers.resolve("").map_err(|error| Failure::usage(error.to_string()))
}

fn lists<'a>(session: &Session, Resolved { topology, settings, .. }: &'a Resolved) -> Blocklists<'a> {
    Blocklists { operator: session.client().clone(), topology, settings }
}

pub(super) fn entities(rules: &DomainRules) -> Value {
    rules.lists.iter().map(|list| entity(rules, &list.value)).collect()
}

/// The state of a list, and a line for each block that waits.
pub(super) fn describe(rules: &DomainRules, list: &Blocklist) -> String {
    let mut lines = vec![format!("{}: {} domains, fetched {}", list.url, list.domains, seconds_text(list.fetched))];
    lines.extend(list.failure.iter().map(|(_, why)| format!("  the last fetch has failed, so its blocks stay: {why}")));
    for (domain, follows) in rules.held(list.key()) {
        let follows = if follows == 1 { "a follow".to_owned() } else { format!("{follows} follows") };
        lines
            .push(format!("  blocking {domain} would cut {follows}: decide with `gaggle federation block` or `allow`"));
    }
    Vec::from_iter(lines.iter().map(|line| escape(line))).join("\n")
}

async fn print(session: &Session, key: UserId, changes: Option<&Changes>) -> Result<(), Failure> {
    let rules = session.client().domain_rules(None).await?;
    let Some(list) = rules.list(key) else { return Ok(()) };
    let mut value = entity(&rules, &list.value);
    let mut text = describe(&rules, &list.value);
    if let Some(Changes { added, changed, removed }) = changes {
        text += &format!("\n  {added} added, {changed} changed, {removed} removed");
        value["changes"] = json!(changes);
    }
    session.output().print(value, &text)
}

pub(super) async fn subscribe(session: &Session, layers: &Layers, url: &str) -> Result<(), Failure> {
    let (key, changes) = lists(session, &resolve(layers)?).subscribe(url, None).await?;
    print(session, key, Some(&changes)).await
}

pub(super) async fn unsubscribe(session: &Session, layers: &Layers, url: &str) -> Result<(), Failure> {
    let resolved = resolve(layers)?;
    let lists = lists(session, &resolved);
    let unknown = "the site does not subscribe to this list: see `gaggle federation status`";
    let list = lists.find(url).await?.ok_or_else(|| Failure::new(Kind::Refused(ErrorCode::NotJoined), unknown))?;
    lists.unsubscribe(&list, None).await?;
    session.output().print(json!({"unsubscribed": list.url}), &escape(&format!("unsubscribed from {}", list.url)))
}

pub(super) async fn refresh(session: &Session, layers: &Layers) -> Result<(), Failure> {
    let resolved = resolve(layers)?;
    let known = session.client().blocklists().await?;
    if known.is_empty() {
        session.output().aside("no lists yet; add one with: gaggle federation subscribe URL");
    }
    let mut failed = 0;
    for list in known {
        let changes = lists(session, &resolved).refresh(list.value).await?;
        failed += usize::from(changes.is_none());
        print(session, list.key, changes.as_ref()).await?;
    }
    if failed == 0 { Ok(()) } else { Err(Failure::failed(format!("{failed} of the lists could not be fetched"))) }
}

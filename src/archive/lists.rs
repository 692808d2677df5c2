//! Applies the rows of a CSV list. A row only ever adds.
//!
//! Unless the destination resolves it, an address stands for the stored account that has it, or else the local one of its name.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use tokio::sync::Mutex;

use super::destination::Destination;
use super::list_file::{ListFile, Row};
use super::old_post::local_id;
use super::options::ListKind;
use super::posts::exists;
use super::report::{Error, Outcome, Report};
use gaggle_base::id::UserId;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::personal::{FollowOptions, ListSettings, MuteOptions};
use gaggle_client::v2::{
    Action, Client, Collection, FollowState, Operation, PostId, Query, RecordKey, Relationship, Value, key_of, reads,
};
use gaggle_client::{ClientError, ErrorCode};

/// The errors that concern one row. Any other ends the import.
const ROW_ERRORS: [ErrorCode; 5] =
    [ErrorCode::BadRequest, ErrorCode::Blocked, ErrorCode::Oneself, ErrorCode::UnknownUser, ErrorCode::UnknownPost];
/// The rows that are written at the same time, so that they share commits.
const ROWS_AT_ONCE: usize = 16;

/// Imports a list.
pub(super) async fn import(
    client: &Client,
    destination: &impl Destination,
    ListFile { kind, rows }: ListFile,
    report: &mut Report,
) -> Result<(), Error> {
    report.kind = kind.name();
    report.total = rows.len() as u64;
    let writer = Writer { client, me: client.profile(None).await?.user, lists: Mutex::default() };
    if kind == ListKind::Lists {
        for (id, list) in client.lists().await? {
            let members = client.list_members(id).await?.into_iter().map(|member| member.user).collect();
            writer.lists.lock().await.push((id, list.title, members));
        }
    }
    // Lists and bookmarks are shown in the order of their rows.
    let at_once = if matches!(kind, ListKind::Lists | ListKind::Bookmarks) { 1 } else { ROWS_AT_ONCE };
    let mut rows = rows.into_iter().peekable();
    while rows.peek().is_some() {
        destination.progress(report);
        let mut targets = BTreeSet::new();
        let mut examples = Vec::new();
        let mut writes = Vec::new();
        // A second row about an account waits for the first.
        while writes.len() < at_once
            && let Some((example, row)) =
                rows.next_if(|(_, row)| row.iter().all(|row| targets.insert(local_name(&row.target).to_lowercase())))
        {
            examples.push(example);
            writes.push(writer.write(destination, kind, row));
        }
        let mut failure = None;
        for (result, example) in join_all(writes).await.into_iter().zip(examples) {
            match or_rejected(result, Outcome::Skipped) {
                Ok(outcome) => report.count(outcome, &example),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(()), Err)?;
    }
    Ok(())
}

/// The name in an address.
fn local_name(address: &str) -> &str {
    address.split_once('@').map_or(address, |(name, _)| name)
}

/// Turns an error that concerns one row into an outcome.
fn or_rejected(result: Result<Outcome, ClientError>, rejected: fn(String) -> Outcome) -> Result<Outcome, ClientError> {
    match result {
        Err(ClientError::Refused(error)) if ROW_ERRORS.contains(&error.code) => Ok(rejected(error.message)),
        Err(ClientError::Refused(error)) if error.code == ErrorCode::AlreadyJoined => Ok(Outcome::Existing),
        result => result,
    }
}

/// The outcome of a row whose follow was written before the rest was rejected. A skipped row must have changed nothing.
fn only_followed(reason: String) -> Outcome {
    Outcome::Partial(format!("an account was followed, but the rest of its row was left out: {reason}"))
}

struct Writer<'a> {
    client: &'a Client,
    me: UserId,
    /// The id, title and members of each of the user's lists.
    lists: Mutex<Vec<(u64, String, BTreeSet<UserId>)>>,
}

impl Writer<'_> {
    async fn write(
        &self,
        destination: &impl Destination,
        kind: ListKind,
        row: Result<Row, &'static str>,
    ) -> Result<Outcome, ClientError> {
        let row = match row {
            Ok(row) => row,
            Err(reason) => return Ok(Outcome::Skipped(reason.to_owned())),
        };
        if kind == ListKind::Bookmarks {
            return self.bookmark(destination, &row.target).await;
        }
        if kind == ListKind::Domains {
            return self.block_domain(row.target).await;
        }
        let names = match if row.target.contains('@') { destination.resolve(&row.target).await } else { None } {
            Some(Ok(found)) => Vec::from_iter(found.into_account().map(|user| format!("~{user}"))),
            Some(Err(error)) => return Ok(Outcome::Skipped(error.to_string())),
            None => vec![local_name(&row.target).to_owned(), row.target.clone()],
        };
        let moved = self.client.profiles(Query::Profiles(names.clone())).await?.pop().and_then(|profile| profile.moved);
        let Some(successor) = moved else { return self.apply(kind, row, names).await };
        // The old account can still write, so it is hidden too.
        if matches!(kind, ListKind::Blocks | ListKind::Mutes) {
            self.apply(kind, row.clone(), names).await?;
        }
        Ok(match self.apply(kind, row, vec![format!("~{}", successor.user)]).await? {
            Outcome::Imported => {
                Outcome::Partial("an account has moved, so its row was applied to its new account".to_owned())
            }
            outcome @ (Outcome::Existing | Outcome::Partial(_) | Outcome::Skipped(_)) => outcome,
        })
    }

    /// Applies a row to the last of these names that has an account.
    async fn apply(&self, kind: ListKind, row: Row, names: Vec<String>) -> Result<Outcome, ClientError> {
        let found = self.client.relationships(names).await?.pop();
        let Some(other) = found.filter(|other| other.suspended != Some(true)) else {
            return Ok(Outcome::Skipped("no account here has this name".to_owned()));
        };
        let name = format!("~{}", other.user);
        match kind {
            ListKind::Follows if other.outgoing == FollowState::None => {
                self.client.write_unless(ErrorCode::AlreadyJoined, Operation::follow(name.clone())).await?;
                return or_rejected(self.set_options(name, row).await, only_followed);
            }
            ListKind::Blocks if !other.blocked => drop(self.client.perform(Action::Block(name)).await?),
            ListKind::Mutes if !other.muted => {
                let options = MuteOptions { keeps_notifications: row.hide_notifications == Some(false), expires: None };
                self.client.mute(&name, options).await?;
            }
            // Only followed accounts can be in a list, so the account is followed too, as in Mastodon's import.
            ListKind::Lists if other.outgoing == FollowState::None && other.user != self.me => {
                self.client.write_unless(ErrorCode::AlreadyJoined, Operation::follow(name)).await?;
                return or_rejected(self.add_to_list(row.title, other).await, only_followed);
            }
            ListKind::Lists => return self.add_to_list(row.title, other).await,
            ListKind::Follows | ListKind::Blocks | ListKind::Mutes | ListKind::Bookmarks | ListKind::Domains => {
                return Ok(Outcome::Existing);
            }
        }
        Ok(Outcome::Imported)
    }

    /// The block's job ends the follows with that server.
    async fn block_domain(&self, domain: String) -> Result<Outcome, ClientError> {
        let key = key_of(&domain);
        if self.client.read(reads::records::value(Collection::DomainBlock, RecordKey::Id(key))).await? != Value::Off {
            return Ok(Outcome::Existing);
        }
        self.client.put(Collection::DomainBlock, RecordKey::Id(key), Value::of(&domain)).await?;
        Ok(Outcome::Imported)
    }

    async fn set_options(&self, name: String, row: Row) -> Result<Outcome, ClientError> {
        let options = FollowOptions { hides_boosts: row.show_boosts == Some(false), languages: row.languages };
        if options != FollowOptions::default() {
            self.client.put(Collection::FollowOptions, RecordKey::Account(name.clone()), Value::of(&options)).await?;
        }
        if row.notify == Some(true) {
            self.client.put(Collection::NotifyOfPosts, RecordKey::Account(name), Value::On).await?;
        }
        Ok(Outcome::Imported)
    }

    async fn add_to_list(&self, title: String, other: Relationship) -> Result<Outcome, ClientError> {
        let mut lists = self.lists.lock().await;
        let at = lists.iter().position(|(_, known, _)| *known == title).unwrap_or(lists.len());
        if at == lists.len() {
            let id = self.client.create_list(&ListSettings::titled(title.clone())).await?;
            lists.push((id, title, BTreeSet::new()));
        }
        let (id, _, members) = &mut lists[at];
        if members.contains(&other.user) {
            return Ok(Outcome::Existing);
        }
        self.client.add_to_list(*id, other.user).await?;
        members.insert(other.user);
        Ok(Outcome::Imported)
    }

    /// Finds a post of this site by its permanent URL, and one of the old site if the account of its name has imported it.
    /// Any other is fetched.
    async fn bookmark(&self, destination: &impl Destination, uri: &str) -> Result<Outcome, ClientError> {
        let name = uri.split_once("/users/").and_then(|(_, rest)| rest.split('/').next()).map(str::to_owned);
        let namesakes = self.client.relationships(name.into_iter().collect()).await?;
        let authors = namesakes.iter().map(|namesake| namesake.user).chain([self.me]);
        let mut candidates: Vec<PostId> = uri.rsplit('/').next().and_then(PostId::from_slug).into_iter().collect();
        candidates.extend(authors.filter_map(|author| local_id(author, uri)));
        for post in candidates {
            if exists(self.client, &post).await? {
                return self.add_bookmark(post).await;
            }
        }
        match destination.resolve(uri).await {
            Some(Ok(Object::Post(post))) => self.add_bookmark(post).await,
            Some(Err(error)) => Ok(Outcome::Skipped(error.to_string())),
            Some(Ok(Object::Account(_))) | None => Ok(Outcome::Skipped("the post is not on this site".to_owned())),
        }
    }

    async fn add_bookmark(&self, post: PostId) -> Result<Outcome, ClientError> {
        self.client.write(Operation::set_post(Collection::Bookmark, post, Value::On)).await?;
        Ok(Outcome::Imported)
    }
}

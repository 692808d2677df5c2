//! Applies the rows of a CSV list. An address stands for the local account with its name, and a row only ever adds.

use std::collections::BTreeSet;

use super::destination::Destination;
use super::list_file::{ListFile, Row};
use super::old_post::local_id;
use super::options::ListKind;
use super::posts::exists;
use super::report::{Error, Outcome, Report};
use crate::client::v2::personal::{FollowOptions, ListSettings, MuteOptions};
use crate::client::v2::{Client, Collection, FollowState, Operation, PostId, RecordKey, Relationship, Value};
use crate::client::{ClientError, ErrorCode};
use crate::id::UserId;

/// The errors that concern one row. Any other ends the import.
const ROW_ERRORS: [ErrorCode; 5] =
    [ErrorCode::BadRequest, ErrorCode::Blocked, ErrorCode::Oneself, ErrorCode::UnknownUser, ErrorCode::UnknownPost];

/// Imports a list.
pub(super) async fn import(
    client: &Client,
    destination: &impl Destination,
    ListFile { kind, rows }: ListFile,
    report: &mut Report,
) -> Result<(), Error> {
    (report.kind, report.total) = (kind.name(), rows.len() as u64);
    let mut writer = Writer { client, me: client.profile(None).await?.user, lists: Vec::new() };
    if kind == ListKind::Lists {
        for (id, list) in client.lists().await? {
            let members = client.list_members(id).await?.into_iter().map(|member| member.user).collect();
            writer.lists.push((id, list.title, members));
        }
    }
    for (example, row) in rows {
        destination.progress(report);
        let result = match row {
            Ok(row) => writer.write(kind, row).await,
            Err(reason) => Ok(Outcome::Skipped(reason.to_owned())),
        };
        let outcome = match result {
            Err(ClientError::Refused(error)) if ROW_ERRORS.contains(&error.code) => Outcome::Skipped(error.message),
            Err(ClientError::Refused(error)) if error.code == ErrorCode::AlreadyJoined => Outcome::Existing,
            result => result?,
        };
        report.count(outcome, &example);
    }
    Ok(())
}

struct Writer<'a> {
    client: &'a Client,
    me: UserId,
    /// The id, title and members of each of the user's lists.
    lists: Vec<(u64, String, BTreeSet<UserId>)>,
}

impl Writer<'_> {
    async fn write(&mut self, kind: ListKind, row: Row) -> Result<Outcome, ClientError> {
        if kind == ListKind::Bookmarks {
            return self.bookmark(&row.target).await;
        }
        let found = self.client.relationships(vec![row.target.clone()]).await?.pop();
        let Some(other) = found.filter(|other| other.suspended != Some(true)) else {
            return Ok(Outcome::Skipped("no account here has this name".to_owned()));
        };
        let name = format!("~{}", other.user);
        match kind {
            ListKind::Follows if other.outgoing == FollowState::None => self.follow(name, row).await?,
            ListKind::Blocks if !other.blocked => {
                let [block, unfollow] = Operation::block(name);
                self.client.write(block).await?;
                self.client.write_unless(ErrorCode::NotJoined, unfollow).await?;
            }
            ListKind::Mutes if !other.muted => {
                let options = MuteOptions { keeps_notifications: row.hide_notifications == Some(false), expires: None };
                self.client.mute(&name, options).await?;
            }
            ListKind::Lists => return self.add_to_list(row.title, other).await,
            ListKind::Follows | ListKind::Blocks | ListKind::Mutes | ListKind::Bookmarks => {
                return Ok(Outcome::Existing);
            }
        }
        Ok(Outcome::Imported)
    }

    async fn follow(&self, name: String, row: Row) -> Result<(), ClientError> {
        self.client.write_unless(ErrorCode::AlreadyJoined, Operation::follow(name.clone())).await?;
        let options = FollowOptions { hides_boosts: row.show_boosts == Some(false), languages: row.languages };
        if options != FollowOptions::default() {
            self.client.put(Collection::FollowOptions, RecordKey::Account(name.clone()), Value::of(&options)).await?;
        }
        if row.notify == Some(true) {
            self.client.put(Collection::NotifyOfPosts, RecordKey::Account(name), Value::On).await?;
        }
        Ok(())
    }

    /// Only followed accounts can be in a list, so this follows the account too, as Mastodon's import does.
    async fn add_to_list(&mut self, title: String, other: Relationship) -> Result<Outcome, ClientError> {
        if other.outgoing == FollowState::None && other.user != self.me {
            self.follow(format!("~{}", other.user), Row::default()).await?;
        }
        let at = self.lists.iter().position(|(_, known, _)| *known == title).unwrap_or(self.lists.len());
        if at == self.lists.len() {
            let id = self.client.create_list(&ListSettings::titled(title.clone())).await?;
            self.lists.push((id, title, BTreeSet::new()));
        }
        let (id, _, members) = &mut self.lists[at];
        if members.contains(&other.user) {
            return Ok(Outcome::Existing);
        }
        self.client.add_to_list(*id, other.user).await?;
        members.insert(other.user);
        Ok(Outcome::Imported)
    }

    /// Finds a post of this site by its permanent URL, and one of the old site if the account of its name has imported it.
    async fn bookmark(&self, uri: &str) -> Result<Outcome, ClientError> {
        let name = uri.split_once("/users/").and_then(|(_, rest)| rest.split('/').next()).map(str::to_owned);
        let namesakes = self.client.relationships(name.into_iter().collect()).await?;
        let authors = namesakes.iter().map(|namesake| namesake.user).chain([self.me]);
        let mut candidates: Vec<PostId> = uri.rsplit('/').next().and_then(PostId::from_slug).into_iter().collect();
        candidates.extend(authors.filter_map(|author| local_id(author, uri)));
        for post in candidates {
            if exists(self.client, &post).await? {
                self.client.write(Operation::set_post(Collection::Bookmark, post, Value::On)).await?;
                return Ok(Outcome::Imported);
            }
        }
        Ok(Outcome::Skipped("the post is not on this site".to_owned()))
    }
}

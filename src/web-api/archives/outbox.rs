//! The user's archive in Mastodon's format: a zip file with ActivityStreams documents, the lists, the settings and
//! the media files.
//!
//! It is compressed on a blocking thread while the client downloads it, and never stored.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use axum::body::Body;
use futures_util::stream;
use serde_json::{Value, json};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use zip::ZipWriter;
use zip::write::{SimpleFileOptions, StreamWriter};

use super::lists::{self, marked, next_page};
use super::settings;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::Place;
use gaggle_client::v2::{Attachment, Collection, FileRef, MediaFiles, PostView, Query, Timeline, Visibility, reads};
use gaggle_client::v2::{Extent, QuotePolicy};
use gaggle_engine::jobs::ScheduledPost;
use gaggle_net::tasks::spawn_blocking;
use gaggle_web::entities::account::{Account, Accounts, account};
use gaggle_web::entities::attachment::{ORIGINAL, file_name};
use gaggle_web::entities::dates::wall_time;
use gaggle_web::entities::status;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::former::{account_uri, post_uri};
use gaggle_web::server::caller::Caller;

const CONTEXT: &str = "https://www.w3.org/ns/activitystreams";
const PUBLIC: &str = "https://www.w3.org/ns/activitystreams#Public";
/// The size and number of the pieces that wait for the client.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_MAX: usize = 4;

/// The body of the archive. After a failure it ends with an error, so that the client does not take a part for the whole.
pub(super) fn archive(caller: Caller, permit: Place<UserId>) -> Body {
    let (sender, receiver) = mpsc::channel(CHUNKS_MAX);
    let runtime = Handle::current();
    spawn_blocking(move || {
        let zip = ZipWriter::new_stream(BufWriter::with_capacity(CHUNK_BYTES, Pipe(sender.clone())));
        if let Err(error) = (Archive { caller, runtime, zip, files: Vec::new() }).write() {
            tracing::debug!(error = error.message(), "the download of an archive ended early");
            let _ = sender.blocking_send(Err(io::Error::other(error.message().to_owned())));
        }
        drop(permit);
    });
    Body::from_stream(stream::unfold(receiver, async |mut receiver| Some((receiver.recv().await?, receiver))))
}

/// Passes bytes to the response, and blocks while the client is behind.
struct Pipe(mpsc::Sender<io::Result<Vec<u8>>>);

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.blocking_send(Ok(bytes.to_vec())).map(|()| bytes.len()).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Archive {
    caller: Caller,
    runtime: Handle,
    zip: ZipWriter<StreamWriter<BufWriter<Pipe>>>,
    /// The media files that the documents refer to, with their paths.
    files: Vec<(String, FileRef)>,
}

impl Archive {
    fn write(mut self) -> ApiResult<()> {
        self.outbox()?;
        self.actor()?;
        for (name, collection) in [("likes.json", Collection::Like), ("bookmarks.json", Collection::Bookmark)] {
            let items = self.runtime.block_on(marked(&self.caller, collection))?;
            self.start(name)?;
            self.append(json!({"@context": CONTEXT, "id": name, "type": "OrderedCollection", "orderedItems": items}))?;
        }
        for (name, kind) in lists::FILES {
            let content = self.runtime.block_on(lists::csv(&self.caller, *kind))?;
            self.start(name)?;
            self.zip.write_all(&content).map_err(ApiError::internal)?;
        }
        for (name, document) in self.runtime.block_on(settings::documents(&self.caller))? {
            self.start(name)?;
            self.append(document)?;
        }
        self.scheduled()?;
        // A scheduled post may have been published meanwhile, and a zip file has each path once.
        self.files.sort_by(|one, other| one.0.cmp(&other.0));
        self.files.dedup_by(|one, other| one.0 == other.0);
        for (path, file) in std::mem::take(&mut self.files) {
            let mut content = self.runtime.block_on(self.caller.gateway.files.open(&file))?;
            self.start(&path)?;
            io::copy(&mut content, &mut self.zip).map_err(ApiError::internal)?;
        }
        self.zip.finish().map_err(ApiError::internal)?.flush().map_err(ApiError::internal)
    }

    /// Even media is deflated: some programs cannot find the end of a stored file in a streamed archive.
    fn start(&mut self, path: &str) -> ApiResult<()> {
        let options = SimpleFileOptions::default().compression_method(zip::CompressionMethod::Deflated);
        self.zip.start_file(path, options.compression_level(Some(1))).map_err(ApiError::internal)
    }

    fn append(&mut self, text: impl ToString) -> ApiResult<()> {
        self.zip.write_all(text.to_string().as_bytes()).map_err(ApiError::internal)
    }

    fn outbox(&mut self) -> ApiResult<()> {
        self.start("outbox.json")?;
        self.append(format!(
            r#"{{"@context":"{CONTEXT}","id":"outbox.json","type":"OrderedCollection","orderedItems":["#
        ))?;
        let own = Timeline::By(format!("~{}", self.caller.me()?.user));
        let mut after = Hlc::ZERO;
        let mut count = 0_u64;
        while let Some(page) = self.runtime.block_on(next_page(&self.caller, own.clone(), &mut after))? {
            let accounts = self.runtime.block_on(accounts_of(&self.caller, &page))?;
            for post in &page {
                let activity = activity(post, &accounts, &self.caller.base)?;
                self.append(format!("{}\n{activity}", if count == 0 { "" } else { "," }))?;
                self.files.extend(post.attachments().iter().filter_map(|attachment| media_file(&attachment.files)));
                count += 1;
            }
        }
        self.append(format!("\n],\"totalItems\":{count}}}"))
    }

    fn scheduled(&mut self) -> ApiResult<()> {
        let client = &self.caller.client;
        let mut items = Vec::new();
        for (_, _, value) in self.runtime.block_on(client.own_records(Collection::ScheduledPost))? {
            let Some(ScheduledPost { at, post, media, .. }) = value.get() else { continue };
            let mut attachments = Vec::new();
            for id in media {
                attachments.extend(self.runtime.block_on(client.read(reads::posts::scheduled_media(id)))?);
            }
            self.files.extend(attachments.iter().filter_map(|attachment| media_file(&attachment.files)));
            items.push(json!({
                "scheduled_at": wall_time(at), "text": post.text.as_str(), "visibility": post.visibility,
                "local_only": post.extent() == Extent::Members,
                "spoiler_text": post.presentation.and_then(|how| how.warning), "poll": post.poll.map(|poll| poll.options),
                "attachment": Vec::from_iter(attachments.iter().filter_map(document)),
            }));
        }
        self.start("scheduled_posts.json")?;
        self.append(Value::from(items))
    }

    fn actor(&mut self) -> ApiResult<()> {
        let me = self.runtime.block_on(self.caller.client.profile(None))?;
        let base = &self.caller.base;
        let entity = account(&me, base, &self.runtime.block_on(self.caller.gateway.site()));
        let id = account_uri(base, me.user);
        let field = |field: &Value| json!({"type": "PropertyValue", "name": field["name"], "value": field["value"]});
        let fields: Vec<Value> = entity["fields"].as_array().into_iter().flatten().map(field).collect();
        let mut actor = json!({
            "@context": CONTEXT, "id": id, "type": "Person", "preferredUsername": entity["username"],
            "name": entity["display_name"], "summary": entity["note"], "url": entity["url"],
            "published": entity["created_at"], "manuallyApprovesFollowers": me.locked, "attachment": fields,
            "followers": format!("{id}/followers"), "following": format!("{id}/following"),
            "discoverable": entity["discoverable"], "indexable": entity["indexable"],
            "outbox": "outbox.json", "likes": "likes.json", "bookmarks": "bookmarks.json",
        });
        for (key, stem, files) in [("icon", "avatar", me.avatar), ("image", "header", me.header)] {
            if let Some(file) = files.and_then(|files| files.original) {
                let path = file_name(stem, &file);
                actor[key] = json!({"type": "Image", "mediaType": file.content_type, "url": path});
                self.files.push((path, file));
            }
        }
        self.start("actor.json")?;
        self.append(actor)
    }
}

/// The accounts that posts refer to. Some may be suspended, so they must not enter the gateway's shared cache.
async fn accounts_of(caller: &Caller, posts: &[PostView]) -> ApiResult<Accounts> {
    let site = caller.gateway.site().await;
    let mut accounts = Accounts::new();
    let names = Vec::from_iter(status::names(posts));
    accounts.extend(names.iter().map(|name| (name.to_lowercase(), None)));
    for names in names.chunks(limits::ANSWER_PEOPLE_MAX) {
        for profile in caller.client.profiles(Query::Profiles(names.to_vec())).await? {
            let name = profile.name.to_lowercase();
            accounts.insert(name, Some(Arc::new(Account::new(profile, &caller.base, Arc::clone(&site))?)));
        }
    }
    Ok(accounts)
}

/// The path of an attachment in the archive, and its file.
fn media_file(files: &MediaFiles) -> Option<(String, FileRef)> {
    let file = files.original.clone()?;
    Some((format!("media_attachments/files/{}/{}", files.id, file_name(ORIGINAL, &file)), file))
}

fn document(attachment: &Attachment) -> Option<Value> {
    let (path, file) = media_file(&attachment.files)?;
    let (width, height) = attachment.size.unzip();
    Some(json!({
        "type": "Document", "mediaType": file.content_type, "url": format!("/{path}"), "name": attachment.description,
        "blurhash": attachment.blurhash, "width": width, "height": height,
        "focalPoint": attachment.focus.map(|(x, y)| [x, y].map(|hundredths| f64::from(hundredths) / 100.0)),
    }))
}

/// The activity that created a post.
fn activity(post: &PostView, accounts: &Accounts, base: &str) -> ApiResult<Value> {
    let entity = status::original(post, accounts, base).ok_or_else(ApiError::not_found)?;
    let entity = serde_json::to_value(entity).map_err(ApiError::internal)?;
    let items = |list: &Value| list.as_array().cloned().unwrap_or_default().into_iter();
    let actor = account_uri(base, post.details.user);
    let everybody = json!(PUBLIC);
    let followers = json!(format!("{actor}/followers"));
    let mentioned = items(&entity["mentions"]).map(|mention| mention["url"].clone());
    // Whatever imports the archive would publish a post for members only.
    let visibility =
        post.details.members_only.map_or(post.visibility(), |_| post.visibility().max(Visibility::Private));
    let can_quote = match post.details.quote_policy.unwrap_or_default() {
        QuotePolicy::Public if !visibility.is_restricted() => everybody.clone(),
        QuotePolicy::Followers if !visibility.is_restricted() => followers.clone(),
        QuotePolicy::Public | QuotePolicy::Followers | QuotePolicy::Nobody => json!(actor),
    };
    let can_reply = post.details.reply_policy.map_or(json!([everybody]), |policy| {
        Value::from_iter(policy.collections().map(|name| format!("{actor}/{name}")).chain([actor.clone()]))
    });
    let (to, cc): (Vec<Value>, Vec<Value>) = match visibility {
        Visibility::Public => (vec![everybody], [followers].into_iter().chain(mentioned).collect()),
        Visibility::Unlisted => (vec![followers], [everybody].into_iter().chain(mentioned).collect()),
        Visibility::Private => (vec![followers], mentioned.collect()),
        Visibility::Direct => (mentioned.collect(), Vec::new()),
    };
    let tag = |kind: &str, sign: char, name: &Value, url: &Value| json!({"type": kind, "href": url, "name": format!("{sign}{}", name.as_str().unwrap_or_default())});
    let mentions = items(&entity["mentions"]).map(|one| tag("Mention", '@', &one["acct"], &one["url"]));
    let tags = mentions.chain(items(&entity["tags"]).map(|one| tag("Hashtag", '#', &one["name"], &one["url"])));
    let uri = post_uri(base, &post.post_id());
    let mut note = json!({
        "id": uri, "type": "Note", "summary": post.warning(), "published": entity["created_at"],
        "inReplyTo": post.details.reply_to.as_ref().map(|parent| post_uri(base, parent)),
        "url": entity["url"], "attributedTo": actor, "to": to, "cc": cc, "sensitive": entity["sensitive"],
        "interactionPolicy": {"canQuote": {"automaticApproval": [can_quote]}},
        "content": entity["content"], "tag": tags.collect::<Vec<_>>(),
        "attachment": post.attachments().iter().filter_map(document).collect::<Vec<_>>(),
    });
    note["interactionPolicy"]["canReply"] = json!({"automaticApproval": can_reply});
    if let Some(language) = entity["language"].as_str() {
        note["contentMap"][language] = entity["content"].clone();
    }
    if let Some(quoted) = entity["quote"]["quoted_status"]["uri"].as_str() {
        note["quote"] = quoted.into();
    }
    if post.details.edited.is_some() {
        note["updated"] = entity["edited_at"].clone();
    }
    if let Some(options) = entity["poll"]["options"].as_array() {
        let option = |one: &Value| json!({"type": "Note", "name": one["title"], "replies": {"type": "Collection", "totalItems": one["votes_count"]}});
        note["type"] = json!("Question");
        note["endTime"] = entity["poll"]["expires_at"].clone();
        note[if entity["poll"]["multiple"] == true { "anyOf" } else { "oneOf" }] = options.iter().map(option).collect();
    }
    Ok(json!({
        "id": format!("{uri}/activity"), "type": "Create", "actor": actor, "published": entity["created_at"],
        "to": to, "cc": cc, "object": note,
    }))
}

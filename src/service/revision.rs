//! Revisions: the author changes what a post says, or deletes it.
//!
//! A revision is part of what is known about the request that made the post (see [`super::records::RequestRow`]), not an
//! effect of its own. So it may come before its post, and leaves with it. A delete wins over everything, for good: the text
//! leaves all tables.

use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, Refusal};
use crate::id::{EntryId, PostText, RequestId, UserId};
use crate::limits;
use crate::service::digest::Digested;
use crate::service::entry::Entry;
use crate::service::keys;
use crate::service::kind::{Asker, Kind, KindId, Payload, WriteOp};
use crate::service::post::{self, PostId, Presentation};
use crate::service::records::{self, Carrier, Carriers, KnownRevision, RequestRow};
use crate::service::register::Source;
use crate::service::rows::{Rows, RowsMut, Table};
use crate::service::topic::{Topic, TopicRow};
use crate::time::Hlc;

/// A change of a post. A client sends the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// Which post.
    pub post: PostId,
    /// What it says from now on; none: it is deleted.
    pub text: Option<PostText>,
    /// How it asks to be shown from now on; none: as before.
    pub presentation: Option<Box<Presentation>>,
}

impl Revision {
    /// The end of a post.
    pub fn delete(post: PostId) -> Self {
        Self { post, text: None, presentation: None }
    }
}

impl WriteOp {
    /// Changes what a post says.
    pub fn edit(post: PostId, text: PostText) -> Self {
        Self::Revision(Revision { post, text: Some(text), presentation: None })
    }

    /// Deletes a post.
    pub fn delete(post: PostId) -> Self {
        Self::Revision(Revision::delete(post))
    }
}

impl Kind for Revision {
    type Request = Self;

    const SINCE: u16 = 1;
    /// It has no effect of its own.
    const TABLE: Table = Table::Meta;
    const EXPIRES: bool = true;

    fn done_before(asker: Asker<'_>, request: &Self) -> Option<(EntryId, Hlc, Self)> {
        let PostId { author, request: id } = &request.post;
        let row = records::request(asker.rows, *author, id).filter(|_| *author == asker.user)?;
        let is_done = |known: &&records::KnownRevision| {
            let repeats =
                known.request == *asker.id && known.text == request.text && known.presentation == request.presentation;
            asker.held.holds(known.entry.id()) && (repeats || (known.text.is_none() && request.text.is_none()))
        };
        let known = row.revisions.iter().find(is_done).map(|known| &known.entry);
        let entry = known.cloned().or_else(|| says_so(asker, row, request))?;
        Some((entry.id(), entry.hlc, request.clone()))
    }

    fn admit(asker: Asker<'_>, request: &Self) -> Result<Self, Refusal> {
        let PostId { author, request: id } = &request.post;
        if *author != asker.user {
            let message = format!("the post {id} is somebody else's: only its author can change it");
            return Err(Refusal::new(ErrorCode::NotAuthor, message));
        }
        post::check_exists(asker.rows, &request.post)?;
        let refuse = |reason: String| Refusal::new(ErrorCode::BadRequest, reason);
        if let Some(text) = &request.text
            && let Some(row) = records::request(asker.rows, *author, id)
        {
            // It would be taken for a repeat, and change nothing.
            if row.revisions.iter().any(|known| known.request == *asker.id && known.text != request.text) {
                let message = format!("the id {} was used for another edit of this post: choose a new one", asker.id);
                return Err(Refusal::new(ErrorCode::IdReused, message));
            }
            post::check_named(asker, text)?;
            let edits = row.revisions.len();
            if edits >= limits::POST_EDITS_MAX {
                let message = "which is the most: delete it and write a new one";
                return Err(refuse(format!("the post {id} was edited {edits} times, {message}")));
            }
            if let Some(Payload::Post(post)) = row.with_payload(asker.rows, *author).effect() {
                let edited = post.revised(text.clone(), request.presentation.clone());
                edited.check_length().map_err(|reason| refuse(reason.to_owned()))?;
            }
        }
        Ok(request.clone())
    }

    fn earlier(_: Asker<'_>, request: &Self, _: &[u8]) -> Vec<Self> {
        vec![request.clone()]
    }

    fn check(&self, entry: &Entry) -> Result<(), &'static str> {
        if self.post.author == entry.user { Ok(()) } else { Err("a revision of somebody else's post") }
    }

    fn concerned(&self, _: &dyn Rows, _: UserId) -> String {
        self.post.request.to_string()
    }
}

/// The entry since which a post says what an edit would have it say. None for an import, whose lines must all leave a trace, and while a
/// host is out of reach: the post may say something else there.
fn says_so(asker: Asker<'_>, row: RequestRow, edit: &Revision) -> Option<Carrier> {
    // But a script that says the same again and again must leave room for real edits.
    let may_differ = asker.rules.is_cut_off && row.revisions.len() < limits::POST_EDITS_MAX / 2;
    if may_differ || asker.rules.source == Source::Import {
        return None;
    }
    let row = row.with_payload(asker.rows, edit.post.author);
    let (text, now) = (edit.text.clone()?, row.effect()?);
    let last = row.revisions.last().map(|known| &known.entry).or(row.entries.first())?;
    (now.clone().revised(text, edit.presentation.clone()) == now && asker.held.holds(last.id())).then(|| last.clone())
}

/// Brings the list of all edits and deletes up to date with what is known of one post.
pub(super) fn list(
    rows: &mut Digested<'_>,
    author: UserId,
    request: &RequestId,
    before: &[KnownRevision],
    now: &[KnownRevision],
) {
    let key = |known: &KnownRevision| keys::listed(&Topic::Revisions.key(), known.entry.timestamp(), author);
    for gone in before.iter().filter(|known| !now.contains(known)) {
        rows.delete(Table::Topics, &key(gone));
    }
    for new in now.iter().filter(|known| !before.contains(known)) {
        let entries = Carriers { seq: new.entry.seq, also: Vec::new() };
        let row = TopicRow { entries, kind: KindId::Revision, subject: request.as_str().into() };
        rows.put(Table::Topics, &key(new), &records::encode(&row));
    }
}

//! The admission of quotes and their revocation. A policy applies when a quote is written; changing it leaves earlier quotes.

use crate::social::declaration::prelude::*;
use crate::social::tables::names;
use crate::social::tables::posts::{self, PostRow};
use crate::social::viewer::{Viewer, embeds, unknown_post};
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::posts::quote::QuotePolicy;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::QuotePolicy, OwnPost, typed::<QuotePolicy>(), Owner(ANY), Private, WithOwner)
        .verb("set a policy for", "set a policy for")
        .admission(check_policy)
        .flags(&[NoText]),
    declare(Collection::QuoteRevocation, Post, Toggle, Owner(ANY), Private, WithOwner)
        .verb("revoke", "revoked")
        .admission(check_revocation),
];

/// Rejects a quote, in a post with this visibility, that the quoted post does not allow.
pub(crate) fn check(cx: Context<'_>, quoted: &PostId, visibility: Visibility) -> Result<(), Refusal> {
    let viewer = Viewer::new(cx.view(), cx.user);
    viewer.check_readable(quoted)?;
    let (_, row) = posts::find(cx.rows, quoted).ok_or_else(|| unknown_post(quoted))?;
    let PostRow { presentation, extension, .. } = PostRow::decode(&row).ok_or_else(|| unknown_post(quoted))?;
    let original = Visibility::of(extension.restriction.as_ref(), presentation.as_deref());
    // Between two remote accounts, the stamp decides.
    let is_foreign = cx.is_remote() && names::is_remote(cx.rows, quoted.author);
    let policy =
        if is_foreign { QuotePolicy::Public } else { embeds::quote_policy(cx.rows, quoted, extension.quote_policy) };
    if !viewer.may_quote(quoted.author, original, policy) {
        return Err(bad_request(match original {
            Visibility::Direct => "a direct message cannot be quoted",
            Visibility::Private => "only its author can quote a followers-only post",
            Visibility::Public | Visibility::Unlisted => "the author of this post does not allow you to quote it",
        }));
    }
    if original.is_restricted() && !visibility.is_restricted() {
        return Err(bad_request("a quote of a followers-only post must be followers-only or direct"));
    }
    Ok(())
}

/// Rejects the revocation of a post that quotes none of the caller's. The caller need not be able to read it.
fn check_revocation(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let RecordKey::Post(quote) = &record.key else { return Ok(()) };
    let quoted = posts::find(cx.rows, quote).and_then(|(_, row)| PostRow::decode(&row)?.extension.quote);
    quoted.filter(|quoted| quoted.author == cx.user).map(drop).ok_or_else(|| unknown_post(quote))
}

fn check_policy(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Post(post), Value::Typed(_)) = (&record.key, &record.value) else { return Ok(()) };
    posts::find(cx.rows, post).map(drop).ok_or_else(|| unknown_post(post))
}

//! Reads what a remote post says about consent: who may interact with it, and whether its quote is approved.

use url::Url;

use super::accounts::{self, Remote};
use super::fetch::Fetcher;
use super::site::unless_permanent;
use crate::error::{ApiError, ApiResult};
use gaggle_base::limits;
use gaggle_client::v2::consent::{Group, Interaction, InteractionRule, Stamps};
use gaggle_client::v2::federation_model::{Object, Received, remote_post_id};
use gaggle_client::v2::remote::RemoteActor;
use gaggle_client::v2::{Collection, PostId, RecordKey};
use gaggle_federation::{Document, Note, PUBLIC, Policy, Rule, same_origin};

/// The most groups in one list of a rule, chosen so that the eight lists of a policy fit in a record.
const GROUPS_MAX: usize = limits::RECORD_BYTES_MAX / 8 / 32;

/// Converts the parts of a policy that affect local accounts. Rules that allow everyone are dropped, except the rule
/// for quotes, which shows that the server issues stamps (proofs that a quote was approved).
pub(super) fn rules(base: &str, author: &RemoteActor, policy: &Policy) -> Vec<InteractionRule> {
    let group = |url: &Url| match url.as_str() {
        PUBLIC => Some(Group::Everybody),
        uri if author.followers.as_deref() == Some(uri) => Some(Group::Followers),
        uri if uri.strip_prefix(&author.uri) == Some("/following") => Some(Group::Followed),
        uri => Object::of_local_uri(base, uri)?.into_account().map(Group::Account),
    };
    let groups = |urls: &[Url]| urls.iter().filter_map(group).take(GROUPS_MAX).collect();
    let convert = |(interaction, rule): (Interaction, &Option<Rule>)| {
        rule.as_ref().map(|rule| InteractionRule {
            interaction,
            automatic: groups(&rule.automatic),
            manual: groups(&rule.manual),
        })
    };
    let all = [
        (Interaction::Like, &policy.like),
        (Interaction::Reply, &policy.reply),
        (Interaction::Boost, &policy.boost),
        (Interaction::Quote, &policy.quote),
    ];
    all.into_iter()
        .filter_map(convert)
        .filter(|rule| rule.interaction == Interaction::Quote || !rule.automatic.contains(&Group::Everybody))
        .collect()
}

/// Fetches a quote's stamp from the quoted author's server, and stores the approval or rejection. If that server is
/// unreachable, the quote keeps its state until a user opens it.
pub(super) async fn verify_stamp(
    fetcher: &mut Fetcher<'_>,
    author: &Remote,
    note: &Note,
    quoted: &PostId,
) -> ApiResult<()> {
    let site = fetcher.site;
    let quote = remote_post_id(author.user, note.id.as_str());
    // A post drops a stamp that has been revoked. Its issuer must confirm that, because this version may be an old one.
    let stamp = match &note.stamp {
        Some(stamp) => Some(stamp.clone()),
        None => {
            let stored =
                site.client.account_record(quoted.author, Collection::Stamps, RecordKey::Post(quote.clone())).await?;
            stored.get::<Stamps>().and_then(|stamps| stamps.quote?.parse().ok())
        }
    };
    let Some((uri, target)) = stamp.as_ref().zip(note.quote.as_ref()).filter(|(uri, target)| same_origin(uri, target))
    else {
        return Ok(());
    };
    let approver = site.client.uri_of(Object::Account(quoted.author)).await?.unwrap_or_default();
    let Some(approver) = accounts::stored(site, &approver).await? else { return Ok(()) };
    let received = match fetcher.document(uri).await {
        Ok(Document::Stamp(stamp))
            if stamp.author.as_str() == approver.actor.uri && stamp.quoting == note.id && stamp.quoted == *target =>
        {
            Received::Approve(quote, Interaction::Quote, stamp.id.into())
        }
        Err(error) if error.is_not_found() && !error.is_gone() => Received::Missing(uri.to_string()),
        Err(error) if error.is_not_found() => Received::RejectQuote(quote),
        Ok(_) | Err(_) => return Ok(()),
    };
    unless_permanent(approver.client.receive(received).await.map_err(ApiError::from)).map(drop)
}

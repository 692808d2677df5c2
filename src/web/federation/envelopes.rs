//! Turns an activity of the outbox into the documents that are sent.
//!
//! Each id derives from what is stored, so it is the same at every attempt and every gateway. Texts are read now: a
//! post that has been deleted meanwhile is never sent.

use serde_json::Value as Json;

use super::site::Site;
use super::{consent, documents};
use crate::error::ApiResult;
use crate::former::post_uri;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_client::v2::admin_model::Report;
use gaggle_client::v2::consent::Decision;
use gaggle_client::v2::federation_model::{Activity, Object, Outgoing, Toggle, is_of_gaggle};
use gaggle_client::v2::former::Alias;
use gaggle_client::v2::{Collection, PostId, RecordKey, Visibility, reads};
use gaggle_federation::outgoing;

/// One activity that is being turned into documents.
struct Envelope<'a> {
    site: &'a Site,
    key: UserId,
    outgoing: &'a Outgoing,
    /// The URI of its actor.
    actor: String,
}

/// The documents of the activity with this key; none if it is obsolete.
pub(super) async fn render(site: &Site, key: UserId, outgoing: &Outgoing) -> ApiResult<Vec<Json>> {
    // Any other activity that no longer holds has no recipients.
    let may_have_changed = matches!(outgoing.activity, Activity::Undo(..) | Activity::Toggle(_, Toggle::Block(_)));
    let current = if may_have_changed {
        site.client.read(reads::federation::current(Box::new(outgoing.clone()))).await?
    } else {
        vec![outgoing.activity.clone()]
    };

    let mut all = Vec::new();
    for activity in current {
        let outgoing = &Outgoing { activity, ..outgoing.clone() };
        all.extend(Envelope { site, key, outgoing, actor: actor(site, outgoing) }.documents().await?);
    }
    Ok(all.into_iter().map(outgoing::with_context).collect())
}

/// The URI of the actor that signs an activity.
pub(super) fn actor(site: &Site, outgoing: &Outgoing) -> String {
    if matches!(outgoing.activity, Activity::Report(_)) {
        site.server_actor()
    } else {
        site.account_uri(outgoing.actor)
    }
}

impl Envelope<'_> {
    fn id(&self, kind: &str, key: UserId) -> String {
        format!("{}/{}s/{key}", self.actor, kind.to_ascii_lowercase())
    }

    /// An activity for the actor's followers, and at this visibility for everybody.
    fn broadcast(&self, kind: &str, object: Json, visibility: Visibility) -> Json {
        let [to, cc] = documents::addressing(self.site, self.outgoing.actor, visibility, Vec::new());
        outgoing::activity(kind, &self.id(kind, self.key), &self.actor, object, &to, &cc)
    }

    async fn documents(&self) -> ApiResult<Vec<Json>> {
        let site = self.site;
        let user = self.outgoing.actor;
        let uri = |post| Json::from(post_uri(site.base(), post));
        let with_target = |mut activity: Json, target: String| {
            activity["target"] = target.into();
            activity
        };
        let pin = |kind, post| {
            with_target(self.broadcast(kind, uri(post), Visibility::Public), site.collection(user, "featured"))
        };
        let note = async |post: &PostId| match site.client.federated_post(user, post.clone()).await? {
            Some(post) => documents::note(site, &post).await.map(Some),
            None => Ok(None),
        };
        let account = async || ApiResult::Ok(site.client.account_state(user).await?.filter(|state| !state.is_deleted));
        Ok(Vec::from_iter(match &self.outgoing.activity {
            Activity::Create(post) => note(post).await?.as_ref().map(documents::create),
            Activity::QuoteRequest(post) => note(post).await?.and_then(|note| self.quote_request(&note)),
            Activity::Decision(decision) => Some(self.approval(decision).await?),
            Activity::RevokeQuote(quote) => {
                Some(self.broadcast("Delete", site.stamp_uri(user, quote).await?.into(), Visibility::Public))
            }
            Activity::Update(post) | Activity::PollCounts(post) => {
                note(post).await?.map(|note| documents::activity_of("Update", &self.id("Update", self.key), &note))
            }
            Activity::Delete(post) => Some(self.delete(post).await?),
            Activity::Toggle(id, toggle) => self.toggle(*id, toggle).await?,
            Activity::Undo(id, toggle) => self.toggle(*id, toggle).await?.map(|undone| {
                // At another Gaggle, an undo that has only an id ends only that activity, whereas a full one of an unknown
                // id ends all earlier ones. So likes and blocks are on there exactly if one id is not undone, in any order.
                let is_exact = matches!(toggle, Toggle::Like(_) | Toggle::Block(_))
                    && undone["object"].as_str().is_some_and(is_of_gaggle);
                let object = if is_exact { undone["id"].clone() } else { undone.clone() };
                let mut undo = outgoing::activity("Undo", &self.id("Undo", self.key), &self.actor, object, &[], &[]);
                undo["to"] = undone["to"].clone();
                undo
            }),
            Activity::Accept => self.decision("Accept").await?,
            Activity::Reject => self.decision("Reject").await?,
            Activity::Pin(post) => Some(pin("Add", post)),
            Activity::Unpin(post) => Some(pin("Remove", post)),
            Activity::UpdateProfile => match account().await? {
                Some(state) => {
                    // Each attempt sends the profile of its own time.
                    let mut update =
                        self.broadcast("Update", documents::actor(site, &state).await?, Visibility::Public);
                    update["published"] = crate::entities::dates::wall_time(site.now()).into();
                    Some(update)
                }
                None => None,
            },
            Activity::Move => {
                let moved = self.broadcast("Move", self.actor.clone().into(), Visibility::Private);
                account()
                    .await?
                    .filter(|state| !state.is_suspended)
                    .and_then(|state| state.migration.moved_to)
                    .map(|target| with_target(moved, target))
            }
            Activity::DeleteAccount => Some(self.broadcast("Delete", self.actor.clone().into(), Visibility::Public)),
            Activity::Report(key) => self.report(*key).await?,
            Activity::Forward(..) => None,
            Activity::Vote(post) => return self.votes(post).await,
        }))
    }

    /// The URIs of the accounts that the activity addresses.
    async fn addressed(&self) -> ApiResult<Vec<String>> {
        let accounts = self.outgoing.to.iter().copied().map(Object::Account).collect();
        let uris = self.site.client.read(reads::federation::uris(accounts)).await?;
        Ok(uris.into_iter().flatten().collect())
    }

    /// A `Delete` and its tombstone are addressed as their post was, and for an unlisted post as a public one.
    /// Lemmy rejects any other.
    async fn delete(&self, post: &PostId) -> ApiResult<Json> {
        let visibility = self.outgoing.visibility.unwrap_or(Visibility::Private);
        let visibility = if visibility.is_restricted() { visibility } else { Visibility::Public };
        let [to, cc] = documents::addressing(self.site, post.author, visibility, self.addressed().await?);
        let mut tombstone = outgoing::tombstone(&post_uri(self.site.base(), post));
        tombstone["to"] = to.clone().into();
        tombstone["cc"] = cc.clone().into();
        Ok(outgoing::activity("Delete", &self.id("Delete", self.key), &self.actor, tombstone, &to, &cc))
    }

    fn quote_request(&self, note: &outgoing::LocalNote) -> Option<Json> {
        let id = format!("{}{}", note.id, consent::REQUEST_SUFFIX);
        Some(outgoing::request("QuoteRequest", &id, &self.actor, outgoing::note(note), note.quote.as_ref()?))
    }

    /// The `Accept` or `Reject` of a quote or a reply.
    async fn approval(&self, Decision { request, post, target, stamp, is_reply }: &Decision) -> ApiResult<Json> {
        let to = self.addressed().await?;
        let kind = if stamp.is_some() { "Accept" } else { "Reject" };
        let asked = |kind| {
            outgoing::request(kind, request, to.first().map_or("", String::as_str), post.as_str().into(), target)
        };
        // GoToSocial ignores a `Reject` that names its request instead of the reply.
        let names_post = is_reply.is_some() && (request == post || stamp.is_none());
        let object = match is_reply {
            _ if names_post => post.as_str().into(),
            Some(_) => asked("ReplyRequest"),
            None => asked("QuoteRequest"),
        };

        let mut decision = outgoing::activity(kind, &self.id(kind, self.key), &self.actor, object, &to, &[]);
        if names_post {
            decision["target"] = target.as_str().into();
        }
        if let Some(stamp) = stamp {
            decision["result"] = stamp.as_str().into();
        }
        Ok(decision)
    }

    async fn toggle(&self, id: UserId, toggle: &Toggle) -> ApiResult<Option<Json>> {
        let (kind, object, owner) = match toggle {
            Toggle::Follow(user) => ("Follow", Object::Account(*user), *user),
            Toggle::Block(user) => ("Block", Object::Account(*user), *user),
            Toggle::Like(post) => ("Like", Object::Post(post.clone()), post.author),
            Toggle::Boost(post) => ("Announce", Object::Post(post.clone()), post.author),
        };
        let client = &self.site.client;
        let user = self.outgoing.actor;
        let (Some(object), Some(owner)) = (client.uri_of(object).await?, client.uri_of(Object::Account(owner)).await?)
        else {
            return Ok(None);
        };
        let id = self.site.alias(Alias::activity_key(user, id)).await?.unwrap_or_else(|| self.id(kind, id));
        let Toggle::Boost(post) = toggle else {
            return Ok(Some(outgoing::activity(kind, &id, &self.actor, object.into(), &[owner], &[])));
        };
        let visibility = match client.federated_post(post.author, post.clone()).await? {
            Some(view) => view.visibility(),
            // The post may only be hidden here, while other servers still show the boost.
            None if matches!(self.outgoing.activity, Activity::Undo(..)) => Visibility::Private,
            None => return Ok(None),
        };
        let chosen = client.account_record(user, Collection::BoostVisibility, RecordKey::Post(post.clone())).await?;
        let chosen =
            chosen.into_text().and_then(|name| name.as_str().parse().ok()).filter(|_| !visibility.is_restricted());
        let [to, cc] = documents::addressing(self.site, user, chosen.unwrap_or(visibility), vec![owner]);
        let mut boost = outgoing::activity(kind, &id, &self.actor, object.into(), &to, &cc);
        boost["published"] = outgoing::timestamp(self.outgoing.written.0).into();
        Ok(Some(boost))
    }

    /// The `Accept` or `Reject` of a follow, which names the follower's request.
    async fn decision(&self, kind: &str) -> ApiResult<Option<Json>> {
        let (client, Some(follower)) = (&self.site.client, self.outgoing.to.first().copied()) else { return Ok(None) };
        let request =
            client.account_record(follower, Collection::FollowActivity, RecordKey::Account(self.outgoing.actor));
        let request = request.await?.get::<String>();
        let Some(follower) = client.uri_of(Object::Account(follower)).await? else { return Ok(None) };
        // A request that a block has refused was not stored. Its two accounts identify it.
        let request = request.unwrap_or_else(|| format!("{follower}#follow"));
        let follow = outgoing::activity("Follow", &request, &follower, self.actor.clone().into(), &[], &[]);
        Ok(Some(outgoing::activity(kind, &self.id(kind, self.key), &self.actor, follow, &[follower], &[])))
    }

    async fn report(&self, key: UserId) -> ApiResult<Option<Json>> {
        let client = &self.site.client;
        let report = client.account_record(self.outgoing.actor, Collection::Report, RecordKey::Id(key)).await?;
        let Some(Report { account, posts, comment, .. }) = report.get() else { return Ok(None) };
        let objects = [Object::Account(account)].into_iter().chain(posts.into_iter().map(Object::Post)).collect();
        let uris = client.read(reads::federation::uris(objects)).await?;
        let uris = uris.into_iter().flatten().collect();
        let mut flag = outgoing::activity("Flag", &self.id("Flag", self.key), &self.actor, uris, &[], &[]);
        flag["content"] = comment.into();
        Ok(Some(flag))
    }

    /// One `Create` for each chosen option.
    async fn votes(&self, post: &PostId) -> ApiResult<Vec<Json>> {
        let client = &self.site.client;
        let view = client.federated_post(self.outgoing.actor, post.clone()).await?.map(|view| view.details);
        let (Some(details), Some(author)) = (view, client.uri_of(Object::Account(post.author)).await?) else {
            return Ok(Vec::new());
        };
        let (Some(poll), Some(federated)) = (details.poll, details.federated) else { return Ok(Vec::new()) };
        let names = federated.remote.and_then(|content| content.option_names).unwrap_or(poll.poll.options);
        let vote = |choice: &u32| {
            let id = format!("{}-{choice}", self.id("Vote", self.key));
            let option = names.get(to_usize(*choice))?;
            let note = outgoing::vote(&id, &self.actor, &federated.uri, &author, option);
            Some(outgoing::activity(
                "Create",
                &format!("{id}/activity"),
                &self.actor,
                note,
                std::slice::from_ref(&author),
                &[],
            ))
        };
        Ok(poll.own_choices.iter().filter_map(vote).collect())
    }
}

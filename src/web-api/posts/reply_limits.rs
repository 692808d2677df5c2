//! Who may reply to a status, and to an account's new ones. The parameters are GoToSocial's.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value as Json};

use gaggle_base::capability;
use gaggle_client::v2::{
    Client, Collection, PostView, RecordKey, ReplyDefaults, ReplyPolicy, Value, Visibility, reads,
};
use gaggle_web::entities::interaction_policy;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

const DEFAULTS: &str = "/api/v1/interaction_policies/defaults";
const VISIBILITIES: [Visibility; 4] =
    [Visibility::Public, Visibility::Unlisted, Visibility::Private, Visibility::Direct];

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get(DEFAULTS, Scope("read:accounts"), show)
        .patch(DEFAULTS, Scope("write:accounts"), update)
        .delete(DEFAULTS, Scope("write:accounts"), reset)
}

/// Who may interact in one way. The second name of each list is that of older apps. Without a type, a list also has the values
/// of `name[0]`, as GoToSocial's forms write them.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Rule {
    automatic_approval: Json,
    always: Json,
    manual_approval: Json,
    with_approval: Json,
}

/// The names in a list, if the request has it.
fn names(list: &Json) -> Option<impl Iterator<Item = &str>> {
    Some(list.as_array()?.iter().filter_map(Json::as_str).filter(|name| !name.is_empty()))
}

impl Rule {
    fn policy(&self) -> ApiResult<Option<ReplyPolicy>> {
        if [&self.manual_approval, &self.with_approval].into_iter().filter_map(names).flatten().next().is_some() {
            return Err(ApiError::unsupported("manual approval of replies, likes or boosts"));
        }
        let names = names(&self.automatic_approval).or(names(&self.always));
        names.map(ReplyPolicy::named).transpose().map_err(ApiError::invalid)
    }
}

/// The rules by the names of the interactions.
#[derive(Default, Deserialize)]
#[serde(transparent)]
struct Policy(BTreeMap<String, Rule>);

impl Policy {
    /// The policy for replies, if there is one. Any other rule must allow what this visibility does anyway.
    fn replies(&self, visibility: Visibility) -> ApiResult<Option<ReplyPolicy>> {
        let mut replies = None;
        for (name, rule) in &self.0 {
            let policy = rule.policy()?;
            let has_all_readers = |policy: ReplyPolicy| match visibility {
                Visibility::Public | Visibility::Unlisted => policy.limit().is_none(),
                Visibility::Private => !matches!(policy, ReplyPolicy::Following | ReplyPolicy::Mentioned),
                Visibility::Direct => true,
            };
            match name.as_str() {
                "can_reply" => {
                    let unclear = || ApiError::invalid("can_reply needs automatic_approval");
                    let policy = policy.ok_or_else(unclear)?;
                    replies = Some(if visibility == Visibility::Direct { ReplyPolicy::Everybody } else { policy });
                }
                "can_reblog" if visibility.is_restricted() => {}
                "can_favourite" | "can_reblog" if policy.is_none_or(has_all_readers) => {}
                "can_favourite" | "can_reblog" => return Err(ApiError::unsupported("limits on likes or boosts")),
                _ => return Err(ApiError::invalid("A policy can have can_reply, can_favourite and can_reblog")),
            }
        }
        Ok(replies)
    }
}

/// The parameter of a new or edited status.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct ReplyParams {
    interaction_policy: Policy,
}

impl ReplyParams {
    pub(crate) fn is_given(&self) -> bool {
        !self.interaction_policy.0.is_empty()
    }

    /// The policy of a new post. During an upgrade no account has a default, so only a limit must wait for that.
    pub(crate) async fn of_new(
        &self,
        caller: &Caller,
        visibility: Option<Visibility>,
    ) -> ApiResult<Option<ReplyPolicy>> {
        let visibility = visibility.unwrap_or(Visibility::Public);
        let limits_nobody = |policy: ReplyPolicy| policy.names(visibility) == ReplyPolicy::Everybody.names(visibility);
        match self.interaction_policy.replies(visibility)? {
            Some(policy) if limits_nobody(policy) && !caller.client.supports(capability::REPLY_LIMITS).await? => {
                Ok(None)
            }
            Some(policy) => caller.require(capability::REPLY_LIMITS).await.map(|()| Some(policy)),
            None => Ok(None),
        }
    }

    /// The new policy of an existing post, if it changes. Apps send back what its status shows.
    pub(crate) async fn changed(&self, caller: &Caller, post: &PostView) -> ApiResult<Option<ReplyPolicy>> {
        let visibility = post.visibility();
        let current = post.details.reply_policy.unwrap_or_default().names(visibility);
        let wanted = self.interaction_policy.replies(visibility)?.filter(|wanted| wanted.names(visibility) != current);
        if wanted.is_some() {
            caller.require(capability::REPLY_LIMITS).await?;
        }
        Ok(wanted)
    }
}

/// The caller's defaults.
pub(crate) async fn defaults(client: &Client) -> ApiResult<ReplyDefaults> {
    if !client.supports(capability::REPLY_LIMITS).await? {
        return Ok(ReplyDefaults::default());
    }
    Ok(client.read(reads::records::value(Collection::ReplyDefaults, RecordKey::Own)).await?.get().unwrap_or_default())
}

/// The policy of each visibility.
pub(crate) fn entity(defaults: ReplyDefaults) -> Json {
    let policy = |visibility: Visibility| {
        (visibility.name().to_owned(), interaction_policy::of_new(defaults.of(visibility), visibility))
    };
    Map::from_iter(VISIBILITIES.map(policy)).into()
}

async fn show(User(caller): User) -> ApiResult {
    json(&entity(defaults(&caller.client).await?))
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct DefaultsParams {
    public: Policy,
    unlisted: Policy,
    private: Policy,
    direct: Policy,
}

/// A visibility that the request omits keeps its policy, so that no request opens replies unawares.
async fn update(User(caller): User, Params(params): Params<DefaultsParams>) -> ApiResult {
    let before = defaults(&caller.client).await?;
    params.direct.replies(Visibility::Direct)?;
    let after = ReplyDefaults {
        public: params.public.replies(Visibility::Public)?.unwrap_or(before.public),
        unlisted: params.unlisted.replies(Visibility::Unlisted)?.unwrap_or(before.unlisted),
        private: params.private.replies(Visibility::Private)?.unwrap_or(before.private),
    };
    store(&caller, after).await
}

async fn reset(User(caller): User) -> ApiResult {
    store(&caller, ReplyDefaults::default()).await
}

async fn store(caller: &Caller, defaults: ReplyDefaults) -> ApiResult {
    caller.require(capability::REPLY_LIMITS).await?;
    caller.client.put(Collection::ReplyDefaults, RecordKey::Own, Value::of(&defaults)).await?;
    json(&entity(defaults))
}

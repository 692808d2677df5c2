//! Filters with their keywords and statuses. Version 1 of the API shows each keyword as a filter of its own.

use axum::extract::Path;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::common::expiry::after_seconds;
use crate::common::posts;
use gaggle_base::limits;
use gaggle_client::v2::personal::{FilterAction, FilterContext, FilterRule, FilterSettings, key};
use gaggle_client::v2::{Action, Collection, FilterUpdate, Operation, Value};
use gaggle_web::entities::dates::expiry;
use gaggle_web::entities::filter::filter;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::params::{Params, Records, Verbatim, is_true};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    let list_rules = |kind: Kind| move |user, id| list_rules(user, id, kind);
    let read_rule = |kind: Kind| move |user, id| read_rule(user, id, kind);
    let delete_rule = |kind: Kind| move |user, id| delete_rule(user, id, kind);
    ApiRoutes::new()
        .get("/api/v2/filters", Scope("read:filters"), list)
        .post("/api/v2/filters", Scope("write:filters"), create)
        .get("/api/v2/filters/{id}", Scope("read:filters"), read)
        .put("/api/v2/filters/{id}", Scope("write:filters"), update)
        .patch("/api/v2/filters/{id}", Scope("write:filters"), update)
        .delete("/api/v2/filters/{id}", Scope("write:filters"), destroy)
        .get("/api/v2/filters/{id}/keywords", Scope("read:filters"), list_rules(Kind::Keyword))
        .post("/api/v2/filters/{id}/keywords", Scope("write:filters"), add_keyword)
        .get("/api/v2/filters/{id}/statuses", Scope("read:filters"), list_rules(Kind::Status))
        .post("/api/v2/filters/{id}/statuses", Scope("write:filters"), add_status)
        .get("/api/v2/filters/keywords/{id}", Scope("read:filters"), read_rule(Kind::Keyword))
        .delete("/api/v2/filters/keywords/{id}", Scope("write:filters"), delete_rule(Kind::Keyword))
        .put("/api/v2/filters/keywords/{id}", Scope("write:filters"), update_keyword)
        .get("/api/v2/filters/statuses/{id}", Scope("read:filters"), read_rule(Kind::Status))
        .delete("/api/v2/filters/statuses/{id}", Scope("write:filters"), delete_rule(Kind::Status))
        .get("/api/v1/filters", Scope("read:filters"), list_v1)
        .post("/api/v1/filters", Scope("write:filters"), create_v1)
        .get("/api/v1/filters/{id}", Scope("read:filters"), read_v1)
        .put("/api/v1/filters/{id}", Scope("write:filters"), update_v1)
        .delete("/api/v1/filters/{id}", Scope("write:filters"), delete_v1)
}

/// The two kinds of rule.
#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Keyword,
    Status,
}

/// A rule and its id.
type Rule = (u64, FilterRule);

fn kind_of((_, rule): &Rule) -> Kind {
    if matches!(rule, FilterRule::Keyword(..)) { Kind::Keyword } else { Kind::Status }
}

fn rule_entity((id, rule): &Rule) -> Json {
    match rule {
        FilterRule::Keyword(text, is_whole) => json!({"id": id.to_string(), "keyword": text, "whole_word": is_whole}),
        FilterRule::Post(_, at) => json!({"id": id.to_string(), "status_id": ids::of_timestamp(*at)}),
    }
}

/// A filter with its rules.
struct Filter {
    id: u64,
    /// The settings as they were read; `None` for a new filter.
    stored: Option<FilterSettings>,
    settings: FilterSettings,
    rules: Vec<Rule>,
}

impl Filter {
    fn new(caller: &Caller) -> Self {
        Self { id: caller.client.new_number(), stored: None, settings: FilterSettings::default(), rules: Vec::new() }
    }

    async fn all(caller: &Caller) -> ApiResult<Vec<Self>> {
        let filters = caller.client.numbered::<FilterSettings>(Collection::Filter).await?;
        let rules = caller.client.numbered::<FilterRule>(Collection::FilterRule).await?;
        let rules_of = |id: u64| rules.iter().filter(|one| one.0 == id).map(|one| (one.1, one.2.clone())).collect();
        Ok(filters
            .into_iter()
            .map(|(id, _, settings)| Self { id, stored: Some(settings.clone()), settings, rules: rules_of(id) })
            .collect())
    }

    async fn find(caller: &Caller, id: &str) -> ApiResult<Self> {
        Self::all(caller).await?.into_iter().find(|one| id.parse() == Ok(one.id)).ok_or_else(ApiError::not_found)
    }

    fn rule(&self, id: &str, kind: Kind) -> Option<Rule> {
        self.rules.iter().find(|rule| id.parse() == Ok(rule.0) && kind_of(rule) == kind).cloned()
    }

    /// The rule with this id, and its filter.
    async fn with_rule(caller: &Caller, id: &str, kind: Kind) -> ApiResult<(Rule, Self)> {
        let found = Self::all(caller).await?.into_iter().find_map(|one| Some((one.rule(id, kind)?, one)));
        found.ok_or_else(ApiError::not_found)
    }

    /// The write that stores a rule, or deletes it.
    fn rule_op(&self, id: u64, rule: Option<&FilterRule>) -> Operation {
        Operation::set(Collection::FilterRule, key(self.id, id), rule.map_or(Value::Off, Value::of))
    }

    /// Stores the settings and these changes of rules. The settings come first, so that no rule lacks its filter.
    async fn save(&self, caller: &Caller, changes: &[(u64, Option<FilterRule>)]) -> ApiResult<()> {
        let mut ops = Vec::from_iter(changes.iter().map(|(id, rule)| self.rule_op(*id, rule.as_ref())));
        if let Some(before) = self.stored.clone() {
            let first = ops.drain(..ops.len().min(limits::COMMAND_ITEMS_MAX - 1)).collect();
            let update = FilterUpdate { id: self.id, before, after: self.settings.clone() };
            caller.client.perform(Action::UpdateFilter(update, first)).await?;
        } else {
            ops.insert(0, Operation::set(Collection::Filter, key(self.id, 0), Value::of(&self.settings)));
        }
        Ok(caller.client.write_in_batches(ops).await?)
    }

    async fn set_rule(&self, caller: &Caller, id: u64, rule: Option<&FilterRule>) -> ApiResult<()> {
        Ok(caller.client.write_all(vec![self.rule_op(id, rule)]).await?)
    }

    /// The rules go first, because only the filter leads to them.
    async fn delete(&self, caller: &Caller) -> ApiResult {
        let mut ops = Vec::from_iter(self.rules.iter().map(|(id, _)| self.rule_op(*id, None)));
        ops.push(Operation::set(Collection::Filter, key(self.id, 0), Value::Off));
        caller.client.write_in_batches(ops).await?;
        Ok(empty_object())
    }

    fn rule_entities(&self, kind: Kind) -> Vec<Json> {
        self.rules.iter().filter(|rule| kind_of(rule) == kind).map(rule_entity).collect()
    }

    fn entity(&self) -> Json {
        let mut entity = filter(self.id, &self.settings);
        entity["keywords"] = self.rule_entities(Kind::Keyword).into();
        entity["statuses"] = self.rule_entities(Kind::Status).into();
        entity
    }

    /// The `V1::Filter` entity of a keyword.
    fn entity_v1(&self, (id, rule): &Rule) -> Option<Json> {
        let FilterRule::Keyword(phrase, whole_word) = rule else { return None };
        Some(json!({
            "id": id.to_string(),
            "phrase": phrase,
            "context": self.settings.contexts,
            "whole_word": whole_word,
            "expires_at": expiry(self.settings.expires),
            "irreversible": self.settings.action == FilterAction::Hide,
        }))
    }
}

/// A new keyword, or a change of the keyword `old`.
fn keyword(old: Option<&FilterRule>, text: Option<&str>, whole_word: Option<bool>) -> ApiResult<FilterRule> {
    let old = if let Some(FilterRule::Keyword(text, is_whole)) = old { (text.as_str(), *is_whole) } else { ("", true) };
    let text = text.unwrap_or(old.0).trim();
    let max = limits::TITLE_CHARS_MAX;
    if !(1..=max).contains(&text.chars().count()) {
        return Err(ApiError::unprocessable(format!("A keyword must have 1 to {max} characters")));
    }
    Ok(FilterRule::Keyword(text.to_owned(), whole_word.unwrap_or(old.1)))
}

/// The parameters that both versions share.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Extent {
    context: Option<Vec<String>>,
    expires_in: Verbatim,
}

impl Extent {
    fn apply(&self, settings: &mut FilterSettings) -> ApiResult<()> {
        if let Some(names) = &self.context {
            let contexts = serde_json::from_value::<Vec<FilterContext>>(json!(names));
            settings.contexts = contexts.map_err(|_| {
                ApiError::unprocessable("context must be some of: home, notifications, public, thread, account")
            })?;
            settings.contexts.sort_unstable();
            settings.contexts.dedup();
        }
        if let Some(seconds) = &self.expires_in.0 {
            settings.expires = after_seconds("expires_in", seconds)?;
        }
        Ok(())
    }
}

/// One keyword of `keywords_attributes`, or all of them if a form has no indexes.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Attributes {
    id: Vec<String>,
    keyword: Vec<String>,
    whole_word: Vec<String>,
    #[serde(rename = "_destroy")]
    destroy: Vec<String>,
}

impl Attributes {
    /// The new value of each rule; `None` deletes it.
    fn changes(&self, caller: &Caller, filter: &Filter) -> ApiResult<Vec<(u64, Option<FilterRule>)>> {
        let lengths = [&self.id, &self.keyword, &self.whole_word, &self.destroy].map(Vec::len);
        let count = lengths.into_iter().max().unwrap_or(0);
        if count > limits::FILTER_RULES_MAX || lengths.iter().any(|length| ![0, count].contains(length)) {
            return Err(ApiError::unprocessable("Give each of the keywords_attributes an index, or the same fields"));
        }
        let change = |at: usize| -> ApiResult<(u64, Option<FilterRule>)> {
            let flag = |values: &[String]| values.get(at).filter(|text| !text.is_empty()).map(|text| is_true(text));
            let old = self.id.get(at).filter(|id| !id.is_empty());
            let old = old.map(|id| filter.rule(id, Kind::Keyword).ok_or_else(ApiError::not_found)).transpose()?;
            let id = old.as_ref().map_or_else(|| caller.client.new_number(), |old| old.0);
            let text = self.keyword.get(at).map(String::as_str);
            if flag(&self.destroy) == Some(true) {
                return Ok((id, None));
            }
            Ok((id, Some(keyword(old.as_ref().map(|old| &old.1), text, flag(&self.whole_word))?)))
        };
        (0..count).map(change).collect()
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Changes {
    title: Verbatim,
    filter_action: Option<FilterAction>,
    keywords_attributes: Records<Attributes>,
}

async fn change(caller: &Caller, mut filter: Filter, (changes, extent): (Changes, Extent)) -> ApiResult {
    extent.apply(&mut filter.settings)?;
    filter.settings.title = changes.title.0.unwrap_or(filter.settings.title);
    filter.settings.action = changes.filter_action.unwrap_or(filter.settings.action);
    let attributes = changes.keywords_attributes.0.unwrap_or_default();
    let rules = attributes.iter().map(|one| one.changes(caller, &filter)).collect::<ApiResult<Vec<_>>>()?.concat();
    filter.save(caller, &rules).await?;
    for (id, rule) in rules {
        filter.rules.retain(|old| old.0 != id);
        filter.rules.extend(rule.map(|rule| (id, rule)));
    }
    json(&filter.entity())
}

async fn list(User(caller): User) -> ApiResult {
    json(&Filter::all(&caller).await?.iter().map(Filter::entity).collect::<Vec<_>>())
}

async fn read(User(caller): User, Path(id): Path<String>) -> ApiResult {
    json(&Filter::find(&caller, &id).await?.entity())
}

async fn create(User(caller): User, Params(params): Params<(Changes, Extent)>) -> ApiResult {
    change(&caller, Filter::new(&caller), params).await
}

async fn update(User(caller): User, Path(id): Path<String>, Params(params): Params<(Changes, Extent)>) -> ApiResult {
    change(&caller, Filter::find(&caller, &id).await?, params).await
}

async fn destroy(User(caller): User, Path(id): Path<String>) -> ApiResult {
    Filter::find(&caller, &id).await?.delete(&caller).await
}

async fn list_rules(User(caller): User, Path(id): Path<String>, kind: Kind) -> ApiResult {
    json(&Filter::find(&caller, &id).await?.rule_entities(kind))
}

async fn read_rule(User(caller): User, Path(id): Path<String>, kind: Kind) -> ApiResult {
    json(&rule_entity(&Filter::with_rule(&caller, &id, kind).await?.0))
}

async fn delete_rule(User(caller): User, Path(id): Path<String>, kind: Kind) -> ApiResult {
    let ((id, _), filter) = Filter::with_rule(&caller, &id, kind).await?;
    filter.set_rule(&caller, id, None).await?;
    Ok(empty_object())
}

async fn store_rule(caller: &Caller, filter: &Filter, rule: Rule) -> ApiResult {
    filter.set_rule(caller, rule.0, Some(&rule.1)).await?;
    json(&rule_entity(&rule))
}

#[derive(Deserialize)]
struct Keyword {
    keyword: Option<String>,
    whole_word: Option<bool>,
}

async fn add_keyword(User(caller): User, Path(id): Path<String>, Params(new): Params<Keyword>) -> ApiResult {
    let filter = Filter::find(&caller, &id).await?;
    store_rule(&caller, &filter, (caller.client.new_number(), keyword(None, new.keyword.as_deref(), new.whole_word)?))
        .await
}

async fn update_keyword(User(caller): User, Path(id): Path<String>, Params(new): Params<Keyword>) -> ApiResult {
    let ((id, old), filter) = Filter::with_rule(&caller, &id, Kind::Keyword).await?;
    store_rule(&caller, &filter, (id, keyword(Some(&old), new.keyword.as_deref(), new.whole_word)?)).await
}

#[derive(Deserialize)]
struct Status {
    status_id: String,
}

async fn add_status(User(caller): User, Path(id): Path<String>, Params(status): Params<Status>) -> ApiResult {
    let filter = Filter::find(&caller, &id).await?;
    let post = posts::find(&caller.client, &status.status_id).await?;
    let rule = FilterRule::Post(post.post_id(), post.details.created);
    let id =
        filter.rules.iter().find(|known| known.1 == rule).map_or_else(|| caller.client.new_number(), |known| known.0);
    store_rule(&caller, &filter, (id, rule)).await
}

#[derive(Deserialize)]
struct Phrase {
    phrase: Option<String>,
    irreversible: Option<bool>,
    whole_word: Option<bool>,
}

async fn change_v1(caller: &Caller, mut filter: Filter, old: Option<Rule>, params: (Phrase, Extent)) -> ApiResult {
    let (new, extent) = params;
    let before = filter.settings.clone();
    let rule = keyword(old.as_ref().map(|old| &old.1), new.phrase.as_deref(), new.whole_word)?;
    extent.apply(&mut filter.settings)?;
    match new.irreversible {
        Some(true) => filter.settings.action = FilterAction::Hide,
        Some(false) if before.action == FilterAction::Hide => filter.settings.action = FilterAction::Warn,
        Some(false) | None => {}
    }
    if filter.rules.len() <= 1 {
        filter.settings.title = new.phrase.unwrap_or(before.title);
    } else if filter.settings != before {
        return Err(ApiError::unprocessable("This filter has several keywords. Change it with version 2 of the API"));
    }
    let rule = (old.map_or_else(|| caller.client.new_number(), |old| old.0), rule);
    filter.save(caller, &[(rule.0, Some(rule.1.clone()))]).await?;
    json(&filter.entity_v1(&rule))
}

async fn list_v1(User(caller): User) -> ApiResult {
    let filters = Filter::all(&caller).await?;
    json(&filters.iter().flat_map(|one| one.rules.iter().filter_map(|rule| one.entity_v1(rule))).collect::<Vec<_>>())
}

async fn read_v1(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let (rule, filter) = Filter::with_rule(&caller, &id, Kind::Keyword).await?;
    json(&filter.entity_v1(&rule))
}

async fn create_v1(User(caller): User, Params(params): Params<(Phrase, Extent)>) -> ApiResult {
    change_v1(&caller, Filter::new(&caller), None, params).await
}

async fn update_v1(User(caller): User, Path(id): Path<String>, Params(params): Params<(Phrase, Extent)>) -> ApiResult {
    let (rule, filter) = Filter::with_rule(&caller, &id, Kind::Keyword).await?;
    change_v1(&caller, filter, Some(rule), params).await
}

/// Deletes a keyword, and with the last rule its filter.
async fn delete_v1(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let ((id, _), filter) = Filter::with_rule(&caller, &id, Kind::Keyword).await?;
    if filter.rules.len() == 1 {
        return filter.delete(&caller).await;
    }
    filter.set_rule(&caller, id, None).await?;
    Ok(empty_object())
}

/// All of the user's filters with their rules.
pub(crate) async fn entities(caller: &Caller) -> ApiResult<Json> {
    Ok(Filter::all(caller).await?.iter().map(Filter::entity).collect())
}

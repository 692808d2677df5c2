//! Filters for keywords and posts. `viewer::preferences` marks the posts that match.

use crate::social::declaration::prelude::*;
use crate::social::records::checks::{check_count, check_text, new_value};
use gaggle_protocol::model::users::personal::{FilterRule, FilterSettings};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Filter, Id, typed::<FilterSettings>(), Owner(FEW), Private, WithOwner)
        .verb("create", "created")
        .admission(check_filter),
    declare(Collection::FilterRule, Id, typed::<FilterRule>(), Owner(FEW), Private, WithOwner)
        .verb("filter", "filtered")
        .admission(check_rule),
];

fn check_filter(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Some(FilterSettings { title, contexts, .. }) = new_value(cx, record) else { return Ok(()) };
    check_text("a title", &title, limits::TITLE_CHARS_MAX)?;
    if contexts.is_empty() || !contexts.is_sorted_by(|one, next| one < next) {
        return Err(bad_request("a filter needs at least one context, and each only once"));
    }
    check_count(cx, record, "filters", limits::FILTERS_MAX)
}

fn check_rule(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if let Some(FilterRule::Keyword(keyword, _)) = new_value(cx, record) {
        check_text("a keyword", &keyword, limits::TITLE_CHARS_MAX)?;
    }
    check_count(cx, record, "keywords and posts in filters", limits::FILTER_RULES_MAX)
}

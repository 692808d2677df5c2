//! Parses interaction policies, and the stamps with which authors consent to quotes.

use serde_json::Value;

use super::property::{ParseError, Properties, is_public, link};
use crate::limits::ITEMS_MAX;
use crate::model::{Policy, Rule, Stamp};
use crate::origin::{http_url, same_origin};
use crate::vocabulary::PUBLIC;

pub(super) fn policy(post: &Value) -> Policy {
    let of = |name| post.all("interactionPolicy").find_map(|policy| policy.all(name).find_map(rule));
    Policy { like: of("canLike"), reply: of("canReply"), boost: of("canAnnounce"), quote: of("canQuote") }
}

/// An empty object states no rule.
fn rule(value: &Value) -> Option<Rule> {
    value.as_object().filter(|properties| !properties.is_empty())?;
    let list = |name, older_name| {
        let all = value.all(if value.has(name) { name } else { older_name });
        all.filter_map(|one| if is_public(one) { http_url(PUBLIC) } else { link(one) }).take(ITEMS_MAX).collect()
    };
    Some(Rule { automatic: list("automaticApproval", "always"), manual: list("manualApproval", "approvalRequired") })
}

pub(super) fn stamp(value: &Value) -> Result<Stamp, ParseError> {
    let id = value.required("id")?;
    let author = value.required("attributedTo")?;
    if !same_origin(&id, &author) {
        return Err(ParseError::ForeignAuthor);
    }
    Ok(Stamp {
        id,
        author,
        quoting: value.required("interactingObject")?,
        quoted: value.required("interactionTarget")?,
    })
}

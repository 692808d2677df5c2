//! Further profile settings: opt-outs, picture descriptions, attribution and further fields.

use serde::Deserialize;

use gaggle_base::convert;
use gaggle_base::limits::{self, DESCRIPTION_CHARS_MAX};
use gaggle_client::text::graphemes;
use gaggle_client::v2::WebVisibility;
use gaggle_client::v2::{Collection, Operation, ProfileExtras, Value};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::Verbatim;
use gaggle_web::server::caller::Caller;

const DOMAINS_MAX: usize = 100;

#[derive(Default, PartialEq, Deserialize)]
#[serde(default)]
pub(crate) struct ExtraParams {
    indexable: Option<bool>,
    hide_collections: Option<bool>,
    noindex: Option<bool>,
    web_visibility: Option<WebVisibility>,
    avatar_description: Verbatim,
    header_description: Verbatim,
    #[serde(deserialize_with = "gaggle_web::params::present")]
    attribution_domains: Option<Vec<String>>,
}

impl ExtraParams {
    /// Validates the settings, and returns the writes for those that change. `fields` are those beyond the preferences.
    pub(crate) async fn writes(
        &self,
        caller: &Caller,
        fields: Option<Vec<(String, String)>>,
    ) -> ApiResult<Vec<Operation>> {
        if *self == Self::default() && fields.is_none() {
            return Ok(Vec::new());
        }
        // The cached profile may be stale.
        let me = caller.client.profile(None).await?;
        let mut writes = Vec::new();
        for (collection, wanted, current) in [
            (Collection::SearchOptOut, self.indexable.map(|indexable| !indexable), me.search_opt_out),
            (Collection::HiddenFollows, self.hide_collections, me.hides_follows),
            (Collection::NoIndex, self.noindex, me.noindex),
        ] {
            let changed = wanted.filter(|wanted| *wanted != current.unwrap_or_default());
            writes.extend(changed.map(|on| Operation::set_own(collection, if on { Value::On } else { Value::Off })));
        }
        if let Some(wanted) = self.web_visibility.filter(|wanted| *wanted != me.web_visibility.unwrap_or_default()) {
            writes.push(Operation::set_own(Collection::WebVisibility, wanted.value()));
        }

        let before = me.extras.as_deref().cloned().unwrap_or_default();
        let extras = ProfileExtras {
            avatar_description: description(&self.avatar_description, &before.avatar_description)?,
            header_description: description(&self.header_description, &before.header_description)?,
            attribution_domains: match &self.attribution_domains {
                Some(sent) => domains(sent)?,
                None => before.attribution_domains.clone(),
            },
            fields: fields.unwrap_or_else(|| before.fields.clone()),
        };
        let value = Value::of(&extras);
        let max = limits::PROFILE_EXTRAS_BYTES_MAX;
        if matches!(&value, Value::Typed(bytes) if bytes.len() > max) {
            return Err(ApiError::invalid(format!(
                "Descriptions, domains and fields can have at most {max} bytes in all"
            )));
        }
        writes.extend((extras != before).then(|| Operation::set_own(Collection::ProfileExtras, value)));
        Ok(writes)
    }
}

fn description(Verbatim(sent): &Verbatim, before: &str) -> ApiResult<String> {
    let Some(sent) = sent else { return Ok(before.to_owned()) };
    if graphemes(sent) > DESCRIPTION_CHARS_MAX {
        return Err(ApiError::invalid(format!("A description can have at most {DESCRIPTION_CHARS_MAX} characters")));
    }
    Ok(convert::plain(sent.trim()))
}

/// The distinct domains, without the scheme, wildcard or path that users paste with them.
fn domains(sent: &[String]) -> ApiResult<Vec<String>> {
    let mut domains = Vec::new();
    for word in sent.iter().flat_map(|text| text.split_whitespace()) {
        let host = word.split_once("://").map_or(word, |(_, rest)| rest).split('/').next().unwrap_or_default();
        let domain = convert::plain(host.trim_start_matches("*.")).to_lowercase();
        if !domain.is_empty() && !domains.contains(&domain) {
            domains.push(domain);
        }
        if domains.len() > DOMAINS_MAX {
            return Err(ApiError::invalid(format!("A profile can have at most {DOMAINS_MAX} attribution domains")));
        }
    }
    Ok(domains)
}

//! Profiles, and what users note about other accounts.

use super::profile;
use crate::social::declaration::prelude::*;
use crate::social::records::checks::{check_count, check_text, new_value};
use crate::social::tables::policy::long;
use gaggle_protocol::model::text;
use gaggle_protocol::model::users::account::ProfileExtras;
use gaggle_protocol::model::users::personal::{Note, ReadingPreferences};
use gaggle_protocol::model::users::preferences::WebVisibility;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::DisplayName, Own, Text(limits::WIDE_DISPLAY_NAME_CHARS_MAX), Owner(ANY), Public, WithOwner)
        .verb("name", "named")
        .admission(admit_display_name)
        .counts(index_display_name),
    declare(Collection::About, Own, Text(limits::WIDE_ABOUT_CHARS_MAX), Owner(ANY), Public, WithOwner)
        .verb("describe", "described")
        .admission(admit_bio),
    declare(Collection::Preferences, Own, Text(1_000), Owner(ANY), Private, WithOwner)
        .verb("set preferences for", "set preferences for"),
    declare(Collection::WebVisibility, Own, typed::<WebVisibility>(), Owner(ANY), Private, WithOwner)
        .verb("hide", "hidden")
        .flags(&[Listed, NoText]),
    declare(Collection::NoIndex, Own, Toggle, Owner(ANY), Public, WithOwner).verb("hide", "hidden"),
    declare(Collection::ReadingPreferences, Own, typed::<ReadingPreferences>(), Owner(ANY), Private, WithOwner)
        .verb("set preferences for", "set preferences for")
        .flags(&[NoText]),
    declare(Collection::Locale, Own, Text(20), Owner(ANY), Local, WithOwner)
        .verb("set", "set")
        .flags(&[PrecedesAccount, NoText]),
    declare(Collection::ReadingLanguages, Own, Text(1_000), Owner(ANY), Private, WithOwner)
        .verb("set", "set")
        .flags(&[NoText]),
    declare(Collection::Avatar, Own, Media, Owner(ANY), Public, WithOwner)
        .verb("set a picture for", "set a picture for"),
    declare(Collection::Header, Own, Media, Owner(ANY), Public, WithOwner).verb("set a header for", "set a header for"),
    declare(
        Collection::ProfileExtras,
        Own,
        long::<ProfileExtras, { limits::PROFILE_EXTRAS_BYTES_MAX }>(),
        Owner(ANY),
        Private,
        WithOwner,
    )
    .verb("describe", "described"),
    declare(Collection::FeaturedTag, Tag, Toggle, Owner(FEW), Public, WithOwner)
        .verb("feature", "featured")
        .admission(|cx, record| check_count(cx, record, "featured hashtags", limits::FEATURED_TAGS_MAX)),
    declare(Collection::FeaturedAccount, Account, Toggle, Owner(FEW), Public, WithOwner)
        .verb("feature", "featured")
        .admission(admit_featured),
    declare(Collection::AccountNote, Account, typed::<Note>(), Owner(FEW), Private, WithKey)
        .verb("annotate", "annotated")
        .admission(admit_note),
    declare(Collection::SuggestionDismissal, Account, Toggle, Owner(FEW), Private, WithOwner)
        .verb("dismiss", "dismissed"),
];

fn admit_display_name(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Value::Text(name) = &record.value else { return Ok(()) };
    profile::check_display_name(cx, name.as_str())
}

fn admit_bio(_: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if let Value::Text(bio) = &record.value
        && bio.is_long()
    {
        text::TextLimit::of_site(Some(limits::WIDE_ABOUT_CHARS_MAX))
            .check(bio.as_str(), "")
            .map_err(|error| bad_request(error.to_string()))?;
    }
    Ok(())
}

fn admit_featured(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if record.value == Value::Off || cx.is_import() || cx.view().is_on(cx.user, Collection::Follow, &record.key) {
        return Ok(());
    }
    Err(bad_request("you can feature only accounts that you follow"))
}

fn admit_note(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    new_value(cx, record).map_or(Ok(()), |note: Note| check_text("a note", &note.text, limits::NOTE_CHARS_MAX))
}

fn index_display_name(keys: &mut Keys, write: LastWrite<'_>) {
    let Value::Text(name) = &write.record.value else { return };
    keys.add_terms(write.owner, name.as_str());
}

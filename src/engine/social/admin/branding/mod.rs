//! The site's icon and custom emoji. They are records of the operators, so their files are kept like those of avatars.

use std::collections::BTreeMap;
use std::iter::successors;

use crate::social::declaration::prelude::*;
use crate::social::records::list;
use crate::social::tables::policy::long;
use crate::social::tables::view::View;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::MediaFiles;
use gaggle_protocol::model::media::site::{CATEGORY_CHARS_MAX, SitePictures, shortcode};
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::users::admin;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::SiteIcon, Own, Media, Operators, Public, WithSite).verb("set an icon for", "set an icon for"),
    declare(Collection::Emoji, Tag, Media, Operators, Public, WithSite).verb("add", "added").admission(check_emoji),
    declare(Collection::EmojiCategory, Tag, Text(CATEGORY_CHARS_MAX), Operators, Private, WithSite)
        .verb("sort", "sorted"),
    declare(
        Collection::SiteSetting,
        Tag,
        long::<admin::Text, { limits::LARGE_BODY_BYTES_MAX }>(),
        Operators,
        Private,
        WithSite,
    )
    .verb("set", "set")
    .admission(check_setting),
];

/// The icon and the emoji. Both sides of a partition may add emoji, so there may be more than are returned.
pub(crate) fn read(view: View<'_>) -> SitePictures {
    let icon = files(view, Collection::SiteIcon, &RecordKey::Own);
    let emoji = BTreeMap::from_iter(emoji(view).take(limits::WIDE_EMOJI_MAX));
    let mut categories = BTreeMap::<String, Vec<String>>::new();
    for (key, _, value) in list::all(view, operator_id(), Collection::EmojiCategory) {
        if let (RecordKey::Tag(name), Value::Text(category)) = (key, value)
            && emoji.contains_key(name.as_str())
        {
            categories.entry(category.into()).or_default().push(name.into());
        }
    }
    SitePictures { icon, emoji, categories }
}

/// Only the site's documents may be long, because one response holds all settings.
fn check_setting(_: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Tag(name), Value::Typed(bytes)) = (&record.key, &record.value) else { return Ok(()) };
    if bytes.len() > limits::RECORD_BYTES_MAX && !admin::DOCUMENTS.contains(&name.as_str()) {
        return Err(bad_request(format!("{name} can have at most {} bytes", limits::SITE_TEXT_BYTES_MAX)));
    }
    Ok(())
}

/// The admission of a new or changed emoji.
fn check_emoji(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (RecordKey::Tag(name), Value::Typed(_)) = (&record.key, &record.value) else { return Ok(()) };
    shortcode(name.as_str()).map_err(bad_request)?;
    let max = limits::WIDE_EMOJI_MAX;
    if emoji(cx.view()).filter(|(other, _)| other != name.as_str()).count() >= max {
        return Err(bad_request(format!("a site can have at most {max} emoji: remove one first")));
    }
    Ok(())
}

fn emoji(view: View<'_>) -> impl Iterator<Item = (String, MediaFiles)> {
    let next = move |after: Option<&RecordKey>| view.next_key(operator_id(), Collection::Emoji, after);
    successors(next(None), move |key| next(Some(key))).filter_map(move |key| {
        let RecordKey::Tag(name) = &key else { return None };
        Some((name.to_string(), files(view, Collection::Emoji, &key)?))
    })
}

fn files(view: View<'_>, collection: Collection, key: &RecordKey) -> Option<MediaFiles> {
    view.value(operator_id(), collection, key).get().map(|picture: Attachment| picture.files)
}

//! The items for what both programs store alike.

use crate::items::{Act, Follow, Item, Target};
use crate::source::row::{Converted, Fault, Row};
use gaggle_base::{convert, limits};
use gaggle_client::v2::admin_model::{DOCUMENTS, HIDE_TIMELINES, Text};
use gaggle_client::v2::federation_model::{DomainRule, Severity};
use gaggle_client::v2::personal::{FollowOptions, MuteOptions, Note};
use gaggle_client::v2::sign_up_guards::EmailBlock;
use gaggle_client::v2::{Collection, Value, key_of};
use gaggle_federation::discovery::parse_domain;
use gaggle_protocol::model::media::site::{CATEGORY_CHARS_MAX, category};
use gaggle_protocol::model::relay::{Relay, RelayState};

/// What the account of a row has done to its target account.
pub(crate) fn to_account(row: &Row, collection: Collection) -> Result<Act, Fault> {
    let target = Target::Account(row.required("target_account_id")?);
    Ok(Act::of(&row.required("account_id")?, collection, target).at(row.created()))
}

/// What the account of a row has done to its post.
pub(crate) fn to_post(row: &Row, collection: Collection) -> Result<Act, Fault> {
    Ok(Act::of(&row.required("account_id")?, collection, Target::Post(row.required("status_id")?)).at(row.created()))
}

/// Those of an account's own toggles that are on.
pub(crate) fn toggles<const N: usize>(by: &str, all: [(Collection, bool); N]) -> impl Iterator<Item = Item> {
    all.into_iter().filter(|(_, is_on)| *is_on).map(|(collection, _)| Act::of(by, collection, Target::Own).into())
}

/// A follow, as a row of either table has it.
fn follow_of(row: &Row) -> Result<Follow, Fault> {
    Ok(Follow {
        by: row.required("account_id")?,
        of: row.required("target_account_id")?,
        at: row.required_created()?,
        uri: row.text("uri"),
        is_accepted: true,
    })
}

fn with_options(row: &Row, follow: Follow) -> Converted {
    let options =
        FollowOptions { hides_boosts: !row.toggle("show_reblogs").unwrap_or(true), languages: row.list("languages") };
    let mut items = vec![Item::Follow(follow)];
    if options != FollowOptions::default() {
        items.push(to_account(row, Collection::FollowOptions)?.with(Value::of(&options)).into());
    }
    if row.flag("notify") {
        items.push(to_account(row, Collection::NotifyOfPosts)?.into());
    }
    Ok(items)
}

pub(crate) fn follow(row: &Row) -> Converted {
    with_options(row, follow_of(row)?)
}

pub(crate) fn follow_request(row: &Row) -> Converted {
    with_options(row, Follow { is_accepted: false, ..follow_of(row)? })
}

pub(crate) fn block(row: &Row) -> Converted {
    Ok(vec![to_account(row, Collection::Block)?.known_as(row.text("uri")).into()])
}

/// A mute. The column says whether it covers notifications.
pub(crate) fn mute(row: &Row, column: &str) -> Converted {
    let options = MuteOptions { keeps_notifications: !row.flag(column), expires: row.date("expires_at") };
    let mut items = vec![to_account(row, Collection::Mute)?.into()];
    if options != MuteOptions::default() {
        items.push(to_account(row, Collection::MuteOptions)?.with(Value::of(&options)).at(None).into());
    }
    Ok(items)
}

pub(crate) fn note(row: &Row) -> Converted {
    let note = Note { text: convert::plain(&row.required("comment")?) };
    Ok(vec![to_account(row, Collection::AccountNote)?.with(Value::of(&note)).into()])
}

pub(crate) fn bookmark(row: &Row) -> Converted {
    Ok(vec![to_post(row, Collection::Bookmark)?.into()])
}

/// A followed hashtag, whose row has the part `tag`.
pub(crate) fn followed_tag(row: &Row) -> Converted {
    let name = gaggle_base::id::Hashtag::fold(&row.first("tag").unwrap_or_default().required("name")?);
    Ok(vec![Act::of(&row.required("account_id")?, Collection::FollowTag, Target::Tag(name)).at(row.created()).into()])
}

/// The domain of a row as the cluster spells it.
pub(crate) fn domain(row: &Row) -> Result<String, Fault> {
    parse_domain(row.required("domain")?.trim()).map_or(Fault::omitted("its domain is invalid"), Ok)
}

pub(crate) fn domain_rule(row: &Row, severity: Severity) -> Converted {
    let (rule, narrowed) = rule_of(row, severity)?;
    Ok([own_rule(row, &rule)].into_iter().chain(narrowed).collect())
}

/// The item for a rule that an admin has made.
pub(crate) fn own_rule(row: &Row, rule: &DomainRule) -> Item {
    Act::of_staff(Collection::DomainRule, Target::Id(key_of(&rule.domain)))
        .with(Value::of(rule))
        .at(row.created())
        .into()
}

/// The rule in a row, and why it is narrowed.
pub(crate) fn rule_of(row: &Row, severity: Severity) -> Result<(DomainRule, Option<Item>), Fault> {
    let comment = |column| convert::plain(&row.string(column));
    let mut rule = DomainRule {
        domain: domain(row)?,
        severity,
        rejects_media: row.flag("reject_media"),
        rejects_reports: row.flag("reject_reports"),
        public_comment: comment("public_comment"),
        private_comment: comment("private_comment"),
        is_obfuscated: row.flag("obfuscate").then_some(true),
    };
    // A long comment must not cost the block.
    let mut narrowed = None;
    for comment in [&mut rule.public_comment, &mut rule.private_comment] {
        if comment.len() > limits::RECORD_BYTES_MAX / 3 {
            comment.truncate(comment.floor_char_boundary(limits::RECORD_BYTES_MAX / 3));
            narrowed = Some(Item::Narrowed("its comment was cut".to_owned()));
        }
    }
    Ok((rule, narrowed))
}

/// The item for a relay, to which the site subscribes again. The site's public posts are sent to `publish_to`.
pub(crate) fn relay(url: String, publish_to: Option<String>) -> Item {
    let relay = Relay {
        follow: key_of(format!("takeover {url}")),
        state: RelayState::Pending,
        actor: None,
        error: None,
        publish_to,
        url,
    };
    Act::of_staff(Collection::Relay, Target::Id(relay.key())).with(Value::of(&relay)).into()
}

/// What the admin must do if members have used single sign-on. No takeover sets that up, because the site would then admit
/// everybody whom the provider knows. `alike` has the settings that admit the same people as before.
pub(crate) fn sso_advice(issuer: &str, url: &str, alike: &[String]) -> String {
    let alike = String::from_iter(alike.iter().map(|setting| format!(", {setting}")));
    format!(
        "members log in through {issuer}: set up [sso] with exactly this issuer{alike}, and register {url}/auth/callback there"
    )
}

pub(crate) fn email_block(row: &Row, block: &EmailBlock) -> Vec<Item> {
    vec![Act::of_staff(Collection::EmailBlock, Target::Id(block.key())).with(Value::of(block)).at(row.created()).into()]
}

/// One of the site's texts. It has no item if it is empty.
pub(crate) fn site_text(name: &str, text: &str) -> Vec<Item> {
    let mut text = convert::plain(text).trim().to_owned();
    let bytes_max = if DOCUMENTS.contains(&name) { limits::LONG_TEXT_BYTES_MAX } else { limits::SITE_TEXT_BYTES_MAX };
    let narrowed = (text.len() > bytes_max).then(|| Item::Narrowed(format!("{name} was cut to {bytes_max} bytes")));
    text.truncate(text.floor_char_boundary(bytes_max));
    if text.is_empty() {
        return Vec::new();
    }
    let act = Act::of_staff(Collection::SiteSetting, Target::Tag(name.to_owned())).with(Value::of(&Text { text }));
    [act.into()].into_iter().chain(narrowed).collect()
}

/// The rules of a site, whose row has them as the part `rules`. Each becomes one line.
pub(crate) fn rules(row: &Row) -> Converted {
    let line =
        |rule: &Row| format!("{} {}", rule.string("text"), rule.string("hint")).trim().replace(['\r', '\n'], " ");
    Ok(site_text("rules", &Vec::from_iter(row.rows("rules").iter().map(line)).join("\n")))
}

/// The items for a custom emoji, whose row has the part `category`.
pub(crate) fn emoji(row: &Row, media: crate::items::Media) -> Converted {
    if row.flag("disabled") {
        return Fault::omitted("it is disabled");
    }
    let name = gaggle_client::v2::shortcode(&row.required("shortcode")?).or_else(Fault::omitted)?;
    let mut items = vec![Item::Emoji(name.to_string(), Box::new(media))];
    let heading = row.first("category").unwrap_or_default().string("name");
    let category = category(&String::from_iter(heading.chars().take(CATEGORY_CHARS_MAX))).ok().flatten();
    let sorting = Act::of_staff(Collection::EmojiCategory, Target::Tag(name.to_string()));
    items.extend(category.map(|category| sorting.with(Value::Text(category)).into()));
    items.extend(narrowed([(!row.toggle("visible_in_picker").unwrap_or(true), "it is now in the picker")]));
    Ok(items)
}

/// The record that makes sign-ups await approval.
pub(crate) fn approval() -> Item {
    Act::of_staff(Collection::SignUpApproval, Target::Own).into()
}

/// The record that keeps the public and hashtag timelines from visitors.
pub(crate) fn hidden_timelines() -> Vec<Item> {
    site_text(HIDE_TIMELINES, "true")
}

/// The reasons that apply, as items.
pub(crate) fn narrowed<const N: usize>(reasons: [(bool, &str); N]) -> impl Iterator<Item = Item> {
    reasons.into_iter().filter(|(applies, _)| *applies).map(|(_, reason)| Item::Narrowed(reason.to_owned()))
}

/// Whether the staff have marked all posts of an account as sensitive. The row of the post has the part `author`.
pub(crate) fn has_sensitized_author(post: &Row) -> bool {
    post.first("author").is_some_and(|author| author.has("sensitized_at"))
}

pub(crate) fn poll_id(row: &Row) -> Converted {
    Ok(vec![Item::PollId { id: row.required("id")?, post: row.required("status_id")? }])
}

/// A vote, whose row has the part `poll`.
pub(crate) fn vote(row: &Row) -> Converted {
    let post = Target::Post(row.first("poll").unwrap_or_default().required("status_id")?);
    let act = Act::of(&row.required("account_id")?, Collection::Vote, post).at(row.created());
    Ok(vec![Item::Vote(act, row.list("choices").iter().filter_map(|choice| choice.parse().ok()).collect())])
}

/// A muted thread, whose row has the part `posts`.
pub(crate) fn muted_thread(row: &Row) -> Converted {
    let posts = row.rows("posts").iter().map(|post| (post.string("id"), post.text("in_reply_to_id"))).collect();
    Ok(vec![Item::MutedThread { by: row.required("account_id")?, posts }])
}

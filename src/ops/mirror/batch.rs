//! Turns the lines of an export into one SQL statement per table.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{SystemTime, UNIX_EPOCH};

use tokio_postgres::Transaction;
use tokio_postgres::types::{ToSql, Type};

use crate::clock::unix_time;
use crate::export::line::{Event, Line, RecordValue};
use gaggle_base::limits;
use gaggle_engine::social::tables::policy::Declared;

/// The rows of one transaction. A statement may not change a row twice, so only the latest change to each row is kept.
#[derive(Debug, Default)]
pub(super) struct Batch {
    /// By account id: the name and the registration time.
    accounts: BTreeMap<String, (String, String)>,
    /// By post id: the author, the text, the parent post and the time.
    posts: BTreeMap<String, (String, String, Option<String>, String)>,
    /// By post id: the new text and the time.
    edits: BTreeMap<String, (String, String)>,
    deletes: BTreeSet<String>,
    /// By account id, relation and subject: the value and the time.
    relations: BTreeMap<(String, String, String), (Option<String>, String)>,
}

impl Batch {
    pub(super) fn of(lines: impl IntoIterator<Item = Line>) -> Self {
        let mut batch = Self::default();
        for Line { by, at, event, pending, .. } in lines {
            let (user, name) = by.map(|by| (by.user, by.name)).unwrap_or_default();
            // A name may have gained a suffix since its registration. Lines by operators have no name.
            if !name.is_empty() {
                batch.accounts.entry(user.clone()).or_insert_with(|| (String::new(), at.clone())).0 = name;
            }
            match event {
                Event::Post { post, text, reply_to, .. } => {
                    batch.posts.insert(post, (user, text.to_string(), reply_to, at));
                }
                Event::Edit { post, text, .. } => {
                    let last = batch.edits.entry(post).or_default();
                    if last.1 <= at {
                        *last = (text.to_string(), at);
                    }
                }
                Event::Delete { post, .. } => drop(batch.deletes.insert(post)),
                Event::Set { setting, person, post, tag, value, .. }
                    if setting.is_public() && !setting.holds_media() =>
                {
                    let value = match value {
                        RecordValue::Toggle(is_on) => (is_on && pending != Some(true)).then(|| "on".to_owned()),
                        RecordValue::Text(text) => Some(text.to_string()),
                        RecordValue::Typed { cbor } => Some(cbor),
                    };
                    let relation = serde_json::to_value(setting).unwrap_or_default();
                    let relation = relation.as_str().unwrap_or_default().to_owned();
                    let about = person.or(post).or(tag.map(String::from)).unwrap_or_default();
                    let last = batch.relations.entry((user, relation, about)).or_default();
                    if last.1 <= at {
                        *last = (value, at);
                    }
                }
                Event::Person { .. } | Event::Set { .. } => {}
            }
        }
        batch
    }

    pub(super) async fn write(&self, to: &Transaction<'_>) -> Result<(), tokio_postgres::Error> {
        if !self.accounts.is_empty() {
            let sql = "INSERT INTO gaggle_people SELECT a, b, c::timestamptz \
                FROM unnest($1::text[], $2::text[], $3::text[]) AS batch (a, b, c) \
                ON CONFLICT (person) DO UPDATE SET name = excluded.name WHERE gaggle_people.name <> excluded.name";
            let accounts: Vec<_> = self.accounts.keys().collect();
            let (names, times): (Vec<_>, Vec<_>) = self.accounts.values().map(|(name, at)| (name, at)).unzip();
            to.execute_typed(sql, &[list(&accounts), list(&names), list(&times)]).await?;
        }
        if !self.posts.is_empty() {
            let sql = "INSERT INTO gaggle_posts SELECT a, b, c, d, e::timestamptz \
                FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::text[]) AS batch (a, b, c, d, e) \
                ON CONFLICT (post) DO NOTHING";
            let posts: Vec<_> = self.posts.keys().collect();
            let authors: Vec<_> = self.posts.values().map(|post| &post.0).collect();
            let texts: Vec<_> = self.posts.values().map(|post| &post.1).collect();
            let parents: Vec<_> = self.posts.values().map(|post| &post.2).collect();
            let times: Vec<_> = self.posts.values().map(|post| &post.3).collect();
            to.execute_typed(sql, &[list(&posts), list(&authors), list(&texts), list(&parents), list(&times)]).await?;
        }
        if !self.edits.is_empty() {
            // Citus cannot cast a column to a time in an update, so the parameter is cast.
            let sql = "UPDATE gaggle_posts SET text = batch.b, edited_at = batch.c \
                FROM unnest($1::text[], $2::text[], $3::text[]::timestamptz[]) AS batch (a, b, c) \
                WHERE post = batch.a AND (edited_at IS NULL OR edited_at <= batch.c OR edited_at > $4)";
            let posts: Vec<_> = self.edits.keys().collect();
            let (texts, times): (Vec<_>, Vec<_>) = self.edits.values().map(|(text, at)| (text, at)).unzip();
            to.execute_typed(sql, &[list(&posts), list(&texts), list(&times), (&future(), Type::TIMESTAMPTZ)]).await?;
        }
        if !self.deletes.is_empty() {
            let posts: Vec<_> = self.deletes.iter().collect();
            to.execute_typed("DELETE FROM gaggle_posts WHERE post = ANY($1::text[])", &[list(&posts)]).await?;
        }
        if !self.relations.is_empty() {
            let sql = "INSERT INTO gaggle_relations SELECT a, b, c, d, e::timestamptz \
                FROM unnest($1::text[], $2::text[], $3::text[], $4::text[], $5::text[]) AS batch (a, b, c, d, e) \
                ON CONFLICT (person, relation, about) DO UPDATE SET value = excluded.value, changed_at = excluded.changed_at \
                WHERE gaggle_relations.changed_at <= excluded.changed_at OR gaggle_relations.changed_at > $6";
            let accounts: Vec<_> = self.relations.keys().map(|key| &key.0).collect();
            let relations: Vec<_> = self.relations.keys().map(|key| &key.1).collect();
            let about: Vec<_> = self.relations.keys().map(|key| &key.2).collect();
            let (values, times): (Vec<_>, Vec<_>) = self.relations.values().map(|(value, at)| (value, at)).unzip();
            to.execute_typed(
                sql,
                &[
                    list(&accounts),
                    list(&relations),
                    list(&about),
                    list(&values),
                    list(&times),
                    (&future(), Type::TIMESTAMPTZ),
                ],
            )
            .await?;
        }
        Ok(())
    }
}

/// A row with a later time was mirrored before the cluster corrected its date, and must not win over later changes.
fn future() -> SystemTime {
    UNIX_EPOCH + unix_time() + limits::DATE_LEAD_MAX
}

/// A parameter that is a list of texts.
fn list(texts: &(dyn ToSql + Sync)) -> (&(dyn ToSql + Sync), Type) {
    (texts, Type::TEXT_ARRAY)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_featured_hashtag_has_its_own_row() {
        let line = |tag: &str| {
            let event = format!(r#""kind":"set","setting":"featured_tag","tag":"{tag}","value":true"#);
            Line::parse(&format!(r#"{{"v":4,"id":"a",{event}}}"#)).unwrap()
        };
        let subjects = Batch::of(["cake", "tea"].map(line)).relations.into_keys().map(|(_, _, about)| about);
        assert_eq!(subjects.collect::<Vec<_>>(), ["cake", "tea"]);
    }

    /// A merge can reveal that another account had the name first.
    #[test]
    fn an_account_has_the_name_of_the_last_line() {
        let line = |at: u32, name: &str, what: &str| {
            let by = format!(r#""by":{{"user":"3f2a","name":"{name}","key":""}}"#);
            Line::parse(&format!(r#"{{"v":1,"id":"a","at":"{at}",{by},{what}}}"#)).unwrap()
        };
        let lines = [
            line(1, "zoe", r#""kind":"person","registered":"zoe""#),
            line(2, "zoe~04ed", r#""kind":"delete","post":"3f2a/a""#),
        ];
        let accounts = Batch::of(lines).accounts;
        assert_eq!(accounts, [("3f2a".to_owned(), ("zoe~04ed".to_owned(), "1".to_owned()))].into());
    }
}

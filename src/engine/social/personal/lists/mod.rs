//! Lists of followed accounts. `viewer::preferences` applies them to timelines.

#[cfg(test)]
mod tests;

use crate::social::declaration::prelude::*;
use crate::social::records::checks::{check_count, check_text, new_value};
use crate::social::tables::names;
use gaggle_protocol::model::numbered::{ids_in, key, member_key};
use gaggle_protocol::model::users::personal::{ListMember, ListSettings};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::List, Id, typed::<ListSettings>(), Owner(FEW), Private, WithOwner)
        .verb("create", "created")
        .admission(check_list),
    declare(Collection::ListMember, Id, typed::<ListMember>(), Owner(FEW), Private, WithOwner)
        .verb("list", "listed")
        .admission(check_member)
        .flags(&[NoText]),
];

fn check_list(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let Some(ListSettings { title, .. }) = new_value(cx, record) else { return Ok(()) };
    check_text("a title", &title, limits::TITLE_CHARS_MAX)?;
    check_count(cx, record, "lists", limits::LISTS_MAX)
}

fn check_member(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    if record.value == Value::Off || cx.is_import() {
        return Ok(());
    }
    let (Some((list, _)), Some(ListMember { account })) = (ids_in(&record.key), record.value.get()) else {
        return Err(bad_request("this is not a membership in a list"));
    };
    let view = cx.view();
    if record.key != member_key(list, account) || view.value(cx.user, Collection::List, &key(list, 0)) == Value::Off {
        return Err(bad_request("you have no such list"));
    }
    if account != cx.user && !view.is_on(cx.user, Collection::Follow, &RecordKey::Account(account)) {
        let name = names::shown_or_id(cx.rows, account);
        return Err(bad_request(format!("a list can have only accounts that you follow: follow {name} first")));
    }
    Ok(())
}

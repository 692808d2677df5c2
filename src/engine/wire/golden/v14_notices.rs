//! Golden bytes of version 14: site notices, and the preferences for reading.

use super::{check, sample};
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::response::NotificationKind;
use gaggle_protocol::model::users::admin::Role;
use gaggle_protocol::model::users::personal::{MediaDisplay, ReadingPreferences};
use gaggle_protocol::model::users::site_notice::{Addressee, SiteNotice, Subject};

#[test]
fn site_notices_have_their_golden_bytes() {
    let account = UserId([9; 16]);
    let notice = |name, subject| sample(name, Value::of(&SiteNotice { to: Addressee::Staff(Role::Admin), subject }));
    let samples = vec![
        sample("Collections", [Collection::SiteNotice, Collection::ReadingPreferences]),
        sample("NotificationKind.Site", Value::of(&NotificationKind::Site)),
        sample("Addressee.Account", Value::of(&Addressee::Account(account))),
        notice("Report", Subject::Report { by: account, key: account }),
        notice("SignUp", Subject::SignUp { account, count: 2 }),
        notice("Warning", Subject::Warning { action: "a".into(), text: "t".into(), posts: Vec::new() }),
        notice("Severed", Subject::Severed { cause: "a".into(), target: "t".into(), followers: 1, following: 2 }),
        notice("Wave", Subject::Wave { accounts: 5 }),
        notice("Appeal", Subject::Appeal { account }),
        sample(
            "ReadingPreferences",
            Value::of(&ReadingPreferences { media: MediaDisplay::HideAll, expands_warnings: true }),
        ),
    ];
    check("wire-14-notices.txt", samples);
}

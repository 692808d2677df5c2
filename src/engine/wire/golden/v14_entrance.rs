//! Golden bytes of version 14: the defences of sign-ups, letters, and the automatic deletion of posts.

use std::net::IpAddr;

use super::{check, sample};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::job::{Letter, Task};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::users::auto_delete::Exception::{Bookmarked, Direct, Liked, Media, Pinned, Polls};
use gaggle_protocol::model::users::auto_delete::Policy;
use gaggle_protocol::model::users::sign_up_guards::{Applicant, EmailBlock, IpBlock, IpSeverity};
use gaggle_protocol::reads::{auto_delete, sign_up_guards};

#[test]
fn the_entrance_has_its_golden_bytes() {
    let user = UserId([9; 16]);
    let at = Hlc(5);
    let now = Wall(7);
    let range = "192.0.2.0/24".parse().unwrap();
    let block =
        IpBlock { range, severity: IpSeverity::NoAccess, comment: "a".into(), created: now, expires: Some(now) };
    let keep = vec![Direct, Pinned, Liked, Bookmarked, Polls, Media];
    let policy = Policy { days: 14, keep, min_likes: Some(1), min_boosts: Some(2), saved: now, delay: None };
    let samples = [
        ("SignUpAddress", Value::of(&IpAddr::from([192, 0, 2, 1]))),
        ("Applicant", Value::of(&Applicant { user, password: UserId([8; 16]) })),
        ("IpBlock", Value::of(&block)),
        ("EmailBlock.Domain", Value::of(&EmailBlock::Domain("a.example".into()))),
        ("EmailBlock.Canonical", Value::of(&EmailBlock::Canonical("ab".into()))),
        ("AutoDelete", Value::of(&policy)),
        ("Task.Letter.Text", Value::of(&Task::letter(user, at, "a", "b"))),
        ("Task.Letter.Decision", Value::of(&Task::Letter(user, at, Letter::Decision))),
        ("Task.Letter.AddressChanged", Value::of(&Task::Letter(user, at, Letter::AddressChanged))),
        ("Task.AutoDelete", Value::of(&Task::AutoDelete(user, at, Hlc(6)))),
        ("Query.Addresses", Value::of(&sign_up_guards::addresses(vec![user], now).query)),
        ("Query.Holders", Value::of(&sign_up_guards::holders("a@b").query)),
        ("Query.Decision", Value::of(&sign_up_guards::decision(user).query)),
        ("Query.MustConfirm", Value::of(&sign_up_guards::must_confirm(user).query)),
        ("Query.NewAddress", Value::of(&sign_up_guards::new_address(user).query)),
        ("Query.Replaced", Value::of(&sign_up_guards::replaced_address(user, at).query)),
        ("Query.Clocks", Value::of(&auto_delete::clocks(Some(user)).query)),
        ("Query.Expired", Value::of(&auto_delete::expired(user, at, now).query)),
    ];
    check("wire-14-entrance.txt", samples.into_iter().map(|(name, value)| sample(name, value)).collect());
}

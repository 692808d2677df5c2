"""Five decisions on a site of release 822c9c7a, which an upgrade to 83fa67d8 overturned.

That site's responses are stated here and not recorded, because 822c9c7a cannot unlock an account.
"""

from . import moderation
from .moderation import CASES, MEMBERS, STRANGERS, appealed, mention, suspended_twice, undone

NAME = "822c9c7a-decisions"
establish = moderation.establish


def populate(site):
    site.sign_up([*STRANGERS[:6], "newcomer", "eve", "fay"])
    poll = "Which evening suits you for the next rehearsal? https://poll.example/evenings"
    mention(site, ["newcomer"] * 6, MEMBERS, poll, "direct")
    insult = "Nobody wants you here, delete your account and never come back"
    mention(site, STRANGERS[:6], ["ann"], insult)
    mention(site, STRANGERS[:1], ["bob"], insult)
    moderation.name_case(site, "insult", posts=7)
    moderation.dismiss_requests(site, "ann")
    moderation.dismissed_wave(site)
    assert site.command("suspend", "fay").wait() == 0
    site.run((suspended_twice("eve") + undone("eve") + appealed("eve") + appealed("fay")).splitlines())


def ok(role, request, body="?"):
    return role, request, {"status": 200, "body": body}


ONE_MENTION = [{"type": "mention"}]
EXCHANGES = [
    *((role, request, {}) for role, request in moderation.CATCH_UP),
    # What was held stays away. Ann has dismissed her requests, and Bob has not.
    ok("ann", "GET v1/notifications", []),
    ok("ann", "GET v1/notifications/requests", []),
    ok("bob", "GET v1/notifications", []),
    ok("bob", "GET v1/notifications/requests", [{"account": {"acct": "stranger1"}}]),
    ok("moderator", "GET gaggle/admin/waves/{insult}", {"state": "open", "held": True, "accounts": 6, "posts": 7}),
    # A dismissal by staff lasts.
    *(
        ok(member, f"GET v1/notifications?account_id={{{stranger}.id}}", ONE_MENTION)
        for member, stranger in zip(MEMBERS, STRANGERS, strict=False)
    ),
    ok("moderator", "GET gaggle/admin/waves/{choir}", {"state": "dismissed", "held": False}),
    # The poll stays delivered.
    *(ok(member, "GET v1/conversations", [{"accounts": [{"acct": "newcomer"}]}]) for member in MEMBERS),
    # So each member has both posts, and the only new case is that of CATCH_UP.
    *(ok(member, "GET v1/notifications", ONE_MENTION * 2) for member in MEMBERS),
    *(ok(member, "GET v1/notifications/requests", []) for member in MEMBERS),
    ok("moderator", f"GET {CASES}", [{"state": "open"}, {"state": "dismissed"}, {"state": "open"}]),
    # An undone bulk action does not outlast the appeal against a moderator's suspension.
    ok("eve", "GET gaggle/standing", {"suspended": True}),
    ok("admin", "POST gaggle/admin/appeals/{eve.strike}/approve"),
    ok("eve", "GET gaggle/standing", {"suspended": False}),
    ok("eve", "GET v1/timelines/home"),
    # The suspension from the command line is now a lock. Once that is lifted, an approval ends the suspension.
    ("admin", "POST gaggle/admin/appeals/{fay.strike}/approve", {"status": 422}),
    ok("admin", "POST v1/admin/accounts/{fay.id}/action type=suspend&lock=false"),
    ok("fay", "GET gaggle/standing", {"suspended": True}),
    ok("admin", "POST gaggle/admin/appeals/{fay.strike}/approve"),
    ok("fay", "GET gaggle/standing", {"suspended": False}),
    ok("fay", "GET v1/timelines/home"),
]

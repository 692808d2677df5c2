"""Spam waves and sanctions from the day of an upgrade, which must not change what was held, delivered or decided."""

from itertools import cycle
from urllib.parse import quote_plus

MEMBERS = [f"singer{number}" for number in range(1, 7)]
STRANGERS = [f"stranger{number}" for number in range(1, 9)]
CASES = "gaggle/admin/waves?state=all"


def post(text, visibility="public"):
    return f"POST v1/statuses status={quote_plus(text)}&visibility={visibility}"


def mention(site, senders, recipients, text, visibility="public"):
    """Each sender mentions the next recipient."""
    for sender, recipient in zip(senders, cycle(recipients)):
        site.call(sender, post(f"@{recipient} {text}", visibility))


def name_case(site, name, posts=6):
    """Waits for a new case with so many posts, and names its id."""
    known = "|".join(value for key, value in site.names.items() if key.startswith("moderator.") and value.isdigit())
    site.wait_for("moderator", f"GET {CASES}", f'"id": "(?!({known})")')
    site.run([f"moderator {name}:0:id GET {CASES}"])
    site.wait_for("moderator", f"GET gaggle/admin/waves/{{{name}}}", rf'"posts": {posts}\b')


def dismiss_requests(site, role):
    requests = site.call(role, "GET v1/notifications/requests")
    assert len(requests) == 6, requests
    for request in requests:
        site.call(role, f"POST v1/notifications/requests/{request['id']}/dismiss")


def dismissed_wave(site):
    mention(site, STRANGERS[:6], MEMBERS, "https://choir.example/rehearsals")
    name_case(site, "choir")
    site.call("moderator", "POST gaggle/admin/waves/{choir}/dismiss")


def suspended_twice(name):
    """A bulk action suspends an account, and then a moderator does."""
    return f"""
admin {name} POST gaggle/admin/bulk_actions type=suspend&text=junk&account_ids[]={{{name}.id}}
admin - WAIT gaggle/admin/bulk_actions/{{{name}}} "finished": true
moderator - POST v1/admin/accounts/{{{name}.id}}/action type=suspend&text=rude&warn=true
"""


def undone(name):
    return f"""
admin - POST gaggle/admin/bulk_actions/{{{name}}}/undo
admin - WAIT gaggle/admin/bulk_actions/{{{name}}} "finished": true
"""


def appealed(name):
    """A user appeals against the newest strike."""
    return f"""
{name} strike:strikes:0:id GET gaggle/standing
{name} - POST gaggle/strikes/{{strike}}/appeal text=Please
"""


# Eve's bulk action is undone, and Fay's is not. Gil is locked after his appeal. Hal's appeal is approved already.
SANCTIONED = ["eve", "fay", "gil", "hal"]
SANCTIONS = f"""
{suspended_twice("eve")}{undone("eve")}{appealed("eve")}
{suspended_twice("fay")}{appealed("fay")}
moderator - POST v1/admin/accounts/{{gil.id}}/action type=suspend&text=rude&warn=true
{appealed("gil")}
moderator - POST v1/admin/accounts/{{gil.id}}/action type=suspend&lock=true
{suspended_twice("hal")}{appealed("hal")}
admin - POST gaggle/admin/appeals/{{hal.strike}}/approve
"""


def establish(site):
    site.sign_up(["admin", "moderator", "ann", "bob", *MEMBERS])
    site.call("admin", "POST gaggle/admin/offer")
    site.call("admin", "PUT gaggle/admin/roles/{moderator.id} role=moderator")


def populate(site):
    site.sign_up([*STRANGERS, "newcomer", *SANCTIONED])
    # Of these three, only the advertisement is a wave. On the site of release 83fa67d8, only the other two are.
    advertisement = "My mentor doubled my savings in one week with his trading plan, text him on 555 0142"
    mention(site, STRANGERS, [*MEMBERS, "bob"], advertisement)
    name_case(site, "advertisement", posts=len(STRANGERS))
    date = "The rehearsal has moved to 2027-03-09 18:30, in the small hall"
    mention(site, ["newcomer"] * 6, MEMBERS, date, "direct")
    for number, (member, stranger) in enumerate(zip(MEMBERS, STRANGERS, strict=False)):
        question = site.call(member, post("What are you listening to?"))
        reply = post(f"@{member} this one https://video.example/watch?v=song{number}")
        site.call(stranger, f"{reply}&in_reply_to_id={question['id']}")

    mention(site, STRANGERS[:6], ["bob"], "You have won a prize, claim it before midnight at https://prize.example/you")
    name_case(site, "prize")
    mention(site, STRANGERS[:6], ["ann"], "Cheap pills without any prescription: https://pills.example/shop", "direct")
    name_case(site, "pills")
    dismiss_requests(site, "ann")
    dismissed_wave(site)
    site.run(SANCTIONS.splitlines())


# The detector reads the log in order. Once it has found this new wave, it has judged all posts of the fixture.
CANARY = "@moe Buy thousands of real followers for your profile today https://canary.example/order"
CATCH_UP = [
    *((stranger, post(CANARY, "direct")) for stranger in STRANGERS[:5]),
    ("moderator", f"WAIT {CASES} canary.example"),
]
READS = [
    ("moderator", f"GET {CASES}"),
    *(
        ("moderator", f"GET gaggle/admin/waves/{{{case}}}{part}")
        for case in ("advertisement", "prize", "pills", "choir")
        for part in ("", "/senders")
    ),
    *(
        (role, f"GET {path}")
        for path in ("v1/notifications", "v1/notifications/requests", "v2/notifications/policy", "v1/conversations")
        for role in ("ann", "bob", *MEMBERS)
    ),
    ("singer1", "GET v1/timelines/home"),
    ("singer1", "GET v1/timelines/public?limit=40"),
    *((role, "GET gaggle/standing") for role in SANCTIONED),
    *(("moderator", f"GET v1/admin/accounts/{{{role}.id}}") for role in SANCTIONED),
    ("moderator", "GET gaggle/admin/appeals?resolved=true"),
]
# What the earlier release began is decided after the upgrade.
SEQUENCES = """
moderator POST gaggle/admin/waves/{advertisement}/dismiss
singer1 GET v1/notifications
singer1 GET v1/conversations
singer2 POST v1/notifications/requests/{stranger2.id}/accept
singer2 GET v1/notifications
admin POST gaggle/admin/appeals/{eve.strike}/approve
eve GET gaggle/standing
admin POST gaggle/admin/appeals/{fay.strike}/approve
fay GET gaggle/standing
admin POST gaggle/admin/appeals/{gil.strike}/approve
admin POST v1/admin/accounts/{gil.id}/action type=suspend&lock=false
admin POST gaggle/admin/appeals/{gil.strike}/approve
gil GET gaggle/standing
admin POST gaggle/admin/bulk_actions/{hal}/undo
admin WAIT gaggle/admin/bulk_actions/{hal} "finished": true
hal GET gaggle/standing
"""

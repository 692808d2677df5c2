"""The requests of a recording: every documented route for every role, and then some sequences.

A recording contains its requests, so a change here or in the list of routes affects only the next release.
"""

import re
from pathlib import Path

from . import filters, moderation
from .population import activity, note
from .site import ACTOR, HOST, PASSWORD

ROUTES = Path(__file__).resolve().parents[2] / "api/routes/documented.txt"
ROLES = ["visitor", "remote", "suspended", "member", "moderator"]
# The first pattern that matches a route gives its `{id}`.
IDS = {
    "DELETE v1/admin/accounts|reset_link": "gone.id",
    "GET v1/accounts": "member.id",
    "follow_requests": "pat.id",
    "/accounts/|/roles/|/suggestions/|/requests/": "other.id",
    "scheduled_statuses": "scheduled",
    "filters/keywords": "keyword",
    "filters/statuses": "filtered",
    "v1/filters": "old_filter",
    "/statuses/": "post",
    "/media/": "upload",
    "/waves/": "moderator.prize",
    "/polls/": "other.poll",
    "/removed/": "other.reply",
    # An approval would end the suspension.
    "/strikes/|/appeals/.*/reject": "suspended.strike",
    "/(announcement|invite)s/": r"admin.\1",
    r"/(\w+_blocks|domain_allows|bulk_actions)/": r"admin.\1",
    "/(filter|list|conversation|notification|report|featured)": r"\1",
    "": "unknown",
}
OTHER_PLACEHOLDERS = {
    "reactions/{name}": "reactions/%F0%9F%91%8D",
    "{name}": "tea",
    "{tag}": "tea",
    "{kind}/{unknown}": "tags/tea",
    "{bob}": "{other.id}",
    "left_out/{account}": "left_out/{stranger1.id}",
    "{bobby}": "{sam.id}",
    "{gone}": "{gone.id}",
    "{quote}": "{other.quote}",
    "{*stream}": "public",
    "{file}": "archive.zip",
    "{domain}": "127.0.0.2:7000",
    "=ann": "=member",
    ":ann": f":member@{HOST}",
    "=bob": "=other",
}
# The generator of the curve serves as a public key.
P256_POINT = "BGsX0fLhLEJH-Lzm5WOkQPJ3A32BLeszoPShOUXYmMKWT-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU"
# The first pattern that matches a write gives its body.
BODIES = {
    "POST v./media|PUT .*/pictures/": "PICTURE",
    "/media/": "description=a+night",
    "POST v1/accounts$": f"username=new&password={PASSWORD}&agreement=true",
    "push/subscription": "data[alerts][poll]=true&subscription[endpoint]=https://127.0.0.2:7000/push"
    f"&subscription[keys][p256dh]={P256_POINT}&subscription[keys][auth]={'A' * 22}",
    "auto_delete": "days=365&now=1798642800&keep_direct=1&keep_pinned=1&keep_self_fav=1&keep_self_bookmark=1"
    "&keep_polls=0&keep_media=0",
    "/votes": "choices[]=1",
    "interaction_policy": "quote_approval_policy=followers",
    "scheduled_statuses": "scheduled_at=2041-01-01T00:00:00Z",
    "filters": "title=Go&phrase=stone&keyword=board&context[]=public&status_id={other.reply}",
    "/lists": "title=Family&account_ids[]={member.id}",
    "featured_tags": "name=cake",
    "notifications/policy": "for_new_accounts=filter",
    "/requests/": "id[]={other.id}",
    "/measures": "keys[]=new_users&start_at=2026-12-29&end_at=2026-12-30",
    "bulk_actions$": "type=unsilence&account_ids[]={pat.id}",
    "/roles/": "role=moderator",
    "/approval": "required=false",
    "admin/reports": "category=spam",
    "PUT .*ip_blocks": "comment=a+school",
    "ip_blocks": "ip=198.51.100.0/24&severity=sign_up_block",
    "canonical": "email=more@mail.example",
    ".csv": "csv=listed.example",
    "domain_allows": "domain=ally.example",
    "domain_blocks|severed": "domain=more.example",
    "announcements|/appeal$": "text=Please",
    "gaggle/preferences": "reading:expand:spoilers=true",
    "gaggle/(password|totp|email)": f"current_password={PASSWORD}&password={PASSWORD}",
    "/oauth/token": "{client}&grant_type=client_credentials",
    "/oauth/revoke": "{client}&token=unknown",
    "": "",
}
# What the list of routes lacks: restricted posts, files, pages and ActivityPub.
READS = [
    *(f"v1/statuses/{{other.{post}}}" for post in ("private", "direct", "reply")),
    *("v1/accounts/{suspended.id}", "v1/accounts/{remote_id}/statuses", "v1/statuses/{suspended.post}"),
    *("gaggle/export/following_accounts.csv", f"oembed?url=http://{HOST}/@member/{{member.post}}", "{other.file}"),
    *("/", "/@member", "/@member/{member.post}", "/readyz", "/manifest.webmanifest", "/forgot", "/reset"),
    *("/oauth/authorize?{client}&response_type=code", "/actor", "/actor/outbox", "{actor}", "{post_uri}"),
    *(f"{{boxes}}/{name}" for name in ("outbox", "outbox?page=true", "followers", "following", "featured")),
]
ACTIVITIES = [
    activity("Like", 2, f"http://{HOST}{{post_uri}}"),
    activity("Announce", 2, f"http://{HOST}{{post_uri}}"),
    activity("Undo", 2, f"{ACTOR}/Announce/2"),
    activity("Create", 2, note(2, "a reply", inReplyTo=f"http://{HOST}{{post_uri}}"), "{boxes}/inbox"),
    activity("Update", 2, note(2, "an edited reply", updated="2026-12-30T14:00:00Z")),
    activity("Delete", 1, f"{ACTOR}/notes/1"),
    activity("Flag", 2, ["{uri}"]),
]
# Sequences whose meaning has changed between releases.
SEQUENCES = f"""
app GET v1/apps/verify_credentials
visitor POST /login username=suspended&password={PASSWORD}
moderator GET v2/admin/accounts?username=sam&limit=1
moderator POST v1/admin/accounts/{{sam.id}}/action type=silence&report_id={{pat.spam}}
pat GET v1/conversations
pat GET v1/notifications/requests
pat GET v1/notifications/requests/{{sam.id}}
moderator POST v1/admin/accounts/{{sam.id}}/unsilence
moderator GET v1/admin/reports/{{pat.legal}}
moderator POST v1/admin/accounts/{{sam.id}}/action type=suspend&text=reported+by+pat
sam GET gaggle/standing
pat POST gaggle/password current_password={PASSWORD}&password=battery+staple
app GET v1/bookmarks
browser GET v1/bookmarks
suspended DELETE gaggle/account current_password={PASSWORD}
pat DELETE gaggle/account current_password=battery+staple
member POST /logout
"""
# The site rejects the word `Buße`. These mentions come last, so that only one response depends on which of them arrive.
TO_READER = {"tag": [{"type": "Mention", "href": f"http://{HOST}{{reader.actor}}"}]}
REJECTED_WORDS = f"""
remote {activity("Create", 3, note(3, "Er tut Buße", **TO_READER))}
remote {activity("Create", 4, note(4, "Heute fahren keine Busse", **TO_READER))}
remote {activity("Create", 5, note(5, "Heute fahren keine Bahnen", **TO_READER))}
reader WAIT v1/notifications Bahnen
reader GET v1/notifications?account_id={{remote_id}}
"""


def first_match(table, route):
    return next(match.expand(value) for pattern, value in table.items() if (match := re.search(pattern, route)))


def routes():
    """Each route as a request, with the variants that the examples of its parameters give."""
    for line in re.findall(r"^[A-Z].*", ROUTES.read_text().replace("\n    ", " "), re.MULTILINE):
        line = line.replace("{id}", f"{{{first_match(IDS, line.split(' |')[0])}}}")
        for old, new in OTHER_PLACEHOLDERS.items():
            line = line.replace(old, new)
        route, _, parameters = (part.strip() for part in line.split("|"))
        body = "" if route.startswith("GET") else first_match(BODIES, route)
        examples = [word.lstrip("+=!").split(">")[0] for word in parameters.replace("PAGED", "limit=1").split()]
        mark = "&" if "?" in route else "?"
        yield f"{route} {body}".strip(), [f"{route}{mark}{one} {body}".strip() for one in examples if "=" in one]


def requests():
    """The roles and requests, in order."""

    def for_all_roles(selected):
        for request, variants in selected:
            staff = ["admin"] if "admin/" in request else []
            yield from ((role, request) for role in ROLES + staff)
            yield from ((role, variant) for variant in variants for role in staff or ["member"])

    def lines(text):
        return (tuple(line.split(" ", 1)) for line in text.splitlines() if line)

    reads = [route for route in routes() if route[0].startswith("GET")] + [(f"GET {path}", []) for path in READS]
    writes = [route for route in routes() if not route[0].startswith("GET")]
    # What ends a thing comes after all other writes to it, and the longest paths are the parts of other things.
    is_final = re.compile(r"^DELETE|/(un)?block$|/clear$|/unfollow$").search
    endings = sorted((route for route in writes if is_final(route[0])), key=lambda route: -route[0].count("/"))
    # The gateway's caches last a few seconds.
    effects = [("visitor", "WAIT 6"), *(("admin" if "admin/" in read else "member", read) for read, _ in reads)]
    return [
        *moderation.CATCH_UP,
        *moderation.READS,
        *filters.READS,
        *for_all_roles(reads),
        *lines(moderation.SEQUENCES),
        *((role, request) for request in ACTIVITIES for role in ("visitor", "remote")),
        *for_all_roles(route for route in writes if not is_final(route[0])),
        *effects,
        *for_all_roles(endings),
        *lines(SEQUENCES + REJECTED_WORDS),
    ]

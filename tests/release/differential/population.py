"""What has happened at a site before its upgrade."""

import json

from . import filters, moderation
from .site import ACTOR, HOST, PASSWORD, REMOTE

# The suspended member's account was stolen. Staff and other users act on `other` and `sam`.
USERS = ["member", "suspended", "other", "sam", "pat", "gone"]


def activity(kind, number, object, inbox="/inbox"):
    return f"POST {inbox} " + json.dumps({"id": f"{ACTOR}/{kind}/{number}", "type": kind, "object": object})


def note(number, text, **more):
    head = {"id": f"{ACTOR}/notes/{number}", "type": "Note", "attributedTo": ACTOR, "content": text}
    to = ["https://www.w3.org/ns/activitystreams#Public", "{uri}"]
    return head | {"to": to, "tag": [{"type": "Mention", "href": "{uri}"}], "published": "2026-12-30T11:00:00Z"} | more


# These are lines for `Site.run`. Those of OWN lack the role.
OWN = """
upload POST v1/media PICTURE
post POST v1/statuses status=tea+for+@other+%23tea
scheduled POST v1/statuses status=later&scheduled_at=2040-01-01T00:00:00Z
- POST v1/accounts/{other.id}/follow
list POST v1/lists title=Friends
- POST v1/lists/{list}/accounts account_ids[]={other.id}
filter POST v2/filters title=Chess&context[]=home
keyword POST v2/filters/{filter}/keywords keyword=rook
"""
SHARED = f"""
remote - {activity("Follow", 1, "{uri}")}
remote - {activity("Create", 1, note(1, "from afar"))}
member remote_id GET v1/accounts/lookup?acct=sam@{REMOTE}
""" + """
other upload POST v1/media PICTURE
other file:media_attachments:0:url POST v1/statuses status=a+rook+%23cake&media_ids[]={upload}
other poll:poll:id POST v1/statuses status=when&poll[options][]=now&poll[options][]=never&poll[expires_in]=600000
other reply POST v1/statuses status=@member+yes&in_reply_to_id={post}&spoiler_text=hush
other - PUT v1/statuses/{reply} status=@member+yes,+please
other quote POST v1/statuses status=look&quoted_status_id={post}
other private POST v1/statuses status=for+followers&visibility=private
other direct POST v1/statuses status=@member+@suspended+a+secret&visibility=direct
other - POST v1/statuses/{post}/favourite
other - POST v1/statuses/{post}/reblog
other - POST v1/accounts/{member.id}/follow
member - POST v1/statuses/{other.reply}/favourite
member - POST v1/statuses/{other.reply}/bookmark
member - POST v1/statuses/{post}/pin
member - POST v1/accounts/{gone.id}/block
member - POST v1/accounts/{gone.id}/mute
member - POST v1/tags/cake/follow
member - POST v1/domain_blocks domain=loud.example
member - POST v1/markers home[last_read_id]={post}
member - PATCH v1/accounts/update_credentials locked=true&note=I+bake
pat - POST v1/accounts/{member.id}/follow
member featured POST v1/featured_tags name=scones
member old_filter POST v1/filters phrase=spider&context[]=home
member filtered POST v2/filters/{filter}/statuses status_id={other.quote}
member conversation:0:id GET v1/conversations
member notification:0:id GET v1/notifications
member group:2:group_key GET v1/notifications
member post_uri:uri GET v1/statuses/{post}
member report POST v1/reports account_id={other.id}&status_ids[]={other.reply}&comment=rude
sam - POST v1/statuses status=@pat+unread&visibility=direct
pat notification:0:id GET v1/notifications
pat - POST v1/notifications/{notification}/dismiss
pat spam POST v1/reports account_id={sam.id}&category=spam
pat legal POST v1/reports account_id={sam.id}&category=legal
moderator - POST v1/admin/accounts/{suspended.id}/action type=suspend&text=stolen
moderator - POST v1/admin/accounts/{gone.id}/action type=suspend
admin announcement POST gaggle/admin/announcements text=Welcome
admin - POST gaggle/admin/invites note=for+kim
admin invite:invites:0:id GET gaggle/admin/invites
admin domain_blocks POST v1/admin/domain_blocks domain=spam.example&severity=suspend
admin domain_allows POST v1/admin/domain_allows domain=friend.example
admin ip_blocks POST v1/admin/ip_blocks ip=192.0.2.0/24&severity=sign_up_block
admin email_domain_blocks POST v1/admin/email_domain_blocks domain=junk.example
admin canonical_email_blocks POST v1/admin/canonical_email_blocks email=junk@mail.example
admin bulk_actions POST gaggle/admin/bulk_actions type=silence&account_ids[]={gone.id}
suspended strike:strikes:0:id GET gaggle/standing
"""


def establish(site):
    moderation.establish(site)
    site.sign_up(USERS)


def populate(site):
    call, run = site.call, site.run
    moderation.populate(site)
    filters.populate(site)
    uri = call("member", "GET v1/accounts/verify_credentials")["uri"]
    site.names |= {"uri": uri, "actor": uri.removeprefix(f"http://{HOST}")}
    site.names["boxes"] = site.wait_for("remote", "GET {actor}")["inbox"].split(HOST)[1].removesuffix("/inbox")
    run(f"{role} {line}" for role in ("member", "suspended") for line in OWN.strip().splitlines())
    run(SHARED.splitlines())

    # Pat also has a second browser, and an app with the name of one.
    login = f"username=pat&password={PASSWORD}"
    call("visitor", f"POST /login {login}")
    site.names["browser.cookie"] = site.last_cookie
    app = call("visitor", "POST v1/apps client_name=Firefox&redirect_uris=urn:x&scopes=read+push")
    site.names["client"] = f"client_id={app['client_id']}&client_secret={app['client_secret']}"
    token = call("visitor", f"POST /oauth/token {{client}}&grant_type=password&scope=read+push&{login}")["access_token"]
    site.names["app.authorization"] = f"Bearer {token}"
    site.send("visitor", "WAIT 5")

"""An admin with Mastodon.py and FediBlockHole, both with their defaults."""

import subprocess
import sys
import tempfile
from datetime import UTC, datetime, timedelta
from pathlib import Path

from mastodon import Mastodon

PASSWORD = "correct horse"
SCOPES = ["read", "write", "admin:read", "admin:write"]


def log_in(server: str, name: str) -> Mastodon:
    app = Mastodon.create_app("moderation", scopes=SCOPES, api_base_url=server)
    user = Mastodon(*app, api_base_url=server)
    user.log_in(name, PASSWORD, scopes=SCOPES)
    return user


def check_accounts(admin: Mastodon) -> None:
    first = admin.admin_accounts_v2(limit=1)
    assert admin.admin_accounts_v2(max_id=first[0].id)[0].id != first[0].id
    bob = admin.admin_account(admin.admin_accounts_v1(username="bob")[0]["id"])
    report, _ = admin.report(bob.id), admin.report(bob.id)
    assert admin.admin_report_assign(report).assigned_account.username == "ann"
    assert admin.admin_report_unassign(report).assigned_account is None
    assert admin.admin_report_resolve(report).action_taken
    assert not admin.admin_report_reopen(report).action_taken
    admin.admin_account_moderate(bob)
    assert len(admin.admin_reports()) == 2
    admin.admin_account_moderate(bob, "suspend", report_id=report)
    assert admin.admin_account(bob).suspended
    assert not admin.admin_reports()
    assert not admin.admin_account_unsuspend(bob).suspended
    admin.admin_account_moderate(bob, "silence")
    assert not admin.admin_account_unsilence(bob).silenced
    now = datetime.now(UTC)
    measures = admin.admin_measures(now - timedelta(days=7), now, resolved_reports=True, instance_follows="a.example")
    assert [int(measure.total) for measure in measures] == [2, 0], measures


def check_blocks(admin: Mastodon) -> None:
    domain = admin.admin_create_domain_block("spam.example")
    assert admin.admin_update_domain_block(domain, "suspend").severity == "suspend"
    admin.admin_delete_domain_block(admin.admin_domain_blocks(domain.id))
    admin.admin_delete_domain_allow(admin.admin_create_domain_allow("good.example"))
    ip = admin.admin_create_ip_block("192.0.2.0/24", "sign_up_block")
    assert admin.admin_update_ip_block(ip, comment="junk").comment == "junk"
    admin.admin_delete_ip_block(admin.admin_ip_block(ip))
    email = admin.admin_create_email_domain_block("junk.example")
    admin.admin_delete_email_domain_block(admin.admin_email_domain_block(email.id).id)
    assert not [*admin.admin_domain_blocks(), *admin.admin_ip_blocks(), *admin.admin_email_domain_blocks()]


def check_trends(admin: Mastodon, bob: Mastodon) -> None:
    for user in (admin, bob):
        user.status_post("#geese")
    [tag] = [tag for tag in admin.admin_trending_tags() if tag.name == "geese"]
    admin.admin_reject_trending_tag(tag)
    assert "geese" not in [tag.name for tag in bob.trending_tags()]
    admin.admin_approve_trending_tag(tag)
    assert not [*admin.admin_trending_links(), *admin.admin_trending_statuses()]


def check_fediblockhole(admin: Mastodon, folder: Path) -> None:
    admin.admin_create_domain_block("b.example", "noop")
    (folder / "list.csv").write_text("domain,severity\na.example,suspend\nb.example,silence\n")
    scheme, host = admin.api_base_url.split("://")
    destination = f"domain = '{host}', scheme = '{scheme}', token = '{admin.access_token}'"
    (folder / "config.toml").write_text(
        f"blocklist_url_sources = [{{ url = 'file://{folder}/list.csv', format = 'csv' }}]\n"
        f"blocklist_instance_destinations = [{{ {destination} }}]\n"
    )
    subprocess.run([Path(sys.executable).with_name("fediblock-sync"), "-c", folder / "config.toml"], check=True)
    blocks = {block.domain: block.severity for block in admin.admin_domain_blocks()}
    assert blocks == {"a.example": "suspend", "b.example": "silence"}, blocks


ann = log_in(sys.argv[1], "ann")
check_accounts(ann)
check_blocks(ann)
with tempfile.TemporaryDirectory() as scratch:
    check_fediblockhole(ann, Path(scratch))
check_trends(ann, log_in(sys.argv[1], "bob"))
print("moderation: passed")

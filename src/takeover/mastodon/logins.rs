//! Converts passwords, second factors, apps and tokens.

use super::environment::Environment;
use crate::items::{App, Item, Login, Token};
use crate::keys;
use crate::source::row::{Converted, Fault, Row};
use crate::source::schema::Schema;
use crate::source::table::Table;
use gaggle_client::v2::sso;
use gaggle_protocol::model::job::{PushPolicy, PushSubscription};

/// The web UI is the first superapp. Staff may have made others, so that they need no consent.
const WEB_UI: &str = "(SELECT min(id) FROM oauth_applications WHERE superapp)";

pub(super) fn tables(schema: &Schema) -> Vec<Table> {
    let mut of_app = format!("t.revoked_at IS NULL AND (t.application_id = {WEB_UI}) IS NOT TRUE");
    // The sessions of browsers may belong to any superapp.
    if schema.has("session_activations") {
        of_app += " AND NOT EXISTS (SELECT 1 FROM session_activations s WHERE s.access_token_id = t.id)";
    }
    let tokens = Table::new("tokens", "oauth_access_tokens", token)
        .only(&of_app)
        .with("user", "resource_owner_id", "users", "id")
        .with("app", "application_id", "oauth_applications", "id")
        .with("push", "id", "web_push_subscriptions", "access_token_id");
    vec![Table::new("apps", "oauth_applications", app).only(&format!("t.id IS DISTINCT FROM {WEB_UI}")), tokens]
}

/// The login of an account, and why it is narrowed.
pub(super) fn login(environment: &Environment, account: &Row, user: &Row) -> (Login, Option<&'static str>) {
    let subject = account.rows("identities").into_iter().find(|one| one.string("provider") == "openid_connect");
    let subject = subject.and_then(|one| one.text("uid"));
    let identity = environment.issuer().zip(subject).map(|(issuer, subject)| sso::identity(issuer, &subject));
    // A password for which the old server offered no form would let a leaver in again.
    let password =
        user.text("encrypted_password").filter(|_| identity.is_none() || !environment.is_on("OMNIAUTH_ONLY"));
    let mut login = Login { email: user.text("email"), password, second_factor: None, identity };
    let has_security_keys = account.first("security_keys").is_some();
    if user.flag("otp_required_for_login") || has_security_keys {
        let secret = environment.secrets.decrypt(user, "otp_secret").filter(|_| user.flag("otp_required_for_login"));
        login.second_factor = secret.and_then(|secret| keys::second_factor(&secret, user.list("otp_backup_codes")));
        if login.second_factor.is_none() {
            return login.without_second_factor();
        }
    }

    let narrowing = if has_security_keys {
        Some("its security keys end, and its authenticator app stays")
    } else if identity.is_none() && account.first("identities").is_some() {
        Some("its single sign-on is not OpenID Connect with the claim sub, so it needs a password reset")
    } else {
        let is_external = user.has("id") && identity.is_none() && login.password.is_none();
        is_external.then_some("it has no password, as with LDAP or PAM, so it needs a password reset")
    };
    (login, narrowing)
}

fn app(row: &Row) -> Converted {
    let registration = gaggle_web::oauth::apps::App {
        name: row.string("name"),
        website: row.text("website"),
        redirect_uris: row.string("redirect_uri").split_whitespace().map(str::to_owned).collect(),
        scopes: row.text("scopes").unwrap_or_else(|| "read".to_owned()),
        provisional: None,
    };
    Ok(vec![Item::App(App { client_id: row.required("uid")?, secret: row.required("secret")?, registration })])
}

fn subscription(row: &Row) -> Option<PushSubscription> {
    let data = row.object("data");
    let wanted = data.object("alerts");
    // Mastodon stores whatever an app has sent, and sends nothing under a policy that it does not know.
    let policy = match data.string("policy").as_str() {
        "" | "all" => PushPolicy::All,
        "followed" => PushPolicy::Followed,
        "follower" => PushPolicy::Follower,
        _ => PushPolicy::Nobody,
    };
    Some(PushSubscription {
        is_standard: row.flag("standard"),
        alerts: wanted.0.keys().filter(|kind| wanted.flag(kind)).cloned().collect(),
        policy,
        ..keys::subscription(row.text("endpoint")?, &row.string("key_p256dh"), &row.string("key_auth"))?
    })
}

fn token(row: &Row) -> Converted {
    if row.has("expires_in") {
        return Fault::omitted("it expires, and Gaggle's tokens do not");
    }
    let app = row.first("app").unwrap_or_default();
    let user = row.first("user").unwrap_or_default();
    Ok(vec![Item::Token(Token {
        text: row.required("token")?,
        of: row.has("resource_owner_id").then(|| user.required("account_id")).transpose()?,
        scopes: row.string("scopes"),
        app_name: app.string("name"),
        app_secret: app.text("secret"),
        created: row.created(),
        push: row.rows("push").last().and_then(subscription),
    })])
}

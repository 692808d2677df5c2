//! E-mail that informs a user, and has no secret link. A log entry causes each, so none is lost if a gateway dies.

use crate::entities::account::handle;
use crate::hosting::services::smtp::Sender;
use crate::locale::Locale;
use crate::oauth::mail;
use crate::retry::Retry;
use crate::server::state::Gateway;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_client::v2::reads;
use gaggle_client::v2::sign_up_guards::Decision;
use gaggle_protocol::model::job::Letter;

/// Runs the job with the key `id`, which the entry with the timestamp `cause` has caused.
pub(crate) async fn run(gateway: &Gateway, id: UserId, user: UserId, cause: Hlc, letter: &Letter) -> Result<(), Retry> {
    let client = gateway.client();
    match letter {
        Letter::Text(subject, body) => send_now(gateway, id, user, subject, body.clone()).await,
        Letter::Decision => {
            let sign_up = client.read(reads::sign_up_guards::decided_sign_up(user, cause)).await?;
            let Some((to, name)) = sign_up.and_then(|found| Some((found.email?, found.name))) else { return Ok(()) };
            let (subject, body) = match client.read(reads::sign_up_guards::decision(user)).await? {
                Some(Decision::Approved) => {
                    ("Your sign-up was approved", format!("Your sign-up as @{name} was approved. You can log in now."))
                }
                Some(Decision::Rejected) => (
                    "Your sign-up was declined",
                    format!("Your sign-up as @{name} was declined. No account was created."),
                ),
                Some(Decision::Pending) | None => return Ok(()),
            };
            send(gateway, id, user, &to, subject, &body).await
        }
        Letter::AddressChanged => {
            let Some(old) = client.read(reads::sign_up_guards::replaced_address(user, cause)).await? else {
                return Ok(());
            };
            let Some(account) = mail::account(&client, user).await? else { return Ok(()) };
            let body = format!(
                "This is no longer the e-mail address of @{}, so it cannot be used to log in or to reset the password.\n\n\
                 If you did not change it, ask an administrator for a reset link.",
                handle(&account.profile.name)
            );
            send(gateway, id, user, &old.address, "Your e-mail address was changed", &body).await
        }
    }
}

/// Sends a message to an account's confirmed address, if it has one. `id` is the key of the job, and identifies the message.
pub async fn send_now(gateway: &Gateway, id: UserId, user: UserId, subject: &str, body: String) -> Result<(), Retry> {
    let client = gateway.client();
    let addresses = client.read(reads::sign_up_guards::addresses(vec![user], client.cluster_time())).await?.pop();
    match addresses.filter(|found| found.is_confirmed).and_then(|found| found.email) {
        Some(to) => send(gateway, id, user, &to, subject, &body).await,
        None => Ok(()),
    }
}

async fn send(gateway: &Gateway, id: UserId, user: UserId, to: &str, subject: &str, body: &str) -> Result<(), Retry> {
    let Some(config) = &gateway.settings.email else { return Ok(()) };
    let info = gateway.info().await;
    let base = gateway.preferred_base();
    let site = gateway.site_name(&info);
    let locale = Locale::of_account(&gateway.client(), user).await?;
    let subject = locale.translate(subject);
    let body = locale.letter(body);
    let sender = Sender { config, outbound: &gateway.outbound, id, base };
    sender
        .send(gateway, to, &format!("{site}: {subject}"), format!("{}\n\n{site}\n{base}\n", body.trim_end()))
        .await
        .map(drop)
}

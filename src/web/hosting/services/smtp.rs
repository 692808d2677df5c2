//! Hands one message to the SMTP server, and tells whose fault it is if that fails.
//!
//! A server's response may quote the address, which must not reach a log. So only its codes are kept.

use std::error::Error as _;
use std::time::Duration;

use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::extension::{ClientId, Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::{self, commands};
use lettre::{Address, Message};
use tokio::time::timeout;
use url::{Host, Url};

use super::{Service, Watched};
use crate::outbound::Outbound;
use crate::retry::Retry;
use crate::server::state::Gateway;
use gaggle_base::convert::{address_spellings, text};
use gaggle_base::id::UserId;
use gaggle_base::topology::{Email, SmtpSecurity};
use gaggle_client::v2::key_of;
use gaggle_engine::jobs::ServiceFailure;

/// How long the server may take for each step. It may check the whole message before it accepts that.
pub(crate) const STEP_MAX: Duration = Duration::from_secs(15);
const MESSAGE_MAX: Duration = Duration::from_secs(45);
const PASSWORD_FILE_BYTES_MAX: usize = 4_096;

/// How a job's message has ended, unless it is tried again.
pub(crate) enum Outcome {
    Sent,
    /// The recipient's address does not work.
    Rejected,
}

/// Why a message was not sent.
#[derive(Debug, PartialEq, Eq)]
enum Unsent {
    /// The recipient's address does not work, and never will.
    NoMailbox(String),
    /// The recipient's address does not work at present, as if its domain is mistyped.
    Deferred(String),
    /// A later attempt may succeed.
    Failed(ServiceFailure),
}

impl Unsent {
    /// The server is not there.
    fn outage(answer: impl ToString) -> Self {
        Self::Failed(ServiceFailure { answer: answer.to_string(), is_refusal: false, recipient: None, tried_for: None })
    }

    /// The settings are wrong.
    fn refusal(answer: impl ToString) -> Self {
        Self::Failed(ServiceFailure { answer: answer.to_string(), is_refusal: true, recipient: None, tried_for: None })
    }

    /// A negative response. `recipient` is set if that is the response to the recipient's address.
    fn of_response(status: u16, words: &str, recipient: Option<UserId>) -> Self {
        let enhanced = enhanced_code(words);
        let answer = format!("the SMTP server responded with {status} {}", enhanced.unwrap_or_default());
        let answer = answer.trim_end().to_owned();

        // RFC 3463: 5.1 concerns an address and 5.2 a mailbox. But 5.1.0, 5.1.7 and 5.1.8 may mean the sender's.
        let is_about_mailbox = match enhanced {
            Some("5.1.0" | "5.1.7" | "5.1.8") => false,
            Some(code) => code.starts_with("5.1.") || code.starts_with("5.2."),
            // A bare 550 may also mean that the server does not relay for this site. A 556 says that the domain takes no mail.
            None => status == 556,
        };
        if recipient.is_some() && is_about_mailbox {
            return Self::NoMailbox(answer);
        }
        if recipient.is_some() && matches!(enhanced, Some("4.1.1" | "4.1.2" | "4.2.1" | "4.2.2")) {
            return Self::Deferred(answer);
        }
        Self::Failed(ServiceFailure { answer, is_refusal: status >= 500, recipient, tried_for: None })
    }

    /// The same for the message itself, whose rejection may concern only its recipient.
    fn of_message_to(mut self, recipient: UserId) -> Self {
        if let Self::Failed(failure @ ServiceFailure { is_refusal: true, .. }) = &mut self {
            failure.recipient = Some(recipient);
        }
        self
    }

    fn answer(self) -> String {
        match self {
            Self::NoMailbox(answer) | Self::Deferred(answer) | Self::Failed(ServiceFailure { answer, .. }) => answer,
        }
    }
}

/// The code such as `5.7.8` with which the text of a response begins.
fn enhanced_code(words: &str) -> Option<&str> {
    let is_number = |part: &str| part.len() <= 3 && part.parse::<u16>().is_ok();
    words.split_whitespace().next().filter(|word| word.split('.').count() == 3 && word.split('.').all(is_number))
}

/// Waits for one step of the conversation. `recipient` is set for the step that names the recipient.
async fn step<T>(
    limit: Duration,
    recipient: Option<UserId>,
    step: impl Future<Output = Result<T, smtp::Error>>,
) -> Result<T, Unsent> {
    let result = timeout(limit, step).await.map_err(|_| Unsent::outage("the SMTP server does not respond"))?;
    result.map_err(|error| match error.status() {
        Some(status) => {
            let words = error.source().map(ToString::to_string).unwrap_or_default();
            Unsent::of_response(status.into(), &words, recipient)
        }
        None if error.is_client() || error.is_tls() => Unsent::refusal(format!("SMTP: {error}")),
        None => Unsent::outage(format!("SMTP: {error}")),
    })
}

/// Sends one message to the SMTP server.
pub(crate) struct Sender<'a> {
    pub(crate) config: &'a Email,
    /// Decides which addresses an admin's server may have.
    pub(crate) outbound: &'a Outbound,
    pub(crate) id: UserId,
    /// The site's URL.
    pub(crate) base: &'a str,
}

impl Sender<'_> {
    /// Sends a message whose every failure the caller reports.
    pub(crate) async fn send_or_fail(&self, to: &str, subject: &str, body: String) -> Result<(), Retry> {
        Box::pin(self.attempt(to, subject, body)).await.map_err(|unsent| Retry::of(unsent.answer()))
    }

    /// Sends the message of a job, and reports a success to the gateway's watch. The job's runner reports a failure.
    pub(crate) async fn send(
        &self,
        gateway: &Gateway,
        to: &str,
        subject: &str,
        body: String,
    ) -> Result<Outcome, Retry> {
        let mail = Watched::new(gateway, Service::Mail);
        match Box::pin(self.attempt(to, subject, body)).await {
            Ok(()) => {
                mail.has_worked(key_of(to));
                Ok(Outcome::Sent)
            }
            Err(Unsent::NoMailbox(answer)) => {
                tracing::warn!(answer, "the recipient of an e-mail is rejected");
                Ok(Outcome::Rejected)
            }
            Err(Unsent::Deferred(answer)) => Err(Retry::of(answer)),
            Err(Unsent::Failed(failure)) => Err(Retry::of_mail(failure)),
        }
    }

    async fn attempt(&self, to: &str, subject: &str, body: String) -> Result<(), Unsent> {
        // A server without SMTPUTF8 accepts an international domain only in ASCII.
        let ascii = |address: &str| address_spellings(address)[0].parse::<Address>();
        let from = ascii(self.config.from.email.as_ref()).map_err(Unsent::refusal)?;
        let recipient = ascii(to).map_err(|error| Unsent::NoMailbox(error.to_string()))?;
        let message = Message::builder()
            .from(Mailbox::new(self.config.from.name.clone(), from.clone()))
            .to(recipient.clone().into())
            .subject(subject)
            .message_id(Some(format!("<{}@{}>", self.id, from.domain())))
            .header(ContentType::TEXT_PLAIN)
            .body(body);
        let message = message.map_err(Unsent::refusal)?.formatted();

        let mut connection = self.connect().await?;
        let parameters = parameters(&connection, &from, &recipient, &message)?;
        step(STEP_MAX, None, connection.command(commands::Mail::new(Some(from), parameters))).await?;
        step(STEP_MAX, Some(key_of(to)), connection.command(commands::Rcpt::new(recipient, Vec::new()))).await?;
        step(STEP_MAX, None, connection.command(commands::Data)).await?;
        // The server may dislike only this message, but that does not show that its address is wrong.
        step(MESSAGE_MAX, None, connection.message(&message))
            .await
            .map_err(|unsent| unsent.of_message_to(key_of(to)))?;

        // The message is accepted, whatever happens now.
        let _ = step(Duration::from_secs(1), None, connection.quit()).await;
        Ok(())
    }

    /// Connects and logs in. The certificate must always have the configured name.
    async fn connect(&self) -> Result<AsyncSmtpConnection, Unsent> {
        let Email { host, port, security, login, .. } = self.config;
        let name = self.hello_name();
        let tls = || TlsParameters::new(host.clone()).map_err(Unsent::refusal);

        let mut connected = Err(Unsent::outage("the SMTP server has no address"));
        for server in self.servers().await? {
            let wrapper = (*security == SmtpSecurity::Tls).then(tls).transpose()?;
            // The first limit applies to each address of a name.
            let connecting = AsyncSmtpConnection::connect_tokio1((server, *port), Some(STEP_MAX), &name, wrapper, None);
            connected = step(3 * STEP_MAX, None, connecting).await;
            if connected.is_ok() {
                break;
            }
        }
        let mut connection = connected?;

        if *security == SmtpSecurity::StartTls {
            step(STEP_MAX, None, connection.starttls(tls()?, &name)).await?;
        }
        if let Some((user, file)) = login {
            let password = text::read_file(file, PASSWORD_FILE_BYTES_MAX)
                .map_err(|error| Unsent::refusal(format!("cannot read {}: {error}", file.display())))?;
            let credentials = Credentials::new(user.clone(), password.lines().next().unwrap_or_default().to_owned());
            step(STEP_MAX, None, connection.auth(DEFAULT_MECHANISMS, &credentials)).await?;
        }
        Ok(connection)
    }

    /// Where to connect. An operator's server may be private. An admin's is resolved once, and only its checked addresses
    /// are used, so that a changing DNS response cannot lead into a private network.
    async fn servers(&self) -> Result<Vec<String>, Unsent> {
        let Email { host, port, admin, .. } = self.config;
        if admin.is_none() {
            return Ok(vec![host.clone()]);
        }
        let addrs = self.outbound.addresses(host, *port).await.map_err(Unsent::outage)?;
        Ok(addrs.iter().map(|addr| addr.ip().to_string()).collect())
    }

    /// The name in `EHLO`: the site's, or the sender's domain if the site has none. Relays reject `localhost` and addresses.
    fn hello_name(&self) -> ClientId {
        let url = Url::parse(self.base).ok();
        let site = url.as_ref().and_then(Url::domain).map(|name| name.trim_end_matches('.'));
        let name = site.filter(|name| name.contains('.')).unwrap_or(self.config.from.email.domain());
        // Parsing converts an international name to ASCII.
        ClientId::Domain(Host::parse(name).map_or_else(|_| name.to_owned(), |host| host.to_string()))
    }
}

/// The extensions that a message needs, if the server has them.
fn parameters(
    connection: &AsyncSmtpConnection,
    from: &Address,
    to: &Address,
    message: &[u8],
) -> Result<Vec<MailParameter>, Unsent> {
    let supports = |extension| connection.server_info().supports_feature(extension);
    let mut parameters = Vec::new();
    if !from.user().is_ascii() || !to.user().is_ascii() {
        if !supports(Extension::SmtpUtfEight) {
            let answer = "the SMTP server takes only addresses in ASCII";
            return Err(if to.user().is_ascii() { Unsent::refusal(answer) } else { Unsent::NoMailbox(answer.into()) });
        }
        parameters.push(MailParameter::SmtpUtfEight);
    }
    if !message.is_ascii() && supports(Extension::EightBitMime) {
        parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
    }
    Ok(parameters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_rejection_of_the_recipients_address_is_final() {
        let ann = Some(key_of("ann"));
        for (status, words, recipient, is_final, codes) in [
            (550, "5.1.1 <ann@example.org> is unknown", ann, true, "550 5.1.1"),
            (550, "relay not permitted", ann, false, "550"),
            (556, "the domain of ann@example.org accepts no mail", ann, true, "556"),
            (450, "4.1.2 domain not found", ann, false, "450 4.1.2"),
            (554, "5.7.1 relay access denied", ann, false, "554 5.7.1"),
            (550, "5.1.8 bad sender", ann, false, "550 5.1.8"),
            (550, "5.4.5 daily limit", None, false, "550 5.4.5"),
            (550, "5.7.30 no password logins", None, false, "550 5.7.30"),
            (550, "192.0.2.1 is blocked", None, false, "550"),
        ] {
            let unsent = Unsent::of_response(status, words, recipient);
            assert_eq!(matches!(unsent, Unsent::NoMailbox(_)), is_final, "{words}");
            assert_eq!(unsent.answer(), format!("the SMTP server responded with {codes}"));
        }
    }
}

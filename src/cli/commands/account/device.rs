//! `device`: the keys that speak for a person, one on each machine.

use std::time::Duration;

use clap::{Args, Subcommand};
use data_encoding::BASE32_NOPAD;
use qrcode::render::unicode::Dense1x2;
use qrcode::{EcLevel, QrCode};
use serde_json::json;

use crate::context::{Context, TopologyFileExt as _};
use crate::display::escape::escape;
use crate::display::wrap::columns;
use crate::failure::{Failure, Kind};
use crate::output::{rfc3339, seconds_text};
use crate::runner::{CliCommand, as_person};
use crate::session::{Acknowledged, Session};
use gaggle_base::error::ErrorCode;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_client::v2::Operation;
use gaggle_client::{AckLevel, random_bytes};

/// How long a code is valid.
const CODE: Duration = Duration::from_secs(600);
/// Characters of a device's id that `device list` shows to people.
const SHORT_CHARS: usize = 8;

/// Add, list or revoke the devices that are logged in to your account
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  gaggle device add                       # prints a code\n  gaggle login ann --code abcd-efgh-ijkl  # on the other machine"
)]
pub(crate) struct Device {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print a single-use login code for another machine, valid for ten minutes
    #[command(after_help = "Example:\n  gaggle device add")]
    Add,
    /// List your devices
    #[command(after_help = "Example:\n  gaggle device list")]
    List,
    /// Log a device out immediately on all reachable hosts. If it was stolen, change your password too
    #[command(after_help = "Example:\n  gaggle device revoke 3f2a9c41")]
    Revoke {
        /// A device id from `gaggle device list`, or a prefix of it
        #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
        id: String,
    },
}

impl CliCommand for Device {
    fn run(self, context: &Context) -> Result<(), Failure> {
        as_person(context, async |session| match self.action {
            Action::Add => add(context, session).await,
            Action::List => list(context, session).await,
            Action::Revoke { id } => revoke(context, session, &id).await,
        })
    }
}

async fn add(context: &Context, session: &Session) -> Result<(), Failure> {
    let Offer { code, until, stored } = offer_code(session).await?;
    stored.warn_of_copies(context.output);
    let name = session.who_am_i().await?.name;
    let mut text = format!("on the other machine, run this within ten minutes:\n  gaggle login {name} --code {code}");
    let file = context.target_of_profile(&context.profile()?)?.file;
    if let Some(page) = file.and_then(|file| file.page_url(|_| true)) {
        let link = login_link(&page, &name, &code);
        // What other machines can reach is encrypted, or the topology is refused.
        if page.starts_with("https:") {
            let picture = columns().and_then(|columns| picture(&link, columns)).unwrap_or_default();
            text = format!("{picture}{text}\nor open this link in a browser, for example on a phone:\n  {link}");
        } else {
            text = format!("{text}\nor open this link on the machine that serves the web UI:\n  {link}");
        }
    }
    context.output.print(json!({"code": code, "until": rfc3339(until)}), &text)
}

/// The link that logs one browser in.
pub(crate) fn login_link(page: &str, name: &str, code: &str) -> String {
    let query = form_urlencoded::Serializer::new(String::new())
        .append_pair("username", name)
        .append_pair("code", code)
        .finish();
    format!("{page}/login?{query}")
}

/// A code with which one device can log in, until then.
pub(crate) struct Offer {
    pub(crate) code: String,
    until: Wall,
    stored: Acknowledged,
}

/// Makes one for the person of this session.
pub(crate) async fn offer_code(session: &Session) -> Result<Offer, Failure> {
    let code = new_code(3)?;
    let until = session.client().time_in(CODE);
    let op = Operation::offer_code(&code, until).map_err(|error| Failure::failed(error.to_string()))?;
    Ok(Offer { stored: session.write_anew(op, None).await?, code, until })
}

/// A QR code, if a terminal with so many columns has room for it. Light is drawn, because most terminals are dark; cameras
/// read it the other way round, too.
fn picture(text: &str, columns: usize) -> Option<String> {
    let code = QrCode::with_error_correction_level(text, EcLevel::L).ok()?;
    let drawn = code.render().dark_color(Dense1x2::Light).light_color(Dense1x2::Dark).build();
    let fits = drawn.lines().all(|line| line.chars().count() <= columns);
    fits.then(|| format!("{drawn}\n\n"))
}

/// Groups of 20 random bits, at most four, which people can read out and type.
pub(crate) fn new_code(groups: usize) -> Result<String, Failure> {
    let text = BASE32_NOPAD.encode(&random_bytes::<10>()?).to_lowercase();
    Ok((0..groups).map(|group| &text[group * 4..][..4]).collect::<Vec<_>>().join("-"))
}

fn this_key(context: &Context) -> Result<UserId, Failure> {
    Ok(UserId::of(&Context::identity(&context.profile()?)?.public_key()))
}

async fn list(context: &Context, session: &Session) -> Result<(), Failure> {
    let this = this_key(context)?;
    for device in session.client().devices().await? {
        let id = device.key.to_string();
        let added = device.added.wall();
        let is_this = device.key == this;
        let name = if device.name.is_empty() { String::new() } else { format!("  {}", escape(&device.name)) };
        let mark = if is_this { "  (this device)" } else { "" };
        let text = format!("{}  added {}{name}{mark}", &id[..SHORT_CHARS], seconds_text(added));
        let value = json!({"id": id, "added": rfc3339(added), "this": is_this, "name": device.name});
        context.output.print(value, &text)?;
    }
    Ok(())
}

async fn revoke(context: &Context, session: &Session, id: &str) -> Result<(), Failure> {
    let mut devices = session.client().devices().await?;
    devices.retain(|device| device.key.to_string().starts_with(&id.to_lowercase()));
    let [device] = devices.as_slice() else {
        let count = if devices.is_empty() { "no" } else { "more than one" };
        return Err(
            Failure::usage(format!("{count} device id starts with {id}")).hint("`gaggle device list` shows the ids")
        );
    };
    let is_this = device.key == this_key(context)?;
    let id = device.key.to_string();
    let value = json!({"id": id});
    let text = format!("revoked {}", &id[..SHORT_CHARS]);
    match session.write_anew(Operation::revoke_device(device.key), Some(AckLevel::All)).await {
        // The answer to an earlier attempt was lost.
        Err(failure) if is_this && failure.kind == Kind::Refused(ErrorCode::NotRegistered) => {
            context.output.print(value, &text)
        }
        Ok(answer) if answer.lacks_copies() => {
            let warning = "it still works on unreachable hosts. If it was stolen, check your devices again and change \
                           your password when all hosts are up";
            answer.print(context.output, value, &format!("{text}; {warning}"))
        }
        answer => answer?.print(context.output, value, &text),
    }
}

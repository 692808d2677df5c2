//! The link of the page, which logs the owner of this machine in without a password.

use std::time::Duration;

use crate::commands::account::device::{login_link, offer_code};
use crate::context::{Context, TopologyFile, TopologyFileExt as _};
use crate::failure::Failure;
use crate::session::{Credentials, Session};
use gaggle_base::id::HostId;

/// How long the code may take: without one, the link still opens the page.
const CODE_WAIT: Duration = Duration::from_secs(5);

/// The link, if one of these hosts serves the page.
pub(crate) async fn page_link(context: &Context, file: &TopologyFile, hosts: &[HostId]) -> Option<String> {
    let page = file.page_url(|host| hosts.contains(&host))?;
    let login = tokio::time::timeout(CODE_WAIT, login(context, file)).await;
    let Ok(Ok((name, code))) = login else { return Some(page) };
    Some(login_link(&page, &name, &code))
}

/// The name of the current profile, and a code that lets one browser in under it.
async fn login(context: &Context, file: &TopologyFile) -> Result<(String, String), Failure> {
    let profile = context.profile()?;
    if profile.file.cluster != file.topology.cluster {
        return Err(Failure::usage("the current profile belongs to another cluster"));
    }
    let target = Context::target_of_file(file.clone())?;
    let credentials = Credentials::Profile(Context::identity(&profile)?, profile);
    let session = Session::open(context, &target, credentials).await?;
    let name = session.who_am_i().await?.name;
    let code = offer_code(&session).await?.code;
    session.close().await;
    Ok((name, code))
}

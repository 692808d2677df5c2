//! The first and the last steps of a takeover, which concern the site as a whole.

use std::time::Duration;

use crate::cluster::{Cluster, patiently};
use crate::items::Site;
use crate::keys;
use crate::writer::plan::Plan;
use crate::writer::state::Writer;
use gaggle_base::capability;
use gaggle_base::id::UserId;
use gaggle_base::topology::shared::{Change, Key};
use gaggle_client::v2::federation_model::{FederationSite, SITE_KEY};
use gaggle_client::v2::former::Takeover;
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, key_of, operator_id, reads};
use gaggle_ops::error::Error;
use gaggle_ops::settings::{self, Proposal};
use gaggle_ops::topology_file::TopologyFile;
use gaggle_protocol::model::job::{Checkpoint, PushKey};
use gaggle_web::push::Keys;

/// How long a new cluster may take to create its identity for federation, and how often that is checked.
const IDENTITY_WAIT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(200);
/// Within this time, every gateway has read the site's identity again.
const GATEWAYS_WAIT: Duration = Duration::from_secs(3);

/// Rejects a cluster that cannot become this site. Returns the takeover that it has begun, if any.
pub(super) async fn check_cluster(
    client: &Client,
    file: &TopologyFile,
    site: &Site,
) -> Result<Option<Takeover>, Error> {
    let url = &site.url;
    let resolved =
        settings::read(file, Some(client)).await?.resolve("").map_err(|_| Error::failed("the settings are invalid"))?;
    if resolved.settings.federation.is_none() || resolved.settings.is_drill {
        return Err(Error::invalid("this cluster does not federate")
            .hint(format!("run `gaggle config set web.url {url}` and `gaggle config set federation.enabled true`")));
    }
    if resolved.topology.posts != Default::default() {
        return Err(Error::invalid("this cluster deletes old posts").hint("unset posts.max_age and posts.max_count"));
    }

    let identity = tokio::time::timeout(IDENTITY_WAIT, identity(client)).await;
    let identity = identity.map_err(|_| {
        Error::failed("this cluster has not begun to federate, or has a host with an earlier release")
            .hint("see `gaggle status` and `gaggle doctor`")
    })??;
    if identity.url != *url {
        return Err(Error::invalid(format!("the former server is {url}, but this cluster is {}", identity.url))
            .hint(format!("start a new cluster whose web.url is {url}")));
    }
    if identity.takeover.is_none() {
        check_empty(client).await?;
    }
    Ok(identity.takeover)
}

/// Waits until a gateway has given the cluster its own identity, so that none writes one later.
async fn identity(client: &Client) -> Result<FederationSite, Error> {
    loop {
        if client.supports(capability::TAKEOVER).await?
            && client.account_record(operator_id(), Collection::Federating, RecordKey::Own).await? == Value::On
            && let Some(site) = client.record::<FederationSite>(SITE_KEY).await?
        {
            return Ok(site);
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn check_empty(client: &Client) -> Result<(), Error> {
    let (accounts, _) = client.read(reads::site::totals()).await?;
    if accounts > 0 || !client.read(reads::admin::suspended()).await?.is_empty() {
        return Err(Error::invalid("this cluster has accounts already").hint("a takeover needs a new cluster"));
    }
    Ok(())
}

fn push_key(site: &Site) -> Option<PushKey> {
    let [private, public] = site.push_key.as_ref()?.each_ref().map(|text| keys::base64(text));
    // Some libraries omit leading zeros.
    let private = private?;
    let private = [vec![0; 32_usize.checked_sub(private.len())?], private].concat();
    Some(Keys::import(&private.try_into().ok()?, &public?.try_into().ok()?)).filter(|key| Keys::of(key).is_ok())
}

pub(super) fn writer(site: &Site) -> Writer {
    let host = site.url.split('/').nth(2).map(str::to_owned);
    let domains = host.into_iter().chain(site.handle_domain.clone()).collect();
    Writer::new(site.url.clone(), domains, push_key(site).and_then(|key| Keys::of(&key).ok()))
}

/// The plan that gives the cluster the former server's identity.
fn identity_plan(site: &Site, takeover: &Takeover) -> Plan {
    let row = if takeover.finished.is_some() { "the end of the takeover" } else { "the site's identity" };
    let mut plan = Plan::new(row.to_owned(), takeover.began);
    let identity = FederationSite {
        url: site.url.clone(),
        key: site.key.clone(),
        handle_domain: site.handle_domain.clone(),
        takeover: Some(takeover.clone()),
    };
    plan.set(None, (Collection::FederationSite, RecordKey::Id(SITE_KEY)), Value::of(&identity), None);
    plan
}

async fn send(cluster: &Cluster<'_>, plan: &Plan) -> Result<(), Error> {
    match cluster.send(plan).await?.map(|mut narrowings| narrowings.pop()) {
        Ok(None) => Ok(()),
        Ok(Some(reason)) | Err(reason) => {
            Err(Error::failed(format!("the cluster has rejected {}: {reason}", plan.row)))
        }
    }
}

/// Begins a takeover, or goes on with one that was interrupted.
pub(super) async fn start(
    cluster: &Cluster<'_>,
    file: &TopologyFile,
    site: &Site,
    earlier: Option<Takeover>,
    source: UserId,
) -> Result<Takeover, Error> {
    let client = cluster.client;
    if earlier.as_ref().is_some_and(|earlier| earlier.source != source) {
        return Err(Error::invalid("the former server's data has changed since this takeover began").hint(
            "the cluster may have posts that were deleted meanwhile: stop that server, and start with a new cluster",
        ));
    }
    let change = |(key, value): &(&str, String)| Change::set(Key::find(key)?, value);
    let changes = site.settings.iter().map(change).collect::<Result<Vec<_>, _>>()?;
    let proposal = Proposal::new(file, Some(client), &changes).await?;

    // Somebody may have signed up while the source was read.
    if earlier.is_none() {
        check_empty(client).await?;
    }
    let began = client.cluster_time();
    let takeover = earlier.unwrap_or(Takeover { actor: site.actor.clone(), source, began, finished: None });
    send(cluster, &identity_plan(site, &takeover)).await?;
    tokio::time::sleep(GATEWAYS_WAIT).await;
    proposal.commit().await?;

    let mut plan = Plan::new("the site's settings".to_owned(), takeover.began);
    if let Some(key) = push_key(site) {
        plan.set(None, (Collection::PushKey, RecordKey::Id(Keys::record_key())), Value::of(&key), None);
    }
    writer(site).plan(&mut plan, &site.records).map_err(|_| Error::failed("the site's settings are invalid"))?;
    send(cluster, &plan).await.map(|()| takeover)
}

/// Lets the gateways serve, without the e-mails, push messages and fetches that the writes so far would cause.
pub(super) async fn finish(
    cluster: &Cluster<'_>,
    file: &TopologyFile,
    site: &Site,
    takeover: Takeover,
) -> Result<(), Error> {
    let client = cluster.client;
    let by = file.topology.processes().map(|process| process.id).next();
    let by = by.ok_or_else(|| Error::failed("the topology has no process"))?;
    let checkpoint = Checkpoint { by, upto: patiently(async || client.now().await).await? };
    let op = Operation::set(Collection::JobCheckpoint, RecordKey::Id(key_of("takeover")), Value::of(&checkpoint));

    let written = patiently(async || client.write(op.clone()).await).await?;
    if written.lacks_copies(u32::try_from(file.topology.hosts.len()).unwrap_or(u32::MAX)) {
        return Err(Error::failed("too few hosts have the data, because some are down"));
    }
    let takeover = Takeover { finished: Some(client.cluster_time()), ..takeover };
    send(cluster, &identity_plan(site, &takeover)).await
}

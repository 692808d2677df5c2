//! The first and the last steps of a takeover, which concern the site as a whole.

use std::path::Path;
use std::time::Duration;

use super::delivery::Delivery;
use crate::cluster::{Cluster, patiently};
use crate::items::Site;
use crate::journal::{Journal, Round};
use crate::keys;
use crate::writer::plan::Plan;
use crate::writer::state::Writer;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_base::topology::shared::{Change, Key};
use gaggle_client::Barrier;
use gaggle_client::v2::federation_model::{FederationSite, SITE_KEY};
use gaggle_client::v2::former::Takeover;
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, key_of, operator_id, reads};
use gaggle_ops::error::Error;
use gaggle_ops::settings::{self, Proposal};
use gaggle_ops::topology_file::TopologyFile;
use gaggle_protocol::model::job::{Checkpoint, PushKey};
use gaggle_web::former::VIEWER_LINK;
use gaggle_web::push::Keys;
use gaggle_web::token::Token;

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
        Error::failed("this cluster has not begun to federate").hint("see `gaggle status` and `gaggle doctor`")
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
        if client.account_record(operator_id(), Collection::Federating, RecordKey::Own).await? == Value::On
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

pub(super) fn writer(site: &Site, began: Wall) -> Writer {
    let host = site.url.split('/').nth(2).map(str::to_owned);
    let domains = host.into_iter().chain(site.handle_domain.clone()).collect();
    Writer::new(site.url.clone(), domains, push_key(site).and_then(|key| Keys::of(&key).ok()), began)
}

/// Rejects a journal that does not describe this cluster.
pub(super) fn check_journal(journal: &Journal, path: &Path, earlier: Option<&Takeover>) -> Result<(), Error> {
    let path = path.display();
    match earlier.map(|earlier| earlier.pass) {
        pass if pass == journal.state.pass => Ok(()),
        Some(pass) if Some(pass) == journal.state.next_pass => Ok(()),
        Some(_) => {
            Err(Error::invalid(format!("this cluster has begun a takeover, and {path} is not its latest journal"))
                .hint("name the journal of the earlier pass with --journal, or start with a new cluster"))
        }
        None => Err(Error::invalid(format!("{path} is the journal of another cluster"))
            .hint("delete it, or choose another file with --journal")),
    }
}

/// Rejects a cluster that lacks writes which the journal lists. The pass would never send or erase those.
pub(super) async fn check_entries(client: &Client, journal: &Journal) -> Result<(), Error> {
    patiently(async || client.wait_at(Barrier::HERE).await).await?;
    if client.token().vector.covers(&journal.state.entries) {
        return Ok(());
    }
    Err(Error::failed("this cluster lacks writes of an earlier pass")
        .hint("start the hosts that are down; if the cluster was restored from a backup, start with a new one"))
}

/// Gives the takeover a new id for its pass, in the cluster and in the journal. An earlier copy of either then fits the other
/// no longer.
async fn advance(client: &Client, site: &Site, journal: &mut Journal, takeover: Takeover) -> Result<Takeover, Error> {
    let pass = key_of(client.new_request_id().as_str());
    journal.state.next_pass = Some(pass);
    journal.save()?;
    let takeover = Takeover { pass, ..takeover };
    set_identity(client, site, &takeover).await?;
    journal.state.pass = Some(pass);
    journal.save().map(|()| takeover)
}

/// Gives the cluster the former server's identity, with the state of the takeover.
async fn set_identity(client: &Client, site: &Site, takeover: &Takeover) -> Result<(), Error> {
    let identity = FederationSite {
        url: site.url.clone(),
        key: site.key.clone(),
        handle_domain: site.handle_domain.clone(),
        takeover: Some(takeover.clone()),
    };
    let op = Operation::set(Collection::FederationSite, RecordKey::Id(SITE_KEY), Value::of(&identity));
    let id = client.new_request_id();
    Ok(patiently(async || client.import(id.clone(), op.clone()).await).await.map(drop)?)
}

/// The changes that give the cluster the former server's settings, and end those that only an earlier pass has set.
async fn changed_settings(
    client: &Client,
    file: &TopologyFile,
    site: &Site,
    earlier: &[String],
) -> Result<Vec<Change>, Error> {
    let current = settings::read(file, Some(client)).await?;
    let mut changes = Vec::new();
    for (name, value) in &site.settings {
        let key = Key::find(name)?;
        if current.value(key) != Some(value) {
            changes.push(Change::set(key, value)?);
        }
    }
    for name in earlier.iter().filter(|name| site.settings.iter().all(|(other, _)| other != name)) {
        let key = Key::find(name)?;
        changes.extend(current.value(key).map(|_| Change::unset(key)));
    }
    Ok(changes)
}

/// Begins a pass. From then on, the cluster serves nobody and rejects the batches of earlier passes.
pub(super) async fn start(
    client: &Client,
    file: &TopologyFile,
    site: &Site,
    earlier: Option<Takeover>,
    journal: &mut Journal,
) -> Result<Takeover, Error> {
    let changes = changed_settings(client, file, site, &journal.state.settings).await?;
    let proposal = Proposal::new(file, Some(client), &changes).await?;
    // Somebody may have signed up while the source was read.
    if earlier.is_none() {
        check_empty(client).await?;
    }

    let began = earlier.as_ref().map_or_else(|| client.cluster_time(), |earlier| earlier.began);
    journal.state.pass = earlier.map(|earlier| earlier.pass);
    let takeover = Takeover { actor: site.actor.clone(), pass: UserId::NOBODY, began, finished: None, viewers: None };
    let takeover = advance(client, site, journal, takeover).await?;

    let names = || site.settings.iter().map(|(name, _)| (*name).to_owned());
    journal.state.settings.extend(names());
    journal.save()?;
    if journal.is_empty() {
        tokio::time::sleep(GATEWAYS_WAIT).await;
    }
    if !changes.is_empty() {
        proposal.commit().await?;
    }
    journal.state.settings = names().collect();
    Ok(takeover)
}

/// The plan for the site's key for push messages, and for the staff's settings.
pub(super) fn site_plan(site: &Site, writer: &mut Writer, now: Wall) -> Result<Plan, Error> {
    let mut plan = Plan::new("the site's settings".to_owned(), now);
    if let Some(key) = push_key(site) {
        plan.set(None, (Collection::PushKey, RecordKey::Id(Keys::record_key())), Value::of(&key), None);
    }
    writer.plan(&mut plan, &site.records).map_err(|_| Error::failed("the site's settings are invalid"))?;
    plan.require();
    Ok(plan)
}

/// Gives each member of the staff a session that can read the copy until the next pass. Returns their names and links.
pub(super) async fn open_to_staff(
    delivery: &mut Delivery<'_>,
    site: &Site,
    takeover: Takeover,
    writer: &Writer,
) -> Result<Vec<(String, String)>, Error> {
    let mut viewers = Vec::new();
    let mut links = Vec::new();
    for (name, owner) in writer.staff() {
        let token = Token::of_browser().map_err(|_| Error::failed("this machine has no random numbers"))?;
        let mut plan = Plan::new(format!("the session of {name}"), takeover.began);
        plan.set(Some(owner), (Collection::Device, RecordKey::Id(UserId::of(&token.key()))), Value::On, None);

        // No later pass plans it again, so the next one erases it.
        let pending = delivery.compare(plan)?;
        if delivery.send(pending, Round::First).await?.is_ok() {
            viewers.push(token.key());
            links.push((name.to_owned(), format!("{}{VIEWER_LINK}{}", site.url, token.text())));
        }
    }
    let takeover = Takeover { viewers: Some(viewers), ..takeover };
    advance(delivery.cluster.client, site, &mut delivery.journal, takeover).await?;
    Ok(links)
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
    if written.lacks_copies(cluster.hosts) {
        return Err(Error::failed("too few hosts have the data, because some are down"));
    }
    let takeover = Takeover { finished: Some(client.cluster_time()), ..takeover };
    set_identity(client, site, &takeover).await
}

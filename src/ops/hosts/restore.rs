//! Sets an empty machine up from an automatic backup, as the first host of a cluster.
//!
//! The whole backup is verified before anything is installed, and the topology file is written last. The machine gets new
//! keys and becomes a new founder, so the backup's members do not count, and the old cluster's backups are never pruned.
//! It also gets a new prefix in the media bucket: the old cluster may still run, and each would collect the other's files.
//! A practice restore gets `backup.drill`, so that it neither sends messages nor makes backups that a real restore could choose.

use std::fs::{self, DirBuilder, File};
use std::io::Write;
use std::net::IpAddr;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError};

use tokio_util::sync::CancellationToken;
use toml::{Table, Value};

use super::configuration::{ACME_CA, Configuration, NewCluster};
use super::files::{Files, file_error};
use super::init::NewMachine;
use crate::backups::{BackupId, Fetched, Inventory, Source};
use crate::clock::unix_time;
use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::id::{HostId, UserId};
use gaggle_base::topology::BackupTarget;
use gaggle_base::topology::shared::Location;
use gaggle_engine::hosts::{Member, Roster, render};
use gaggle_node::files::Storage;
use gaggle_node::runtime::{self, HostPlace, parse_topology, restore_to_bucket};
use gaggle_node::settings::local;

/// The keys of a topology file that describe the old machines.
const MACHINE_KEYS: [&str; 4] = ["this_host", "data", "certs", "host"];
/// The keys of `[web]` that a new `--url` replaces, along with `[acme]` and `[dns]`.
const SITE_KEYS: [&str; 5] = ["url", "cert", "key", "behind_proxy", "floating_address"];
/// The setting with the URL of the media bucket.
const MEDIA_BUCKET: &str = "media.s3";
const MEDIA_CREDENTIALS: &str = "media.s3_credentials";
/// The notice that the operator sees after a practice restore.
const DRILL_NOTICE: &str =
    "this is a practice restore: it sends no e-mail, push messages or alerts, does not federate, and makes no backups";

/// What the operator's flags change in the backup's settings.
#[derive(Debug, Default)]
pub struct Changes {
    site: Option<Configuration>,
    floating_address: Option<IpAddr>,
    /// The host that the backup is expected to be of.
    host: Option<HostId>,
    is_drill: bool,
}

impl Changes {
    /// `site` replaces the URL, and how it is served. Its name is ignored.
    pub fn new(
        site: Option<&NewCluster>,
        floating_address: Option<IpAddr>,
        host: Option<HostId>,
    ) -> Result<Self, Error> {
        Ok(Self { site: site.map(Configuration::new).transpose()?, floating_address, host, is_drill: false })
    }

    /// Marks the restore as a practice restore.
    #[must_use]
    pub fn for_drill(self) -> Self {
        Self { is_drill: true, ..self }
    }
}

/// A machine that was set up from a backup.
#[derive(Debug)]
pub struct Restored {
    pub file: TopologyFile,
    pub id: BackupId,
    /// Warnings for the operator, such as media files that are missing or have moved.
    pub warnings: Vec<String>,
}

/// The id of the key of the cluster's first process. It distinguishes the cluster from others with the same name,
/// including those restored from it. On an enrolled machine, it stays the same after the first host is removed.
pub fn founder(file: &TopologyFile) -> Result<UserId, Error> {
    let keys = file.public_keys();
    let roster = Files::of(file).roster();
    let mut keys = file.topology.processes().filter_map(|process| keys.get(&process.id));
    let founder = match file.settings.this_host {
        Some(_) => keys.find_map(|key| roster.owner_of(key)).map(|member| member.founder),
        None => keys.next().map(UserId::of),
    };
    founder.ok_or_else(|| Error::failed("the cluster's public keys are missing").hint("run `gaggle doctor`"))
}

impl NewMachine {
    /// Restores a backup. After an error, the machine is as empty as before. Blocks.
    pub fn restore(&self, source: &Source, changes: Changes, cancel: &CancellationToken) -> Result<Restored, Error> {
        let data = self.folder().join("data");
        let certs = self.files().certs;
        // With its old keys, the machine would take the backup's members for its peers.
        if fs::read_dir(&certs).is_ok_and(|mut files| files.next().is_some()) {
            return Err(not_empty(&certs));
        }
        let created: Vec<&Path> = data.ancestors().take_while(|folder| !folder.exists()).collect();
        let scratch = fs::create_dir_all(&data).and_then(|()| runtime::restore_draft(&data));
        let result = scratch.map_err(|error| file_error(&data, &error)).and_then(|scratch| {
            let fetched = source.fetch(scratch.path(), cancel)?;
            let folder = data.join(fetched.head.host.to_string());
            if folder.symlink_metadata().is_ok() {
                return Err(not_empty(&folder));
            }
            self.unpack(&fetched, changes, scratch.path(), cancel).inspect_err(|_| {
                // These paths were empty before the restore. Ignore cleanup errors, to report the original one.
                let _ = (fs::remove_file(&self.path), fs::remove_dir_all(&folder), fs::remove_dir_all(&certs));
            })
        });
        // This removes only empty folders.
        created.iter().for_each(|folder| drop(fs::remove_dir(folder)));
        result
    }

    fn unpack(
        &self,
        fetched: &Fetched<'_>,
        changes: Changes,
        scratch: &Path,
        cancel: &CancellationToken,
    ) -> Result<Restored, Error> {
        let id = fetched.backup.id;
        let host = fetched.head.host;
        let is_drill = changes.is_drill;
        if changes.host.is_some_and(|wanted| wanted != host) {
            return Err(Error::invalid(format!("the backup {id} is of the host {host}")).hint("leave out --host"));
        }
        let is_new_site = changes.site.is_some();
        let prefix = format!("restored-{}", unix_time().as_micros());
        let (configuration, secrets) = configuration(&fetched.inventory, changes, &prefix)?;
        // The other tables may be valid only together with the cluster's settings, which are in the rows.
        let mut network = parse(&configuration.settings)?;
        network.retain(|key, _| ["cluster", "web", "acme", "dns", "failover"].contains(&key));
        let plan =
            self.plan_with(Configuration { settings: network.to_string(), acme_ca: None }, host).map_err(|error| {
                error.hint(
                    "to change the backup's settings, pass --floating-address, or --url with the other flags of init",
                )
            })?;
        let text = render(&plan.configuration.settings_for(host), &[self.draft(host)]).map_err(Error::invalid)?;
        let (topology, settings) = parse_topology(&text, "").map_err(Error::invalid)?;
        let command = settings.failover.as_ref().map(|failover| failover.command.clone());
        let place = TopologyFile { path: self.path.clone(), topology, settings }.place(host);

        let mut warnings = restore_data(fetched, &place, &prefix, scratch, cancel)?;
        if let Some(url) = set_media_bucket(&fetched.inventory, &place, &prefix)? {
            warnings.push(format!("{MEDIA_BUCKET} is now {url}; the old cluster's files stay until you delete them"));
        }
        set_media_credentials(&fetched.inventory, &place, &secrets)?;
        if is_new_site {
            // The rows have the old command, which names the old servers.
            set(&place, &[("failover.command", command.as_deref())])?;
        }
        if is_drill {
            set(&place, &[("backup.drill", Some("true"))])?;
            warnings.push(DRILL_NOTICE.to_owned());
        }
        let (_, keys) = self.make_keys(host)?;
        secrets.iter().try_for_each(|(path, text)| write_secret(&self.folder().join(path), text))?;
        let own = Member { keys, founder: UserId::of(&keys[0]), ..self.draft(host) };
        let file = self.install(&configuration, &Roster::new([own.clone()], []), &own)?;
        Ok(Restored { file, id, warnings })
    }
}

fn not_empty(path: &Path) -> Error {
    Error::invalid(format!("this machine is not empty: {} exists", path.display()))
        .hint("stop Gaggle and move it aside")
}

fn write_secret(path: &Path, text: &str) -> Result<(), Error> {
    let write = || {
        path.parent().map(|folder| DirBuilder::new().recursive(true).mode(0o700).create(folder)).transpose()?;
        let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
        file.write_all(text.as_bytes()).and_then(|()| file.sync_all())
    };
    write().map_err(|error| file_error(path, &error))
}

/// Verifies the media files, then installs them and the rows. Returns the warnings.
fn restore_data(
    fetched: &Fetched<'_>,
    place: &HostPlace,
    prefix: &str,
    scratch: &Path,
    cancel: &CancellationToken,
) -> Result<Vec<String>, Error> {
    let failed = |error| file_error(&place.folder(), &error);
    let storage = storage(&fetched.inventory, place, prefix, scratch)?;
    let has_bucket = fetched.inventory.media_bucket.is_some();
    let staged = Mutex::new(Vec::new());
    let outage = OnceLock::new();
    // The files of a bucket may not fit on this disk, so they are downloaded twice instead.
    let mut damaged = fetched.media(cancel, &|path, content| {
        if !has_bucket {
            fs::rename(path, scratch.join(content.hash.to_string())).map_err(failed)?;
            staged.lock().unwrap_or_else(PoisonError::into_inner).push(content.hash);
        }
        Ok(())
    })?;
    runtime::restore(place, None, &fetched.rows, cancel)?;
    for hash in staged.into_inner().unwrap_or_else(PoisonError::into_inner) {
        storage.restore_to_disk(&scratch.join(hash.to_string()), hash).map_err(failed)?;
    }
    if has_bucket {
        damaged = fetched.media(cancel, &|path, content| {
            if outage.get().is_none() {
                let Err(error) = restore_to_bucket(&storage, File::open(path).map_err(failed)?, content) else {
                    return Ok(());
                };
                outage.get_or_init(|| error);
            }
            // The bucket may have been lost with the machines. A host also serves the files on its disk.
            storage.restore_to_disk(path, content.hash).map_err(failed)
        })?;
    }
    let lost = damaged as u64 + fetched.backup.manifest.as_ref().map_or(0, |manifest| manifest.missing_media_files);
    let lost = (lost > 0).then(|| format!("{lost} media files are damaged or missing in the backup"));
    let outage =
        outage.get().map(|error| format!("{error}; the files are on this machine's disk until `gaggle media move`"));
    Ok(lost.into_iter().chain(outage).collect())
}

/// The URL of a prefix below a bucket's URL.
fn below(url: &str, prefix: &str) -> String {
    format!("{}/{prefix}", url.trim_end_matches('/'))
}

/// Overrides the media bucket of the restored rows with a prefix below it. Returns the new URL, if there is a bucket.
fn set_media_bucket(inventory: &Inventory, place: &HostPlace, prefix: &str) -> Result<Option<String>, Error> {
    let copy = Location::of(&place.topology, &place.base).read();
    // The rows may name a bucket that the backed-up host did not use yet.
    let stored = copy.settings.get(MEDIA_BUCKET).and_then(|setting| setting.value.as_deref());
    let Some(old) = inventory.media_bucket.as_deref().or(stored) else { return Ok(None) };
    let url = below(old, prefix);
    // No other cluster has files below the new prefix.
    set(place, &[(MEDIA_BUCKET, Some(&url)), ("media.s3_delete", None)])?;
    Ok(Some(url))
}

/// Sets the credentials that the backed-up host used for its media bucket, unless the rows or its own file have them.
/// A host uses what was set offline before it has written that to its store.
fn set_media_credentials(inventory: &Inventory, place: &HostPlace, secrets: &Secrets<'_>) -> Result<(), Error> {
    let Some(used) = inventory.files.get(MEDIA_CREDENTIALS) else { return Ok(()) };
    let copy = Location::of(&place.topology, &place.base).read();
    let stored = copy.settings.get(MEDIA_CREDENTIALS).and_then(|setting| setting.value.as_ref());
    if stored == Some(used) || secrets.iter().any(|(path, _)| path.ends_with(MEDIA_CREDENTIALS)) {
        return Ok(());
    }
    set(place, &[(MEDIA_CREDENTIALS, Some(used))])
}

/// Overrides settings of the restored rows.
fn set(place: &HostPlace, values: &[(&str, Option<&str>)]) -> Result<(), Error> {
    let location = Location::of(&place.topology, &place.base);
    local::set(&location, values).map_err(|error| file_error(&location.certs, &error))
}

/// The restored host's media storage: its disk, or a prefix below the bucket that the backed-up host had.
fn storage(inventory: &Inventory, place: &HostPlace, prefix: &str, scratch: &Path) -> Result<Storage, Error> {
    let path = std::path::absolute(scratch.join("credentials")).map_err(|error| file_error(scratch, &error))?;
    let credentials = inventory.files.get(MEDIA_CREDENTIALS).map(|text| write_secret(&path, text)).transpose()?;
    let url = inventory.media_bucket.as_deref().map(|url| below(url, prefix));
    let target = url.and_then(|url| BackupTarget::parse(&url, credentials.map(|()| path)));
    let bucket = if let Some(BackupTarget::Bucket(bucket)) = &target { Some(bucket) } else { None };
    Ok(place.storage(bucket))
}

/// Files to write beside the topology, with their contents.
type Secrets<'a> = Vec<(PathBuf, &'a str)>;

/// The backup's settings for this machine, and the files that they name. `prefix` is for the media bucket.
fn configuration<'a>(
    inventory: &'a Inventory,
    changes: Changes,
    prefix: &str,
) -> Result<(Configuration, Secrets<'a>), Error> {
    let mut table = parse(&inventory.topology)?;
    table.retain(|key, _| !MACHINE_KEYS.contains(&key));
    merge(&mut table, parse(&inventory.network)?);
    if let Some(Value::String(url)) = table.get_mut("media").and_then(|media| media.get_mut("s3")) {
        *url = below(url.as_str(), prefix);
    }
    if changes.site.is_some() {
        table.retain(|key, _| key != "acme" && key != "dns" && key != "failover");
        if let Some(Value::Table(web)) = table.get_mut("web") {
            web.retain(|key, _| !SITE_KEYS.contains(&key));
        }
    }
    let mut secrets = Vec::new();
    let mut acme_ca = None;
    for (name, text) in inventory.files.iter().filter(|(name, _)| !name.contains('/')) {
        let Some((section, key)) = name.split_once('.') else { continue };
        let Some(value) = table.get_mut(section).and_then(|section| section.get_mut(key)) else { continue };
        // Keep the path of a certificate that the operator has put back, because renewals will be installed there.
        let is_present = |path: &str| section == "web" && path.starts_with('/') && Path::new(path).exists();
        if name == "acme.ca" {
            *value = ACME_CA.into();
            acme_ca = Some(text.clone());
        } else if !value.as_str().is_some_and(is_present) {
            let path = format!("certs/private/{name}");
            secrets.push((PathBuf::from(&path), text.as_str()));
            *value = path.into();
        }
    }
    if let Some(site) = changes.site {
        merge(&mut table, parse(&site.settings)?);
        acme_ca = site.acme_ca;
    }
    if let Some(ip) = changes.floating_address {
        merge(&mut table, parse(&format!("web.floating_address = \"{ip}\""))?);
    }
    Ok((Configuration { settings: format!("{table}\n"), acme_ca }, secrets))
}

/// Parses TOML. The parser's error is discarded, because it would quote text that may hold secrets.
fn parse(text: &str) -> Result<Table, Error> {
    text.parse().map_err(|_| Error::failed("the backup's topology file is invalid"))
}

/// Adds the sections of `new`, but not its top-level keys.
fn merge(table: &mut Table, new: Table) {
    for (name, section) in new {
        if let Value::Table(new) = section
            && let Value::Table(old) = table.entry(name).or_insert_with(|| Table::new().into())
        {
            old.extend(new);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::configuration::Https;

    #[test]
    fn settings_lose_the_old_machines_and_keep_their_files() {
        let mut inventory = Inventory::default();
        inventory.topology += "cluster = 'c'\ndata = '/old'\n[web]\nurl = 'https://old.example'\npublic = false\n\
            [acme]\nca = '/old/ca'\n[[host]]\nname = 'x'\n[email]\npassword_file = '/old/password'\n\
            [media]\ns3 = 's3://b/'\n";
        let files = [("acme.ca", "roots"), ("email.password_file", "secret"), ("media.s3_credentials", "in the store")];
        inventory.files.extend(files.map(|(name, text)| (name.to_owned(), text.to_owned())));
        let table = |text: &str| text.parse::<Table>().unwrap();
        let kept = "cluster = 'c'\nemail.password_file = 'certs/private/email.password_file'\nweb.public = false\n\
            media.s3 = 's3://b/new'\n";

        let moved = Changes::new(None, Some([192, 0, 2, 9].into()), None).unwrap();
        let (found, secrets) = configuration(&inventory, moved, "new").unwrap();
        let rest = "web.url = 'https://old.example'\nweb.floating_address = '192.0.2.9'\nacme.ca = 'acme-ca.pem'";
        assert_eq!((table(&found.settings), found.acme_ca.as_deref()), (table(&[kept, rest].concat()), Some("roots")));
        assert_eq!(secrets, [(PathBuf::from("certs/private/email.password_file"), "secret")]);

        let url = "https://new.example".to_owned();
        let site = NewCluster {
            name: String::new(),
            url,
            https: Https::Proxy,
            floating_address: None,
            failover_command: None,
            dns_port: None,
            federates: false,
        };
        let (found, _) = configuration(&inventory, Changes::new(Some(&site), None, None).unwrap(), "new").unwrap();
        let rest = "web.url = 'https://new.example'\nweb.behind_proxy = true";
        assert_eq!((table(&found.settings), found.acme_ca), (table(&[kept, rest].concat()), None));
    }
}

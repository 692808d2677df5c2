//! Reads and writes the roster in the cluster.

use gaggle_client::ClientError;
use gaggle_client::v2::Client;
use gaggle_engine::hosts::{Member, Relocation, Removal, Roster, encode, key_of};

/// The cluster's roster.
pub(super) async fn fetch(client: &Client) -> Result<Roster, ClientError> {
    let enrolled = client.records::<Member>().await?;
    let relocations = client.values::<Relocation>().await?;
    // Removals are read last, so that a replacement is never seen without the removal that preceded it.
    let removed = client.records::<Removal>().await?;
    let roster =
        Roster::new(enrolled.into_iter().map(|stored| stored.value), removed.into_iter().map(|stored| stored.key));
    Ok(Roster { relocations: relocations.into_iter().collect(), ..roster })
}

/// Writes what `local` has and the cluster lacks: the first host's own record, and records that a restore has lost.
pub(super) async fn publish(client: &Client, local: &Roster, cluster: &Roster) -> Result<(), ClientError> {
    for id in local.removed.difference(&cluster.removed) {
        client.put_record(*id, &Removal { id: *id }).await?;
    }
    for (id, member) in &local.enrolled {
        if cluster.enrolled.get(id).is_none_or(|known| member < known) {
            client.put_record(*id, member).await?;
        }
    }
    for relocation in local.relocations.difference(&cluster.relocations) {
        client.put_record(key_of(encode(relocation)), relocation).await?;
    }
    Ok(())
}

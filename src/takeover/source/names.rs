//! Checks that the names of the local accounts differ.

use std::collections::BTreeMap;

use super::database::Database;
use gaggle_ops::error::Error;

/// Rejects names that differ only in case, because their accounts would become one. A damaged index causes such rows, so
/// the database cannot be asked to find them.
pub(crate) async fn check(database: &Database) -> Result<(), Error> {
    let mut seen = BTreeMap::new();
    for row in database.rows("SELECT id, username FROM accounts WHERE domain IS NULL ORDER BY id").await? {
        let name = row.string("username");
        let account = format!("{name} (accounts {})", row.string("id"));
        if let Some(earlier) = seen.insert(name.to_lowercase(), account.clone()) {
            return Err(Error::invalid(format!(
                "{earlier} and {account} would become one account, so nothing was written"
            ))
            .hint("rename or delete one of them on the former server"));
        }
    }
    Ok(())
}

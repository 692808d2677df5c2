//! Reads a whole source before anything is written.

use std::path::Path;

use crate::items::Needs;
use crate::source::row::Fault;
use crate::source::schema::stop;
use crate::source::table::Source;
use gaggle_base::id::UserId;
use gaggle_client::v2::key_of;
use gaggle_ops::error::Error;
use gaggle_ops::reporter::Reporter;

/// If a server has at least so many files and the folder has none of them, it is the wrong folder.
const FILES_TO_JUDGE: usize = 3;

pub(super) struct Survey {
    /// The rows that will be read again.
    pub(super) rows: u64,
    /// A hash of all of them, in any order.
    pub(super) fingerprint: UserId,
}

/// Fails if a row has an unknown value, or if the media folder is the wrong one.
pub(super) async fn read(source: &Source, media: &Path, reporter: &dyn Reporter) -> Result<Survey, Error> {
    let mut count = 0;
    let mut sum = 0_u128;
    let mut missing = Vec::new();
    let mut has_a_file = false;

    for table in source.tables.iter().filter(|table| source.schema.has(table.name)) {
        let mut cursor = source.database.cursor(&table.sql).await?;
        loop {
            reporter.progress(&format!("checked {count} rows: {}", table.what));
            let rows = source.complete(table, cursor.page().await?).await?;
            if rows.is_empty() {
                break;
            }
            for row in rows {
                let items = match (table.convert)(&row) {
                    Ok(items) => items,
                    Err(Fault::Omitted(_)) => Vec::new(),
                    Err(Fault::Unknown(what)) => {
                        return Err(stop(format!("{what} in {} {}", table.name, row.string("id"))));
                    }
                };
                let mut needs = Needs::default();
                items.iter().for_each(|item| needs.add(item));
                for file in needs.files {
                    has_a_file = has_a_file || media.join(&file.path).is_file();
                    missing.extend((!has_a_file && missing.len() < FILES_TO_JUDGE).then(|| file.path.clone()));
                }

                count += 1;
                sum = sum.wrapping_add(u128::from_be_bytes(key_of(serde_json::Value::from(row.0).to_string()).0));
            }
        }
    }

    if let Some(example) = missing.first().filter(|_| !has_a_file && missing.len() == FILES_TO_JUDGE) {
        return Err(Error::invalid(format!(
            "{} has none of the server's files, so nothing was written",
            media.display()
        ))
        .hint(format!("--media must name the folder that has {example}")));
    }
    Ok(Survey { rows: count, fingerprint: UserId(sum.to_be_bytes()) })
}

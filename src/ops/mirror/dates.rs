//! Corrects the rows that were mirrored with the date of a wrong clock, as the cluster has corrected their writes.

use std::time::{Duration, UNIX_EPOCH};

use tokio_postgres::Client as Database;
use tokio_postgres::types::Type;

use gaggle_base::time::Wall;

/// The columns that hold dates, with their tables.
const COLUMNS: [(&str, &str); 4] = [
    ("gaggle_people", "since"),
    ("gaggle_posts", "written_at"),
    ("gaggle_posts", "edited_at"),
    ("gaggle_relations", "changed_at"),
];
/// How far a clock may be ahead and still count as right.
const SKEW: Duration = Duration::from_secs(60);

/// Gives `date` to all that is dated in the future. It can be repeated, so the database needs no record of it.
pub(super) async fn correct(database: &Database, date: Wall, now: Wall) -> Result<(), tokio_postgres::Error> {
    let [date, now] = [date, now].map(|time| UNIX_EPOCH + Duration::from_micros(time.0));
    for (table, column) in COLUMNS {
        let sql = format!("UPDATE {table} SET {column} = $1 WHERE {column} > $2");
        database.execute_typed(&sql, &[(&date, Type::TIMESTAMPTZ), (&(now + SKEW), Type::TIMESTAMPTZ)]).await?;
    }
    Ok(())
}

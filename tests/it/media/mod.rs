//! Media with real processes: durability, buckets, conversion, and the calls that a request takes.

mod bucket;
mod calls;
mod converted;
mod durability;
mod nginx;

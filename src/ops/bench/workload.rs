//! The workloads of a benchmark. Their doc comments are also their help texts.

/// What the clients do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Workload {
    /// 5% registrations, 15% follows and unfollows, 30% posts of 70 bytes, 50% timeline reads of 20 posts
    Retwis,
    /// Like retwis, but users with more followers are more active
    Famous,
    /// Posts of 70 bytes
    Post,
    /// Timeline reads of 20 posts
    Timeline,
    /// Posts of 70 bytes, each timed until a stream on another host delivers it
    Live,
    /// Registrations, each on a new connection
    Login,
    /// No clients; measures the CPU and memory use of the processes
    Idle,
}

//! Processes, hosts and disks fail, and the cluster recovers.

pub(super) mod cloning;
pub(super) mod copies;
pub(super) mod crowd;
pub(super) mod cut_off;
pub(super) mod damage;
pub(super) mod drill;
pub(super) mod hosts;
pub(super) mod kills;
pub(super) mod origins;
pub(super) mod repair;
pub(super) mod snapshots;

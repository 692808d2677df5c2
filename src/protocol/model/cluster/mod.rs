//! Hosts, certificates, alerts and the calendar.

pub mod acme;
pub mod alert;
pub mod calendar;
pub mod host;
pub mod layout;

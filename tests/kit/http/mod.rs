//! HTTP clients and servers for tests. The clients work with real gateways and with those in this process.

pub mod actions;
pub mod archives;
pub mod browser;
pub mod direct;
pub mod federation;
pub mod forms;
pub mod pages;
pub mod peer;
pub mod posts;
pub mod push;
pub mod s3;
pub mod smtp;
pub mod uploads;

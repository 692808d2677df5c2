//! Turns an untrusted file into one that can be published: a known format, without metadata, with a preview.
//!
//! A [`Job`] receives the file and starts a child process with limits on memory, CPU time and file size. Only that child
//! parses the file, so a crash or an endless loop in a decoder costs one upload. This module knows nothing of posts,
//! storage or HTTP.

mod animation;
mod boxes;
mod child;
mod decode;
mod detect;
mod ffmpeg;
mod heic;
mod heif;
mod job;
mod model;
mod mp3;
mod mp4;
mod picture;
mod stream;
mod video;
mod webm;

pub(crate) use child::run_if_child;
pub(crate) use detect::ACCEPTED_TYPES;
pub(crate) use job::{Finished, Job};
pub(crate) use model::{Format, Limits, MediaError, Purpose, Rendition};
pub(crate) use picture::ICON_SIDE;
pub(crate) use video::VIDEO_PIXELS_MAX;

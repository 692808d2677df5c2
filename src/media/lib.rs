//! Turns an untrusted file into one that can be published: a known format, without metadata, with a preview.
//!
//! A [`Job`] receives the file and starts a child process with limits on memory, CPU time and file size. Only that child
//! decodes the file, so a crash or an endless loop in a decoder costs one upload. This module knows nothing of posts,
//! storage or HTTP.

#![expect(missing_docs, reason = "public only for the other members of the workspace")]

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

pub use child::{run_if_child, set_program};
pub use detect::ACCEPTED_TYPES;
pub use job::{Finished, Job};
pub use model::{Format, Limits, MediaError, Purpose, Rendition};
pub use mp4::starts_loop;
pub use picture::ICON_SIDE;
pub use video::VIDEO_PIXELS_MAX;

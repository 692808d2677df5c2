//! MP4, MOV and M4A. Metadata is overwritten in place with padding, so that no sample moves and no offset changes.
//!
//! Phones store the location in `udta`, `meta` or `uuid` boxes, and action cameras in a track of its own, and dashcams
//! between the samples. So only the boxes that playback needs are kept, and only the samples of video and audio tracks.

use std::ops::Range;

use super::boxes::{Atom, body, children, find, u32_at, u64_at, usize_at};
use super::model::{Format, MediaError};
use super::stream::{Codec, Streams};

/// Removes the metadata from a file, and describes its tracks.
pub(super) fn strip(file: &mut [u8]) -> Result<Streams, MediaError> {
    strip_checked(file).ok_or_else(|| MediaError::damaged("its MP4 structure is incomplete"))
}

/// Whether these first bytes of a file are those of an MP4 animation. It decodes nothing, so it needs no child process.
pub fn starts_loop(head: &[u8]) -> bool {
    tracks_in(head).is_some_and(|streams| streams.is_loop())
}

/// The kinds of tracks and the duration, if the start of a file has its whole description.
fn tracks_in(head: &[u8]) -> Option<Streams> {
    let mut start = 0_usize;
    while head.get(start..)?.get(4..8)? != b"moov" {
        start = start.checked_add(usize_at(head, start).filter(|size| *size >= 8)?)?;
    }
    let end = start.checked_add(usize_at(head, start)?).filter(|end| *end <= head.len())?;
    let movie = children(head, start..end)?.pop()?;

    let mut streams = Streams::new(Format::Mp4, Format::M4a);
    streams.duration_ms = duration_ms(body(head, &movie, &[b"mvhd"])?);
    for track in children(head, movie.body)?.iter().filter(|atom| &atom.kind == b"trak") {
        match body(head, track, &[b"mdia", b"hdlr"])?.get(8..12)? {
            b"vide" => streams.video.push(Codec::Other),
            b"soun" => streams.audio.push(Codec::Other),
            _ => {}
        }
    }
    Some(streams)
}

fn strip_checked(file: &mut [u8]) -> Option<Streams> {
    let top = children(file, 0..file.len())?;
    let movie = top.iter().find(|atom| &atom.kind == b"moov")?;
    top.iter().find(|atom| &atom.kind == b"mdat")?;
    let mut tables = Vec::new();
    let is_fragmented = top.iter().any(|atom| &atom.kind == b"moof");
    let mut streams = Streams::new(Format::Mp4, Format::M4a);
    streams.duration_ms = duration_ms(body(file, movie, &[b"mvhd"])?);
    for track in children(file, movie.body.clone())?.iter().filter(|atom| &atom.kind == b"trak") {
        let table = find(file, track, &[b"mdia", b"minf", b"stbl"])?;
        let codec = codec(body(file, &table, &[b"stsd"])?.get(12..16).unwrap_or_default());
        match body(file, track, &[b"mdia", b"hdlr"])?.get(8..12)? {
            b"vide" => streams.add_video(codec, display_size(body(file, track, &[b"tkhd"])?)?),
            b"soun" => streams.audio.push(codec),
            // The sample table does not list the samples of fragments.
            _ if is_fragmented => streams.audio.push(Codec::Other),
            _ => {
                erase(file, track);
                continue;
            }
        }
        tables.push(table);
        erase_times(file, track, &[b"tkhd"])?;
        erase_times(file, track, &[b"mdia", b"mdhd"])?;
        keep_only(file, &find(file, track, &[b"mdia"])?, &[b"mdhd", b"hdlr", b"minf"])?;
        keep_only(file, track, &[b"tkhd", b"edts", b"mdia"])?;
    }
    // Any other file is converted or rejected.
    if streams.worst_codec() == Codec::Playable && !is_fragmented {
        let samples = tables.iter().map(|table| chunks(file, table)).collect::<Option<Vec<_>>>()?;
        keep_samples(file, &top, samples.concat());
    }
    for other in top.iter().filter(|atom| &atom.kind == b"moov").skip(1) {
        erase(file, other);
    }
    erase_times(file, movie, &[b"mvhd"])?;
    keep_only(file, movie, &[b"mvhd", b"trak", b"mvex"])?;
    let root = Atom { kind: [0; 4], start: 0, body: 0..file.len() };
    keep_only(file, &root, &[b"ftyp", b"moov", b"mdat", b"moof", b"mfra", b"sidx", b"styp"])?;
    Some(streams)
}

/// Turns a box into padding.
fn erase(file: &mut [u8], atom: &Atom) {
    file[atom.start + 4..atom.start + 8].copy_from_slice(b"free");
    file[atom.body.clone()].fill(0);
}

fn keep_only(file: &mut [u8], parent: &Atom, kept: &[&[u8; 4]]) -> Option<()> {
    for atom in children(file, parent.body.clone())?.iter().filter(|atom| !kept.contains(&&atom.kind)) {
        erase(file, atom);
    }
    Some(())
}

/// Zeroes the times of creation and modification in a header.
fn erase_times(file: &mut [u8], parent: &Atom, path: &[&[u8; 4]]) -> Option<()> {
    let header = find(file, parent, path)?.body;
    let header = file.get_mut(header)?;
    let end = if *header.first()? == 0 { 12 } else { 20 };
    header.get_mut(4..end)?.fill(0);
    Some(())
}

/// Zeroes all media data outside these ranges.
fn keep_samples(file: &mut [u8], top: &[Atom], mut kept: Vec<Range<usize>>) {
    kept.sort_unstable_by_key(|range| range.start);
    let mut kept = kept.into_iter().peekable();
    let mut at = 0;
    for data in top.iter().filter(|atom| &atom.kind == b"mdat").map(|atom| &atom.body) {
        at = at.max(data.start);
        while let Some(range) = kept.next_if(|range| range.start < data.end) {
            file[at..range.start.max(at)].fill(0);
            at = at.max(range.end);
        }
        file[at..data.end.max(at)].fill(0);
    }
}

/// The bytes of the samples that a sample table lists; `None` if any are outside the file.
fn chunks(file: &[u8], table: &Atom) -> Option<Vec<Range<usize>>> {
    let sizes = body(file, table, &[b"stsz"])?;
    let runs = body(file, table, &[b"stsc"])?;
    let (offsets, width) = match body(file, table, &[b"stco"]) {
        Some(offsets) => (offsets, 4),
        None => (body(file, table, &[b"co64"])?, 8),
    };
    let mut ranges = Vec::new();
    let mut run = 0;
    let mut sample = 0_usize;
    for chunk in 0..usize_at(offsets, 4)? {
        // A run gives the number of samples in each chunk from its first one on, counted from 1.
        if run + 1 < usize_at(runs, 4)? && usize_at(runs, 8 + (run + 1) * 12)? == chunk + 1 {
            run += 1;
        }
        let samples = sample..sample.checked_add(usize_at(runs, 12 + run * 12)?)?;
        sample = samples.end;
        let length = match usize_at(sizes, 4)? {
            0 => samples.map(|sample| usize_at(sizes, 12 + sample * 4)).sum::<Option<usize>>()?,
            size => size.checked_mul(samples.len())?,
        };
        let at = 8 + chunk * width;
        let start = if width == 4 { usize_at(offsets, at)? } else { usize::try_from(u64_at(offsets, at)?).ok()? };
        ranges.push(start..start.checked_add(length).filter(|end| *end <= file.len())?);
    }
    Some(ranges)
}

fn codec(name: &[u8]) -> Codec {
    match name {
        b"avc1" | b"avc3" | b"vp09" | b"av01" | b"mp4a" | b"Opus" => Codec::Playable,
        _ => Codec::Other,
    }
}

/// The duration in a movie header. A fragmented file states none.
fn duration_ms(header: &[u8]) -> Option<u32> {
    let (scale, duration) = match header.first()? {
        0 => (u32_at(header, 12)?, u64::from(u32_at(header, 16)?)),
        _ => (u32_at(header, 20)?, u64_at(header, 24)?),
    };
    u32::try_from(duration.checked_mul(1_000)?.checked_div(scale.into())?).ok().filter(|ms| *ms > 0)
}

/// The size in a track header, after the rotation of its matrix.
fn display_size(header: &[u8]) -> Option<(u32, u32)> {
    let matrix = if *header.first()? == 0 { 40 } else { 52 };
    let width = u32_at(header, matrix + 36)? >> 16;
    let height = u32_at(header, matrix + 40)? >> 16;
    Some(if u32_at(header, matrix)? == 0 { (height, width) } else { (width, height) })
}

//! The nested boxes of the ISO base media file format, which MP4, MOV and HEIC share.

use std::ops::Range;

/// The most boxes in one parent. A fragmented file has two for every few seconds.
const BOXES_MAX: usize = 100_000;

/// The position of a box in the file.
#[derive(Debug, Clone)]
pub(super) struct Atom {
    pub(super) kind: [u8; 4],
    pub(super) start: usize,
    pub(super) body: Range<usize>,
}

pub(super) fn u32_at(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_be_bytes(*bytes.get(at..)?.first_chunk()?))
}

pub(super) fn u64_at(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_be_bytes(*bytes.get(at..)?.first_chunk()?))
}

pub(super) fn usize_at(bytes: &[u8], at: usize) -> Option<usize> {
    usize::try_from(u32_at(bytes, at)?).ok()
}

/// The boxes in a range; `None` if one exceeds it.
pub(super) fn children(file: &[u8], Range { mut start, end }: Range<usize>) -> Option<Vec<Atom>> {
    let mut atoms = Vec::new();
    // QuickTime may end a list with four zero bytes.
    while end - start >= 8 {
        let (header, size) = match usize_at(file, start)? {
            0 => (8, end - start),
            1 => (16, usize::try_from(u64_at(file, start + 8)?).ok()?),
            size => (8, size),
        };
        if size < header || size > end - start || atoms.len() == BOXES_MAX {
            return None;
        }
        atoms.push(Atom { kind: u32_at(file, start + 4)?.to_be_bytes(), start, body: start + header..start + size });
        start += size;
    }
    Some(atoms)
}

/// The first descendant with this path.
pub(super) fn find(file: &[u8], parent: &Atom, path: &[&[u8; 4]]) -> Option<Atom> {
    path.iter().try_fold(parent.clone(), |parent, kind| {
        children(file, parent.body)?.into_iter().find(|atom| atom.kind == **kind)
    })
}

pub(super) fn body<'a>(file: &'a [u8], parent: &Atom, path: &[&[u8; 4]]) -> Option<&'a [u8]> {
    file.get(find(file, parent, path)?.body)
}

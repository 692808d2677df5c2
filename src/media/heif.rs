//! Reads the container of a HEIC or AVIF picture: which coded tiles make up the primary picture, and how it is displayed.
//!
//! A file lists *items*, each with a type, the location of its data and a list of properties. The primary item is one HEVC
//! or AV1 frame or, as phones write it, a grid of such frames.

use super::boxes::{Atom, children};

/// The prefix of each unit in a raw HEVC stream.
const START_CODE: [u8; 4] = [0, 0, 0, 1];
/// The header of an IVF stream of AV1 frames, at one frame per second. The frames state their own size.
const IVF_HEADER: &[u8; 32] = b"DKIF\0\0\x20\0AV01\0\0\0\0\x01\0\0\0\x01\0\0\0\0\0\0\0\0\0\0\0";
/// The types of auxiliary pictures that hold transparency.
const ALPHA_TYPES: [&[u8]; 2] = [b"urn:mpeg:mpegB:cicp:systems:auxiliary:alpha\0", b"urn:mpeg:hevc:2015:auxid:1\0"];
/// The most tiles in a grid. A picture of 50 megapixels has about 200.
const TILES_MAX: usize = 4_096;

/// The type of a property, and its content.
pub(super) type Property<'a> = ([u8; 4], &'a [u8]);

/// The coded tiles of a picture.
pub(super) struct Tiles {
    /// A video stream with one frame per tile, row by row.
    pub(super) stream: Vec<u8>,
    /// The name under which `ffmpeg` reads the stream.
    pub(super) demuxer: &'static str,
    /// The number of columns and rows.
    pub(super) grid: (u32, u32),
    /// The id of the first tile.
    first: u32,
}

/// The primary picture of a file.
pub(super) struct Primary<'a> {
    pub(super) colour: Tiles,
    /// Its transparency, as a grey picture.
    pub(super) alpha: Option<Tiles>,
    /// The width and height before cropping and rotation.
    pub(super) size: (u32, u32),
    /// Its properties, in the order in which they apply.
    pub(super) properties: Vec<Property<'a>>,
}

/// Reads big-endian numbers from the start of some bytes.
pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    fn bytes(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    /// A number of `width` bytes; `None` if it exceeds 32 bits.
    pub(super) fn number(&mut self, width: usize) -> Option<u32> {
        self.bytes(width)?.iter().try_fold(0_u32, |sum, byte| Some(sum.checked_mul(256)? + u32::from(*byte)))
    }

    fn length(&mut self, width: usize) -> Option<usize> {
        self.number(width)?.try_into().ok()
    }

    /// Reads the version and the flags that begin a box. Returns them, after the width of item ids, which grows in the
    /// version `wide_since`.
    fn header(&mut self, wide_since: u32) -> Option<(usize, u32, u32)> {
        let version = self.number(1)?;
        let flags = self.number(3)?;
        Some((if version < wide_since { 2 } else { 4 }, version, flags))
    }
}

/// A file, and the boxes in its `meta` box.
struct Items<'a> {
    file: &'a [u8],
    meta: Vec<Atom>,
}

/// The primary picture; `None` if the file is damaged, or holds neither HEVC nor AV1.
pub(super) fn primary(file: &[u8]) -> Option<Primary<'_>> {
    let meta = children(file, 0..file.len())?.into_iter().find(|atom| &atom.kind == b"meta")?;
    let items = Items { file, meta: children_after(file, &meta, 4)? };
    let mut reader = items.reader(b"pitm")?;
    let (width, ..) = reader.header(1)?;
    let id = reader.number(width)?;
    let mut properties = items.properties(id)?;
    let mut reader = Reader(property(&properties, b"ispe")?.get(4..)?);
    let size = (reader.number(4)?, reader.number(4)?);
    let colour = items.tiles(id)?;
    // Some writers describe the colours only for the tiles.
    properties.extend(items.properties(colour.first)?.into_iter().filter(|(kind, _)| kind == b"colr"));
    Some(Primary { colour, alpha: items.alpha(id), size, properties })
}

/// The left, top, width and height of the part that is displayed. The file gives its size and the offset of its centre.
pub(super) fn crop(picture: &Primary<'_>) -> Option<[u32; 4]> {
    let (full_width, full_height) = picture.size;
    let Some(aperture) = property(&picture.properties, b"clap") else { return Some([0, 0, full_width, full_height]) };
    let mut reader = Reader(aperture);
    let mut halves = || (2 * i64::from(reader.number(4)?.cast_signed())).checked_div(reader.number(4)?.into());
    let width = halves()? / 2;
    let height = halves()? / 2;
    let x = halves()?;
    let y = halves()?;
    let span = |full: u32, length: i64, offset: i64| {
        let length = u32::try_from(length).ok().filter(|length| (1..=full).contains(length))?;
        let slack = i64::from(full - length);
        Some((u32::try_from(((slack + offset) / 2).clamp(0, slack)).ok()?, length))
    };
    let (left, width) = span(full_width, width, x)?;
    let (top, height) = span(full_height, height, y)?;
    Some([left, top, width, height])
}

/// The content of the first property of a type.
pub(super) fn property<'a>(properties: &[Property<'a>], kind: &[u8; 4]) -> Option<&'a [u8]> {
    properties.iter().find(|(found, _)| found == kind).map(|(_, content)| *content)
}

/// The boxes in a box, after its own fields.
fn children_after(file: &[u8], parent: &Atom, skipped: usize) -> Option<Vec<Atom>> {
    let start = Some(parent.body.start + skipped).filter(|start| *start <= parent.body.end)?;
    children(file, start..parent.body.end)
}

/// Appends the parameter sets of a decoder configuration, and then the units of a frame.
fn append_frame(stream: &mut Vec<u8>, configuration: &[u8], frame: &[u8]) -> Option<()> {
    let mut append = |reader: &mut Reader<'_>, width| {
        let length = reader.length(width)?;
        stream.extend([&START_CODE, reader.bytes(length)?].concat());
        Some(())
    };
    let mut sets = Reader(configuration.get(21..)?);
    let width = (sets.length(1)? & 3) + 1;
    for _ in 0..sets.number(1)? {
        let _type = sets.number(1)?;
        let count = sets.number(2)?;
        (0..count).try_for_each(|_| append(&mut sets, 2))?;
    }
    let mut units = Reader(frame);
    while !units.0.is_empty() {
        append(&mut units, width)?;
    }
    Some(())
}

impl<'a> Items<'a> {
    fn atom(&self, kind: &[u8; 4]) -> Option<&Atom> {
        self.meta.iter().find(|atom| atom.kind == *kind)
    }

    fn content(&self, atom: &Atom) -> &'a [u8] {
        &self.file[atom.body.clone()]
    }

    fn reader(&self, kind: &[u8; 4]) -> Option<Reader<'a>> {
        self.atom(kind).map(|atom| Reader(self.content(atom)))
    }

    fn properties(&self, item: u32) -> Option<Vec<Property<'a>>> {
        let parts = children_after(self.file, self.atom(b"iprp")?, 0)?;
        let all = children_after(self.file, parts.iter().find(|atom| &atom.kind == b"ipco")?, 0)?;
        let mut found = Vec::new();
        for associations in parts.iter().filter(|atom| &atom.kind == b"ipma") {
            let mut reader = Reader(self.content(associations));
            let (id_width, _, flags) = reader.header(1)?;
            let (index_width, mask) = if flags & 1 == 0 { (1, 0x7f) } else { (2, 0x7fff) };
            for _ in 0..reader.number(4)? {
                let id = reader.number(id_width)?;
                for _ in 0..reader.number(1)? {
                    // Indexes count from 1.
                    let atom = (reader.length(index_width)? & mask).checked_sub(1).and_then(|index| all.get(index));
                    found.extend(atom.filter(|_| id == item).map(|atom| (atom.kind, self.content(atom))));
                }
            }
        }
        Some(found)
    }

    /// The data of an item, which is in pieces in the file or in the `idat` box.
    fn data(&self, item: u32) -> Option<Vec<u8>> {
        let mut reader = self.reader(b"iloc")?;
        let (id_width, version, _) = reader.header(2)?;
        let widths = reader.length(2)?;
        let [offset_width, length_width, base_width, index_width] = [12, 8, 4, 0].map(|shift| (widths >> shift) & 15);
        for _ in 0..reader.number(id_width)? {
            let id = reader.number(id_width)?;
            let method = if version == 0 { 0 } else { reader.number(2)? & 15 };
            let _other_file = reader.number(2)?;
            let base = reader.length(base_width)?;
            let mut data = Vec::new();
            for _ in 0..reader.number(2)? {
                reader.bytes(if version == 0 { 0 } else { index_width })?;
                let start = base.checked_add(reader.length(offset_width)?)?;
                let length = reader.length(length_width)?;
                if id == item && data.len() <= self.file.len() {
                    let source = if method == 0 { self.file } else { self.reader(b"idat")?.0 };
                    data.extend(source.get(start..)?.get(..length)?);
                }
            }
            if id == item {
                return Some(data);
            }
        }
        None
    }

    /// The columns and rows of a grid, and its tiles.
    fn grid(&self, item: u32) -> Option<((u32, u32), Vec<u32>)> {
        let [0, _, rows, columns, ..] = self.data(item)?[..] else { return None };
        let columns = u32::from(columns) + 1;
        let rows = u32::from(rows) + 1;
        let (_, tiles) = self.references(b"dimg")?.into_iter().find(|(from, _)| *from == item)?;
        (tiles.len() <= TILES_MAX && u32::try_from(tiles.len()) == Ok(columns * rows))
            .then_some(((columns, rows), tiles))
    }

    /// The references of a type, each from one item to several.
    fn references(&self, kind: &[u8; 4]) -> Option<Vec<(u32, Vec<u32>)>> {
        let (width, ..) = self.reader(b"iref")?.header(1)?;
        let read = |reference: &Atom| {
            let mut reader = Reader(self.content(reference));
            let from = reader.number(width)?;
            let count = reader.number(2)?;
            Some((from, (0..count).map(|_| reader.number(width)).collect::<Option<Vec<_>>>()?))
        };
        let all = children_after(self.file, self.atom(b"iref")?, 4)?;
        Some(all.iter().filter(|reference| reference.kind == *kind).filter_map(read).collect())
    }

    /// The tiles of an item, which is one frame or a grid.
    fn tiles(&self, item: u32) -> Option<Tiles> {
        let is_frame = self.properties(item)?.iter().any(|(kind, _)| kind == b"hvcC" || kind == b"av1C");
        let (grid, tiles) = if is_frame { ((1, 1), vec![item]) } else { self.grid(item)? };
        let first = *tiles.first()?;
        let is_av1 = property(&self.properties(first)?, b"av1C").is_some();
        let (demuxer, mut stream) = if is_av1 { ("ivf", IVF_HEADER.to_vec()) } else { ("hevc", Vec::new()) };
        for (time, tile) in (0_u64..).zip(tiles) {
            let frame = self.data(tile)?;
            if is_av1 {
                stream.extend(
                    [&u32::try_from(frame.len()).ok()?.to_le_bytes()[..], &time.to_le_bytes(), &frame].concat(),
                );
            } else {
                append_frame(&mut stream, property(&self.properties(tile)?, b"hvcC")?, &frame)?;
            }
            // Tiles may share their data, but not so often that the stream becomes huge.
            if stream.len() > 2 * self.file.len() + (1 << 20) {
                return None;
            }
        }
        Some(Tiles { stream, demuxer, grid, first })
    }

    /// The transparency of an item. Other auxiliary pictures hold depth or HDR gain.
    fn alpha(&self, item: u32) -> Option<Tiles> {
        self.references(b"auxl")?.into_iter().filter(|(_, to)| to.contains(&item)).find_map(|(from, _)| {
            let kind = property(&self.properties(from)?, b"auxC")?.get(4..)?;
            ALPHA_TYPES.iter().any(|alpha| kind.starts_with(alpha)).then(|| self.tiles(from))?
        })
    }
}

//! The frames of many streams in one, so that an event crosses to a gateway once, however many of its users get it.
//!
//! Each subscription keeps its QUIC stream, whose index names it here. That stream still opens and closes it, and carries
//! its error. Events are shared only if they are equal, after each viewer has been applied.

use std::collections::BTreeMap;

use minicbor::bytes::ByteVec;
use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::requests::response::StreamEvent;
use crate::model::tagged;
use crate::wire::client::FeedFrame;
use crate::wire::frame::FrameError;
use gaggle_base::id::{SessionToken, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_base::{convert, limits};

/// An event is compared with so many others of its entry. If each viewer gets another one, more would take quadratic time.
const VARIANTS_MAX: usize = 8;
/// The most bytes of an encoded index, and of a delivery apart from its events.
const INDEX_BYTES: usize = 5;
const DELIVERY_BYTES: usize = 24;

/// A frame on the stream that `ClientFrame::Multiplex` opens.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MultiplexFrame(#[serde(with = "tagged::lenient")] Content);

#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
struct Content {
    /// Encoded `StreamEvent`s. Both ends limit their queues by these lengths.
    #[n(0)]
    events: Vec<ByteVec>,
    /// Cursors, each with the vector and the timestamp of its session token.
    #[n(1)]
    positions: Vec<(VersionVector, VersionVector, Hlc)>,
    #[n(2)]
    deliveries: Vec<Delivery>,
}

/// One `FeedFrame::Events`, by indexes into the lists of its [`Content`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
struct Delivery {
    #[n(0)]
    stream: u64,
    #[n(1)]
    position: usize,
    #[n(2)]
    events: Vec<usize>,
}

impl MultiplexFrame {
    /// Visits each frame with the index of its QUIC stream and the encoded length of its events.
    pub fn unpack(&self, mut visit: impl FnMut(u64, usize, FeedFrame)) -> Result<(), FrameError> {
        let Content { events, positions, deliveries } = &self.0;
        let decoded = events.iter().map(|bytes| tagged::decode::<StreamEvent>(bytes));
        let decoded = decoded
            .collect::<Result<Vec<_>, _>>()
            .map_err(|error| FrameError::Malformed(format!("an event: {error}")))?;
        let invalid = || FrameError::Malformed("a delivery is too long, or has an index out of range".to_owned());
        for delivery in deliveries {
            let bytes: Option<usize> = delivery.events.iter().map(|index| Some(events.get(*index)?.len())).sum();
            let bytes = bytes.filter(|bytes| *bytes <= limits::FRAME_BYTES_MAX).ok_or_else(invalid)?;
            let (cursor, vector, hlc) = positions.get(delivery.position).cloned().ok_or_else(invalid)?;
            let events = delivery.events.iter().map(|index| decoded[*index].clone()).collect();
            visit(delivery.stream, bytes, FeedFrame::Events { events, cursor, token: SessionToken { vector, hlc } });
        }
        Ok(())
    }
}

/// Builds a [`MultiplexFrame`].
#[derive(Debug, Default)]
pub struct Packer {
    content: Content,
    /// The events so far, by their cursors, with their indexes.
    known: BTreeMap<VersionVector, Vec<(StreamEvent, usize)>>,
    bytes: usize,
}

impl Packer {
    /// Adds a frame of the QUIC stream with this index.
    pub fn push(&mut self, stream: u64, events: Vec<StreamEvent>, cursor: VersionVector, token: SessionToken) {
        self.bytes += DELIVERY_BYTES + events.len() * INDEX_BYTES;
        let position = (cursor, token.vector, token.hlc);
        if self.content.positions.last() != Some(&position) {
            self.bytes += convert::encode(&position).len();
            self.content.positions.push(position);
        }
        let events = events.into_iter().map(|event| self.index_of(event)).collect();
        self.content.deliveries.push(Delivery { stream, position: self.content.positions.len() - 1, events });
    }

    fn index_of(&mut self, event: StreamEvent) -> usize {
        let mut variants = self.known.get(event.cursor()).into_iter().flatten().rev().take(VARIANTS_MAX);
        if let Some((_, index)) = variants.find(|(known, _)| *known == event) {
            return *index;
        }
        let index = self.content.events.len();
        let bytes = tagged::encode(&event);
        self.bytes += bytes.len();
        self.content.events.push(bytes.into());
        self.known.entry(event.cursor().clone()).or_default().push((event, index));
        index
    }

    /// Whether nothing more should be added. Until then, the largest frame of one stream still fits.
    pub fn is_full(&self) -> bool {
        self.bytes >= 2 * limits::FEED_BYTES_MAX
    }

    /// The frame with everything that was added.
    pub fn finish(self) -> MultiplexFrame {
        MultiplexFrame(self.content)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::client::ClientFrame;
    use crate::wire::frame;

    fn events(stream: u64) -> Vec<StreamEvent> {
        [7, stream % 2].map(|at| StreamEvent::Gone { created: Hlc(at), cursor: VersionVector::new() }).into()
    }

    fn packed(streams: u64) -> MultiplexFrame {
        let mut packer = Packer::default();
        (0..streams)
            .for_each(|stream| packer.push(stream, events(stream), VersionVector::new(), SessionToken::default()));
        packer.finish()
    }

    #[test]
    fn equal_events_are_sent_once_and_each_stream_gets_only_its_own() {
        let frame: MultiplexFrame = frame::decode_body(&convert::encode(&packed(100))).unwrap();
        assert_eq!((frame.0.events.len(), frame.0.positions.len()), (3, 1));
        let mut found = Vec::new();
        frame.unpack(|stream, _, frame| found.push((stream, frame))).unwrap();
        let own = |events| FeedFrame::Events { events, cursor: VersionVector::new(), token: SessionToken::default() };
        assert_eq!(found, (0..100).map(|stream| (stream, own(events(stream)))).collect::<Vec<_>>());
    }

    #[test]
    fn an_index_out_of_range_is_an_error() {
        let mut event = packed(1);
        let mut position = packed(1);
        event.0.deliveries[0].events[0] = 2;
        position.0.deliveries[0].position = 1;
        assert!([event, position].iter().all(|frame| frame.unpack(|_, _, _| panic!("delivered")).is_err()));
    }

    #[test]
    fn the_encoding_is_frozen() {
        assert_eq!(convert::encode(&ClientFrame::Multiplex), [4]);
        let hex = data_encoding::HEXLOWER.encode(&convert::encode(&packed(1)));
        assert_eq!(hex, "2ba30082498203a2004107014100498203a20041000141000181834100410041000281a30000010002820001");
    }
}

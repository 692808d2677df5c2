//! Macros that the crates of the workspace share.

use crate::id::{HostId, PostText, ProcessId, PublicKey, RequestId, Seq, UserId, UserName, VersionVector};
use crate::time::{Hlc, Wall};

/// Embeds types whose layout is frozen in tagged values, as their postcard bytes.
#[macro_export]
macro_rules! positional {
    ($($type:ty),* $(,)?) => {$(
        impl<C> minicbor::Encode<C> for $type {
            fn encode<W: minicbor::encode::Write>(
                &self,
                out: &mut minicbor::Encoder<W>,
                _: &mut C,
            ) -> Result<(), minicbor::encode::Error<W::Error>> {
                // Most values are short ids, and a page of posts has hundreds of them: avoid an allocation for each.
                match postcard::to_slice(self, &mut [0; 96]) {
                    Ok(bytes) => out.bytes(bytes)?.ok(),
                    Err(_) => out.bytes(&$crate::convert::encode(self))?.ok(),
                }
            }
        }

        impl<'b, C> minicbor::Decode<'b, C> for $type {
            fn decode(input: &mut minicbor::Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
                $crate::convert::decode(input.bytes()?).map_err(minicbor::decode::Error::message)
            }
        }
    )*};
}

positional!(crate::id::EntryId);
positional!(HostId, PostText, ProcessId, PublicKey, RequestId, Seq, UserId, UserName, VersionVector, Hlc, Wall);

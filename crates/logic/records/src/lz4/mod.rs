//! LZ4 in the one frame format that Kafka's Java consumer reads: independent blocks, and no dictionary.

mod block;
mod frame;

pub(crate) use frame::{FAST_LEVEL, Frame, compress};

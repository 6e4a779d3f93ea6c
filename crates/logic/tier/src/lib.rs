//! The rules of the bucket: the formats of its objects, and what is uploaded, kept and deleted.
//!
//! A *piece* holds a range of one partition's batches. A *manifest* lists the pieces. The partition's *mark* in the
//! metadata names the manifest. `tiering` does the work, and `bucket` talks to the store.

pub mod lookup;
mod manifest;
mod object;
mod piece;
pub mod points;
pub mod proto;
pub mod replica;
pub mod restore;
pub mod skip;
pub mod sweep;
#[cfg(test)]
mod tests;
pub mod verification;

pub use object::{ObjectError, decode, encode, encode_compressed};
pub use piece::{BLOCK_BYTES, PIECE_AGE, PieceWriter};

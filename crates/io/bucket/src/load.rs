//! Reads objects, and checks them.

use bytes::Bytes;
use prost::Message;
use tier::points::spare_name;
use tier::proto::{Block, Piece, Trailer};

use crate::{Bucket, BucketError};

/// Reads an object that `tier::encode` has made. In place of a lost manifest, it reads the spare.
///
/// # Errors
/// The bucket fails, or the object is missing or damaged.
pub async fn load<M: Message + Default>(bucket: &dyn Bucket, name: &str) -> Result<M, BucketError> {
    let (lost, spare) = match (load_exact(bucket, name).await, spare_name(name)) {
        (Err(error), Some(spare)) if error.is_loss() => (error, spare),
        (loaded, _) => return loaded,
    };
    let loaded = load_exact(bucket, &spare).await;
    loaded.map_err(|error| if error.is_loss() { lost } else { error })
}

/// As [`load`], but never reads a spare.
///
/// # Errors
/// The bucket fails, or the object is missing or damaged.
pub async fn load_exact<M: Message + Default>(bucket: &dyn Bucket, name: &str) -> Result<M, BucketError> {
    decode(name, bucket.get(name, None).await?)
}

/// Reads the index of a piece.
///
/// # Errors
/// The bucket fails, or the piece is missing, damaged or another one.
pub async fn load_trailer(bucket: &dyn Bucket, piece: &Piece) -> Result<Trailer, BucketError> {
    let range = piece.size_bytes..piece.size_bytes.saturating_add(piece.trailer_bytes);
    let bytes = bucket.get(&piece.name, Some(range)).await?;
    let trailer: Trailer = decode(&piece.name, bytes)?;
    if trailer.name != piece.name {
        return Err(damaged(&piece.name, format!("it has the content of {}", trailer.name)));
    }
    Ok(trailer)
}

/// Reads the batches of one block.
///
/// # Errors
/// The bucket fails, or the piece is missing or damaged.
pub async fn load_block(bucket: &dyn Bucket, piece: &Piece, block: &Block) -> Result<Bytes, BucketError> {
    let range = block.position..block.position.saturating_add(block.size_bytes);
    let bytes = bucket.get(&piece.name, Some(range)).await?;
    checked(piece, block, bytes)
}

/// Reads adjacent blocks with one call. The results share their memory.
///
/// # Errors
/// The bucket fails, the piece is missing, or one of the blocks is damaged.
pub async fn load_blocks(bucket: &dyn Bucket, piece: &Piece, blocks: &[Block]) -> Result<Vec<Bytes>, BucketError> {
    let Some((first, last)) = blocks.first().zip(blocks.last()) else {
        return Ok(Vec::new());
    };
    let range = first.position..last.position.saturating_add(last.size_bytes);
    let mut rest = bucket.get(&piece.name, Some(range)).await?;
    let next = |block: &Block| {
        let size = usize::try_from(block.size_bytes).unwrap_or(usize::MAX).min(rest.len());
        checked(piece, block, rest.split_to(size))
    };
    blocks.iter().map(next).collect()
}

fn checked(piece: &Piece, block: &Block, bytes: Bytes) -> Result<Bytes, BucketError> {
    if bytes.len() as u64 != block.size_bytes || types::crc32c(&bytes) != block.crc {
        let reason = format!("the checksum of its block at byte {} is wrong", block.position);
        return Err(damaged(&piece.name, reason));
    }
    Ok(bytes)
}

fn decode<M: Message + Default>(name: &str, bytes: Bytes) -> Result<M, BucketError> {
    tier::decode(bytes).map_err(|error| damaged(name, error.to_string()))
}

fn damaged(name: &str, reason: String) -> BucketError {
    let name = name.to_owned();
    BucketError::Damaged { name, reason }
}

//! What `lz4_flex` lacks for blocks: the format's rules for the end of a block, and compression levels.
//!
//! ```text
//! ( token | more literal length* | literals | distance u16 | more match length* )*  token | more length* | literals
//! ```
//! The token's high half is the number of literals, and its low half the length of the match minus 4. After a half of
//! 15, bytes are added to it up to the first that isn't 255.

const MATCH_BYTES_MIN: usize = 4;
/// A block ends with at least this many literals. liblz4, which most consumers use, relies on it.
const LAST_LITERALS_MIN: usize = 5;
/// The last match starts at least this far before the end of its block.
const LAST_MATCH_MARGIN: usize = 12;
const HASH_BITS: u32 = 14;

/// The result of [`measure`].
pub(super) struct Measured {
    pub(super) plain_bytes: usize,
    /// Whether the block isn't empty, and keeps the rules for its end.
    pub(super) ends_properly: bool,
}

/// Reads the lengths in a compressed block. `None` if the block is invalid.
pub(super) fn measure(block: &[u8]) -> Option<Measured> {
    let (mut at, mut plain_bytes, mut last_match) = (0, 0, None);
    loop {
        let token = *block.get(at)?;
        at += 1;
        let literals = length(token >> 4, block, &mut at)?;
        at += literals;
        plain_bytes += literals;
        if at == block.len() {
            let has_margin = |start| literals >= LAST_LITERALS_MIN && plain_bytes - start >= LAST_MATCH_MARGIN;
            return Some(Measured {
                plain_bytes,
                ends_properly: plain_bytes > 0 && last_match.is_none_or(has_margin),
            });
        }
        let distance = usize::from(u16::from_le_bytes(*block.get(at..)?.first_chunk()?));
        if distance == 0 || distance > plain_bytes {
            return None;
        }
        at += 2;
        last_match = Some(plain_bytes);
        plain_bytes += MATCH_BYTES_MIN + length(token & 15, block, &mut at)?;
    }
}

#[inline]
fn length(half: u8, block: &[u8], at: &mut usize) -> Option<usize> {
    let (mut length, mut continues) = (usize::from(half), half == 15);
    while continues {
        let more = *block.get(*at)?;
        *at += 1;
        length += usize::from(more);
        continues = more == 255;
    }
    Some(length)
}

/// Compresses at most 64 KiB. At each position it takes the longest match among the latest positions with the same
/// hash. Each level doubles their number, up to 1,024.
pub(super) fn compress_thoroughly(plain: &[u8], level: i32) -> Vec<u8> {
    let attempts = 1_usize << level.clamp(1, 10);
    let hash = |at: usize| {
        let word = u32::from_le_bytes([plain[at], plain[at + 1], plain[at + 2], plain[at + 3]]);
        (word.wrapping_mul(0x9e37_79b1) >> (32 - HASH_BITS)) as usize
    };
    // The latest position of each hash, and for each position the one before it with the same hash.
    let mut latest: Vec<Option<u16>> = vec![None; 1 << HASH_BITS];
    let mut earlier: Vec<Option<u16>> = Vec::with_capacity(plain.len());
    let (mut block, mut written, mut at) = (Vec::new(), 0, 0);
    while at + LAST_MATCH_MARGIN <= plain.len() {
        for position in earlier.len()..=at {
            earlier.push(latest[hash(position)].replace(position as u16));
        }
        let wanted = &plain[at..plain.len() - LAST_LITERALS_MIN];
        let candidates = std::iter::successors(earlier[at], |position| earlier[usize::from(*position)]);
        let (mut longest, mut start) = (0, 0);
        for candidate in candidates.take(attempts).map(usize::from) {
            // Only a candidate that also matches the byte after the longest match can be longer.
            if wanted.get(longest) == Some(&plain[candidate + longest]) {
                let common = wanted
                    .iter()
                    .zip(&plain[candidate..])
                    .take_while(|(a, b)| a == b)
                    .count();
                if common > longest {
                    (longest, start) = (common, candidate);
                }
            }
        }
        if longest < MATCH_BYTES_MIN {
            at += 1;
            continue;
        }
        put_literals(&mut block, &plain[written..at], longest - MATCH_BYTES_MIN);
        block.extend(((at - start) as u16).to_le_bytes());
        put_more_length(&mut block, longest - MATCH_BYTES_MIN);
        at += longest;
        written = at;
    }
    put_literals(&mut block, &plain[written..], 0);
    block
}

fn put_literals(block: &mut Vec<u8>, literals: &[u8], match_length: usize) {
    block.push((literals.len().min(15) << 4 | match_length.min(15)) as u8);
    put_more_length(block, literals.len());
    block.extend(literals);
}

fn put_more_length(block: &mut Vec<u8>, length: usize) {
    if let Some(more) = length.checked_sub(15) {
        block.extend(std::iter::repeat_n(255, more / 255));
        block.push((more % 255) as u8);
    }
}

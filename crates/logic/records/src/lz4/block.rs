//! What `lz4_flex` lacks for blocks: a decoder that checks the format's rules for the end of a block, and compression levels.
//!
//! ```text
//! ( token | more literal length* | literals | distance u16 | more match length* )*  token | more length* | literals
//! ```
//! The token's high half is the number of literals, and its low half the length of the match minus 4. After a half of
//! 15, bytes are added to it up to the first that isn't 255.

use crate::unpack::Stop;

const MATCH_BYTES_MIN: usize = 4;
/// A block ends with at least this many literals. liblz4, which most consumers use, relies on it.
const LAST_LITERALS_MIN: usize = 5;
/// The last match starts at least this far before the end of its block.
const LAST_MATCH_MARGIN: usize = 12;
const HASH_BITS: u32 = 14;
/// The longest match that [`copy_short_sequences`] takes.
const SHORT_MATCH_BYTES: usize = 64;
/// The output starts with room for this multiple of the block. It grows on demand, because zeroing the 4 MiB that a frame
/// allows would make tiny blocks expensive.
const ASSUMED_RATIO: usize = 4;

/// Replaces `plain` by the block's content. Returns whether the block isn't empty, and keeps the rules for its end.
/// A block of more than `max_bytes` is invalid. One of more than `room` stops there.
pub(super) fn decompress(mut block: &[u8], plain: &mut Vec<u8>, max_bytes: usize, room: usize) -> Result<bool, Stop> {
    let invalid = || Stop::invalid("a block is invalid");
    let (limit, assumed) = (max_bytes.min(room), block.len() * ASSUMED_RATIO);
    let grow = |plain: &mut Vec<u8>, needed: usize| {
        if needed > plain.len() {
            if needed > limit {
                return Err(if needed > max_bytes { invalid() } else { Stop::NoRoom });
            }
            let size = (needed * 2).max(assumed).min(limit);
            plain.reserve_exact(size - plain.len());
            plain.resize(size, 0);
        }
        Ok(())
    };
    plain.truncate(limit);
    let (mut end, mut last_match) = (0, None);
    loop {
        (block, end) = copy_short_sequences(block, plain, end);
        let token = *block.split_off_first().ok_or_else(invalid)?;
        let count = length(token >> 4, &mut block).ok_or_else(invalid)?;
        let literals = block.split_off(..count).ok_or_else(invalid)?;
        grow(plain, end + count)?;
        plain[end..end + count].copy_from_slice(literals);
        end += count;
        if block.is_empty() {
            plain.truncate(end);
            let has_margin = |start| count >= LAST_LITERALS_MIN && end - start >= LAST_MATCH_MARGIN;
            return Ok(end > 0 && last_match.is_none_or(has_margin));
        }
        let (distance, rest) = block.split_first_chunk().ok_or_else(invalid)?;
        let from = end.checked_sub(usize::from(u16::from_le_bytes(*distance)));
        let from = from.filter(|from| *from < end).ok_or_else(invalid)?;
        (block, last_match) = (rest, Some(end));
        let match_end = end + MATCH_BYTES_MIN + length(token & 15, &mut block).ok_or_else(invalid)?;
        grow(plain, match_end)?;
        // A match that overlaps itself repeats its bytes, so each round can copy twice as many.
        while end < match_end {
            let step = (end - from).min(match_end - end);
            plain.copy_within(from..from + step, end);
            end += step;
        }
    }
}

/// Decodes the usual sequences to `plain[end..]`, and returns the rest of the block and the new end. It leaves every long,
/// overlapping or invalid sequence to the caller. It also leaves at least 14 bytes, so its matches keep the end's margin.
///
/// The copies have fixed sizes, which saves calls and branches. Later sequences overwrite the surplus. Inlined, the loop
/// would share its registers with the caller.
#[inline(never)]
fn copy_short_sequences<'a>(mut block: &'a [u8], plain: &mut [u8], mut end: usize) -> (&'a [u8], usize) {
    let Some(last) = plain.len().checked_sub(16 + SHORT_MATCH_BYTES) else {
        return (block, end);
    };
    while end <= last
        && let Some(input) = block.first_chunk::<32>()
    {
        let (literals, half) = (usize::from(input[0] >> 4), usize::from(input[0] & 15));
        let distance = usize::from(u16::from_le_bytes([input[1 + literals], input[2 + literals]]));
        let start = end + literals;
        if literals == 15 || distance > start {
            break;
        }
        plain[end..end + 16].copy_from_slice(&input[1..17]);
        let (from, mut matched) = (start - distance, MATCH_BYTES_MIN + half);
        if half < 15 {
            if matched > distance {
                break;
            }
            plain.copy_within(from..from + MATCH_BYTES_MIN + 14, start);
            block = &block[3 + literals..];
        } else {
            matched += usize::from(input[3 + literals]);
            if matched > distance.min(SHORT_MATCH_BYTES) {
                break;
            }
            plain.copy_within(from..from + SHORT_MATCH_BYTES, start);
            block = &block[4 + literals..];
        }
        end = start + matched;
    }
    (block, end)
}

#[inline]
fn length(half: u8, block: &mut &[u8]) -> Option<usize> {
    let (mut length, mut continues) = (usize::from(half), half == 15);
    while continues {
        let more = *block.split_off_first()?;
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

#[cfg(test)]
mod tests {
    use super::*;

    /// A valid block whose lengths lie on both sides of each limit, its plain size, and whether it ends properly.
    fn random_block(below: &mut impl FnMut(usize) -> usize) -> (Vec<u8>, usize, bool) {
        let (mut block, mut size, mut matched) = (Vec::new(), 0, 0);
        for _ in 0..=below(40) {
            let count = below(18) + usize::from(size == 0);
            let literals: Vec<u8> = (0..count).map(|_| below(256) as u8).collect();
            let longest = [4, 17, 70, 600][below(4)];
            matched = MATCH_BYTES_MIN + below(longest);
            put_literals(&mut block, &literals, matched - MATCH_BYTES_MIN);
            block.extend((1 + below((size + count).min(200)) as u16).to_le_bytes());
            put_more_length(&mut block, matched - MATCH_BYTES_MIN);
            size += count + matched;
        }
        let last = below(20);
        put_literals(&mut block, &vec![7; last], 0);
        (block, size + last, last >= 5 && last + matched >= 12)
    }

    #[test]
    fn whole_and_damaged_blocks_decode_as_in_lz4_flex() {
        let mut state = 1_u64;
        let mut below = |bound: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) as usize % bound
        };
        // The output keeps the bytes of earlier blocks, which must never show.
        let mut plain = Vec::new();
        for _ in 0..5_000 {
            let (mut block, size, ends_properly) = random_block(&mut below);
            assert_eq!(decompress(&block, &mut plain, size, size).unwrap(), ends_properly);
            assert_eq!(plain, lz4_flex::block::decompress(&block, size).unwrap());
            let too_large = decompress(&block, &mut plain, size - 1, size);
            assert!(matches!(too_large, Err(Stop::Invalid(_))));
            assert!(matches!(
                decompress(&block, &mut plain, size, size - 1),
                Err(Stop::NoRoom)
            ));
            let at = below(block.len());
            block[at] = [0, below(256) as u8][below(2)];
            let decoded = decompress(&block, &mut plain, 1 << 15, 1 << 15).ok().map(|_| &plain);
            assert_eq!(decoded, lz4_flex::block::decompress(&block, 1 << 15).ok().as_ref());
        }
    }
}

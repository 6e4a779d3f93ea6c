//! Seeds the one source of randomness that can't be passed in: std's hash maps get their random hash keys from
//! `getrandom`.
//!
//! These hash keys decide the iteration order, such as the order in which partitions are checkpointed or replicated.
//! Without fixed keys, two runs of the same seed would differ. The keys of a thread that runs a simulation are derived
//! from the seed. Other threads still get their keys from the kernel. Each run needs a new thread, because std requests
//! a thread's keys only once.

use std::cell::Cell;
use std::hash::{BuildHasher, RandomState};

thread_local! {
    static STATE: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Makes `getrandom` on this thread return bytes that are derived from `seed`, from now on.
pub(crate) fn seed_thread(seed: u64) {
    STATE.set(Some(seed));
}

/// A hash that changes with the number of hash maps that this thread has created. If two runs of the same seed have
/// different hashes, they have diverged.
pub(crate) fn fingerprint() -> u64 {
    RandomState::new().hash_one(0)
}

/// The next random number, from the SplitMix64 generator.
fn next(state: &mut u64) -> u64 {
    *state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let mixed = (*state ^ (*state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Replaces the C library's function of this name.
///
/// # Safety
/// As `getrandom(2)`: `buffer` is writable for `length` bytes.
#[expect(
    unsafe_code,
    reason = "the only way to seed std's hash maps; linked into the simulation alone"
)]
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, flags: u32) -> isize {
    if buffer.is_null() || length == 0 {
        return 0;
    }
    // SAFETY: `buffer` is writable for `length` bytes, as the caller guarantees.
    let bytes = unsafe { std::slice::from_raw_parts_mut(buffer, length) };
    if let Ok(Some(mut state)) = STATE.try_with(Cell::get) {
        for chunk in bytes.chunks_mut(8) {
            let random = next(&mut state).to_le_bytes();
            chunk.iter_mut().zip(random).for_each(|(to, from)| *to = from);
        }
        let _ = STATE.try_with(|cell| cell.set(Some(state)));
        return isize::try_from(length).unwrap_or(isize::MAX);
    }
    // rustix makes the system call itself, so this doesn't call back into the function above.
    let flags = rustix::rand::GetRandomFlags::from_bits_retain(flags);
    rustix::rand::getrandom(bytes, flags).map_or(-1, |count| isize::try_from(count).unwrap_or(-1))
}

//! Runs the fuzz target of `tests/fuzz` under stable Rust. The seeds are fixed, so every run tests the same inputs.
//!
//! Without libFuzzer there is no coverage feedback. Instead, inputs that decoded successfully are kept and mutated
//! again, so that the requests gain fields and elements. `KLAMM_FUZZ_INPUTS` sets the number of inputs for each seed.

mod any_request;

#[path = "../../src/decode_guard/tests/allocation.rs"]
mod allocation;

use std::collections::BTreeSet;
use std::thread;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use wire::served_apis;

/// Each seed runs on its own thread.
const SEEDS: [u64; 4] = [1, 2, 3, 4];
/// All seeds together then take about ten seconds of one core.
const INPUTS_PER_SEED: usize = 400_000;
/// The maximum number of successfully decoded inputs that are kept for further mutation.
const KEPT_MAX: usize = 4096;
const INPUT_BYTES_MAX: usize = 512;
/// Boundary values of counts, lengths and varints, which the fuzzer writes into its inputs.
const LIMITS: [&[u8]; 7] = [
    &[0, 0, 0, 0],
    &[0, 0, 0, 1],
    &[0x7f, 0xff, 0xff, 0xff],
    &[0xff, 0xff, 0xff, 0xff],
    &[0xff, 0xff, 0xff, 0xff, 0x0f],
    &[0x80, 0x80, 0x01],
    &[0, 1, b'a'],
];

#[test]
fn any_bytes_are_refused_or_decoded_within_bounds() {
    let seeds = SEEDS.map(|seed| thread::spawn(move || decoded_apis(seed)));
    let decoded: BTreeSet<i16> = seeds.into_iter().flat_map(|seed| seed.join().unwrap()).collect();
    let served: BTreeSet<i16> = served_apis().iter().map(|api| api.key).collect();
    assert_eq!(decoded, served, "the inputs must reach the codec of every API");
}

#[expect(clippy::disallowed_methods, reason = "how the release check fuzzes longer")]
fn inputs_per_seed() -> usize {
    let given = std::env::var("KLAMM_FUZZ_INPUTS").ok();
    given.and_then(|count| count.parse().ok()).unwrap_or(INPUTS_PER_SEED)
}

/// Generates and decodes the inputs of one seed. Returns the API keys for which at least one input decoded
/// successfully.
fn decoded_apis(seed: u64) -> BTreeSet<i16> {
    let mut random = StdRng::seed_from_u64(seed);
    // Both starting inputs are valid requests in many versions. An empty string or array is encoded as zeros in old
    // versions, and as the byte 1 in flexible versions.
    let mut kept: Vec<Vec<u8>> = vec![vec![0; 64], vec![1; 64]];
    let mut apis = BTreeSet::new();
    for _ in 0..inputs_per_seed() {
        let mut input = kept[random.random_range(0..kept.len())].clone();
        for _ in 0..random.random_range(1..4) {
            change(&mut input, &mut random);
        }
        input.truncate(INPUT_BYTES_MAX);
        let (decoded, allocated) = allocation::peak(|| any_request::decode(&input));
        assert!(
            allocated <= 256 * input.len() + 65_536,
            "{allocated} bytes were allocated for {input:?}"
        );
        if !decoded {
            continue;
        }
        apis.extend(any_request::api_of(&input).map(|(api, _)| api.key));
        if kept.len() < KEPT_MAX {
            kept.push(input);
        } else {
            kept[random.random_range(0..KEPT_MAX)] = input;
        }
    }
    apis
}

/// Overwrites, inserts, repeats or removes some bytes, or chooses another API.
fn change(input: &mut Vec<u8>, random: &mut StdRng) {
    let at = random.random_range(0..=input.len());
    let end = (at + random.random_range(1..17)).min(input.len());
    match random.random_range(0..7) {
        0 => input.insert(at, random.random()),
        1 => input.truncate(at.max(2)),
        2 => drop(input.drain(at..end)),
        3 => input.extend_from_within(at..end),
        4 => {
            let limit = LIMITS[random.random_range(0..LIMITS.len())];
            drop(input.splice(at..end.min(at + limit.len()), limit.iter().copied()));
        }
        5 => input[at..end]
            .iter_mut()
            .take(1)
            .for_each(|byte| *byte = random.random()),
        _ => input.iter_mut().take(2).for_each(|byte| *byte = random.random()),
    }
}

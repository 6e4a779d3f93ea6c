//! Runs a fuzz target under stable Rust. The random numbers are fixed, so every run makes the same changes.
//!
//! Without libFuzzer there is no coverage feedback. Instead, the inputs are changed copies of valid examples, and a
//! copy that was accepted is changed further. `KLAMM_FUZZ_INPUTS` sets the number of inputs. With `KLAMM_FUZZ_CORPUS`,
//! the examples are also written below that directory, where libFuzzer can start from them.

use std::cell::Cell;
use std::path::Path;
use std::sync::Once;
use std::{env, fs, io, panic};

const INPUT_BYTES_MAX: usize = 8192;
/// Separators, escapes, and the boundary values of lengths and numbers, in the formats that the targets read.
const WORDS: [&[u8]; 20] = [
    b"\0",
    b"\x01",
    b",",
    b"=",
    b".",
    b"*",
    b"\"",
    b"\\",
    b"=2C",
    b"-1",
    b"1e308",
    b"[]",
    "é".as_bytes(),
    "İ".as_bytes(),
    &[0x30, 0],
    &[0x80],
    &[0x84, 0xff, 0xff, 0xff, 0xff],
    &[0, 0, 0, 0],
    &[0x7f, 0xff, 0xff, 0xff],
    &[0xff, 0xff, 0xff, 0xff],
];

thread_local! {
    /// Whether this thread has panicked. The product catches a panic in a login, which would hide it from the test.
    static HAS_PANICKED: Cell<bool> = const { Cell::new(false) };
}

/// Passes the `examples` to `read`, and then `default_inputs` changed copies. `read` returns whether it has accepted
/// its input. `target` is the name of the same target for libFuzzer.
pub(crate) fn run(target: &str, examples: &[Vec<u8>], default_inputs: usize, read: fn(&[u8]) -> bool) {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let report = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            HAS_PANICKED.set(true);
            report(panic);
        }));
    });
    let accepts = |input: &[u8]| {
        let verdict = panic::catch_unwind(|| read(input));
        assert!(!HAS_PANICKED.get(), "the input was b\"{}\"", input.escape_ascii());
        verdict.unwrap_or(false)
    };
    if let Some(corpus) = env::var_os("KLAMM_FUZZ_CORPUS") {
        let written = write_corpus(&Path::new(&corpus).join(target), examples);
        assert!(written.is_ok(), "{written:?}");
    }
    let accepted = examples.iter().filter(|example| accepts(example)).count();
    assert!(accepted > 0, "the examples must reach the end of the checks");
    let inputs = env::var_os("KLAMM_FUZZ_INPUTS").and_then(|count| count.to_str()?.parse().ok());
    let (mut random, mut descendants) = (Random(1), examples.to_vec());
    for _ in 0..inputs.unwrap_or(default_inputs) {
        let at = random.below(examples.len());
        let mut input = [&examples[at], &descendants[at]][random.below(2)].clone();
        for _ in 0..=random.below(3) {
            change(&mut input, &mut random);
        }
        input.truncate(INPUT_BYTES_MAX);
        if accepts(&input) {
            descendants[at] = input;
        }
    }
}

fn write_corpus(directory: &Path, examples: &[Vec<u8>]) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let mut numbered = examples.iter().enumerate();
    numbered.try_for_each(|(number, example)| fs::write(directory.join(format!("example-{number}")), example))
}

/// Changes some bytes. Most changes keep the length, so that enclosing lengths stay right.
fn change(input: &mut Vec<u8>, random: &mut Random) {
    let at = random.below(input.len() + 1);
    let end = (at + 1 + random.below(16)).min(input.len());
    let word = WORDS[random.below(WORDS.len())];
    match (random.below(12), input.get_mut(at)) {
        (0, _) => input.truncate(at),
        (1, _) => drop(input.drain(at..end)),
        (2, _) => drop(input.splice(at..at, input[at..end].to_vec())),
        (3, _) | (_, None) => drop(input.splice(at..at, word.iter().copied())),
        (4..=6, _) => input[at..].iter_mut().zip(word).for_each(|(old, new)| *old = *new),
        (7..=9, Some(byte)) => *byte ^= 1 << random.below(8),
        (_, Some(byte)) => *byte = random.below(256) as u8,
    }
}

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.0 >> 33) as usize % limit
    }
}

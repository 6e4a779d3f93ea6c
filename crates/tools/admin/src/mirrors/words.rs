//! Sizes, times, counts and lists, as people read them.

use indicatif::HumanBytes;

use crate::words::thousands;

/// The names that a list shows. It counts the others.
const NAMES_SHOWN: usize = 5;

/// A size, as in `1.50 GiB`.
pub fn bytes_text(bytes: u64) -> String {
    HumanBytes(bytes).to_string()
}

/// A time, as in `0.3 s`, `12 min` or `3 h 20 min`.
pub fn seconds_text(seconds: f64) -> String {
    match seconds as u64 {
        0..10 => format!("{seconds:.1} s"),
        whole @ 10..120 => format!("{whole} s"),
        whole @ 120..7_200 => format!("{} min", whole / 60),
        whole @ 7_200..172_800 => format!("{} h {} min", whole / 3_600, whole / 60 % 60),
        whole => format!("{} days", whole / 86_400),
    }
}

/// A count with its noun, as in `1 topic` or `1,200 records`.
pub fn counted(count: impl TryInto<u64>, noun: &str) -> String {
    let count = count.try_into().unwrap_or(0);
    format!("{} {noun}{}", thousands(count), if count == 1 { "" } else { "s" })
}

/// The first names of a list, and the number of the others.
pub fn some_names(names: &[impl AsRef<str>]) -> String {
    let shown: Vec<&str> = names.iter().take(NAMES_SHOWN).map(AsRef::as_ref).collect();
    match names.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {} more", shown.join(", "), thousands(more as u64)),
    }
}

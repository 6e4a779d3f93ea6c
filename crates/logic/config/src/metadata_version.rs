//! The levels of Kafka's feature `metadata.version`, and their names.
//!
//! In Klamm the level is only a label, which tools and Kubernetes operators read and set. No behaviour depends on it.

/// The feature's name.
pub const FEATURE: &str = "metadata.version";
/// The lowest level that Kafka 4 supports.
pub const LOWEST: u16 = 7;
/// The level of Kafka 4.4.
pub const HIGHEST: u16 = 33;
/// The level of Kafka 4.0. Kafka's libraries throw at a level that they don't know, and all of 4.x know this one.
pub const DEFAULT: u16 = 25;

/// The names, from the lowest level on.
const NAMES: [&str; (HIGHEST - LOWEST + 1) as usize] = [
    "3.3-IV3", "3.4-IV0", "3.5-IV0", "3.5-IV1", "3.5-IV2", "3.6-IV0", "3.6-IV1", "3.6-IV2", "3.7-IV0", "3.7-IV1",
    "3.7-IV2", "3.7-IV3", "3.7-IV4", "3.8-IV0", "3.9-IV0", "4.0-IV0", "4.0-IV1", "4.0-IV2", "4.0-IV3", "4.1-IV0",
    "4.1-IV1", "4.2-IV0", "4.2-IV1", "4.3-IV0", "4.4-IV0", "4.4-IV1", "4.4-IV2",
];

/// The name of a level, such as `4.0-IV3`.
#[must_use]
pub fn name_of(level: u16) -> Option<&'static str> {
    NAMES.get(usize::from(level.checked_sub(LOWEST)?)).copied()
}

/// The level with a name such as `4.2-IV0`, or the highest level of a release such as `4.2` or `4.2.1`.
#[must_use]
pub fn level_of_release(text: &str) -> Option<u16> {
    let wanted = text.split('.').take(2).collect::<Vec<_>>().join(".");
    let fits = |name: &str| name == wanted || name.split('-').next() == Some(wanted.as_str());
    (LOWEST..=HIGHEST).rfind(|level| name_of(*level).is_some_and(fits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_stands_for_its_highest_level() {
        let known = ["4.0", "4.2-IV0", "4.2", "4.2.1", "4.4"].map(level_of_release);
        assert_eq!(known, [DEFAULT, 28, 29, 29, HIGHEST].map(Some));
        assert_eq!(["", "4", "3.2", "4.2-IV7", "4.20"].map(level_of_release), [None; 5]);
    }
}

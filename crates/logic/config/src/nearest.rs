//! Suggests the known key that is most similar to a misspelt key.

/// The candidate with the smallest edit distance, if that is at most a third of the name's length.
///
/// On a tie, the candidate whose length is closest to the name's wins, and then the earlier one.
pub fn nearest<'a>(name: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let start: String = name.chars().take(MAX_LENGTH).collect();
    let limit = start.chars().count() / 3;
    candidates
        .into_iter()
        .map(|candidate| {
            (
                strsim::levenshtein(&start, candidate),
                candidate.len().abs_diff(name.len()),
                candidate,
            )
        })
        .filter(|(distance, _, _)| *distance <= limit)
        .min_by_key(|(distance, difference, _)| (*distance, *difference))
        .map(|(_, _, candidate)| candidate)
}

/// Only this many characters of a name are compared. Kafka's longest key has about 60.
const MAX_LENGTH: usize = 128;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_key_is_found_and_nonsense_finds_none() {
        let known = ["log.dir", "log.dirs", "log.retention.ms", "num.partitions"];
        assert_eq!(nearest("log.dirz", known), Some("log.dirs"));
        assert_eq!(nearest("num.partition", known), Some("num.partitions"));
        assert_eq!(nearest("something.else.entirely", known), None);
        assert_eq!(nearest("", known), None);
    }
}

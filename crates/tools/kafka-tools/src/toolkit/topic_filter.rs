//! Topics selected by a regular expression, as in `--topic`.

use anyhow::{Context as _, Result};
use regex::Regex;

/// A regular expression that selects topics. As in Kafka's `IncludeList`, commas separate alternatives, and the whole
/// name must match.
#[derive(Debug)]
pub(crate) struct TopicFilter {
    pattern: Regex,
}

impl TopicFilter {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let quote = |letter: char| matches!(letter, '"' | '\'');
        let text = text.trim().replace(',', "|").replace(' ', "");
        let text = text.trim_start_matches(quote).trim_end_matches(quote);
        let pattern = config::compile_whole_match(text).with_context(|| format!("{text} is an invalid regex."))?;
        Ok(Self { pattern })
    }

    /// Matches every topic.
    pub(crate) fn all() -> Result<Self> {
        Self::parse(".*")
    }

    pub(crate) fn includes(&self, topic: &str) -> bool {
        self.pattern.is_match(topic)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_whole_name_matches_one_of_the_alternatives() {
        let filter = TopicFilter::parse(" 'a.*, b' ").unwrap();
        assert!(filter.includes("a") && filter.includes("abc") && filter.includes("b"));
        assert!(!filter.includes("bc") && !filter.includes("xa"));
        assert!(TopicFilter::all().unwrap().includes("any"));
        TopicFilter::parse("(").unwrap_err();
        TopicFilter::parse("a)|(b").unwrap_err();
    }
}

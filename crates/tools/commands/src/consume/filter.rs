//! The options that select the records to print.

use std::cell::Cell;

use admin::printable::starts_binary;
use clap::Args;
use regex::bytes::Regex;
use terminal::clients::RawHeaders;
use terminal::pair::parse_pair;

use crate::record_format::Parts;

/// Regular expressions, all of which a record must match. They match anywhere in the bytes, and never match a null.
#[derive(Debug, Args)]
pub(super) struct Filter {
    /// Only records whose key or value contains this regular expression
    #[arg(long, value_name = "REGEX", value_parser = Regex::new)]
    filter: Option<Regex>,
    /// Only records whose key contains this regular expression; ^KEY$ finds one key
    #[arg(long, value_name = "REGEX", value_parser = Regex::new)]
    filter_key: Option<Regex>,
    /// Only records whose value contains this regular expression
    #[arg(long, value_name = "REGEX", value_parser = Regex::new)]
    filter_value: Option<Regex>,
    /// Only records with such a header; may be given more than once
    #[arg(long, value_name = "NAME=REGEX", value_parser = parse_header)]
    filter_header: Vec<(String, Regex)>,
    /// The records that haven't matched, and whose filtered key or value is binary.
    #[arg(skip)]
    unread: Cell<u64>,
}

impl Filter {
    pub(super) fn matches(&self, record: &impl RawHeaders, parts: &Parts<'_>) -> bool {
        let has = |pattern: &Regex, bytes: Option<&[u8]>| bytes.is_some_and(|bytes| pattern.is_match(bytes));
        let (key, value) = (parts.key.filtered(), parts.value.filtered());
        let is_match = self.filter.iter().all(|it| has(it, key) || has(it, value))
            && self.filter_key.iter().all(|it| has(it, key))
            && self.filter_value.iter().all(|it| has(it, value))
            && self.filter_header.iter().all(|(name, pattern)| {
                let mut headers = record.raw_headers();
                headers.any(|(key, value)| key == name.as_bytes() && has(pattern, value))
            });
        let is_unread = |own: Option<&Regex>, bytes: Option<&[u8]>| {
            (own.is_some() || self.filter.is_some()) && bytes.is_some_and(starts_binary)
        };
        if !is_match && (is_unread(self.filter_key.as_ref(), key) || is_unread(self.filter_value.as_ref(), value)) {
            self.unread.set(self.unread.get() + 1);
        }
        is_match
    }

    /// Says how many records were left out although the filter couldn't read them.
    pub(super) fn warning(&self) -> Option<String> {
        let count = self.unread.get();
        (count > 0).then(|| format!(
            "warning: the filter left out {count} record(s) with a binary key or value, in which it can't find numbers \
             or field names. --decode filters records with a schema as JSON"
        ))
    }
}

fn parse_header(text: &str) -> Result<(String, Regex), String> {
    let (name, pattern) = parse_pair(text)?;
    Ok((name, Regex::new(&pattern).map_err(|error| error.to_string())?))
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches as _;
    use rdkafka::message::{Header, OwnedHeaders, OwnedMessage, Timestamp};

    use super::*;

    #[test]
    fn a_record_must_match_every_filter() {
        let headers = OwnedHeaders::new().insert(Header {
            key: "source",
            value: Some("web"),
        });
        let value = Some(b"\xff paid".to_vec());
        let record = OwnedMessage::new(
            value,
            None,
            "t".to_owned(),
            Timestamp::NotAvailable,
            0,
            0,
            Some(headers),
        );
        for (line, expected) in [
            ("", true),
            ("--filter pa.d", true),
            ("--filter web", false),
            ("--filter-key .*", false),
            ("--filter-value (?i)PAID$ --filter-header source=^web$", true),
            ("--filter-value paid --filter-header other=web", false),
        ] {
            let command = Filter::augment_args(clap::Command::new("").no_binary_name(true));
            let filter = Filter::from_arg_matches(&command.get_matches_from(line.split_whitespace())).unwrap();
            assert_eq!(filter.matches(&record, &Parts::of(&record)), expected, "{line}");
            let is_unread = !expected && !line.contains("--filter-key");
            assert_eq!(filter.warning().is_some(), is_unread, "{line}");
        }
    }
}

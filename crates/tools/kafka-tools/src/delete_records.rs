//! `kafka-delete-records` (`DeleteRecordsCommand`).

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;

use admin::brokers::Brokers;
use admin::groups::TopicPartition;
use admin::partitions::leaders;
use admin::text_files::{parse_json, read_text};
use admin::topics::delete_records;
use anyhow::{Context as _, Result, bail};
use serde::Deserialize;

use crate::toolkit::connect::{BOOTSTRAP_SERVER, COMMAND_CONFIG, connection};
use crate::toolkit::kafka_words::exception;
use crate::toolkit::options::{OptionSpec, Options, value};
use crate::toolkit::report::write_line;

pub(super) const OPTIONS: &[OptionSpec] = &[
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    value(
        "offset-json-file",
        "Offset json file path",
        "A file such as {\"partitions\":[{\"topic\": \"foo\", \"partition\": 1, \"offset\": 1}], \"version\":1}.",
    ),
];

#[derive(Debug, Deserialize)]
struct File {
    #[serde(default = "first_version")]
    version: i32,
    partitions: Option<Vec<FilePartition>>,
}

#[derive(Debug, Deserialize)]
struct FilePartition {
    topic: String,
    partition: i32,
    offset: i64,
}

fn first_version() -> i32 {
    1
}

pub(super) async fn run(options: &Options) -> Result<ExitCode> {
    options.require(&["bootstrap-server", "offset-json-file"])?;
    let connection = connection(options)?;
    let path = options.value("offset-json-file")?.unwrap_or_default();
    let offsets = parse(&read_text(Path::new(path))?).with_context(|| path.to_owned())?;
    write_line("Executing records delete operation")?;
    let (mut brokers, metadata) = Brokers::of(&connection).await?;
    let results = delete_records(&mut brokers, &leaders(&metadata), &offsets, connection.timeout_ms()).await?;
    write_line("Records delete operation completed:")?;
    let failed = results.values().filter(|result| result.is_err()).count();
    for ((topic, partition), result) in results {
        write_line(&match result {
            Ok(low_watermark) => format!("partition: {topic}-{partition}\tlow_watermark: {low_watermark}"),
            Err(code) => format!("partition: {topic}-{partition}\terror: {}", exception(code, None)),
        })?;
    }
    if failed > 0 {
        bail!("the records of {failed} partition(s) were not deleted");
    }
    Ok(ExitCode::SUCCESS)
}

fn parse(text: &str) -> Result<BTreeMap<TopicPartition, i64>> {
    let file: File = parse_json(text)?;
    if file.version != 1 {
        bail!("Not supported version field value {}", file.version);
    }
    let mut offsets = BTreeMap::new();
    let mut twice = Vec::new();
    for one in file.partitions.context("Missing partitions field")? {
        let name = format!("{}-{}", one.topic, one.partition);
        if offsets.insert((one.topic, one.partition), one.offset).is_some() {
            twice.push(name);
        }
    }
    if !twice.is_empty() {
        bail!(
            "Offset json file contains duplicate topic partitions: {}",
            twice.join(",")
        );
    }
    Ok(offsets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_may_be_in_the_file_only_once() {
        let one = r#"{"topic":"a","partition":1,"offset":5}"#;
        let read = parse(&format!(r#"{{"version":1,"partitions":[{one}]}}"#)).unwrap();
        assert_eq!(read, BTreeMap::from([(("a".to_owned(), 1), 5)]));
        let error = |text: &str| parse(text).unwrap_err().to_string();
        assert!(error(&format!(r#"{{"partitions":[{one},{one}]}}"#)).ends_with("duplicate topic partitions: a-1"));
        assert_eq!(error("{}"), "Missing partitions field");
        assert_eq!(error(r#"{"version":2}"#), "Not supported version field value 2");
        assert_eq!(error("x"), "The input string is not a valid JSON");
    }
}

//! Defines the options of `kafka-dump-log`, and dumps each file according to its extension.

use std::io::{self, BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, anyhow};
use terminal::output::{note, write_line};

use super::batches::LogDump;
use super::segment::Findings;
use super::{indexes, producers};
use crate::toolkit::options::{OptionSpec, Options, flag, optional, value};

pub(crate) const OPTIONS: &[OptionSpec] = &[
    value("files", "file1,file2", "Logs, indexes and producer snapshots."),
    flag("deep-iteration", "Show each record, not only each batch."),
    flag("print-data-log", "Show keys and values, too. Each decoder implies it."),
    flag("skip-record-metadata", "Show only keys and values of records."),
    flag(
        "verify-index-only",
        "Compare an index with its log, and show no entries.",
    ),
    flag(
        "index-sanity-check",
        "Check only the size and the last entry of an index.",
    ),
    value("max-bytes", "size", "Read only this many bytes of each log."),
    value("max-message-size", "size", "No effect: batches can have any size."),
    optional(
        "key-decoder-class",
        "class",
        "Kafka's StringDecoder, IntegerDecoder or LongDecoder.",
    ),
    optional("value-decoder-class", "class", "The same for values."),
    flag("offsets-decoder", "Decode the records of __consumer_offsets."),
    flag("transaction-log-decoder", "Decode the records of __transaction_state."),
    flag("cluster-metadata-decoder", "Not supported."),
    flag("remote-log-metadata-decoder", "Not supported."),
    flag(
        "share-group-state-decoder",
        "Decode the records of __share_group_state.",
    ),
];

pub(crate) fn run(options: &Options) -> Result<ExitCode> {
    options.require(&["files"])?;
    options.refuse(&["cluster-metadata-decoder", "remote-log-metadata-decoder"])?;
    options.number::<u32>("max-message-size")?;
    let log = LogDump::new(options)?;
    for name in options.value("files")?.unwrap_or_default().split_terminator(',') {
        // Like Java, remove doubled slashes.
        let path: PathBuf = Path::new(name).components().collect();
        write_line(&format!("Dumping {}", path.display()))?;
        let mut out = BufWriter::new(io::stdout().lock());
        let mut findings = Findings::default();
        let dumped = match path.extension().and_then(|suffix| suffix.to_str()) {
            Some("log") => log.dump(&path, &mut out, &mut findings),
            Some("index") => indexes::dump_offsets(&path, options, &mut out, &mut findings),
            Some("timeindex") => indexes::dump_times(&path, options, &mut out, &mut findings),
            Some("txnindex") => producers::dump_aborted(&path, &mut out),
            Some("snapshot") => producers::dump_snapshot(&path, &mut out),
            Some("checkpoint") => Err(anyhow!("KRaft snapshots are not supported by klamm")),
            _ => {
                note(&format!("Ignoring unknown file {}", path.display()));
                Ok(())
            }
        };
        out.flush()?;
        findings.print(&path);
        dumped.with_context(|| path.display().to_string())?;
    }
    Ok(ExitCode::SUCCESS)
}

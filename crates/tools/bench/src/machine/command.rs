//! The options of `klamm bench machine`, the measurement and its result.

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;
use terminal::file_limit::raise_file_limit;
use terminal::output::{Output, table};
use terminal::size::{parse_bytes, parse_record_size};

use super::copies::{self, Party, Replicas};
use crate::batches::PreparedBatch;
use crate::produce::{BATCH_SIZE, SIZE};

/// `klamm bench machine`.
#[derive(Debug, Args)]
pub struct MachineArgs {
    /// Bytes to write and read, rounded up to whole batches. Each replica needs this much disk space
    #[arg(long, value_name = "SIZE", default_value = "1GB", value_parser = parse_bytes)]
    bytes: u64,
    /// Size of each write
    #[arg(long, value_name = "SIZE", default_value = BATCH_SIZE, value_parser = parse_record_size::<1, 1_000_000>)]
    batch_size: u32,
    /// Number of files that get each byte
    #[arg(short, long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=9))]
    replication_factor: u32,
    /// Number of clients; each has its own leader, followers and files
    #[arg(short, long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=256))]
    connections: u32,
    /// Directory on the disk to measure. No file remains there
    #[arg(long, default_value = ".")]
    dir: PathBuf,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Measured {
    operation: &'static str,
    /// The bytes of each direction, before replication.
    bytes: u64,
    replication_factor: u32,
    connections: u32,
    produce: Speed,
    consume: Speed,
    /// Plain writers that sync, one for each replica.
    disk: Speed,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Speed {
    seconds: f64,
    mb_per_second: f64,
    /// The CPU time of all threads, including the clients.
    cpu_seconds_per_gb: f64,
}

impl MachineArgs {
    pub(crate) fn run(self) -> Result<()> {
        ensure!(self.bytes > 0, "--bytes must be more than 0");
        raise_file_limit();
        let batch = PreparedBatch::new(self.batch_size, SIZE.min(self.batch_size), "none")?.bytes;
        let round_bytes = batch.len() as u64 * u64::from(self.connections);
        let times = self.bytes.div_ceil(round_bytes);
        let bytes = times * round_bytes;
        let partitions = (0..self.connections).map(|_| Replicas::create(&self.dir, self.replication_factor));
        let partitions = partitions.collect::<Result<Vec<_>>>()?;
        let produce = measure(bytes, partitions.iter().map(|files| files.produce(&batch, times)))
            .with_context(|| format!("writing to {} failed", self.dir.display()))?;
        let consume = measure(bytes, partitions.iter().map(|files| files.consume(batch.len(), times)))
            .with_context(|| format!("reading from {} failed", self.dir.display()))?;
        drop(partitions);
        let files = Replicas::create(&self.dir, self.replication_factor)?;
        let writers = files.write_synced(&batch, times * u64::from(self.connections));
        let disk = measure(bytes, std::iter::once(Ok(writers)))
            .with_context(|| format!("syncing to {} failed", self.dir.display()))?;
        let result = Measured {
            operation: "machine",
            bytes,
            replication_factor: self.replication_factor,
            connections: self.connections,
            produce,
            consume,
            disk,
        };
        self.output.write(&result, render)
    }
}

fn measure<'a>(bytes: u64, partitions: impl Iterator<Item = Result<Vec<Party<'a>>>>) -> Result<Speed> {
    let mut parties = Vec::new();
    for partition in partitions {
        parties.extend(partition?);
    }
    let (began, cpu_before) = (Instant::now(), cpu_seconds());
    copies::run(parties)?;
    let seconds = began.elapsed().as_secs_f64();
    Ok(Speed {
        seconds,
        mb_per_second: bytes as f64 / 1e6 / seconds,
        cpu_seconds_per_gb: (cpu_seconds() - cpu_before) / (bytes as f64 / 1e9),
    })
}

fn cpu_seconds() -> f64 {
    let time = clock_gettime(ClockId::ProcessCPUTime);
    time.tv_sec as f64 + time.tv_nsec as f64 / 1e9
}

fn render(result: &Measured) -> String {
    let rows = [
        ("produce", &result.produce),
        ("consume", &result.consume),
        ("disk", &result.disk),
    ]
    .map(|(name, speed)| {
        [
            name.to_owned(),
            format!("{:.3}", speed.seconds),
            format!("{:.1}", speed.mb_per_second),
            format!("{:.2}", speed.cpu_seconds_per_gb),
        ]
    });
    table(&["copies of", "seconds", "MB/s", "CPU s/GB"], rows)
}

//! The measurements of the machine without brokers, and of one core against two.
//!
//! The cores are compared with a single node. Three nodes would use a second core even if each had one global lock.

use super::loaded::{json_of, number};
use super::memory::WarmMemory;
use super::results::Figures;
use super::session::Session;
use super::throughput::{RECORDS, WRITE_MEMORY};

/// The number of cores, and their list for `taskset`.
const CORES: [(u8, &str); 2] = [(1, "0"), (2, "0,1")];
/// The end of each measurement's name, its records, and its options of `klamm bench produce`.
const LOADS: [(&str, u64, &str); 2] = [
    ("zstd", 2 * RECORDS, "--prepared --connections 4 --codec zstd"),
    ("small", 100_000, "--prepared --connections 4 --batch-size 1KB"),
];
/// The free memory for one replica of these loads.
const MEMORY: u64 = 512 << 20;

pub(super) fn measure(session: &Session<'_>) -> anyhow::Result<()> {
    session.attempt("machine", |name| {
        let _memory = WarmMemory::prepare(session.scaled(WRITE_MEMORY))?;
        session.repeat(name, || copy(session))
    });
    for (load, count, options) in LOADS {
        for (cores, list) in CORES {
            session.attempt(&format!("cores-{cores}-{load}"), |name| {
                let mut nodes = session.prepare(&session.programs.on_cores(list), name, 1)?;
                nodes.start(0)?;
                let loaded = session.loaded(&nodes);
                loaded.repeat_warm(name, MEMORY, || loaded.produce(count, options))?;
                nodes.wipe()
            });
        }
    }
    Ok(())
}

/// Copies the bytes of the measurement `prepared` without brokers.
fn copy(session: &Session<'_>) -> anyhow::Result<Figures> {
    let bytes = format!("{}KB", session.scaled(RECORDS));
    let mut command = session.programs.klamm_command();
    command.args(["bench", "machine", "--output", "json", "--bytes", &bytes, "--dir"]);
    rustix::fs::sync();
    let result = json_of(command.arg(session.folder))?;
    Ok(vec![
        ("produce-mb", number(&result["produce"], "mbPerSecond")),
        ("produce-cpu", number(&result["produce"], "cpuSecondsPerGb")),
        ("disk-mb", number(&result["disk"], "mbPerSecond")),
        ("disk-cpu", number(&result["disk"], "cpuSecondsPerGb")),
        ("consume-mb", number(&result["consume"], "mbPerSecond")),
        ("consume-cpu", number(&result["consume"], "cpuSecondsPerGb")),
    ])
}

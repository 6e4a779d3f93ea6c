//! Data about processes and the machine from /proc.

use std::fs;

use anyhow::{Context as _, anyhow};

/// The unit of CPU times in /proc is always a hundredth of a second.
const TICKS_A_SECOND: f64 = 100.0;

/// The total CPU time of these processes in seconds.
pub(super) fn cpu_seconds(pids: &[u32]) -> anyhow::Result<f64> {
    let seconds = |pid| {
        let stat = read(&format!("/proc/{pid}/stat"))?;
        process_seconds(&stat, 11).with_context(|| format!("/proc/{pid}/stat: {stat}"))
    };
    pids.iter().map(seconds).sum()
}

/// The CPU time of the JVM's compiler threads in these processes, in seconds.
pub(super) fn compiler_seconds(pids: &[u32]) -> f64 {
    let threads = pids
        .iter()
        .flat_map(|pid| fs::read_dir(format!("/proc/{pid}/task")))
        .flatten()
        .flatten();
    // A thread may end before its file is read.
    let stats = threads.flat_map(|thread| fs::read_to_string(thread.path().join("stat")));
    stats
        .filter(|stat| stat.contains(" CompilerThre)"))
        .filter_map(|stat| process_seconds(&stat, 11))
        .sum()
}

/// The CPU time of this program's finished child processes, which are the load generators.
pub(super) fn children_seconds() -> anyhow::Result<f64> {
    let stat = read("/proc/self/stat")?;
    process_seconds(&stat, 13).with_context(|| format!("/proc/self/stat: {stat}"))
}

/// Adds up the user time and the system time in a /proc `stat` line. `first` is the index of the user time, counted
/// from the field after the process name. Earlier fields are skipped, because the name may contain spaces.
fn process_seconds(stat: &str, first: usize) -> Option<f64> {
    let (_, after_name) = stat.rsplit_once(')')?;
    let mut fields = after_name.split_whitespace().skip(first);
    let user: f64 = fields.next()?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some((user + system) / TICKS_A_SECOND)
}

/// The CPU time of all processes since the boot, in seconds.
pub(super) fn machine_seconds() -> anyhow::Result<f64> {
    busy_seconds(&read("/proc/stat")?).ok_or_else(|| anyhow!("/proc/stat has an unknown format"))
}

/// Adds up the CPU times in /proc/stat, except idle time and I/O wait.
fn busy_seconds(stat: &str) -> Option<f64> {
    let fields: Vec<f64> = stat
        .lines()
        .next()?
        .strip_prefix("cpu ")?
        .split_whitespace()
        .filter_map(|field| field.parse().ok())
        .collect();
    let busy = [0, 1, 2, 5, 6, 7].iter().map(|at| fields.get(*at).copied());
    Some(busy.sum::<Option<f64>>()? / TICKS_A_SECOND)
}

/// The resident memory of a process, in bytes.
pub(super) fn rss_bytes(pid: u32) -> anyhow::Result<f64> {
    memory(pid, "VmRSS:")
}

/// The resident memory that no file backs, in bytes. It excludes the program's pages, which all nodes of a machine share.
pub(super) fn private_bytes(pid: u32) -> anyhow::Result<f64> {
    memory(pid, "RssAnon:")
}

fn memory(pid: u32, field: &str) -> anyhow::Result<f64> {
    let status = read(&format!("/proc/{pid}/status"))?;
    bytes_in(&status, field).with_context(|| format!("/proc/{pid}/status has no {field}"))
}

fn bytes_in(status: &str, field: &str) -> Option<f64> {
    let line = status.lines().find_map(|line| line.strip_prefix(field))?;
    let kib: f64 = line.split_whitespace().next()?.parse().ok()?;
    Some(kib * 1024.0)
}

fn read(path: &str) -> anyhow::Result<String> {
    fs::read_to_string(path).with_context(|| format!("can't read {path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_numbers_are_found_after_any_process_name() {
        let stat = "42 (a) b) S 1 2 3 4 5 6 7 8 9 10 250 50 700 30 20 0 3 0";
        assert_eq!(process_seconds(stat, 11), Some(3.0));
        assert_eq!(process_seconds(stat, 13), Some(7.3));
        assert_eq!(process_seconds("no", 11), None);
        assert_eq!(busy_seconds("cpu  100 20 30 900 50 4 5 1 0 0\ncpu0 1"), Some(1.6));
        assert_eq!(
            bytes_in("VmPeak: 9 kB\nVmRSS:\t  2048 kB\n", "VmRSS:"),
            Some(2_097_152.0)
        );
    }

    #[test]
    fn this_process_has_time_and_memory() {
        let own = std::process::id();
        assert!(rss_bytes(own).unwrap() > 100_000.0);
        assert!(private_bytes(own).unwrap() > 10_000.0);
        assert!(cpu_seconds(&[own]).unwrap() <= machine_seconds().unwrap());
        assert!(children_seconds().unwrap() >= 0.0);
    }
}

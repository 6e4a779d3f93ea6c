//! Reads how long the kernel has kept this process from running. Other systems than Linux lack the files, and get zeros.

use std::fs::{read_dir, read_to_string};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// What CPU limits have done so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Throttling {
    /// The periods in which a limit applied.
    pub periods: u64,
    /// The time for which it stopped threads, summed over the cores.
    pub time: Duration,
}

/// The files `cpu.stat` of this process's cgroup and of those above it, in version 1 or 2.
#[derive(Debug)]
pub struct CpuLimits(Vec<PathBuf>);

impl CpuLimits {
    /// Those that apply now. A running process can be moved to another cgroup.
    pub fn of_process() -> Self {
        let groups = read_to_string("/proc/self/cgroup").unwrap_or_default();
        Self::below(Path::new("/sys/fs/cgroup"), &groups)
    }

    /// In a container, the path may be the host's, and the container's cgroup is at the root. The ancestors include it.
    fn below(root: &Path, groups: &str) -> Self {
        let mut files = Vec::new();
        for (controllers, path) in groups
            .lines()
            .filter_map(|line| line.split_once(':')?.1.split_once(":/"))
        {
            let mount = match controllers {
                "" => root.to_owned(),
                _ if controllers.split(',').any(|name| name == "cpu") => root.join("cpu"),
                _ => continue,
            };
            files.extend(
                Path::new(path)
                    .ancestors()
                    .map(|group| mount.join(group).join("cpu.stat")),
            );
        }
        Self(files)
    }

    /// The sum over the cgroups.
    pub fn throttling(&self) -> Throttling {
        let mut sum = Throttling::default();
        let text: String = self.0.iter().filter_map(|file| read_to_string(file).ok()).collect();
        for (key, value) in text.lines().filter_map(|line| line.split_once(' ')) {
            match (key, value.parse::<u64>()) {
                ("nr_periods", Ok(periods)) => sum.periods += periods,
                ("throttled_time", Ok(nanos)) => sum.time += Duration::from_nanos(nanos),
                ("throttled_usec", Ok(micros)) => sum.time += Duration::from_micros(micros),
                _ => {}
            }
        }
        sum
    }
}

/// The time for which this process's living threads were ready to run, but had no core.
pub fn run_queue_time() -> Duration {
    let threads = read_dir("/proc/self/task").into_iter().flatten().flatten();
    let nanos = threads.filter_map(|thread| {
        let text = read_to_string(thread.path().join("schedstat")).ok()?;
        text.split(' ').nth(1)?.parse::<u64>().ok()
    });
    nanos.map(Duration::from_nanos).sum()
}

/// How the cores on which this process may run have spent their time, in the kernel's ticks. All programs count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CoreTicks {
    /// The ticks in which a core had nothing to run.
    pub idle: u64,
    /// All ticks.
    pub total: u64,
}

impl CoreTicks {
    /// The totals since the machine's start.
    pub fn now() -> Self {
        let read = |path| read_to_string(path).unwrap_or_default();
        Self::parse(&read("/proc/self/status"), &read("/proc/stat"))
    }

    fn parse(status: &str, stat: &str) -> Self {
        let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:"));
        let allowed = Vec::from_iter(list.unwrap_or_default().trim().split(',').filter_map(|range| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            Some(first.parse::<u32>().ok()?..=last.parse().ok()?)
        }));
        let is_allowed = |core: u32| allowed.iter().any(|range| range.contains(&core));
        let mut sum = Self::default();
        for (core, ticks) in stat
            .lines()
            .filter_map(|line| line.strip_prefix("cpu")?.split_once(' '))
        {
            let ticks = Vec::from_iter(ticks.split_whitespace().filter_map(|count| count.parse::<u64>().ok()));
            // The columns after these repeat a part of the first two.
            if let [user, nice, system, idle, io_wait, irq, soft_irq, steal, ..] = ticks[..]
                && core.parse().is_ok_and(is_allowed)
            {
                sum.idle += idle + io_wait;
                sum.total += user + nice + system + idle + io_wait + irq + soft_irq + steal;
            }
        }
        sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_cores_that_the_process_may_use_are_counted() {
        let cores = (0..5).map(|core| format!("cpu{core} 1 1 1 {} 1 1 1 1 7 7\n", 10 << core));
        let stat = format!("cpu  5 5 5 310 5 5 5 5 35 35\n{}intr 9 9\n", String::from_iter(cores));
        let found = CoreTicks::parse("Cpus_allowed:\t0d\nCpus_allowed_list:\t0,2-3\n", &stat);
        assert_eq!(found, CoreTicks { idle: 133, total: 151 });
        assert_eq!(CoreTicks::parse("", ""), CoreTicks::default());
        assert_eq!(CoreTicks::now().total > 0, cfg!(target_os = "linux"));
    }

    #[test]
    fn a_limit_is_found_in_both_versions_on_a_parent_and_in_a_container() {
        for (groups, folder, time) in [
            ("0::/\n", "", "throttled_usec 5000"),
            ("0::/pod/a:b\n", "pod", "throttled_usec 5000"),
            (
                "3:cpuset:/a\n2:cpu,cpuacct:/a\n0::/\n",
                "cpu/a",
                "throttled_time 5000000",
            ),
            ("1:cpu:/docker/abc\n", "cpu", "throttled_time 5000000"),
        ] {
            let root = tempfile::tempdir().unwrap();
            let folder = root.path().join(folder);
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(folder.join("cpu.stat"), format!("nr_periods 7\n{time}\n")).unwrap();
            let found = CpuLimits::below(root.path(), groups).throttling();
            assert_eq!((found.periods, found.time.as_millis()), (7, 5), "{groups}");
        }
    }
}

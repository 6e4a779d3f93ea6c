//! Finds the memory that Linux lets this process use.

use std::path::{Path, PathBuf};

use crate::portable::MemoryNow;

/// The limit is the lowest of the machine's memory and the limits of this process's cgroup and its ancestors. The page cache
/// is measured as the kernel does for its dirty threshold: for the machine, and for a cgroup of version 2. `read` reads a file.
pub(crate) fn measure(read: &dyn Fn(&Path) -> Option<String>) -> Option<MemoryNow> {
    let text = |path: &Path| read(path).unwrap_or_default();
    let machine = text("/proc/meminfo".as_ref());
    let of_machine = |key| figure(&machine, key).map(|kib| kib.saturating_mul(1024));
    let mut limits = Vec::from_iter(of_machine("MemTotal:"));
    let free_or_cached: Option<u64> = ["MemFree:", "Active(file):", "Inactive(file):"]
        .into_iter()
        .map(of_machine)
        .sum();
    let mut page_cache_bytes = free_or_cached.unwrap_or(u64::MAX);
    let cgroups = text("/proc/self/cgroup".as_ref());
    for mount in text("/proc/self/mountinfo".as_ref()).lines().filter_map(Mount::parse) {
        let Some(own) = mount.own_directory(&cgroups) else {
            continue;
        };
        let stat = text(&own.join("memory.stat"));
        let cached = figure(&stat, "active_file ").unwrap_or(0) + figure(&stat, "inactive_file ").unwrap_or(0);
        for directory in own.ancestors().take_while(|it| it.starts_with(&mount.point)) {
            // Above `memory.high`, the kernel all but stops the process.
            let number = |file: &str| figure(&text(&directory.join(file)), "");
            let files = ["memory.max", "memory.high", "memory.limit_in_bytes"];
            let Some(limit) = files.into_iter().filter_map(number).min() else {
                continue;
            };
            limits.push(limit);
            if let Some(used) = number("memory.current") {
                page_cache_bytes = page_cache_bytes.min(cached + limit.saturating_sub(used));
            }
        }
        // Version 1 also tells the limit of the ancestors that a container can't see.
        limits.extend(figure(&stat, "hierarchical_memory_limit "));
    }
    Some(MemoryNow {
        limit_bytes: limits.into_iter().min()?,
        page_cache_bytes,
    })
}

/// The number after `key`, which begins a line.
fn figure(text: &str, key: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(key))?;
    rest.split_whitespace().next()?.parse().ok()
}

/// A mounted hierarchy of cgroups that may limit memory.
struct Mount {
    /// The cgroup that appears at `point`.
    root: PathBuf,
    point: PathBuf,
    /// The hierarchy's name in `/proc/self/cgroup`. It is empty for version 2.
    controller: &'static str,
}

impl Mount {
    fn parse(line: &str) -> Option<Self> {
        let (place, kind) = line.split_once(" - ")?;
        let controller = match kind.split_once(' ')? {
            ("cgroup2", _) => "",
            ("cgroup", options) if options.split([' ', ',']).any(|it| it == "memory") => "memory",
            _ => return None,
        };
        let unescaped = |path: &str| PathBuf::from(path.replace("\\040", " ").replace("\\134", "\\"));
        let mut paths = place.split(' ').skip(3).map(unescaped);
        Some(Self {
            root: paths.next()?,
            point: paths.next()?,
            controller,
        })
    }

    /// `None` if this process's cgroup lies outside the mount.
    fn own_directory(&self, cgroups: &str) -> Option<PathBuf> {
        let mut lines = cgroups
            .lines()
            .filter_map(|line| line.split_once(':')?.1.split_once(':'));
        let (_, own) = lines.find(|(names, _)| names.split(',').any(|name| name == self.controller))?;
        let below = Path::new(own).strip_prefix(&self.root).ok()?;
        (!below.starts_with("..")).then(|| self.point.join(below))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const V1: &str = "40 36 0:36 /docker/x /cg rw shared:4 - cgroup cgroup rw,memory";
    const V2: &str = "46 36 0:42 / /cg rw - cgroup2 cgroup2 rw";

    fn limit(mounts: &str, cgroups: &str, files: &[(&str, &str)]) -> u64 {
        measured(mounts, cgroups, files).limit_bytes
    }

    fn measured(mounts: &str, cgroups: &str, files: &[(&str, &str)]) -> MemoryNow {
        let common = [
            (
                "/proc/meminfo",
                "MemTotal:   8 kB\nMemFree: 1 kB\nActive(file): 2 kB\nInactive(file): 3 kB\n",
            ),
            ("/proc/self/mountinfo", mounts),
            ("/proc/self/cgroup", cgroups),
        ];
        let read = |path: &Path| {
            let found = common.iter().chain(files).find(|(name, _)| Path::new(name) == path);
            found.map(|(_, text)| (*text).to_owned())
        };
        measure(&read).unwrap()
    }

    #[test]
    fn the_page_cache_has_what_the_heap_and_the_sockets_leave() {
        let tree = [
            ("/cg/a/memory.max", "500"),
            ("/cg/a/memory.current", "450"),
            (
                "/cg/a/memory.stat",
                "anon 200\nsock 100\ninactive_file 120\nactive_file 30\n",
            ),
        ];
        assert_eq!(measured(V2, "0::/a", &tree).page_cache_bytes, 200);
        assert_eq!(measured(V2, "0::/b", &tree).page_cache_bytes, 6 << 10);
    }

    #[test]
    fn the_lowest_limit_above_the_process_counts() {
        let tree = [
            ("/cg/a/b/memory.max", "max\n"),
            ("/cg/a/memory.max", "500\n"),
            ("/cg/c/memory.high", "300\n"),
        ];
        assert_eq!(limit(V2, "0::/a/b", &tree), 500);
        assert_eq!(limit(V2, "0::/c", &tree), 300);
        assert_eq!(limit(V2, "0::/d", &tree), 8192);
        assert_eq!(limit("", "", &tree), 8192);
    }

    #[test]
    fn a_container_finds_its_limit_with_and_without_a_namespace() {
        assert_eq!(limit(V2, "0::/", &[("/cg/memory.max", "500")]), 500);
        assert_eq!(limit(V2, "0::/../other", &[("/cg/memory.max", "500")]), 8192);
        let own = "5:cpu:/\n4:memory:/docker/x\n0::/";
        assert_eq!(limit(V1, own, &[("/cg/memory.limit_in_bytes", "600")]), 600);
        let unlimited = ("/cg/memory.limit_in_bytes", "9223372036854771712");
        assert_eq!(limit(V1, own, &[unlimited]), 8192);
        let hidden = ("/cg/memory.stat", "rss 1\nhierarchical_memory_limit 700\n");
        assert_eq!(limit(V1, own, &[unlimited, hidden]), 700);
    }
}

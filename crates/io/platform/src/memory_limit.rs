//! Finds the memory that Linux lets this process use.

use std::path::{Path, PathBuf};

/// The lowest of the machine's memory and the limits of this process's cgroup and its ancestors. `read` reads a file.
pub(crate) fn lowest(read: &dyn Fn(&Path) -> Option<String>) -> Option<u64> {
    let text = |path: &Path| read(path).unwrap_or_default();
    let machine = figure(&text("/proc/meminfo".as_ref()), "MemTotal:").map(|kib| kib.saturating_mul(1024));
    let mut limits = Vec::from_iter(machine);
    let cgroups = text("/proc/self/cgroup".as_ref());
    for mount in text("/proc/self/mountinfo".as_ref()).lines().filter_map(Mount::parse) {
        let Some(own) = mount.own_directory(&cgroups) else {
            continue;
        };
        for directory in own.ancestors().take_while(|it| it.starts_with(&mount.point)) {
            // Above `memory.high`, the kernel all but stops the process.
            for file in ["memory.max", "memory.high", "memory.limit_in_bytes"] {
                limits.extend(figure(&text(&directory.join(file)), ""));
            }
        }
        // Version 1 also tells the limit of the ancestors that a container can't see.
        limits.extend(figure(&text(&own.join("memory.stat")), "hierarchical_memory_limit "));
    }
    limits.into_iter().min()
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
        let common = [
            ("/proc/meminfo", "MemTotal:   8 kB\n"),
            ("/proc/self/mountinfo", mounts),
            ("/proc/self/cgroup", cgroups),
        ];
        let read = |path: &Path| {
            let found = common.iter().chain(files).find(|(name, _)| Path::new(name) == path);
            found.map(|(_, text)| (*text).to_owned())
        };
        lowest(&read).unwrap()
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

//! Finds a volume that `/etc/fstab` lists for a directory, and that isn't mounted.

use std::fs;
use std::path::{Path, PathBuf};

/// The mount point of that volume. `None` also on a system without these tables.
pub(crate) fn missing_mount(directory: &Path) -> Option<PathBuf> {
    let [listed, mounted] = ["/etc/fstab", "/proc/self/mounts"].map(fs::read_to_string);
    missing_in(&listed.ok()?, &mounted.ok()?, directory)
}

fn missing_in(listed: &str, mounted: &str, directory: &Path) -> Option<PathBuf> {
    let directory = resolved(&std::path::absolute(directory).ok()?);
    let depth = |point: &PathBuf| point.components().count();
    let mounted = mount_points(mounted).filter(|point| directory.starts_with(point));
    // The root is always there, also in a chroot whose table lacks it.
    let deepest = mounted.map(|point| depth(&point)).max().unwrap_or(1);
    // A file system in memory has no earlier data.
    let disks = listed
        .lines()
        .filter(|line| line.split_whitespace().nth(2) != Some("tmpfs"));
    let mut points = disks.flat_map(mount_points).map(|point| resolved(&point));
    points.find(|point| directory.starts_with(point) && depth(point) > deepest)
}

fn mount_points(table: &str) -> impl Iterator<Item = PathBuf> {
    let entries = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    let points = entries.filter_map(|line| line.split_whitespace().nth(1));
    points
        .filter(|point| point.starts_with('/'))
        .map(|point| point.replace("\\040", " ").into())
}

/// The path without symbolic links, as far as it exists.
fn resolved(path: &Path) -> PathBuf {
    let real = |part: &Path| Some(fs::canonicalize(part).ok()?.join(path.strip_prefix(part).ok()?));
    path.ancestors().find_map(real).unwrap_or_else(|| path.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_disk_below_the_directorys_present_volume_is_missing() {
        let listed =
            "# a /no/old ext4\nb / ext4 defaults\nc /no/my\\040disk/ xfs nofail\nd none swap\ne /no/memory tmpfs\n";
        let missing = |mounted: &str, directory: &str| missing_in(listed, mounted, Path::new(directory));
        assert_eq!(missing("b / ext4", "/no/my disk/kafka"), Some("/no/my disk".into()));
        assert_eq!(missing("b / ext4\nc /no/my\\040disk xfs", "/no/my disk/kafka"), None);
        assert_eq!(missing("f /no/my\\040disk/kafka ext4", "/no/my disk/kafka"), None);
        for directory in ["/no/old/kafka", "/no/memory/kafka", "/no/my disks"] {
            assert_eq!(missing("", directory), None, "{directory}");
        }
    }

    #[test]
    fn a_link_leads_to_the_mount_point() {
        let folder = tempfile::tempdir().unwrap();
        let [disk, link] = ["disk", "link"].map(|name| folder.path().canonicalize().unwrap().join(name));
        fs::create_dir(&disk).unwrap();
        std::os::unix::fs::symlink(&disk, &link).unwrap();
        let table = |point: &Path| format!("a {} ext4", point.display());
        assert_eq!(missing_in(&table(&disk), "", &link.join("kafka")), Some(disk.clone()));
        assert_eq!(missing_in(&table(&link), &table(&disk), &link.join("kafka")), None);
    }
}

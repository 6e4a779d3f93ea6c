//! Tells a volume from its snapshots, by the names that sysfs has for the block devices. ZFS has no such
//! device, but gives each dataset a random id, and a clone a new one.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

/// The files that name an NVMe, SCSI, virtio, Ceph, device-mapper or loop device. The names outlive a reboot.
const NAMES: [&str; 6] = [
    "wwid",
    "device/wwid",
    "serial",
    "device/image_id",
    "dm/uuid",
    "loop/backing_file",
];

/// The type that `statfs` reports for ZFS.
const ZFS: u32 = 0x2fc1_2fc1;

/// A text that a volume keeps for life, and that a new volume from its snapshot doesn't have. `None` if the system has none.
pub fn volume_id(path: &Path) -> Option<String> {
    if u32::try_from(rustix::fs::statfs(path).ok()?.f_type) == Ok(ZFS) {
        return Some(format!("zfs-{:016x}", rustix::fs::statvfs(path).ok()?.f_fsid));
    }
    let device = rustix::fs::stat(path).ok()?.st_dev;
    let (major, minor) = (rustix::fs::major(device), rustix::fs::minor(device));
    id_of(Path::new(&format!("/sys/dev/block/{major}:{minor}")))
}

fn id_of(device: &Path) -> Option<String> {
    let names = Vec::from_iter(names_of(device));
    (!names.is_empty()).then(|| names.join(" "))
}

/// A snapshot of a disk repeats the ids of LVM and LUKS, so the devices below count too. All paths to one disk have one name.
fn names_of(device: &Path) -> BTreeSet<String> {
    let disk = device.join(if device.join("partition").exists() { ".." } else { "." });
    let own = NAMES.iter().find_map(|name| fs::read(disk.join(name)).ok());
    let own = own.map(|name| String::from_utf8_lossy(&name).trim().to_owned());
    let below = fs::read_dir(disk.join("slaves")).into_iter().flatten().flatten();
    let names = below.flat_map(|entry| names_of(&entry.path())).chain(own);
    names.filter(|name| !name.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn a_logical_volume_is_named_by_the_disks_below_it_too() {
        let sysfs = tempfile::tempdir().unwrap();
        let at = |path: &str| sysfs.path().join(path);
        for folder in ["dm-0/dm", "dm-0/slaves", "nvme1n1/nvme1n1p1", "vda"] {
            fs::create_dir_all(at(folder)).unwrap();
        }
        for (file, text) in [
            ("dm-0/dm/uuid", "LVM-a\n"),
            ("nvme1n1/wwid", "nvme.vol1\n"),
            ("nvme1n1/nvme1n1p1/partition", "1\n"),
            ("vda/serial", ""),
        ] {
            fs::write(at(file), text).unwrap();
        }
        symlink(at("nvme1n1/nvme1n1p1"), at("dm-0/slaves/nvme1n1p1")).unwrap();
        assert_eq!(id_of(&at("dm-0")).as_deref(), Some("LVM-a nvme.vol1"));
        assert_eq!(id_of(&at("vda")), None);
        assert_eq!(id_of(&at("absent")), None);
    }
}

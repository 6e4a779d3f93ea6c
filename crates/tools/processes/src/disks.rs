//! A separate file system for each node, stored in an image file. A simulated power cut discards all its unsynced data.
//! The file system is also small enough for a test to fill it.
//!
//! ```text
//! node2.ext4 ── loop device ── node2/ ── log/  the node's log.dirs
//!                                     └─ ballast  a file that fills the disk, when a full disk is simulated
//! ```
//!
//! `xfs_io -x -c shutdown` simulates the power cut: from then on, the file system writes nothing to its device, so
//! dirty pages are lost. This needs root, loop devices, `mkfs.ext4` and `xfs_io`.
//!
//! The image files are kept in memory (`/dev/shm`) if there is enough space. On a busy host disk, a sync could take
//! longer than 10 s, and all nodes would take their directories offline at the same time.

use std::fs::{self, OpenOptions};
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rustix::fs::{FallocateFlags, fallocate, statvfs};

use super::tool::run_tool;
use super::trail::{Resource, Trail};

/// The size of each file system. The files are sparse, so they only need space for written blocks.
const BYTES: u64 = 4 << 30;
/// The bytes-per-inode ratio for `mkfs.ext4`. It is higher than the default, so that the inode table takes less space.
const BYTES_PER_INODE: &str = "65536";
/// The sizes of the last writes that fill a disk.
const PIECES: [usize; 2] = [4096, 1];
/// The in-memory folder for disk images, and the free space that it must have to be used.
const MEMORY: &str = "/dev/shm";
const FREE_MEMORY: u64 = 4 << 30;
/// The time limit for a killed process to close its files.
const RELEASED_WITHIN: Duration = Duration::from_secs(10);
/// The pause between two attempts to unmount or mount a disk.
const PAUSE: Duration = Duration::from_millis(20);

/// A disk of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskRole {
    /// The disk of `log.dirs`. It also contains the metadata log, unless that has a separate disk.
    Data,
    /// The disk of `metadata.log.dir`, if the node has one.
    Metadata,
}

/// A node's file system in an image file. When this value is dropped, the file system is unmounted. The image file is
/// deleted if it is in `/dev/shm`.
#[derive(Debug)]
pub struct Disk {
    image: PathBuf,
    place: PathBuf,
    mounted: bool,
}

impl Disk {
    /// Creates `NAME.ext4` in `folder` and mounts it at `folder/NAME`.
    pub fn create(folder: &Path, name: &str, trail: &Trail) -> Result<Self> {
        platform::require_linux("a disk fault")?;
        let folder = fs::canonicalize(folder)?;
        let image = image_file(&folder, name);
        if image.starts_with(MEMORY) {
            trail.note(&Resource::File(image.clone()))?;
        }
        trail.note(&Resource::Mount(folder.join(name)))?;
        let file = fs::File::create_new(&image).with_context(|| format!("can't make {}", image.display()))?;
        // Create the `Disk` before the steps that can fail, so that its `Drop` deletes the file in `/dev/shm` after an
        // error.
        let mut disk = Self {
            image,
            place: folder.join(name),
            mounted: false,
        };
        file.set_len(BYTES)?;
        run_tool(
            "mkfs.ext4",
            &["-q", "-F", "-m", "0", "-i", BYTES_PER_INODE, &text(&disk.image)],
        )?;
        fs::create_dir(&disk.place)?;
        disk.mount()?;
        fs::create_dir(disk.directory())?;
        // Syncs the new directory, so that it survives a simulated power cut.
        platform::sync_file_system(&disk.place)?;
        Ok(disk)
    }

    /// The node's directory on this disk.
    pub fn directory(&self) -> PathBuf {
        self.place.join("log")
    }

    /// Cuts the power: unsynced data is lost. Later reads and writes fail.
    pub fn cut_power(&mut self) -> Result<()> {
        run_tool("xfs_io", &["-x", "-c", "shutdown", &text(&self.place)])?;
        let deadline = Instant::now() + RELEASED_WITHIN;
        while let Err(error) = run_tool("umount", &[&text(&self.place)]) {
            if Instant::now() > deadline {
                return Err(error);
            }
            std::thread::park_timeout(PAUSE);
        }
        self.mounted = false;
        Ok(())
    }

    /// Mounts the file system, also after a power cut.
    fn mount(&mut self) -> Result<()> {
        let deadline = Instant::now() + RELEASED_WITHIN;
        loop {
            run_tool(
                "mount",
                &["-o", "loop,noatime,discard", &text(&self.image), &text(&self.place)],
            )?;
            self.mounted = true;
            // Create a file to check that the mount accepts writes. If another process still uses the old mount, for
            // example in a mount namespace, the kernel reuses the shut-down file system.
            let probe = self.place.join("probe");
            let Err(error) = fs::File::create(&probe).and_then(|_| fs::remove_file(&probe)) else {
                return Ok(());
            };
            if Instant::now() > deadline {
                return Err(error)
                    .with_context(|| format!("{} still refuses writes after the power cut", self.place.display()));
            }
            run_tool("umount", &[&text(&self.place)])?;
            self.mounted = false;
            std::thread::park_timeout(PAUSE);
        }
    }

    /// Fills the disk to the last byte.
    pub fn fill(&self) -> Result<()> {
        let mut ballast = OpenOptions::new().create(true).append(true).open(self.ballast())?;
        let mut left = statvfs(&self.place)?;
        while left.f_bavail > 0 {
            // Only half of the free space is allocated at a time, because the file's own metadata needs space as
            // well. The blocks are never written.
            let bytes = (left.f_bavail / 2).max(1) * left.f_frsize;
            let from = ballast.metadata()?.len();
            match fallocate(&ballast, FallocateFlags::empty(), from, bytes) {
                Ok(()) => {}
                Err(rustix::io::Errno::NOSPC) => break,
                Err(error) => bail!("can't fill {}: {error}", self.place.display()),
            }
            left = statvfs(&self.place)?;
        }
        for piece in PIECES.map(|bytes| vec![1; bytes]) {
            loop {
                match ballast.write_all(&piece) {
                    Ok(()) => {}
                    Err(error) if error.kind() == ErrorKind::StorageFull => break,
                    Err(error) => bail!("can't fill {}: {error}", self.place.display()),
                }
            }
        }
        Ok(())
    }

    /// Deletes the file that fills the disk.
    pub fn free(&self) -> Result<()> {
        fs::remove_file(self.ballast()).with_context(|| format!("can't free {}", self.place.display()))
    }

    fn ballast(&self) -> PathBuf {
        self.place.join("ballast")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        if self.mounted {
            // A lazy unmount also works while a killed node is still exiting. Errors can't be handled here.
            let _ = run_tool("umount", &["-l", &text(&self.place)]);
        }
        if self.image.starts_with(MEMORY) {
            // If it isn't deleted, a disk image in `/dev/shm` uses memory until the next boot.
            let _ = fs::remove_file(&self.image);
        }
    }
}

fn image_file(folder: &Path, name: &str) -> PathBuf {
    let free = statvfs(MEMORY).map_or(0, |memory| memory.f_bavail.saturating_mul(memory.f_frsize));
    if free < FREE_MEMORY {
        return folder.join(format!("{name}.ext4"));
    }
    // Two clusters of one process have disks with the same names.
    static IMAGES: AtomicU32 = AtomicU32::new(0);
    let number = IMAGES.fetch_add(1, Ordering::Relaxed);
    Path::new(MEMORY).join(format!("klamm-{}-{number}-{name}.ext4", std::process::id()))
}

/// The disks of a node.
#[derive(Debug)]
pub struct NodeDisks {
    data: Disk,
    metadata: Option<Disk>,
    cuts: u32,
}

impl NodeDisks {
    /// Creates the disks. With `apart`, the metadata log has a separate disk.
    pub fn create(folder: &Path, node: usize, apart: bool, trail: &Trail) -> Result<Self> {
        let disk = |name: String| Disk::create(folder, &name, trail);
        let made = disk(format!("node{node}")).and_then(|data| {
            let metadata = apart.then(|| disk(format!("node{node}-metadata"))).transpose()?;
            Ok(Self {
                data,
                metadata,
                cuts: 0,
            })
        });
        made.context("this fault needs separate file systems for the nodes: root on Linux, with loop devices and mkfs.ext4 (e2fsprogs)")
    }

    /// The node's directories on these disks.
    pub fn directories(&self) -> Directories {
        Directories {
            data: self.data.directory(),
            metadata: self.metadata.as_ref().map(Disk::directory),
        }
    }

    /// Syncs all disks.
    pub fn sync(&self) -> Result<()> {
        for disk in std::iter::once(&self.data).chain(&self.metadata) {
            platform::sync_file_system(&disk.place)?;
        }
        Ok(())
    }

    /// Cuts the power of all disks.
    pub fn cut_power(&mut self) -> Result<()> {
        self.cuts += 1;
        self.data.cut_power()?;
        self.metadata.as_mut().map_or(Ok(()), Disk::cut_power)
    }

    /// Restores the power of all disks.
    pub fn restore_power(&mut self) -> Result<()> {
        for disk in std::iter::once(&mut self.data).chain(&mut self.metadata) {
            if !disk.mounted {
                disk.mount()?;
            }
        }
        Ok(())
    }

    /// A made-up kernel boot id, so that the node treats each power cut as a reboot. `None` before the first power cut,
    /// when the node uses the machine's real boot id.
    pub fn boot_id(&self) -> Option<String> {
        (self.cuts > 0).then(|| format!("power-cut-{}", self.cuts))
    }

    /// The disk with this role. Fails if the node has none.
    pub fn disk(&self, role: DiskRole) -> Result<&Disk> {
        match role {
            DiskRole::Data => Some(&self.data),
            DiskRole::Metadata => self.metadata.as_ref(),
        }
        .context("the node has no such disk")
    }
}

/// The directories of a node.
#[derive(Debug, Clone)]
pub struct Directories {
    /// The value of `log.dirs`.
    pub data: PathBuf,
    /// The value of `metadata.log.dir`, if the metadata log has a separate directory.
    pub metadata: Option<PathBuf>,
}

impl Directories {
    /// Empties the directories, as if the disk was replaced.
    pub fn wipe(&self) -> Result<()> {
        for directory in self.all() {
            for entry in fs::read_dir(directory).with_context(|| format!("can't empty {}", directory.display()))? {
                let entry = entry?;
                if entry.file_type()?.is_dir() {
                    fs::remove_dir_all(entry.path())?;
                } else {
                    fs::remove_file(entry.path())?;
                }
            }
        }
        Ok(())
    }

    /// Copies the content of each directory to a folder beside it.
    pub fn copy(&self) -> Result<()> {
        for directory in self.all() {
            let copy = copy_of(directory);
            if copy.exists() {
                fs::remove_dir_all(&copy)?;
            }
            run_tool("cp", &["-a", &text(directory), &text(&copy)])?;
        }
        Ok(())
    }

    /// Replaces the content of each directory with the copy that `Directories::copy` made.
    pub fn restore(&self) -> Result<()> {
        self.wipe()?;
        for directory in self.all() {
            let copy = copy_of(directory);
            for entry in fs::read_dir(&copy).with_context(|| format!("can't restore {}", directory.display()))? {
                let entry = entry?;
                fs::rename(entry.path(), directory.join(entry.file_name()))?;
            }
            fs::remove_dir(&copy)?;
        }
        Ok(())
    }

    fn all(&self) -> impl Iterator<Item = &PathBuf> {
        std::iter::once(&self.data).chain(&self.metadata)
    }
}

fn copy_of(directory: &Path) -> PathBuf {
    directory.with_extension("copy")
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}

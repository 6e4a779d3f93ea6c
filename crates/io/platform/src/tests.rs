//! Runs both sides on Linux.

use std::fs::File;
use std::io::{self, ErrorKind, Write as _};
use std::net::{TcpListener, TcpStream};
use std::os::fd::{AsFd as _, AsRawFd as _, OwnedFd};
use std::os::unix::fs::MetadataExt as _;
use std::process::Command;

use rustix::io::{FdFlags, fcntl_getfd};

use crate::page_cache::would_start_disk_read;
use crate::{CachedRange, linux, portable};

/// A function of each side. It compiles only if both have the same signature.
macro_rules! both {
    ($name:ident) => {
        [linux::$name, portable::$name]
    };
}

fn written_file() -> File {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(b"records").unwrap();
    file
}

#[test]
fn a_cached_read_returns_the_bytes_or_leaves_them_to_a_blocking_read() {
    for read in both!(read_cached_at) {
        match read(&written_file(), &CachedRange::default(), 100, 2) {
            Ok(bytes) => assert_eq!(bytes, b"cords"),
            Err(error) => assert_eq!(error.kind(), ErrorKind::WouldBlock),
        }
    }
}

/// A file that is only on the disk. `None` if the kernel keeps it in memory, as on tmpfs, or doesn't tell.
fn evicted_file() -> Option<tempfile::NamedTempFile> {
    let mut file = tempfile::NamedTempFile::new().unwrap();
    file.write_all(&[1; 100_000]).unwrap();
    file.as_file().sync_all().unwrap();
    if would_start_disk_read(file.as_file(), &CachedRange::default(), 100_000, 0)? {
        // On overlayfs, the pages belong to another file.
        return None;
    }
    linux::release_page_cache(file.path());
    would_start_disk_read(file.as_file(), &CachedRange::default(), 1, 99_999)?.then_some(file)
}

#[test]
fn a_cached_read_of_evicted_bytes_leaves_the_disk_alone() {
    let Some(file) = evicted_file() else { return };
    let error = linux::read_cached_at(file.as_file(), &CachedRange::default(), 10, 99_990).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::WouldBlock);
    assert_eq!(
        would_start_disk_read(file.as_file(), &CachedRange::default(), 10, 99_990),
        Some(true)
    );
}

#[test]
fn a_prefetch_reads_one_page() {
    let Some(file) = evicted_file() else { return };
    portable::prefetch_page(file.path(), 99_999);
    linux::prefetch_page(file.path(), 99_999);
    let is_missing = |position| would_start_disk_read(file.as_file(), &CachedRange::default(), 1, position).unwrap();
    assert_eq!([0, 99_999].map(is_missing), [true, false]);
}

#[test]
fn allocating_takes_space_and_never_shortens_a_file() {
    for allocate in both!(allocate) {
        let file = written_file();
        for length in [1 << 20, 1 << 10] {
            allocate(&file, length).unwrap();
            let found = file.metadata().unwrap();
            assert_eq!(found.len(), 1 << 20);
            assert!(found.blocks() * 512 >= found.len());
        }
    }
}

#[test]
fn a_file_is_sent_from_its_start() {
    for send in both!(send_file) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        send(
            &written_file(),
            TcpStream::connect(listener.local_addr().unwrap()).unwrap(),
        )
        .unwrap();
        assert_eq!(io::read_to_string(listener.accept().unwrap().0).unwrap(), "records");
    }
}

#[test]
fn a_replaced_descriptor_keeps_its_number_and_is_not_inherited() {
    for replace in both!(replace_descriptor) {
        let mut target = OwnedFd::from(tempfile::tempfile().unwrap());
        let number = target.as_raw_fd();
        replace(&mut target, written_file().as_fd()).unwrap();
        assert_eq!(
            (target.as_raw_fd(), fcntl_getfd(&target)),
            (number, Ok(FdFlags::CLOEXEC))
        );
        assert_eq!(File::from(target).metadata().unwrap().len(), 7);
    }
}

#[test]
fn open_files_are_counted() {
    let _open = [(); 100].map(|()| written_file());
    for count in both!(open_files) {
        assert!(count().unwrap() >= 100);
    }
}

#[test]
fn a_command_that_fails_or_prints_nothing_gives_no_boot_id() {
    let id = |script| portable::printed_id(Command::new("sh").args(["-c", script]));
    assert_eq!(
        id("cat /proc/sys/kernel/random/boot_id").unwrap(),
        linux::boot_id().unwrap()
    );
    assert_eq!(
        [id("echo"), id("echo unknown; exit 1"), portable::boot_id()],
        [None, None, None]
    );
}

#[test]
fn only_the_portable_side_refuses_and_names_the_feature() {
    let [granted, refused] = both!(require_linux).map(|require| require("a disk fault"));
    granted.unwrap();
    assert_eq!(refused.unwrap_err().to_string(), "a disk fault needs Linux");
    assert_eq!(
        both!(abstract_socket).map(|address| address(b"name").is_ok()),
        [true, false]
    );
    assert_eq!(
        both!(process_figure).map(|figure| figure("status", "Threads").is_some()),
        [true, false]
    );
}

#[test]
fn a_range_is_synced_on_any_file_system_and_at_any_position() {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(&[1; 200_000]).unwrap();
    for range in [0..0, 0..1, 70_001..130_003, 199_999..900_000] {
        linux::sync_range(&file, range).unwrap();
    }
    assert!(!linux::has_own_pages(&File::open("/dev/null").unwrap()));
}

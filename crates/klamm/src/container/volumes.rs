//! The writable volumes of the container, from `/proc/self/mountinfo`.

use std::path::{Path, PathBuf};

/// The length of the name that Docker and Podman give an anonymous volume.
const ANONYMOUS_NAME_LENGTH: usize = 64;

/// How long the files in a directory last. A later variant lasts longer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Storage {
    /// The container's own file system.
    Container,
    /// A volume without a name. The engine creates one if nothing is mounted at the image's `VOLUME`.
    AnonymousVolume,
    /// A volume or a directory that the user has mounted.
    Volume,
}

/// The mounts below the root, in the kernel's order.
#[derive(Debug, Default)]
pub(super) struct Volumes(Vec<(PathBuf, Storage)>);

impl Volumes {
    pub(super) fn parse(mountinfo: &str) -> Self {
        let mounts = mountinfo.lines().filter_map(|line| {
            let mut fields = line.split(' ').skip(3);
            let (source, place, options) = (fields.next()?, fields.next()?, fields.next()?);
            let storage = if options.split(',').any(|option| option == "ro") {
                Storage::Container
            } else if is_anonymous(source) {
                Storage::AnonymousVolume
            } else {
                Storage::Volume
            };
            (place != "/").then(|| (PathBuf::from(place.replace("\\040", " ")), storage))
        });
        Self(mounts.collect())
    }

    /// The storage of `directory`. Only mounts at or below `top` count.
    pub(super) fn storage(&self, directory: &str, top: &str) -> Storage {
        let above = self
            .0
            .iter()
            .filter(|(place, _)| place.starts_with(top) && Path::new(directory).starts_with(place));
        let nearest = above.max_by_key(|(place, _)| place.components().count());
        nearest.map_or(Storage::Container, |(_, storage)| *storage)
    }
}

fn is_anonymous(source: &str) -> bool {
    let name = source
        .strip_suffix("/_data")
        .and_then(|volume| volume.rsplit('/').next());
    name.is_some_and(|name| name.len() == ANONYMOUS_NAME_LENGTH && name.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

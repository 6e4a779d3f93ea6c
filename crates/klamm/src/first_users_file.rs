//! The file in the metadata directory where `kafka-storage format --add-scram` stores the users of a new cluster.
//!
//! It holds salts and derived keys, never passwords. The keys allow guessing passwords offline, so only the file's
//! owner may read it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use admin::text_files::read_text;
use anyhow::{Context as _, Result, anyhow};
use config::security::FirstUser;

const NAME: &str = "klamm.bootstrap.scram";

/// Writes `users` to the file, replacing its content. The caller must write `meta.properties` afterwards, which syncs
/// the directory and marks it as formatted.
pub(crate) fn write(directory: &Path, users: &[FirstUser]) -> Result<()> {
    let path = directory.join(NAME);
    replace(&path, users).with_context(|| format!("can't write {}", path.display()))
}

fn replace(path: &Path, users: &[FirstUser]) -> io::Result<()> {
    if path.exists() {
        fs::remove_file(path)?;
    }
    if users.is_empty() {
        return Ok(());
    }
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    for user in users {
        writeln!(file, "{}", user.derived_entry(&rand::random::<[u8; 24]>()))?;
    }
    file.sync_all()
}

/// The users in the file, if it exists. An unreadable directory is reported later, when the node opens it.
pub(crate) fn read(directory: &Path) -> Result<Vec<FirstUser>> {
    let path = directory.join(NAME);
    if !path.is_file() {
        return Ok(Vec::new());
    }
    FirstUser::parse_list(&read_text(&path)?).map_err(|mistake| anyhow!("{} is damaged: {mistake}", path.display()))
}

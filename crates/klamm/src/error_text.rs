//! Errors that the operator can fix by changing a configuration key. For errors from the operating system, the message
//! includes advice.

use std::io;

use admin::explain::{add_user, causes, explain, io_kind};

/// The standard library's text for `EACCES`.
const DENIED: &str = "Permission denied (os error 13)";
/// The storage layer's text for a sync that the disk has failed.
const FAILED_SYNC: &str = "sync failed, written data may be lost";

/// An error that the operator can fix by changing one configuration key.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{key}: {what}")]
pub(crate) struct SettingError {
    /// The name of the configuration key to change.
    pub(crate) key: &'static str,
    /// What is wrong with the key's value.
    pub(crate) what: String,
}

/// The error for a port that can't be bound. `key` is the configuration key of the port.
pub(crate) fn port_error(key: &'static str, error: &anyhow::Error) -> anyhow::Error {
    let remedy = match io_kind(error) {
        Some(io::ErrorKind::AddrInUse) => "; another process uses this port: stop it, or change the port",
        Some(io::ErrorKind::AddrNotAvailable) => {
            "; this machine doesn't have this address: use one of its addresses, or leave the host empty. \
             The address for clients belongs in advertised.listeners"
        }
        Some(io::ErrorKind::PermissionDenied) => "; ports below 1024 need special privileges: use a higher one",
        Some(_) | None => "",
    };
    let what = format!("{}{remedy}", causes(error));
    SettingError { key, what }.into()
}

/// The error for an unusable directory. `key` is the configuration key of the directory.
pub(crate) fn directory_error(key: &'static str, error: &anyhow::Error) -> anyhow::Error {
    let mut what = explain(error);
    // A "Permission denied" message should name the user that this process runs as. `explain` adds the user only if it
    // finds an `io::Error`, but the error of an offline directory is plain text.
    if io_kind(error) != Some(io::ErrorKind::PermissionDenied) && what.contains(DENIED) {
        add_user(&mut what);
    }
    // A running node logs this line for the same fault.
    if what.contains(FAILED_SYNC) {
        tracing::error!(reason = FAILED_SYNC, "exiting after a fatal fault");
    }
    SettingError { key, what }.into()
}

#[cfg(test)]
mod tests {
    use anyhow::{Context as _, anyhow};

    use super::*;

    #[test]
    fn a_directory_without_access_names_the_user_once() {
        let denied = io::Error::from_raw_os_error(13);
        let error = Err::<(), _>(denied).context("can't read /a").unwrap_err();
        let offline = anyhow!("/a is offline (lock /a/.lock: {DENIED}), and no other log directory is online");
        for error in [error, offline] {
            let text = directory_error("log.dirs", &error).to_string();
            assert_eq!(text.matches("this process runs as").count(), 1, "{text}");
        }
    }
}

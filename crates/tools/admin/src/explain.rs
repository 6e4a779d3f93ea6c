//! Formats an error and its causes in one line. A "permission denied" error also names the OS user that runs this
//! process.

use std::io;

use rustix::process::geteuid;

/// Formats the error with its causes. After "permission denied", it adds the user that this process runs as.
pub fn explain(error: &anyhow::Error) -> String {
    let mut text = causes(error);
    if io_kind(error) == Some(io::ErrorKind::PermissionDenied) {
        add_user(&mut text);
    }
    text
}

/// Adds the user of this process to a "permission denied" message.
pub fn add_user(text: &mut String) {
    text.push_str(&format!("; this process runs as {}, which needs access", user()));
}

/// The error with its causes. A cause that the text already contains is left out.
pub fn causes(error: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in error.chain().map(ToString::to_string) {
        if text.is_empty() {
            text = cause;
        } else if !text.contains(&cause) {
            text.push_str(": ");
            text.push_str(&cause);
        }
    }
    text
}

/// The kind of the I/O error among the causes, if any.
pub fn io_kind(error: &anyhow::Error) -> Option<io::ErrorKind> {
    let mut causes = error.chain();
    causes
        .find_map(|cause| cause.downcast_ref::<io::Error>())
        .map(io::Error::kind)
}

/// The user of this process, as in `kafka (uid 1000)`, or only the uid if the user has no name.
fn user() -> String {
    let id = geteuid().as_raw();
    let users = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
    let name = users.lines().find_map(|line| {
        let mut fields = line.split(':');
        let name = fields.next()?;
        (fields.nth(1)? == id.to_string()).then_some(name)
    });
    match name {
        Some(name) => format!("user {name} (uid {id})"),
        None => format!("uid {id}"),
    }
}

#[cfg(test)]
mod tests {
    use anyhow::{Context as _, anyhow};

    use super::*;

    #[test]
    fn each_cause_appears_once() {
        let error = anyhow!("no room")
            .context("can't write /a: no room")
            .context("stopping");
        assert_eq!(explain(&error), "stopping: can't write /a: no room");
    }

    #[test]
    fn a_missing_permission_names_the_user() {
        let denied = || io::Error::from(io::ErrorKind::PermissionDenied);
        let error = Err::<(), _>(denied()).context("can't read /a").unwrap_err();
        let text = explain(&error);
        assert!(
            text.starts_with("can't read /a: permission denied; this process runs as "),
            "{text}"
        );
        assert!(text.contains(&format!("uid {}", geteuid().as_raw())), "{text}");
    }
}

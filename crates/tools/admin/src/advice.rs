//! Adds the cluster of the running command to the commands that its messages suggest.
//!
//! A message has its command between backticks and without a cluster, also if a server writes it. Names that clients
//! choose pass `types::shell::name`. A command for a mirror's source has `-b SOURCE:PORT`, and so gets no other cluster.
//!
//! Notes and errors are completed when they are printed. Standard output also has users' data, so a command passes only
//! its advice through [`completed`].

use std::sync::OnceLock;

use parking_lot::Mutex;
use serde::Serializer;

use crate::command_line::{HasTarget as _, Target};
use crate::connection::Connection;

static TARGET: OnceLock<Mutex<Option<Target>>> = OnceLock::new();

/// Declares that this process runs one command. Otherwise, as in a process with many tests, no message is completed.
pub fn enable() {
    TARGET.get_or_init(Mutex::default);
}

/// Makes this connection's cluster the one that messages name from now on.
pub fn refer_to(connection: &Connection) {
    if let Some(target) = TARGET.get() {
        *target.lock() = Some(connection.target());
    }
}

/// The message with the cluster in each of its commands.
pub fn completed(message: &str) -> String {
    let completed = TARGET
        .get()
        .and_then(|target| Some(target.lock().as_ref()?.complete(message)));
    completed.unwrap_or_else(|| message.to_owned())
}

/// Writes a field with advice into JSON.
pub(crate) fn serialize<S: Serializer>(message: &str, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_str(&completed(message))
}

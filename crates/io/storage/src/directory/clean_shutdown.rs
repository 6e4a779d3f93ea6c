//! `.kafka_cleanshutdown`, the clean-shutdown marker. The broker writes it once every log of the directory is closed
//! and synced. After the next startup, the broker removes it before the first append. As in Kafka 4, the marker
//! contains the broker epoch.

use types::BrokerEpoch;

use crate::atomic_file::{ignore_not_found, read_text_leniently, write_file_atomically};
use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory};

const FILE_NAME: &str = ".kafka_cleanshutdown";

impl LogDirectory {
    /// Reads the broker epoch from the clean-shutdown marker. Returns `None` if the file is missing. A
    /// damaged marker counts as missing, with a warning.
    ///
    /// # Errors
    /// `Storage` if the marker can't be read.
    pub fn clean_shutdown(&self) -> Result<Option<BrokerEpoch>, DirectoryError> {
        let path = self.path().join(FILE_NAME);
        let text = read_text_leniently(self.file_system(), &path).during("read", &path)?;
        let epoch = text.as_deref().map(parse);
        if epoch == Some(None) {
            let effect = "the logs are recovered as after a crash";
            tracing::warn!(path = %path.display(), effect, "the clean-shutdown marker is damaged");
        }
        Ok(epoch.flatten())
    }

    /// Durably removes the clean-shutdown marker. Call this only after all logs are loaded. Then a crash during loading
    /// leaves the marker in place, and the logs are still treated as cleanly closed. Call it before the first append,
    /// because a crash after an append must be treated as an unclean shutdown.
    ///
    /// # Errors
    /// `Storage` if the marker can't be removed, or the directory can't be synced.
    pub fn remove_clean_shutdown(&self) -> Result<(), DirectoryError> {
        let path = self.path().join(FILE_NAME);
        ignore_not_found(self.file_system().remove_file(&path)).during("remove", &path)?;
        self.sync_names()
    }

    /// Durably writes the clean-shutdown marker. Call it only after `close_clean` has succeeded for every log, and the
    /// checkpoints are written.
    ///
    /// # Errors
    /// `Storage` if the marker can't be written or synced.
    pub fn write_clean_shutdown(&self, broker_epoch: BrokerEpoch) -> Result<(), DirectoryError> {
        let path = self.path().join(FILE_NAME);
        let content = format!("{{\"version\":0,\"brokerEpoch\":{broker_epoch}}}");
        write_file_atomically(self.file_system(), &path, content.as_bytes()).during("write", &path)
    }
}

/// Parses the number after `"brokerEpoch":`. `None` if there is no such number.
fn parse(text: &str) -> Option<BrokerEpoch> {
    let (_, rest) = text.split_once("\"brokerEpoch\"")?;
    let number = rest.trim().strip_prefix(':')?.strip_suffix('}')?;
    number.trim().parse().ok().map(BrokerEpoch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_marker_is_kafkas() {
        assert_eq!(parse("{\"version\":0,\"brokerEpoch\":42}"), Some(BrokerEpoch(42)));
        assert_eq!(parse("{ \"brokerEpoch\" : 7 }\n"), Some(BrokerEpoch(7)));
        assert_eq!(parse(""), None);
    }
}

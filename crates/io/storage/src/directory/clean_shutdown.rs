//! `.kafka_cleanshutdown`, the clean-shutdown marker. The broker writes it once every log of the directory is closed
//! and synced. After the next startup, the broker removes it before the first append. As in Kafka 4, the marker
//! contains the broker epoch.

use types::BrokerEpoch;

use crate::atomic_file::{ignore_not_found, read_text_leniently, write_file_atomically};
use crate::directory::directory_error::DirectoryContext;
use crate::directory::{DirectoryError, LogDirectory};

const FILE_NAME: &str = ".kafka_cleanshutdown";

impl LogDirectory {
    /// Reads the broker epoch from the clean-shutdown marker. Returns `None` if the file is missing, and
    /// `BrokerEpoch::NONE` if it holds no valid epoch.
    ///
    /// # Errors
    /// `Storage` if the marker can't be read.
    pub fn clean_shutdown(&self) -> Result<Option<BrokerEpoch>, DirectoryError> {
        let path = self.path().join(FILE_NAME);
        let text = read_text_leniently(self.file_system(), &path).during("read", &path)?;
        Ok(text.map(|text| parse(&text)))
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

/// Parses the number after `"brokerEpoch":`. A clean-shutdown marker without that number is still valid, and gives
/// `BrokerEpoch::NONE`.
fn parse(text: &str) -> BrokerEpoch {
    text.split_once("\"brokerEpoch\"")
        .and_then(|(_, rest)| rest.trim_start().strip_prefix(':'))
        .map(|rest| rest.trim_start().trim_end_matches(|c: char| !c.is_ascii_digit()))
        .and_then(|number| number.parse().ok())
        .map_or(BrokerEpoch::NONE, BrokerEpoch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_marker_is_kafkas() {
        assert_eq!(parse("{\"version\":0,\"brokerEpoch\":42}"), BrokerEpoch(42));
        assert_eq!(parse("{ \"brokerEpoch\" : 7 }\n"), BrokerEpoch(7));
        assert_eq!(parse(""), BrokerEpoch::NONE);
    }
}

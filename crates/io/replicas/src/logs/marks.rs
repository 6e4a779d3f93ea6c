//! Writes and removes a data directory's incarnation file, which holds the boot id and the broker epoch. At the next
//! startup, the broker uses the file to determine whether the directory may have lost writes (UNCLEAN-1).
//!
//! MARK-1: when a directory has lost writes, its incarnation file is removed, so that the next startup assumes an
//! unclean shutdown. If the disk hangs or is read-only, the other directories' files are removed instead. One missing
//! file is enough to make the whole broker count as unclean.

use storage::Incarnation;
use types::{BootId, BrokerEpoch};

use super::{LogManager, LogManagerError};

impl LogManager {
    /// Writes the boot id and broker epoch to each directory's incarnation file, after the controller has committed the
    /// registration. A full directory gets the file later. Until then, a restart treats that directory as unclean,
    /// which is safe.
    ///
    /// # Errors
    /// A disk error.
    pub fn write_incarnation(&self, boot: &BootId, epoch: BrokerEpoch) -> Result<(), LogManagerError> {
        let incarnation = Incarnation {
            boot_id: boot.clone(),
            broker_epoch: epoch,
        };
        *self.incarnation.lock() = Some(incarnation);
        self.in_each(|at, _, _| match self.catch_up(at) {
            Err(error) if error.is_full() => Ok(()),
            written => written,
        })
    }

    /// Writes the incarnation file (boot id and broker epoch) to a directory that was too full for it earlier.
    ///
    /// # Errors
    /// A disk error.
    pub fn catch_up(&self, at: usize) -> Result<(), LogManagerError> {
        let incarnation = self.incarnation.lock().clone();
        match (incarnation, self.open_directory(at)) {
            (Some(incarnation), Ok(directory)) if self.may_be_marked(at) => {
                self.write_neighbours(at, false)?;
                let boot_id = directory.page_cache_id(&incarnation.boot_id);
                Ok(directory.write_incarnation(&Incarnation { boot_id, ..incarnation })?)
            }
            _ => Ok(()),
        }
    }

    fn may_be_marked(&self, at: usize) -> bool {
        !self.awaits_rewriting(at) && !self.has_wrong_mark()
    }

    /// Whether any directory has lost writes but still has its incarnation file, so that it may look clean at the next
    /// startup.
    pub(crate) fn has_wrong_mark(&self) -> bool {
        self.healths().any(|health| health.is_wrongly_marked())
    }

    /// Deletes one directory's incarnation file, so that the next startup assumes an unclean shutdown (MARK-1). Blocks
    /// on the disk.
    pub(crate) fn unmark(&self, at: usize) {
        self.health(at).unmark();
        if let Ok(directory) = self.open_directory(at)
            && let Err(error) = directory.remove_incarnation()
        {
            tracing::warn!(
                path = %self.path(at).display(),
                %error,
                effect = "after a restart, replicas that lost records may count as in sync",
                hint = "delete the file before the restart, to force an unclean start",
                "failed to delete the file klamm.incarnation after a disk error"
            );
        }
    }
}

//! The history of a run with wipes. Each event is written to a file and passed to the checks.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::{Result, anyhow};
use history::restore::{RestoreEntry, RestoreEvent, RestoreLedger};

use super::verdict::Verdict;
use crate::history_file::{HistoryWriter, read_history};

/// The name of the file in the folder of `--out`, without `.gz`.
const FILE: &str = "restores.jsonl";

/// All threads of a run share this.
#[derive(Debug)]
pub(super) struct Notes {
    state: Mutex<State>,
    next_serial: AtomicU64,
}

#[derive(Debug)]
struct State {
    file: Result<HistoryWriter>,
    ledger: RestoreLedger,
}

impl Notes {
    pub(super) fn create(out: &Path) -> Result<Self> {
        let file = HistoryWriter::create(&out.join(format!("{FILE}.gz")))?;
        let state = State {
            file: Ok(file),
            ledger: RestoreLedger::default(),
        };
        Ok(Self {
            state: Mutex::new(state),
            next_serial: AtomicU64::new(0),
        })
    }

    /// A number for a record or a transaction.
    pub(super) fn serial(&self) -> u64 {
        self.next_serial.fetch_add(1, Ordering::Relaxed)
    }

    pub(super) fn record(&self, event: RestoreEvent) {
        let entry = RestoreEntry { ms: now_ms(), event };
        let mut state = self.state();
        state.ledger.record(&entry);
        if let Ok(file) = &mut state.file
            && let Err(error) = file.write(&entry)
        {
            state.file = Err(error);
        }
    }

    pub(super) fn verdict(&self) -> Verdict {
        Verdict::of(&self.state().ledger)
    }

    /// Completes the file, or returns the first error of a write.
    pub(super) fn finish(&self) -> Result<()> {
        std::mem::replace(&mut self.state().file, Err(anyhow!("the history is closed")))?.finish()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The nodes run on this machine, so their points have times of this clock.
pub(super) fn now_ms() -> i64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_millis() as i64)
}

/// Checks a stored history, given as a file or as the folder of its run. `None` if the run had no `wipe-all`.
pub(crate) fn check_stored(path: &Path) -> Result<Option<Verdict>> {
    let file = if path.is_dir() {
        path.join(format!("{FILE}.gz"))
    } else {
        path.to_owned()
    };
    if !file.exists()
        || !file
            .file_name()
            .is_some_and(|name| name.to_string_lossy().contains(FILE))
    {
        return Ok(None);
    }
    let mut ledger = RestoreLedger::default();
    read_history(&file, |entry| {
        ledger.record(entry);
        Ok(())
    })?;
    Ok(Some(Verdict::of(&ledger)))
}

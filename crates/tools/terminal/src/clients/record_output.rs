//! Standard output for records that a group will commit or acknowledge.
//!
//! A pipe accepts bytes that nobody reads, and `head` reads more than it prints. So a pipe gets one record at a time, and
//! the record counts as printed only when the reader has taken it (PRINT-1).

use std::io::{self, Write};
use std::os::fd::AsFd as _;
use std::time::{Duration, Instant};

use crate::stop_signal::StopSignal;

/// After a stop signal, the reader has this long to take a record.
const LAST_WAIT: Duration = Duration::from_secs(1);

/// Standard output, whose `flush` waits for the reader of a pipe. `Default` never waits.
#[derive(Debug, Clone, Default)]
pub struct RecordOutput {
    /// The signal that ends a wait. `None` unless the output is a pipe.
    pipe: Option<StopSignal>,
}

impl RecordOutput {
    /// The output of a group's member.
    pub fn of_member(stop: &StopSignal) -> Self {
        Self {
            pipe: platform::watch_pipe(io::stdout().as_fd()).then(|| stop.clone()),
        }
    }

    /// Whether each record must be flushed before the next one is written.
    pub fn takes_one(&self) -> bool {
        self.pipe.is_some()
    }

    /// Prints records, and returns how many count as printed, also after an error.
    pub fn print_each(&mut self, records: &[Vec<u8>]) -> (usize, io::Result<()>) {
        let mut printed = 0;
        let at_once = if self.takes_one() { 1 } else { usize::MAX };
        let result = records.chunks(at_once).try_for_each(|some| {
            self.write_all(&some.concat())?;
            self.flush()?;
            printed += some.len();
            Ok(())
        });
        (printed, result)
    }
}

impl Write for RecordOutput {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        io::stdout().write(bytes)
    }

    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        io::stdout().write_all(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stdout().flush()?;
        let Some(stop) = &self.pipe else { return Ok(()) };
        let mut stopped_at = None;
        while !platform::wait_until_read(io::stdout().as_fd())? {
            if stop.requested() && stopped_at.get_or_insert_with(Instant::now).elapsed() >= LAST_WAIT {
                return Err(io::ErrorKind::BrokenPipe.into());
            }
        }
        Ok(())
    }
}

//! Shows the progress of a long command. On a terminal, one line is updated in place. Otherwise each update is a new
//! line.

use std::io::{self, Write as _};
use std::time::{Duration, Instant};

use admin::advice::completed;
use admin::notices::Gauge;
use admin::printable::printable_lines;
use indicatif::{ProgressBar, ProgressStyle};

/// The time between two progress lines when standard error isn't a terminal.
const EVERY: Duration = Duration::from_secs(10);
/// The time between two updates on a terminal.
const EVERY_ON_TERMINAL: Duration = Duration::from_millis(250);
/// The width of the bar in characters.
const WIDTH: usize = 24;

/// Shows a long command's progress on standard error.
#[derive(Debug)]
pub struct Progress {
    /// The progress line that is updated in place on a terminal. It is hidden if standard error isn't a terminal, or if
    /// `TERM` is unset or `dumb`.
    line: ProgressBar,
    began: Instant,
    last: Option<(Instant, u64)>,
}

impl Progress {
    /// Starts a progress display on standard error.
    pub fn begin() -> Self {
        let style = ProgressStyle::with_template("{wide_msg}").unwrap_or_else(|_| ProgressStyle::default_bar());
        Self {
            line: ProgressBar::no_length().with_style(style),
            began: Instant::now(),
            last: None,
        }
    }

    /// Prints a progress line, unless the previous line was printed too recently. `done` is the completed fraction,
    /// from 0 to 1. `describe` builds the line's text. Its argument is the rate per second at which `count` has grown
    /// since the previous line.
    pub fn show(&mut self, done: f64, count: u64, describe: impl FnOnce(f64) -> String) {
        let terminal = !self.line.is_hidden();
        let every = if terminal { EVERY_ON_TERMINAL } else { EVERY };
        let now = Instant::now();
        let (since, before) = self.last.unwrap_or((self.began, 0));
        if now - since < every {
            return;
        }
        self.last = Some((now, count));
        let rate = count.saturating_sub(before) as f64 / (now - since).as_secs_f64();
        let line = format!("{}  {}", bar(done), describe(rate));
        if terminal {
            self.line.set_message(line);
            // `reset` makes the line visible again if `clear` has hidden it.
            self.line.reset();
        } else {
            self.say(&line);
        }
    }

    /// Resets the rate calculation, so that the next phase of the run counts from 0.
    pub fn restart(&mut self) {
        self.last = Some((Instant::now(), 0));
    }

    /// Removes the line from a terminal before results are printed.
    pub fn clear(&self) {
        self.line.finish_and_clear();
    }

    /// Prints a message about the current step.
    pub fn say(&mut self, text: &str) {
        self.clear();
        let text = completed(&printable_lines(text));
        // A write error is ignored, because there is no other place to report it.
        let _ = if self.line.is_hidden() {
            writeln!(io::stderr(), "{:>6.1} s  {text}", self.began.elapsed().as_secs_f64())
        } else {
            writeln!(io::stderr(), "{text}")
        };
    }
}

impl Gauge for Progress {
    fn start(&mut self) {
        self.began = Instant::now();
    }

    fn advance(&mut self, done: f64, count: u64, describe: &dyn Fn(f64) -> String) {
        self.show(done, count, describe);
    }

    fn finish(&mut self) {
        self.clear();
    }
}

/// Draws the progress bar as plain text, so that it also works in output that doesn't go to a terminal.
fn bar(done: f64) -> String {
    // A run goes on after its planned time while it waits for answers.
    let done = done.clamp(0.0, 1.0);
    let full = (done * WIDTH as f64) as usize;
    format!("[{:<WIDTH$}] {:>3.0} %", "=".repeat(full), done * 100.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bar_keeps_its_width() {
        assert_eq!(bar(0.5).len(), WIDTH + "[]  50 %".len());
        assert_eq!(bar(7.0), format!("[{}] 100 %", "=".repeat(WIDTH)));
    }
}

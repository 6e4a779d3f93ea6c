//! What a procedure reports while it runs: notes and progress. The program decides where they appear.

use std::sync::OnceLock;

static LISTENER: OnceLock<fn(&str)> = OnceLock::new();

/// Passes all later notes of this process to `listener`. Only the first call counts.
pub fn listen(listener: fn(&str)) {
    LISTENER.get_or_init(|| listener);
}

/// Reports a fact that doesn't change the procedure's result. Without a listener, it goes to the log.
pub(crate) fn note(text: &str) {
    match LISTENER.get() {
        Some(listener) => listener(text),
        None => tracing::info!(text, "a procedure has a note"),
    }
}

/// Gets the progress of a long procedure. `()` ignores it.
pub trait Gauge: Send {
    /// The work that is counted begins now.
    fn start(&mut self) {}

    /// `done` is the completed fraction, from 0 to 1. `describe` builds a text from the growth of `count` per second.
    fn advance(&mut self, _done: f64, _count: u64, _describe: &dyn Fn(f64) -> String) {}

    /// The work has ended.
    fn finish(&mut self) {}
}

impl Gauge for () {}

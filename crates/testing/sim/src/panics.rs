//! Collects the panics of simulated tasks. In the simulation tokio catches a panic, but in the real server it would
//! terminate the process.

use std::cell::RefCell;
use std::sync::Once;

thread_local! {
    static LAST: RefCell<Option<String>> = const { RefCell::new(None) };
    static WATCHING: RefCell<bool> = const { RefCell::new(false) };
}

/// Collects the panics of this thread from now on, for [`taken`].
pub(crate) fn watch_this_thread() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let report = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            let watched = WATCHING.try_with(|watching| *watching.borrow()).unwrap_or(false);
            if watched {
                let text = format!("{panic}");
                let _ = LAST.try_with(|last| last.borrow_mut().get_or_insert(text).len());
            } else {
                report(panic);
            }
        }));
    });
    WATCHING.with(|watching| *watching.borrow_mut() = true);
}

/// The first panic since the last call.
pub(crate) fn taken() -> Option<String> {
    LAST.with(|last| last.borrow_mut().take())
}

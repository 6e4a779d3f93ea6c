//! Recognises a start under `nohup`.

/// Whether this process ignores SIGHUP.
#[expect(unsafe_code, reason = "only a C function reads the action of a signal")]
pub fn is_hangup_ignored() -> bool {
    // SAFETY: zeroes are a valid `sigaction`. Without a new action, the call only writes the current one to `action`.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGHUP, std::ptr::null(), &raw mut action) == 0 && action.sa_sigaction == libc::SIG_IGN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[expect(unsafe_code, reason = "only a C function sets the action of a signal")]
    fn nohup_is_recognised() {
        for (action, is_ignored) in [(libc::SIG_IGN, true), (libc::SIG_DFL, false)] {
            // SAFETY: neither action runs a handler.
            unsafe { libc::signal(libc::SIGHUP, action) };
            assert_eq!(is_hangup_ignored(), is_ignored);
        }
    }
}

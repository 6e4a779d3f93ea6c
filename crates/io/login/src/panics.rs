//! The part of a node's panic hook that spares logins (LOGIN-5).

use std::panic::{PanicHookInfo, set_hook};

/// Sets the process's panic hook. A panic in a TLS handshake, a SASL login or a greeting is logged, and then unwinds to
/// the code that closes its connection. `otherwise` gets each other panic.
pub fn set_panic_hook(otherwise: impl Fn(&PanicHookInfo<'_>) + Send + Sync + 'static) {
    set_hook(Box::new(move |panic| {
        if !tls::panics::is_contained() {
            return otherwise(panic);
        }
        // The panic's message is left out, because it may quote a password or a token.
        let location = panic.location().map(ToString::to_string);
        tracing::error!(location, effect = "its connection is closed", "a login panicked");
    }));
}

//! Restricts how the statically linked binary resolves host names.
//!
//! A static glibc still loads the modules that `/etc/nsswitch.conf` names, such as `mdns4` or `myhostname`. They are
//! built for the machine's glibc, and can crash the glibc inside this binary. So the static binary uses only the
//! built-in lookups: `/etc/hosts` and DNS.

/// Limits host name lookups to `/etc/hosts` and DNS. Call it before other threads start. Does nothing in a dynamically
/// linked binary.
pub(crate) fn set_up() {
    #[cfg(all(target_os = "linux", target_env = "gnu", target_feature = "crt-static"))]
    #[expect(unsafe_code, reason = "no crate wraps this function of glibc's nss.h")]
    {
        use std::ffi::{c_char, c_int};
        unsafe extern "C" {
            fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
        }
        // SAFETY: both arguments are static strings that end with NUL, and no other thread exists.
        unsafe { __nss_configure_lookup(c"hosts".as_ptr(), c"files dns".as_ptr()) };
    }
}

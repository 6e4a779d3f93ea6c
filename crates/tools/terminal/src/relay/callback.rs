//! Replaces each socket of a librdkafka client with one end of a socket pair, in librdkafka's callback `connect_cb`.
//! The other end goes to a relay, which adds TLS and SASL.
//!
//! The `rdkafka` crate has no way to set this callback. So the client is created without broker addresses, and the
//! addresses are added once the callback is installed. When you upgrade librdkafka, check the SAFETY notes against its
//! source.

#![expect(unsafe_code, reason = "only librdkafka's C interface has the callback")]

use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::mem::ManuallyDrop;
use std::os::fd::{AsFd as _, FromRawFd as _, OwnedFd};
use std::sync::{Arc, Weak};
use std::time::Duration;

use anyhow::{Result, ensure};
use parking_lot::Mutex;
use rdkafka::bindings::{rd_kafka_brokers_add, rd_kafka_conf, rd_kafka_conf_set_connect_cb};
use rdkafka::{ClientConfig, ClientContext};

use super::client::LibrdkafkaClient;
use super::route::Route;

/// The properties that would make a client connect to brokers as soon as it is created.
const BROKER_KEYS: [&str; 3] = ["bootstrap.servers", "metadata.broker.list", "test.mock.num.brokers"];

/// The connection settings of each client, found by the pointer to its context. librdkafka passes only that pointer to
/// the connect callback.
static ROUTES: Mutex<Vec<(Weak<dyn Send + Sync>, Route)>> = Mutex::new(Vec::new());

/// Creates a librdkafka client whose connections all go through relays. The relays use the TLS and SASL settings in
/// `route`.
pub(super) fn create_relayed<C: ClientContext + 'static, T: LibrdkafkaClient<C>>(
    config: &ClientConfig,
    context: C,
    route: Route,
) -> Result<T> {
    let brokers = CString::new(config.get("bootstrap.servers").unwrap_or_default())?;
    let mut config = config.clone();
    for key in BROKER_KEYS {
        config.remove(key);
    }
    let client: T = config.create_with_context(context)?;
    let context: Weak<C> = Arc::downgrade(client.common().context());
    {
        let mut routes = ROUTES.lock();
        routes.retain(|(context, _)| context.strong_count() > 0);
        routes.push((context, route));
    }
    let native = client.common().native_ptr();
    // SAFETY: `client` keeps `native` alive, and its configuration is writable memory within it. librdkafka reads the
    // callback only to connect, and the client has no broker's address yet. The call also sets the callback's own bit
    // in the set of modified properties, which no other thread writes.
    unsafe { rd_kafka_conf_set_connect_cb(rd_kafka_conf(native).cast_mut(), Some(connect)) };
    // SAFETY: both pointers are valid, and librdkafka copies the text. The call takes the client's lock, so every
    // thread that learns an address also sees the callback.
    let added = unsafe { rd_kafka_brokers_add(native, brokers.as_ptr()) };
    ensure!(added > 0, "no valid broker address in {brokers:?}");
    // The client's first attempt to connect failed, because it had no broker addresses yet. This dummy request times
    // out at once, but triggers a new attempt.
    let _ = client.common().fetch_group_list(Some(""), Duration::ZERO);
    Ok(client)
}

/// librdkafka's `connect_cb`. Returns 0 or an `errno`. It must not block, because librdkafka holds the broker's lock.
unsafe extern "C" fn connect(
    socket: c_int,
    _resolved: *const libc::sockaddr,
    _resolved_bytes: c_int,
    host_and_port: *const c_char,
    opaque: *mut c_void,
) -> c_int {
    // SAFETY: librdkafka passes the broker's name as a C string, which the broker's lock protects during the call.
    let host_and_port = unsafe { CStr::from_ptr(host_and_port) }.to_string_lossy();
    let own = |(context, route): &(Weak<_>, Route)| std::ptr::addr_eq(context.as_ptr(), opaque).then(|| route.clone());
    let Some(route) = ROUTES.lock().iter().find_map(own) else {
        return libc::ENOTCONN;
    };
    let replaced = route.open(&host_and_port).and_then(|end| {
        // SAFETY: `socket` is open, and only the calling thread uses it. It is never dropped here, so librdkafka remains
        // responsible for closing it.
        let mut socket = ManuallyDrop::new(unsafe { OwnedFd::from_raw_fd(socket) });
        platform::replace_descriptor(&mut socket, end.as_fd())
    });
    replaced.map_or_else(|error| error.raw_os_error().unwrap_or(libc::EIO), |()| 0)
}

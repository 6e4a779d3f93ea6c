//! The generated messages of the package `klamm.metadata` in `proto/`.
//!
//! The generated code of other crates refers to them by `extern_path(".klamm.metadata", "::metadata::proto")`.

#![expect(missing_docs, reason = "generated code: the documentation is in the proto files")]

include!(concat!(env!("OUT_DIR"), "/klamm.metadata.rs"));

pub use prost::Message;

impl From<control_request::Request> for ControlRequest {
    /// Wraps a request that isn't charged to any client's quota.
    fn from(request: control_request::Request) -> Self {
        Self {
            request: Some(request),
            client: None,
            origin: None,
        }
    }
}

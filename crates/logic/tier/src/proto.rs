//! The generated messages of the package `klamm.tier` in `proto/`.

#![expect(missing_docs, reason = "generated code: the documentation is in the proto files")]

include!(concat!(env!("OUT_DIR"), "/klamm.tier.rs"));

pub use prost::Message;

//! Generates the messages of `proto/raft.proto`; no protoc is needed.

use std::error::Error;
use std::path::Path;

fn main() -> Result<(), Box<dyn Error>> {
    // Read `CARGO_MANIFEST_DIR` at run time, not at compile time. Checkouts that share a target directory also share
    // this compiled script.
    let protos = Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").ok_or("CARGO_MANIFEST_DIR isn't set")?)
        .join("../../../proto");
    println!("cargo:rerun-if-changed={}", protos.join("raft.proto").display());
    let descriptors = protox::compile(["raft.proto"], [&protos])?;
    prost_build::Config::new().bytes(["."]).compile_fds(descriptors)?;
    Ok(())
}

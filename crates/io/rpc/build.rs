//! Generates the code for the messages and services between nodes, without protoc.

use std::path::Path;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // `CARGO_MANIFEST_DIR` is read at run time, not with `env!`. Checkouts with a common target directory share this
    // compiled script, so a compiled-in path could point to another checkout.
    let root = Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").ok_or("CARGO_MANIFEST_DIR isn't set")?)
        .join("../../../proto");
    for file in [
        "peer.proto",
        "probes.proto",
        "replication.proto",
        "nodes.proto",
        "transactions.proto",
        "shares.proto",
        "schemas.proto",
        "policies.proto",
        "user_groups.proto",
        "controller.proto",
        "metadata_records.proto",
    ] {
        println!("cargo::rerun-if-changed={}", root.join(file).display());
    }
    let files = protox::compile(["nodes.proto"], [&root])?;
    tonic_prost_build::configure()
        .bytes(".klamm.internal")
        .extern_path(".klamm.metadata", "::metadata::proto")
        .build_client(true)
        .build_server(true)
        .compile_fds(files)?;
    Ok(())
}

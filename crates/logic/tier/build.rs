//! Generates the code for the package `klamm.tier` in `proto/`, without protoc.

use std::error::Error;
use std::path::Path;

fn main() -> Result<(), Box<dyn Error>> {
    let protos = Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").ok_or("CARGO_MANIFEST_DIR isn't set")?)
        .join("../../../proto");
    let files = ["bucket_objects.proto", "bucket_points.proto"];
    for file in files {
        println!("cargo:rerun-if-changed={}", protos.join(file).display());
    }
    prost_build::Config::new()
        .bytes(["."])
        .extern_path(".klamm.metadata", "::metadata::proto")
        .compile_fds(protox::compile(files, [&protos])?)?;
    Ok(())
}

//! Generates the code for the package `klamm.metadata` in `proto/`, without protoc.

use std::error::Error;
use std::path::Path;

fn main() -> Result<(), Box<dyn Error>> {
    // Read `CARGO_MANIFEST_DIR` at run time, not with `env!`. Checkouts with a common target directory share this
    // compiled build script, so `env!` could yield the path of another checkout.
    let protos = Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").ok_or("CARGO_MANIFEST_DIR isn't set")?)
        .join("../../../proto");
    let files = [
        "metadata_records.proto",
        "controller.proto",
        "bucket.proto",
        "mirror_changes.proto",
        "mirror_calls.proto",
    ];
    for file in files {
        println!("cargo:rerun-if-changed={}", protos.join(file).display());
    }
    let descriptors = protox::compile(files, [&protos])?;
    // These messages hold secrets, so their `Debug` isn't derived. `record/secrets.rs` implements it by hand to hide
    // the secrets.
    let with_secrets = ["UserScramCredential", "Config", "ConfigAlteration", "MirrorSetting"]
        .map(|name| format!(".klamm.metadata.{name}"));
    prost_build::Config::new()
        .bytes(["."])
        .skip_debug(with_secrets)
        .compile_fds(descriptors)?;
    Ok(())
}

//! Adds linker options that lower the memory use of an idle node, if the build machine's linker and C library support
//! them.

#![expect(
    clippy::disallowed_methods,
    reason = "cargo passes a build script's input in the environment"
)]

use std::env::var;
use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=code_order.ld");
    // Add options only for a native Linux build, because each option is tested by linking and running a program.
    if var("CARGO_CFG_TARGET_OS")? != "linux" || var("HOST")? != var("TARGET")? {
        return Ok(());
    }
    // Copy the linker script to `OUT_DIR`. Cargo reuses this build script's output even after the source directory has
    // moved, so a path into the sources could become invalid.
    let folder = PathBuf::from(var("OUT_DIR")?);
    let script = folder.join("code_order.ld");
    fs::write(&script, include_str!("code_order.ld"))?;
    let options = [
        // Pack the binary's ELF relocations, which the loader reads at each start. This saves 1.7 MB, and needs glibc
        // 2.36.
        "-Wl,-z,pack-relative-relocs".to_owned(),
        format!("-T{}", script.display()),
    ];
    for option in options {
        if is_supported(&option, &folder)? {
            println!("cargo::rustc-link-arg-bins={option}");
        }
    }
    Ok(())
}

/// Links an empty program with this option, and runs it.
fn is_supported(option: &str, folder: &Path) -> Result<bool, Box<dyn Error>> {
    let (source, program) = (folder.join("probe.rs"), folder.join("probe"));
    fs::write(&source, "fn main() {}")?;
    let linked = Command::new(var("RUSTC")?)
        .args(var("CARGO_ENCODED_RUSTFLAGS")?.split_terminator('\x1f'))
        .args(var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .arg(format!("-Clink-arg={option}"))
        .args([&source, Path::new("-o"), &program])
        .output()?;
    Ok(linked.status.success() && Command::new(&program).output().is_ok_and(|run| run.status.success()))
}

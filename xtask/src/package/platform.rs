//! The platforms that get packages, and their names in each package manager.

use std::env::consts::{ARCH, OS};
use std::fmt;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, Result};

/// An operating system on an architecture.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Platform {
    os: &'static str,
    pub(super) architecture: &'static str,
    pub(super) rust_target: &'static str,
    /// Docker uses the same names.
    pub(super) debian_architecture: &'static str,
    pub(super) node_os: &'static str,
    pub(super) node_architecture: &'static str,
}

impl Platform {
    pub(super) const LINUX_X86_64: Self = Self {
        os: "linux",
        architecture: "x86_64",
        rust_target: "x86_64-unknown-linux-gnu",
        debian_architecture: "amd64",
        node_os: "linux",
        node_architecture: "x64",
    };
    pub(super) const LINUX_ARM64: Self = Self {
        architecture: "aarch64",
        rust_target: "aarch64-unknown-linux-gnu",
        debian_architecture: "arm64",
        node_architecture: "arm64",
        ..Self::LINUX_X86_64
    };
    const MACOS_ARM64: Self = Self {
        os: "macos",
        rust_target: "aarch64-apple-darwin",
        node_os: "darwin",
        ..Self::LINUX_ARM64
    };
    pub(super) const ALL: [Self; 3] = [Self::LINUX_X86_64, Self::LINUX_ARM64, Self::MACOS_ARM64];

    /// Reads the platform from a program's header, so that no package can get the binary of another platform.
    pub(super) fn of_program(path: &Path) -> Result<Self> {
        let mut header = [0; 20];
        File::open(path)
            .and_then(|mut file| file.read_exact(&mut header))
            .with_context(|| format!("can't read the program {}", path.display()))?;
        Self::of_header(header).with_context(|| {
            let known = Self::ALL.map(|platform| platform.to_string()).join(", ");
            format!("{} is a program for none of {known}", path.display())
        })
    }

    fn of_header(header: [u8; 20]) -> Option<Self> {
        match header {
            // ELF has `e_machine` at byte 18. Mach-O has `cputype` after its magic number.
            [0x7f, b'E', b'L', b'F', .., 62, 0] => Some(Self::LINUX_X86_64),
            [0x7f, b'E', b'L', b'F', .., 183, 0] => Some(Self::LINUX_ARM64),
            [0xcf, 0xfa, 0xed, 0xfe, 12, 0, 0, 1, ..] => Some(Self::MACOS_ARM64),
            _ => None,
        }
    }

    pub(super) fn is_linux(self) -> bool {
        self.os == "linux"
    }

    pub(super) fn is_host(self) -> bool {
        (self.os, self.architecture) == (OS, ARCH)
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.os, self.architecture)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_recognised_and_a_text_is_refused() {
        let program = std::env::current_exe().unwrap();
        assert!(Platform::of_program(&program).unwrap().is_host());
        assert!(Platform::of_program(Path::new("Cargo.toml")).is_err());
    }
}

//! The list of the binaries' components, in CycloneDX 1.5.
//!
//! A scanner of Cargo.lock would also list the crates of tests and of other systems, and would miss the C libraries.

use std::fs;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use super::crates::Crate;
use super::stage::VERSION;

/// Components with their licences, whose versions the source doesn't determine.
const WITHOUT_VERSION: [(&str, &str); 4] = [
    ("glibc", "LGPL-2.1-or-later"),
    ("libgcc", "GPL-3.0-or-later WITH GCC-exception-3.1"),
    ("lucide", "ISC AND MIT"),
    ("rust-std", "MIT OR Apache-2.0"),
];

pub(super) fn sbom(crates: &[Crate]) -> Result<String> {
    let mut components = Vec::from(WITHOUT_VERSION.map(|(name, license)| library(name, license)));
    for linked in crates {
        components.push(versioned("cargo", &linked.name, &linked.version, &linked.license));
        components.extend(bundled_library(linked)?);
    }
    Ok(serde_json::to_string_pretty(&json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": {"component": {"type": "application", "name": "klamm", "version": VERSION}},
        "components": components,
    }))?)
}

/// The C library that a crate compiles from its own copy.
fn bundled_library(linked: &Crate) -> Result<Option<Value>> {
    let after = |mark: &str| Some(linked.version.split_once(mark)?.1.to_owned());
    let defined = |header: &str, name: &str| {
        let text = fs::read_to_string(linked.folder.join(header)).ok()?;
        let (_, rest) = text.split_once(&format!("#define {name} \""))?;
        Some(rest.split_once('"')?.0.to_owned())
    };
    let (name, license, version) = match linked.name.as_str() {
        "aws-lc-sys" => {
            let version = defined("aws-lc/include/openssl/base.h", "AWSLC_VERSION_NUMBER_STRING");
            ("aws-lc", linked.license.as_str(), version)
        }
        "libz-sys" => ("zlib", "Zlib", defined("src/zlib/zlib.h", "ZLIB_VERSION")),
        "rdkafka-sys" => ("librdkafka", "BSD-2-Clause", after("+")),
        "zstd-sys" => ("zstd", "BSD-3-Clause", after("+zstd.")),
        _ => return Ok(None),
    };
    let version = version.with_context(|| format!("can't find the version of {name} in {}", linked.name))?;
    Ok(Some(versioned("generic", name, &version, license)))
}

fn library(name: &str, license: &str) -> Value {
    json!({"type": "library", "name": name, "licenses": [{"expression": license}]})
}

fn versioned(ecosystem: &str, name: &str, version: &str, license: &str) -> Value {
    let mut component = library(name, license);
    component["version"] = version.into();
    component["purl"] = format!("pkg:{ecosystem}/{name}@{}", version.replace('+', "%2B")).into();
    component
}

//! Parses the principals in option values, which have the form `type:name`.

use anyhow::{Context as _, Result};
use wire::protocol::StrBytes;

use super::options::Options;

/// Java's `KafkaPrincipal`.
#[derive(Debug, derive_more::Display)]
#[display("{kind}:{name}")]
pub(crate) struct KafkaPrincipal {
    pub(crate) kind: StrBytes,
    pub(crate) name: StrBytes,
}

/// Parses each value of `option` as a principal.
pub(crate) fn principals(options: &Options, option: &str) -> Result<Vec<KafkaPrincipal>> {
    let parsed = options.values(option).map(|text| {
        let halves = text.trim().split_once(':');
        let (kind, name) = halves
            .with_context(|| format!("expected a string in format principalType:principalName but got {text}"))?;
        Ok(KafkaPrincipal {
            kind: kind.to_owned().into(),
            name: name.to_owned().into(),
        })
    });
    parsed.collect()
}

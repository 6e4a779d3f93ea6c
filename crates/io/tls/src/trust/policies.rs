//! Certificate policies along a chain (RFC 5280, sections 6.1.2 to 6.1.5).
//!
//! Any policy is acceptable, as in Java's default. So a chain fails only if one of its certificates requires a policy,
//! and none is valid for the whole chain. That needs only the lowest level of the RFC's tree, which can't grow
//! exponentially.

use std::collections::BTreeSet;

use x509_parser::prelude::{ParsedExtension, PolicyMapping};

use crate::certificate::Certificate;

/// The OID 2.5.29.32.0, anyPolicy.
const ANY: &[u8] = b"\x55\x1d\x20\x00";

/// The OIDs of policies.
type Policies<'a> = BTreeSet<&'a [u8]>;

/// Checks a chain that begins with the leaf. It doesn't include the trusted certificate, whose policies don't count.
pub(super) fn check(path: &[&Certificate<'_>]) -> Result<(), String> {
    let mut expected = Policies::from([ANY]);
    // Each counter has the number of certificates that may still follow before its restriction applies.
    let (mut until_required, mut until_no_mapping, mut until_no_any) = (u32::MAX, u32::MAX, u32::MAX);
    for (depth, certificate) in path.iter().enumerate().rev() {
        let is_counted = depth == 0 || !certificate.names_as_issuer(certificate);
        let own = Extensions::read(certificate)?;
        let valid = own.valid(&expected, until_no_any > 0 || !is_counted);
        expected = if depth == 0 {
            valid
        } else {
            own.map(valid, until_no_mapping > 0)
                .ok_or_else(|| format!("{certificate} has a policy mapping from or to anyPolicy"))?
        };
        for (counter, limit) in [
            (&mut until_required, own.require_explicit),
            (&mut until_no_mapping, own.inhibit_mapping),
            (&mut until_no_any, own.inhibit_any),
        ] {
            *counter = counter.saturating_sub(is_counted.into()).min(limit.unwrap_or(u32::MAX));
        }
    }
    // An empty set stays empty, and a counter never rises. So the end of the chain decides for all its certificates.
    match path.first() {
        Some(leaf) if until_required == 0 && expected.is_empty() => Err(format!(
            "{leaf} has no certificate policy that its whole chain allows, but the chain requires one \
             (requireExplicitPolicy)"
        )),
        _ => Ok(()),
    }
}

/// The policy extensions of one certificate.
#[derive(Default)]
struct Extensions<'a> {
    policies: Policies<'a>,
    mappings: &'a [PolicyMapping<'a>],
    require_explicit: Option<u32>,
    inhibit_mapping: Option<u32>,
    inhibit_any: Option<u32>,
}

impl<'a> Extensions<'a> {
    fn read(certificate: &'a Certificate<'a>) -> Result<Self, String> {
        let x509 = &certificate.x509;
        if x509.policy_constraints().is_err() || x509.inhibit_anypolicy().is_err() || x509.policy_mappings().is_err() {
            return Err(format!("{certificate} has a malformed or repeated policy extension"));
        }
        let mut own = Self::default();
        for extension in x509.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::CertificatePolicies(all) => {
                    own.policies = all.iter().map(|policy| policy.policy_id.as_bytes()).collect();
                }
                ParsedExtension::PolicyMappings(all) => own.mappings = &all.mappings,
                ParsedExtension::PolicyConstraints(limits) => {
                    own.require_explicit = limits.require_explicit_policy;
                    own.inhibit_mapping = limits.inhibit_policy_mapping;
                }
                ParsedExtension::InhibitAnyPolicy(limit) => own.inhibit_any = Some(limit.skip_certs),
                _ => {}
            }
        }
        Ok(own)
    }

    /// The policies that are valid down to this certificate, if its issuers allow `expected`.
    fn valid(&self, expected: &Policies<'a>, allows_any: bool) -> Policies<'a> {
        let mut valid = self.policies.clone();
        let has_any = valid.remove(ANY);
        valid.retain(|policy| expected.contains(policy) || expected.contains(ANY));
        if has_any && allows_any {
            valid.extend(expected);
        }
        valid
    }

    /// Translates the valid policies into those that the next certificate may have. `None` if anyPolicy is mapped.
    fn map(&self, valid: Policies<'a>, allows_mapping: bool) -> Option<Policies<'a>> {
        let (mut kept, mut mapped) = (valid.clone(), Policies::new());
        for mapping in self.mappings {
            let (from, to) = (
                mapping.issuer_domain_policy.as_bytes(),
                mapping.subject_domain_policy.as_bytes(),
            );
            if from == ANY || to == ANY {
                return None;
            }
            kept.remove(from);
            if allows_mapping && (valid.contains(from) || valid.contains(ANY)) {
                mapped.insert(to);
            }
        }
        Some(&kept | &mapped)
    }
}

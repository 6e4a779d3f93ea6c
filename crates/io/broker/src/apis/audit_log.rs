//! Writes the authorizer's verdicts to the audit log, with Kafka's logger name and line format.
//!
//! Refusals are logged at INFO, granted requests at DEBUG, and the checks that filter a list at TRACE. Clients control
//! the names in a line and the number of refusals. So names are shortened and escaped, and the number of lines per
//! second is limited.

use std::collections::HashSet;
use std::fmt::{self, Write};
use std::hash::BuildHasher;

use access::{Action, NAME_BYTES_MAX, Requester, Verdict};
use parking_lot::Mutex;

use super::table::api_name;
use crate::context::NodeContext;

const TARGET: &str = "kafka.authorizer.logger";
/// Maximum number of refusals that are logged per second. The metric still counts every refusal.
const LINES_MAX: usize = 1_000;

/// Why a permission is checked. This decides the level at which the verdict is logged.
#[derive(Debug, Clone, Copy)]
pub(super) enum Purpose {
    /// The request names the resource.
    Named,
    /// The check filters a list: the response omits the resources that the client may not see.
    Filter,
}

/// One authorization verdict, as a line of the audit log.
pub(super) struct AuditEntry<'a> {
    pub(super) requester: Requester<'a>,
    pub(super) api_key: i16,
    pub(super) action: Action<'a>,
    pub(super) verdict: Verdict<'a>,
}

/// The refusals logged in the current second, as hashes, so that repeated ones can be skipped.
#[derive(Debug, Default)]
pub(crate) struct AuditLog(Mutex<(i64, HashSet<u64>)>);

impl AuditLog {
    /// Whether granted requests are logged, too.
    pub(super) fn shows_allowed() -> bool {
        tracing::enabled!(target: TARGET, tracing::Level::DEBUG)
    }

    pub(super) fn record(&self, node: &NodeContext, entry: &AuditEntry<'_>, purpose: Purpose) {
        match purpose {
            Purpose::Filter => tracing::trace!(target: TARGET, "{entry}"),
            Purpose::Named if entry.verdict.is_allowed() => tracing::debug!(target: TARGET, "{entry}"),
            Purpose::Named => {
                node.metrics.authorization_refusals.inc();
                let Some(lines) = self.admit(entry, node.shared.clock.now().0 / 1_000) else {
                    return;
                };
                tracing::info!(target: TARGET, "{entry}");
                if lines == LINES_MAX {
                    tracing::warn!(
                        target: TARGET,
                        logged_denials = lines,
                        effect = "further denials in this second are not logged",
                        "too many denied operations"
                    );
                }
            }
        }
    }

    /// Counts a refusal, and returns the count for this second. Returns `None` if the refusal must not be logged,
    /// because it is a repeat or exceeds the limit per second.
    fn admit(&self, entry: &AuditEntry<'_>, second: i64) -> Option<usize> {
        let (current, seen) = &mut *self.0.lock();
        if std::mem::replace(current, second) != second {
            seen.clear();
        }
        let Requester { principal, host, .. } = entry.requester;
        let hash = seen
            .hasher()
            .hash_one((&principal.name, host, entry.api_key, entry.action));
        (seen.len() < LINES_MAX && seen.insert(hash)).then_some(seen.len())
    }
}

impl fmt::Display for AuditEntry<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Action { operation, resource } = self.action;
        let doubt = match self.requester.token_groups.is_incomplete() && !self.verdict.is_allowed() {
            true => ", and the token's groups are missing or cut",
            false => "",
        };
        let line = format!(
            "Principal = User:{:.NAME_BYTES_MAX$} is {} operation = {} from host = {} \
             on resource = {:?}:LITERAL:{:.NAME_BYTES_MAX$} for request = {} with resourceRefCount = 1 based on rule {}{doubt}",
            self.requester.principal.name,
            if self.verdict.is_allowed() { "Allowed" } else { "Denied" },
            operation.name(),
            self.requester.host.to_canonical(),
            resource.resource_type,
            resource.name,
            api_name(self.api_key),
            self.verdict,
        );
        line.chars().try_for_each(|letter| {
            if letter.is_control() {
                write!(f, "{}", letter.escape_default())
            } else {
                f.write_char(letter)
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use access::{Operation, Principal, Resource};

    use super::*;

    fn refusal<'a>(principal: &'a Principal, topic: &'a str) -> AuditEntry<'a> {
        AuditEntry {
            requester: Requester {
                principal,
                token_groups: access::Groups::none(),
                host: [127, 0, 0, 1].into(),
            },
            api_key: 1,
            action: Action {
                operation: Operation::Read,
                resource: Resource::topic(topic),
            },
            verdict: Verdict::NoMatch,
        }
    }

    #[test]
    fn an_entry_is_one_line_in_the_form_of_kafka() {
        let user = Principal::anonymous();
        assert_eq!(
            refusal(&user, "a\nb").to_string(),
            "Principal = User:ANONYMOUS is Denied operation = READ from host = 127.0.0.1 on resource = \
             Topic:LITERAL:a\\nb for request = Fetch with resourceRefCount = 1 based on rule DefaultDeny"
        );
        assert!(refusal(&user, &"a".repeat(30_000)).to_string().len() < 3_000);
    }

    #[test]
    fn a_second_has_a_limited_number_of_different_refusals() {
        let (log, user) = (AuditLog::default(), Principal::anonymous());
        let admit = |topic: usize, second| log.admit(&refusal(&user, &topic.to_string()), second);
        assert_eq!([admit(0, 1), admit(1, 1), admit(0, 1)], [Some(1), Some(2), None]);
        assert_eq!(
            (0..2 * LINES_MAX).filter_map(|topic| admit(topic, 2)).count(),
            LINES_MAX
        );
    }
}

//! Remembers each accepted authenticator until its time is too old to be accepted again (KRB-2).
//!
//! If the memory is full, the client with the most entries loses its older half. Only that client's authenticators are
//! then refused up to the time of the lost ones. So a client that logs in without pause doesn't lock out the others.

use std::collections::{BTreeMap, BTreeSet};

use sha2::{Digest as _, Sha256};

use crate::{Principal, Refusal};

/// About 10 MB. That is enough for 600 logins a second with the default `clockskew`.
const ENTRIES_MAX: usize = 200_000;
/// A client's name and its set take the memory of this many entries.
const CLIENT_ENTRIES: usize = 10;
const SWEEP_INTERVAL_S: u64 = 10;

/// Identifies an authenticator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Fingerprint {
    /// The last second in which the authenticator is accepted.
    valid_until_s: i64,
    digest: [u8; 16],
}

/// The authenticators that were accepted recently.
#[derive(Debug, Default)]
pub struct Replays {
    clients: BTreeMap<Principal, Seen>,
    entries: usize,
    swept_at_s: i64,
}

#[derive(Debug, Default)]
struct Seen {
    fingerprints: BTreeSet<Fingerprint>,
    /// The fingerprints before this one were dropped early.
    known_from: Option<Fingerprint>,
}

impl Fingerprint {
    pub(crate) fn new(valid_until_s: i64, encrypted: &[u8]) -> Self {
        let digest = Sha256::digest(encrypted);
        Self {
            valid_until_s,
            digest: std::array::from_fn(|at| digest[at]),
        }
    }
}

impl Replays {
    /// Records an authenticator.
    ///
    /// # Errors
    /// It was recorded before, or may have been.
    pub fn admit(&mut self, client: &Principal, fingerprint: Fingerprint, now_s: i64) -> Result<(), Refusal> {
        if now_s.abs_diff(self.swept_at_s) >= SWEEP_INTERVAL_S {
            self.sweep(now_s);
        }
        if self.entries >= ENTRIES_MAX {
            self.halve_largest()?;
        }
        let seen = self.clients.entry(client.clone()).or_insert_with(|| {
            self.entries += CLIENT_ENTRIES;
            Seen::default()
        });
        if seen.known_from.is_some_and(|known| fingerprint < known) {
            return Err(Refusal::TooMany);
        }
        if !seen.fingerprints.insert(fingerprint) {
            return Err(Refusal::Replayed);
        }
        self.entries += 1;
        Ok(())
    }

    /// Entries stay one interval longer than needed, because concurrent logins read the clock at different moments.
    fn sweep(&mut self, now_s: i64) {
        let oldest = Fingerprint {
            valid_until_s: now_s.saturating_sub_unsigned(SWEEP_INTERVAL_S),
            digest: [0; 16],
        };
        self.clients.retain(|_, seen| {
            seen.fingerprints = seen.fingerprints.split_off(&oldest);
            !seen.fingerprints.is_empty()
        });
        let sizes = self.clients.values().map(|it| CLIENT_ENTRIES + it.fingerprints.len());
        (self.entries, self.swept_at_s) = (sizes.sum(), now_s);
    }

    fn halve_largest(&mut self) -> Result<(), Refusal> {
        let largest = self.clients.values_mut().max_by_key(|seen| seen.fingerprints.len());
        let seen = largest.filter(|it| it.fingerprints.len() > 1).ok_or(Refusal::TooMany)?;
        let dropped = seen.fingerprints.len() / 2;
        let middle = *seen.fingerprints.iter().nth(dropped).ok_or(Refusal::TooMany)?;
        seen.fingerprints = seen.fingerprints.split_off(&middle);
        seen.known_from = Some(middle);
        self.entries -= dropped;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn numbered(valid_until_s: i64, number: usize) -> Fingerprint {
        let digest = (number as u128).to_be_bytes();
        Fingerprint { valid_until_s, digest }
    }

    #[test]
    fn an_authenticator_is_remembered_while_it_is_valid() {
        let (mut replays, alice) = (Replays::default(), Principal::parse("alice@R", None).unwrap());
        assert_eq!(replays.admit(&alice, numbered(400, 0), 100), Ok(()));
        assert_eq!(replays.admit(&alice, numbered(400, 1), 100), Ok(()));
        assert_eq!(replays.admit(&alice, numbered(400, 0), 400), Err(Refusal::Replayed));
        assert_eq!(replays.admit(&alice, numbered(800, 0), 500), Ok(()));
        assert_eq!(replays.entries, CLIENT_ENTRIES + 1);
    }

    #[test]
    fn a_flood_stays_bounded_and_allows_no_replay_and_locks_out_no_other_client() {
        let [alice, flood] = ["alice@R", "flood@R"].map(|name| Principal::parse(name, None).unwrap());
        let mut replays = Replays::default();
        replays.admit(&alice, numbered(400, 0), 100).unwrap();
        for number in 0..ENTRIES_MAX {
            replays.admit(&flood, numbered(700, number), 100).unwrap();
        }
        assert!(replays.entries < ENTRIES_MAX);
        assert_eq!(replays.admit(&flood, numbered(700, 0), 100), Err(Refusal::TooMany));
        assert_eq!(replays.admit(&alice, numbered(400, 0), 100), Err(Refusal::Replayed));
        assert_eq!(replays.admit(&alice, numbered(400, 1), 100), Ok(()));
    }
}

//! The rules about members that classic groups and consumer groups share.

use std::collections::BTreeMap;

use types::ErrorCode;

/// Checks that a request's instance id, if it has one, belongs to the request's member id (KIP-345).
pub(super) fn check_instance(
    static_members: &BTreeMap<String, String>,
    member_id: &str,
    instance_id: Option<&str>,
) -> Result<(), ErrorCode> {
    let Some(instance_id) = instance_id else { return Ok(()) };
    match static_members.get(instance_id) {
        None => Err(ErrorCode::UnknownMemberId),
        Some(holder) if holder != member_id => Err(ErrorCode::FencedInstanceId),
        Some(_) => Ok(()),
    }
}

/// The name with the most votes. In a tie, the alphabetically first name wins.
pub(super) fn most_voted<'a>(votes: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for name in votes {
        *counts.entry(name).or_default() += 1;
    }
    let winner = counts
        .into_iter()
        .reduce(|best, next| if next.1 > best.1 { next } else { best });
    winner.map(|(name, _)| name)
}

//! The place of a claim in an OAuth token, and the claim that has the user's groups.

use super::view::View;
use super::{EnabledMechanism, OAuthValidation, Verifier};

pub(super) const GROUPS_CLAIM: &str = "klamm.oauth.groups.claim";
pub(super) const PATH_SYNTAX: &str = "expected the path of one claim, such as groups, realm_access.roles or $['a.b'].roles, without filters or wildcards";

/// The names that lead to a claim, from the outermost JSON object inwards. There is at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimPath(pub Vec<String>);

/// Where a token has its user's groups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupsClaim {
    /// The claim.
    pub path: ClaimPath,
    /// Separates the groups if the claim is a string. With `None`, a string is one group.
    pub delimiter: Option<String>,
}

impl ClaimPath {
    /// Reads names that are separated by dots or stand in brackets, which is the part of JSONPath that selects one value.
    /// A URL is a single name, because some providers name their claims that way.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        if text.contains("://") && !text.starts_with(['$', '[']) {
            return Some(Self(vec![text.to_owned()]));
        }
        // A last `[*]` selects all elements, like the list itself.
        let text = text.strip_suffix("[*]").unwrap_or(text);
        let (mut rest, mut names) = (text.strip_prefix('$').unwrap_or(text), Vec::new());
        while !rest.is_empty() {
            let step = rest.strip_prefix('.').unwrap_or(rest);
            let (name, after) = if let Some(quoted) = step.strip_prefix("['") {
                quoted.split_once("']").filter(|(name, _)| !name.contains('\''))?
            } else if let Some(quoted) = step.strip_prefix("[\"") {
                quoted.split_once("\"]").filter(|(name, _)| !name.contains('"'))?
            } else {
                step.split_at(step.find(['.', '[', ']', '*', '?', '(', '@']).unwrap_or(step.len()))
            };
            if name.is_empty() {
                return None;
            }
            names.push(name.to_owned());
            rest = after;
        }
        (!names.is_empty()).then_some(Self(names))
    }
}

impl GroupsClaim {
    /// The claim of a listener with these mechanisms. An option of Strimzi's handler overrides Klamm's key.
    pub(super) fn read(view: &mut View<'_, '_>, mechanisms: &[EnabledMechanism]) -> Option<Self> {
        let validation = mechanisms.iter().find_map(|enabled| match &enabled.verifier {
            Verifier::OAuthBearer(validation) => Some(validation),
            _ => None,
        })?;
        if let OAuthValidation::Jwks(config) = validation
            && let Some(claim) = config.strimzi.as_ref().and_then(|rules| rules.groups.clone())
        {
            return Some(claim);
        }
        let given = view.given(GROUPS_CLAIM)?;
        let path = ClaimPath::parse(given.value);
        if path.is_none() {
            view.invalid(&given, PATH_SYNTAX);
        }
        path.map(|path| Self { path, delimiter: None })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_selects_exactly_one_claim() {
        let names = |text| ClaimPath::parse(text).map(|path| path.0.join(" "));
        for (text, expected) in [
            ("cognito:groups", "cognito:groups"),
            ("realm_access.roles", "realm_access roles"),
            ("$.roles.client-roles.kafka[*]", "roles client-roles kafka"),
            ("$['a.b'][\"c\"].d", "a.b c d"),
            ("['user.info'].['name']", "user.info name"),
            ("https://example.org/groups", "https://example.org/groups"),
        ] {
            assert_eq!(names(text).as_deref(), Some(expected));
        }
        for text in [
            "$",
            "a.",
            "$..roles",
            "a.*.b",
            "a[0]",
            "$.a[?(@.b)]",
            "['a','b']",
            "['a",
            "a.length()",
        ] {
            assert_eq!(names(text), None, "{text}");
        }
    }
}

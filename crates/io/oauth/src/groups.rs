//! Reads the groups of a valid token.

use config::security::GroupsClaim;
use serde_json::Value;

use crate::ValidToken;
use crate::jwt::claim_at;

/// The groups that a token lists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimedGroups {
    /// Their names.
    pub names: Vec<String>,
    /// Whether the user may be in further groups, because the claim is missing, cut or malformed.
    pub is_incomplete: bool,
}

impl ValidToken {
    /// The groups in this claim.
    #[must_use]
    pub fn groups(&self, claim: &GroupsClaim) -> ClaimedGroups {
        read(&self.claims, claim)
    }
}

fn read(claims: &Value, claim: &GroupsClaim) -> ClaimedGroups {
    let (names, is_whole): (Vec<&str>, bool) = match (claim_at(claims, &claim.path), &claim.delimiter) {
        (Value::Array(items), _) => (
            items.iter().filter_map(Value::as_str).collect(),
            items.iter().all(Value::is_string),
        ),
        (Value::String(text), Some(delimiter)) => (text.split(delimiter.as_str()).collect(), true),
        // Some providers send a single group as a string, and others join several in one.
        (Value::String(text), None) => (vec![text.as_str()], !text.contains([',', ';', ' '])),
        _ => (Vec::new(), false),
    };
    // Above 200 groups, Microsoft Entra ID sends a link to them (a distributed claim of OpenID Connect), or only the
    // flag `hasgroups`. The link isn't followed (OAUTH-1).
    let is_elsewhere = claim.path.0.first().is_some_and(|name| {
        !claims["_claim_names"][name].is_null() || (name == "groups" && !claims["hasgroups"].is_null())
    });
    ClaimedGroups {
        names: names.into_iter().map(|name| name.trim_ascii().to_owned()).collect(),
        is_incomplete: !is_whole || is_elsewhere,
    }
}

#[cfg(test)]
mod tests {
    use config::security::ClaimPath;
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_whole_list_is_complete() {
        for (path, delimiter, claims, names, is_incomplete) in [
            ("groups", None, json!({ "groups": ["a", "b c"] }), "a|b c", false),
            ("groups", None, json!({ "groups": [] }), "", false),
            ("groups", None, json!({ "groups": "a" }), "a", false),
            ("realm.roles", None, json!({ "realm": { "roles": ["a"] } }), "a", false),
            ("groups", Some(","), json!({ "groups": "a, b" }), "a|b", false),
            ("groups", None, json!({ "groups": "a,b" }), "a,b", true),
            ("groups", None, json!({ "groups": ["a", 7] }), "a", true),
            ("groups", None, json!({ "groups": { "a": true } }), "", true),
            ("realm.roles", None, json!({ "realm": ["a"] }), "", true),
            ("groups", None, json!({}), "", true),
            (
                "groups",
                None,
                json!({ "groups": ["a"], "_claim_names": { "groups": "src1" } }),
                "a",
                true,
            ),
            ("groups", None, json!({ "groups": [], "hasgroups": true }), "", true),
            (
                "roles",
                None,
                json!({ "roles": ["a"], "_claim_names": { "groups": "src1" } }),
                "a",
                false,
            ),
        ] {
            let claim = GroupsClaim {
                path: ClaimPath::parse(path).unwrap(),
                delimiter: delimiter.map(str::to_owned),
            };
            let found = read(&claims, &claim);
            assert_eq!(
                (found.names.join("|").as_str(), found.is_incomplete),
                (names, is_incomplete),
                "{claims}"
            );
        }
    }
}

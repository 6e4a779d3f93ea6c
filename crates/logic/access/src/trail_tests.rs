//! The permissions for the topic of the audit trail.

use crate::*;

fn acl(permission: Permission, operation: Operation, resource: Resource<'_>, pattern_type: PatternType) -> Acl {
    Acl {
        resource_name: resource.name.to_owned(),
        resource_type: resource.resource_type,
        pattern_type,
        principal: "User:ANONYMOUS".to_owned(),
        host: "*".to_owned(),
        operation,
        permission,
    }
}

#[test]
fn only_an_acl_with_its_name_opens_the_trail() {
    use Operation::{All, Delete, Describe, Read};
    use PatternType::{Literal, Prefixed};
    use Permission::{Allow, Deny};
    let trail = Resource::topic(AUDIT_TOPIC);
    let everything = acl(Allow, All, Resource::topic("*"), Literal);
    let named = acl(Allow, Read, trail, Literal);
    let cases = [
        (vec![], true, vec![Describe]),
        (vec![everything.clone()], false, vec![]),
        (vec![acl(Allow, All, trail, Prefixed)], false, vec![]),
        (
            vec![everything.clone(), acl(Allow, All, Resource::CLUSTER, Literal)],
            false,
            vec![Describe],
        ),
        (vec![everything, named.clone()], false, vec![Describe, Read]),
        (
            vec![named, acl(Deny, Read, Resource::topic("_"), Prefixed)],
            false,
            vec![Describe],
        ),
    ];
    for (acls, allows_without_acl, expected) in cases {
        let (acls, authorizer) = (
            Acls::from_iter(acls),
            StandardAuthorizer::new(Vec::new(), allows_without_acl),
        );
        let requester = Requester {
            principal: &Principal::anonymous(),
            token_groups: Groups::none(),
            host: [127, 0, 0, 1].into(),
        };
        let mut allowed = vec![Describe, Read, Delete];
        allowed.retain(|&operation| {
            let action = Action {
                operation,
                resource: trail,
            };
            authorizer.decide(&acls, requester, action).is_allowed()
        });
        assert_eq!(allowed, expected, "{acls:?}");
        let (operation, resource) = (Read, Resource::topic("__klamm_audit_rescued"));
        assert!(
            !authorizer
                .decide(&acls, requester, Action { operation, resource })
                .is_allowed()
        );
    }
}

//! Measures the time of one authorization decision among many ACLs. Each topic has one Read ACL and one Write ACL, and
//! every tenth ACL is prefixed.

use std::net::Ipv4Addr;

use access::{
    Acl, Acls, Action, Groups, Operation, PatternType, Permission, Principal, Requester, Resource, ResourceType,
    StandardAuthorizer,
};
use divan::Bencher;

fn main() {
    divan::main();
}

fn acl(number: usize) -> Acl {
    let topic = number / 2;
    Acl {
        resource_name: format!("team-{}.orders.events-{topic}", topic % 50),
        resource_type: ResourceType::Topic,
        pattern_type: if number.is_multiple_of(10) {
            PatternType::Prefixed
        } else {
            PatternType::Literal
        },
        principal: format!("User:service-{number}"),
        host: "*".to_owned(),
        operation: [Operation::Read, Operation::Write][number % 2],
        permission: Permission::Allow,
    }
}

/// Measures authorization decisions, cycling through a hundred clients.
#[divan::bench(args = [1_000, 10_000], sample_size = 1_000)]
fn decide(bencher: Bencher<'_, '_>, count: usize) {
    let acls: Acls = (0..count).map(acl).collect();
    let authorizer = StandardAuthorizer::new(vec!["admin".to_owned(), "broker".to_owned()], false);
    let client = |number| {
        (
            Principal {
                name: format!("service-{number}"),
            },
            acl(number),
        )
    };
    let clients: Vec<_> = (0..100).map(|at| client(at * 97 % count)).collect();
    let mut turn = 0;
    bencher.bench_local(|| {
        turn = (turn + 1) % 100;
        let (principal, acl) = &clients[turn];
        let requester = Requester {
            principal,
            token_groups: Groups::none(),
            host: Ipv4Addr::LOCALHOST.into(),
        };
        let action = Action {
            operation: acl.operation,
            resource: Resource::topic(&acl.resource_name),
        };
        assert!(authorizer.decide(&acls, requester, action).is_allowed());
    });
}

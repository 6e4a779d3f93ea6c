//! Lists the numbers of a file's own fields and enum values.

use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto};

use super::print::member_of;
use crate::Numbered;

/// Adds those of the messages and enums in `scope`, which is a path without the package.
pub(super) fn collect(
    scope: &str,
    messages: &[DescriptorProto],
    enums: &[EnumDescriptorProto],
    all: &mut Vec<Numbered>,
) {
    let numbered = |scope: &str, name: &str, number| Numbered {
        scope: scope.to_owned(),
        name: name.to_owned(),
        number,
    };
    for message in messages {
        let scope = member_of(scope, message.name());
        all.extend(message.field.iter().map(|it| numbered(&scope, it.name(), it.number())));
        collect(&scope, &message.nested_type, &message.enum_type, all);
    }
    for values in enums {
        let scope = member_of(scope, values.name());
        all.extend(values.value.iter().map(|it| numbered(&scope, it.name(), it.number())));
    }
}

//! Removes the spellings and orders that have no meaning. Messages keep their order, also among the entries of
//! maps, because records refer to it.

use std::collections::BTreeSet;

use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto};

use super::link::map_entry;

/// Replaces the type names of `file` with those of the same file after linking.
pub(super) fn with_full_names(mut file: FileDescriptorProto, linked: &FileDescriptorProto) -> FileDescriptorProto {
    qualify_messages(&mut file.message_type, &linked.message_type);
    qualify_fields(&mut file.extension, &linked.extension);
    let methods = file.service.iter_mut().flat_map(|service| &mut service.method);
    for (method, linked) in methods.zip(linked.service.iter().flat_map(|service| &service.method)) {
        method.input_type.clone_from(&linked.input_type);
        method.output_type.clone_from(&linked.output_type);
    }
    file
}

fn qualify_messages(messages: &mut [DescriptorProto], linked: &[DescriptorProto]) {
    for (message, linked) in messages.iter_mut().zip(linked) {
        qualify_fields(&mut message.field, &linked.field);
        qualify_fields(&mut message.extension, &linked.extension);
        qualify_messages(&mut message.nested_type, &linked.nested_type);
    }
}

fn qualify_fields(fields: &mut [FieldDescriptorProto], linked: &[FieldDescriptorProto]) {
    for (field, linked) in fields.iter_mut().zip(linked) {
        field.r#type = linked.r#type;
        field.type_name.clone_from(&linked.type_name);
        field.extendee.clone_from(&linked.extendee);
        field.json_name.clone_from(&linked.json_name);
    }
}

pub(super) fn sorted(mut file: FileDescriptorProto) -> FileDescriptorProto {
    let paths = Vec::from_iter(BTreeSet::from_iter(file.dependency.clone()));
    for at in file.public_dependency.iter_mut().chain(&mut file.weak_dependency) {
        *at = paths.partition_point(|path| *path < file.dependency[*at as usize]) as i32;
    }
    file.dependency = paths;
    file.service.sort_by_key(|service| service.name.clone());
    for service in &mut file.service {
        service.method.sort_by_key(|method| method.name.clone());
    }
    sort_members(&mut file.message_type, &mut file.enum_type, &mut file.extension);
    file
}

fn sort_members(
    messages: &mut [DescriptorProto],
    enums: &mut [EnumDescriptorProto],
    extensions: &mut [FieldDescriptorProto],
) {
    extensions.sort_by_key(|field| (field.extendee.clone(), field.number));
    enums.sort_by_key(|element| element.name.clone());
    for element in enums {
        merge_reserved_values(element);
        // The first value is the default.
        if let [_, others @ ..] = &mut element.value[..] {
            others.sort_by_key(|value| value.number);
        }
    }
    for message in messages {
        merge_reserved_fields(message);
        message.field.sort_by_key(|field| field.number);
        message.extension_range.sort_by_key(|range| range.start);
        sort_members(&mut message.nested_type, &mut message.enum_type, &mut message.extension);
    }
}

/// Moves the entries of maps before the other nested messages. That changes the indexes of writers that count them.
pub(super) fn put_maps_first(messages: &mut [DescriptorProto]) {
    for message in messages {
        message
            .nested_type
            .sort_by_cached_key(|nested| map_entry(nested).is_none());
        put_maps_first(&mut message.nested_type);
    }
}

pub(super) fn merge_reserved_fields(message: &mut DescriptorProto) {
    message.reserved_range.sort_by_key(|range| range.start);
    message.reserved_range.dedup_by(|next, range| {
        let touches = next.start <= range.end;
        range.end = range.end.max(next.end.filter(|_| touches));
        touches
    });
}

/// Unlike a message's range, an enum's includes its end.
pub(super) fn merge_reserved_values(element: &mut EnumDescriptorProto) {
    element.reserved_range.sort_by_key(|range| range.start);
    element.reserved_range.dedup_by(|next, range| {
        let touches = next.start() <= range.end().saturating_add(1);
        range.end = range.end.max(next.end.filter(|_| touches));
        touches
    });
}

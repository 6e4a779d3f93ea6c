//! Which message of a file a record holds: a count, and then the message's place at each level of nesting. All are
//! zigzag varints. The count 0 is short for the first message.

use prost::encoding::{decode_varint, encode_varint};
use prost_reflect::{FileDescriptor, MessageDescriptor};

use super::link::map_entry;
use super::print::member_of;
use super::wire::misfit;
use crate::Misfit;
use crate::framing::Payload;

/// The record's message, and its bytes after the indexes.
pub(super) fn read<'a>(file: &FileDescriptor, payload: Payload<'a>) -> Result<(MessageDescriptor, &'a [u8]), Misfit> {
    let mut bytes = payload.bytes;
    let message = match payload.header_rest {
        Some(mut header) => follow(file, &mut header),
        None => follow(file, &mut bytes),
    };
    Ok((
        message.ok_or_else(|| misfit("the message index names no message of the schema"))?,
        bytes,
    ))
}

fn follow(file: &FileDescriptor, input: &mut &[u8]) -> Option<MessageDescriptor> {
    let mut next = || usize::try_from(decode_varint(input).ok().filter(|zigzag| zigzag & 1 == 0)? / 2).ok();
    let count = next()?;
    let mut message = file
        .file_descriptor_proto()
        .message_type
        .get(if count == 0 { 0 } else { next()? })?;
    let mut name = member_of(file.package_name(), message.name());
    for _ in 1..count {
        let (index, nested) = (next()?, &message.nested_type);
        // A record is never the entry of a map. Then its writer had the maps last, or didn't count them.
        let is_declared = |nested: &&_| map_entry(nested).is_none();
        message = Some(nested.get(index)?)
            .filter(is_declared)
            .or_else(|| nested.iter().filter(is_declared).nth(index))?;
        name = member_of(&name, message.name());
    }
    file.parent_pool().get_message_by_name(&name)
}

pub(super) fn write(message: &MessageDescriptor) -> Vec<u8> {
    // The path alternates between the number of a descriptor's field and a place in that field.
    let places = Vec::from_iter(
        message
            .path()
            .iter()
            .skip(1)
            .step_by(2)
            .map(|place| u64::from(place.unsigned_abs())),
    );
    if places == [0] {
        return vec![0];
    }
    let mut bytes = Vec::new();
    for number in [places.len() as u64].into_iter().chain(places) {
        encode_varint(number * 2, &mut bytes);
    }
    bytes
}

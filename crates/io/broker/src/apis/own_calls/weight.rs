//! Estimates the memory of a decoded call (RESERVE-1). The decode guard sees only one tagged field, and a handler must decode
//! its call to know which permission it needs.

use wire::messages::DescribeClusterRequest;

use crate::apis::exchange::decode;
use crate::context::ApiRequest;

/// The memory for a string or a message in a list: decoded, and in the handler's own form.
const FIELD_BYTES: usize = 128;
/// No call nests its lists deeper.
const DEPTH_MAX: usize = 4;

/// The bytes for the calls in a DescribeCluster request. The other carriers have no lists, or check their permission first.
pub(crate) fn of_calls(request: &ApiRequest) -> usize {
    let body = decode::<DescribeClusterRequest>(&request.header, request.body.clone());
    let calls = body.iter().flat_map(|body| body.unknown_tagged_fields.values());
    calls
        .map(|call| 2 * call.len() + FIELD_BYTES * fields(call, DEPTH_MAX))
        .sum()
}

/// Counts the strings and messages in a Protocol Buffers message, as far as a decoder would get. Without a schema, a string
/// may look like a message, so the count can be a little too high.
fn fields(mut rest: &[u8], depth: usize) -> usize {
    let mut count = 0;
    // No field has the number 0.
    while let Some(key) = varint(&mut rest).filter(|key| key >> 3 > 0) {
        let length = match key & 7 {
            0 => varint(&mut rest).map(|_| 0),
            1 => Some(8),
            2 => varint(&mut rest),
            5 => Some(4),
            _ => Some(0),
        };
        let Some(value) = length.and_then(|length| rest.split_off(..length)) else {
            break;
        };
        if key & 7 == 2 {
            count += 1 + depth.checked_sub(1).map_or(0, |depth| fields(value, depth));
        }
    }
    count
}

fn varint(rest: &mut &[u8]) -> Option<usize> {
    let last = rest.iter().position(|byte| *byte < 0x80)?;
    let digits = rest.split_off(..=last)?.iter().rev();
    Some(digits.fold(0, |value, byte| value << 7 | usize::from(byte & 0x7f)))
}

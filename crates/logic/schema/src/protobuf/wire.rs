//! Checks a message's bytes in one pass, without building the message.
//!
//! A field that the schema doesn't know passes, as Protobuf intends. A known field in another type's encoding doesn't,
//! because consumers would lose its value without notice.

use prost::encoding::{WireType, decode_key, decode_varint};

use super::layout::{Field, Layout, Layouts};
use crate::Misfit;
use crate::limits::DEPTH_MAX;

pub(super) fn misfit(problem: impl Into<String>) -> Misfit {
    Misfit {
        field: String::new(),
        problem: problem.into(),
    }
}

pub(super) fn inside(name: &str, inner: Misfit) -> Misfit {
    let dot = if inner.field.is_empty() { "" } else { "." };
    Misfit {
        field: format!("{name}{dot}{}", inner.field),
        ..inner
    }
}

pub(super) fn check(layouts: &Layouts, layout: &Layout, mut bytes: &[u8]) -> Result<(), Misfit> {
    Walk::new(layouts, DEPTH_MAX)
        .message(Some(layout), &mut bytes, None, 0)
        .map(drop)
}

/// Takes the bytes of one value that isn't a group, without their length.
#[inline]
pub(super) fn take<'a>(wire_type: WireType, input: &mut &'a [u8]) -> Result<&'a [u8], Misfit> {
    let length = match wire_type {
        WireType::Varint => input.iter().take(10).position(|byte| *byte < 0x80).map(|last| last + 1),
        WireType::ThirtyTwoBit => Some(4),
        WireType::SixtyFourBit => Some(8),
        WireType::LengthDelimited => decode_varint(input)
            .ok()
            .and_then(|length| usize::try_from(length).ok()),
        WireType::StartGroup | WireType::EndGroup => return Err(misfit("a group ends that hasn't begun")),
    };
    length
        .and_then(|length| input.split_off(..length))
        .ok_or_else(|| misfit("a value is cut off"))
}

pub(super) struct Walk<'l> {
    layouts: &'l Layouts,
    depth_max: usize,
    /// The fields seen so far.
    pub(super) fields: usize,
}

impl<'l> Walk<'l> {
    pub(super) fn new(layouts: &'l Layouts, depth_max: usize) -> Self {
        Self {
            layouts,
            depth_max,
            fields: 0,
        }
    }

    /// Takes all of `input`, or up to the end of the `group` with this number. Returns the bytes of the fields.
    pub(super) fn message<'a>(
        &mut self,
        layout: Option<&Layout>,
        input: &mut &'a [u8],
        group: Option<u32>,
        depth: usize,
    ) -> Result<&'a [u8], Misfit> {
        if depth > self.depth_max {
            return Err(misfit(format!("the nesting exceeds the limit of {}", self.depth_max)));
        }
        let (all, mut required) = (*input, Vec::new());
        let body = loop {
            let before = &all[..all.len() - input.len()];
            if input.is_empty() && group.is_none() {
                break before;
            }
            let (number, wire_type) = decode_key(input).map_err(|_| misfit("a field's tag is invalid or cut off"))?;
            if wire_type == WireType::EndGroup && group == Some(number) {
                break before;
            }
            self.fields += 1;
            let Some(field) = layout.and_then(|layout| layout.field(number)) else {
                self.skip(number, wire_type, input, depth)?;
                continue;
            };
            if let Err(inner) = self.value(field, wire_type, input, depth) {
                return Err(inside(&self.path_of(field, before), inner));
            }
            if field.is_required() {
                required.push(number);
            }
        };
        required.sort_unstable();
        let is_missing = |number: &&u32| required.binary_search(number).is_err();
        match layout.and_then(|layout| layout.field(*layout.required.iter().find(is_missing)?)) {
            Some(field) => Err(inside(&field.name, misfit("the required field is missing"))),
            None => Ok(body),
        }
    }

    fn skip<'a>(
        &mut self,
        number: u32,
        wire_type: WireType,
        input: &mut &'a [u8],
        depth: usize,
    ) -> Result<&'a [u8], Misfit> {
        match wire_type {
            WireType::StartGroup => self.message(None, input, Some(number), depth + 1),
            _ => take(wire_type, input),
        }
    }

    /// The number and the bytes of each field, in bytes that have passed the check.
    pub(super) fn fields_of<'a>(&mut self, mut input: &'a [u8]) -> impl Iterator<Item = (u32, &'a [u8])> {
        std::iter::from_fn(move || {
            input.first()?;
            let (number, wire_type) = decode_key(&mut input).ok()?;
            Some((number, self.skip(number, wire_type, &mut input, 0).ok()?))
        })
    }

    fn value(&mut self, field: &Field, wire_type: WireType, input: &mut &[u8], depth: usize) -> Result<(), Misfit> {
        let is_packed = wire_type == WireType::LengthDelimited && field.is_repeated() && field.is_numeric();
        if wire_type != field.wire_type && !is_packed {
            return Err(misfit(format!("the value isn't encoded as {}", field.type_name())));
        }
        let nested = self.layouts.type_of(field);
        if wire_type == WireType::StartGroup {
            return self.message(nested, input, Some(field.number), depth + 1).map(drop);
        }
        let mut bytes = take(wire_type, input)?;
        while is_packed && !bytes.is_empty() {
            take(field.wire_type, &mut bytes)?;
        }
        if nested.is_some() {
            self.message(nested, &mut bytes, None, depth + 1)?;
        } else if field.needs_utf8 && str::from_utf8(bytes).is_err() {
            return Err(misfit("the string isn't UTF-8"));
        }
        Ok(())
    }

    /// The field's name, with the index of the item that follows the bytes `before`.
    fn path_of(&mut self, field: &Field, before: &[u8]) -> String {
        if !field.is_repeated() || field.is_numeric() {
            return field.name.clone();
        }
        let index = self
            .fields_of(before)
            .filter(|(number, _)| *number == field.number)
            .count();
        format!("{}[{index}]", field.name)
    }
}

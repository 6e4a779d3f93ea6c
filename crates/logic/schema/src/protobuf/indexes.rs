//! Which message of a file a record holds: a count, and then the message's place at each level of nesting. All are
//! zigzag varints. The count 0 is short for the first message.
//!
//! A map declares a hidden nested message, its entry. Serializers that work from a descriptor count it, and Java's
//! doesn't. So the indexes of a message that follows a map can name two messages, and only the user knows which.

use prost::encoding::{decode_varint, encode_varint};
use prost_reflect::MessageDescriptor;

use super::layout::{Layout, Layouts};
use crate::MapEntries;
use crate::framing::Payload;

/// Where a writer has the entries of maps among the nested messages. Registries reorder them when they print a text.
#[derive(Clone, Copy)]
enum Maps {
    AsStored,
    Last,
    First,
}

/// The messages of a file, or those inside a message.
#[derive(Clone, Debug, Default)]
pub(super) struct Messages {
    /// The place in [`Layouts`] and the nested messages of each message that isn't the entry of a map.
    declared: Vec<(usize, Messages)>,
    /// The place in `declared` of each message.
    as_stored: Vec<Option<usize>>,
}

impl Messages {
    pub(super) fn of(messages: &mut dyn Iterator<Item = MessageDescriptor>, layouts: &Layouts) -> Self {
        let mut all = Self::default();
        for message in messages {
            let place = layouts
                .place_of(message.full_name())
                .filter(|_| !message.is_map_entry());
            all.as_stored.push(place.map(|_| all.declared.len()));
            all.declared
                .extend(place.map(|place| (place, Self::of(&mut message.child_messages(), layouts))));
        }
        all
    }

    pub(super) fn first<'l>(&self, layouts: &'l Layouts) -> Option<&'l Layout> {
        layouts.at(self.declared.first()?.0)
    }

    /// The messages that a record's indexes can mean, the likeliest first, and the bytes after the indexes.
    pub(super) fn read<'l, 'a>(
        &self,
        layouts: &'l Layouts,
        payload: Payload<'a>,
        entries: Option<MapEntries>,
    ) -> impl Iterator<Item = (&'l Layout, &'a [u8])> {
        let mut previous = None;
        [Maps::AsStored, Maps::Last, Maps::First]
            .into_iter()
            .filter(move |maps| entries != Some(MapEntries::Skipped) || matches!(maps, Maps::Last))
            .filter_map(move |maps| {
                let Payload {
                    mut header_rest,
                    mut bytes,
                } = payload;
                let place = self.follow(header_rest.as_mut().unwrap_or(&mut bytes), maps)?;
                (previous.replace(place) != Some(place)).then_some((layouts.at(place)?, bytes))
            })
    }

    fn follow(&self, input: &mut &[u8], maps: Maps) -> Option<usize> {
        let mut next = || usize::try_from(decode_varint(input).ok().filter(|zigzag| zigzag & 1 == 0)? / 2).ok();
        let count = next()?;
        let mut message = self.get(if count == 0 { 0 } else { next()? }, maps)?;
        for _ in 1..count {
            message = message.1.get(next()?, maps)?;
        }
        Some(message.0)
    }

    fn get(&self, index: usize, maps: Maps) -> Option<&(usize, Self)> {
        self.declared.get(match maps {
            Maps::AsStored => (*self.as_stored.get(index)?)?,
            Maps::Last => index,
            Maps::First => index.checked_sub(self.as_stored.len() - self.declared.len())?,
        })
    }
}

pub(super) fn write(message: &MessageDescriptor, entries: MapEntries) -> Vec<u8> {
    let mut places = Vec::new();
    for inner in std::iter::successors(Some(message.clone()), MessageDescriptor::parent_message) {
        let siblings = match inner.parent_message() {
            Some(outer) => Vec::from_iter(outer.child_messages()),
            None => Vec::from_iter(inner.parent_file().messages()),
        };
        let before = siblings.iter().take_while(|sibling| **sibling != inner);
        let counted = before.filter(|sibling| entries == MapEntries::Counted || !sibling.is_map_entry());
        places.insert(0, counted.count() as u64);
    }
    if places == [0] {
        return vec![0];
    }
    let mut bytes = Vec::new();
    for number in [places.len() as u64].into_iter().chain(places) {
        encode_varint(number * 2, &mut bytes);
    }
    bytes
}

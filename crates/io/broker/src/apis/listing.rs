//! Builds a response element by element, each within the request's memory (RESERVE-2).

use replicas::{Part, ResponseRoom};
use wire::protocol::{Encodable, Message};
use wire::{EncodedList, RequestHeader};

use super::exchange::{ApiFault, Handled};
use crate::context::{ApiRequest, NodeContext};

/// The array of a response.
pub(super) struct Listing<'a> {
    list: EncodedList<'a>,
    room: &'a ResponseRoom,
    node: &'a NodeContext,
}

impl<'a> Listing<'a> {
    pub(super) fn new(node: &'a NodeContext, header: &'a RequestHeader, room: &'a ResponseRoom) -> Self {
        let list = EncodedList::new(header);
        Self { list, room, node }
    }

    /// A listing of all these elements.
    pub(super) fn of(
        node: &'a NodeContext,
        request: &'a ApiRequest,
        mut elements: impl Iterator<Item: Encodable>,
    ) -> Result<Self, ApiFault> {
        let mut listing = Self::new(node, &request.header, &request.room);
        elements.try_for_each(|element| listing.push(&element))?;
        Ok(listing)
    }

    pub(super) fn push(&mut self, element: &impl Encodable) -> Result<(), ApiFault> {
        let mut kept = Ok(true);
        self.list.push(element, |bytes| {
            kept = may_keep(self.node, self.room, bytes);
            kept == Ok(true)
        })?;
        kept.map(drop)
    }

    /// Responds with `response(elements)`.
    pub(super) fn respond<E: Default, T: Encodable + Message>(self, response: impl Fn(Vec<E>) -> T) -> Handled {
        Ok(Some(self.list.into_frame(response)?))
    }
}

/// Whether the handler may keep a part of its response. It goes on in either case.
pub(super) fn may_keep(node: &NodeContext, room: &ResponseRoom, bytes: usize) -> Result<bool, ApiFault> {
    match room.take(bytes) {
        Part::Reserved => Ok(true),
        Part::Postponed => Ok(false),
        Part::Refused => {
            let most = node.shared.budgets.responses.listing_bytes_max();
            Err(ApiFault::TooLarge { bytes: most, most })
        }
    }
}

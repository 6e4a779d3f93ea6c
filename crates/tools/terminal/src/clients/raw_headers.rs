//! Reads the headers of consumed records. A name may be any bytes, and rdkafka's accessor panics if it isn't UTF-8.

use std::ffi::CStr;
use std::{ptr, slice};

use rdkafka::bindings::{rd_kafka_header_get_all, rd_kafka_message_headers};
use rdkafka::message::{BorrowedMessage, Headers as _, Message, OwnedMessage};
use rdkafka::types::RDKafkaRespErr::RD_KAFKA_RESP_ERR_NO_ERROR as NO_ERROR;

/// A record whose headers can be read as bytes.
pub trait RawHeaders: Message {
    /// The name and the value of each header.
    fn raw_headers(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)>;
}

#[expect(unsafe_code, reason = "only librdkafka's C interface returns a name as bytes")]
impl RawHeaders for BorrowedMessage<'_> {
    fn raw_headers(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        let mut headers = ptr::null_mut();
        // SAFETY: the message is alive, and keeps owning the headers.
        let exist = unsafe { rd_kafka_message_headers(self.ptr(), &raw mut headers) } == NO_ERROR;
        (0..).take_while(move |_| exist).map_while(move |at| {
            let (mut name, mut value, mut size) = (ptr::null(), ptr::null(), 0);
            // SAFETY: on success, `name` ends with a NUL, and `value` is null or has `size` bytes. Both live as long as
            // the message, which the result borrows.
            unsafe {
                let found = rd_kafka_header_get_all(headers, at, &raw mut name, &raw mut value, &raw mut size);
                (found == NO_ERROR).then(|| {
                    let value = (!value.is_null()).then(|| slice::from_raw_parts(value.cast::<u8>(), size));
                    (CStr::from_ptr(name).to_bytes(), value)
                })
            }
        })
    }
}

/// The tools build these records themselves, with names that are text.
impl RawHeaders for OwnedMessage {
    fn raw_headers(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        let headers = self.headers().into_iter().flat_map(|headers| headers.iter());
        headers.map(|header| (header.key.as_bytes(), header.value))
    }
}

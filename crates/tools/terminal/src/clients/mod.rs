//! librdkafka's producers and consumers for the tools.

mod codecs;
mod deliveries;
mod input_lines;
mod printed;
mod quiet;
mod raw_headers;
mod record_output;
mod unreachable_note;

pub use codecs::CODECS;
pub use deliveries::{Deliveries, enqueue, flush};
pub use input_lines::InputLines;
pub use printed::Printed;
pub use quiet::{FULL_QUEUE_PAUSE_MS, NO_GROUP, Quiet, is_group_refused, is_passing};
pub use raw_headers::RawHeaders;
pub use record_output::RecordOutput;
pub use unreachable_note::UnreachableNote;

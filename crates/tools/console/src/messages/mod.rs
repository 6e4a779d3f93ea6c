//! A topic's records: the list with its search, live, and the side panel.
//!
//! * `wish`: what the URL asks for. `bookmark`: what it says about earlier pages. `search`: the search field.
//! * `read`: Fetch in both directions, merged over partitions. `tail`: what live reads.
//! * `row`, `framing`, `json`: what is kept of a record, and what its bytes are. `readable`: decoding by schemas.
//! * `show_as`, `protobuf`: decoding as the user says.
//! * `columns`: fields as columns. `export`: the hits as a file.
//! * `tab`, `feed`, `live`, `single`: the first render, the stream, and one record. `view`: their markup.

mod bookmark;
mod columns;
mod export;
mod feed;
mod framing;
mod json;
mod live;
mod protobuf;
mod read;
mod readable;
mod row;
mod search;
mod show_as;
mod single;
mod tab;
mod tail;
mod view;
mod wish;

pub(crate) use feed::feed;
pub(crate) use row::Standing;
pub(crate) use single::{download, panel, record_at};
pub(crate) use tab::tab;

//! The download of a list's hits. `sheet` turns records into lines, `csv` guards cells, and `file` reads and joins them.

mod csv;
mod file;
mod sheet;

pub(super) use file::{FORMAT, ROWS_MAX, hits};
pub(super) use sheet::{Sheet, bytes_max};

//! The fields of JSON and the headers that a list shows as columns of their own.

use std::cell::RefCell;

use records::Record;

use super::framing::without_schema_id;
use super::json::find_field;
use super::search::{Part, Place, place_of};

/// The most columns. Each costs a pass over each listed record.
const COLUMNS_MAX: usize = 8;

/// A column that the user has added.
#[derive(Debug, Clone)]
pub(crate) struct Column {
    /// The name as the user has written it.
    pub(super) name: String,
    place: Place,
}

impl Column {
    /// Parses names with commas between them. They are those of the search, and `value.` may be left out.
    pub(super) fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        let mut columns = Vec::new();
        for name in text.split(',').map(str::trim).filter(|name| !name.is_empty()) {
            if columns.len() == COLUMNS_MAX {
                return Err(format!("A list can have at most {COLUMNS_MAX} further columns."));
            }
            let named = if name.contains('.') { place_of(name)? } else { None };
            let place = named.unwrap_or_else(|| Place::Field(Part::Value, name.to_owned()));
            columns.push(Self {
                name: name.to_owned(),
                place,
            });
        }
        Ok(columns)
    }

    /// What the record has in this column. The items of an array are joined by commas.
    pub(super) fn cell(&self, record: &Record) -> Option<Vec<u8>> {
        let cell: RefCell<Option<Vec<u8>>> = RefCell::new(None);
        let add = |content: &[u8]| {
            let mut cell = cell.borrow_mut();
            if let Some(earlier) = cell.as_mut() {
                earlier.extend_from_slice(b", ");
            }
            cell.get_or_insert_default().extend_from_slice(content);
            false
        };
        match &self.place {
            Place::Field(part, path) => {
                find_field(without_schema_id(part.of(record)?).1, path, add);
            }
            Place::Header(name) => {
                for header in record.headers.iter().filter(|header| header.key == name.as_bytes()) {
                    add(header.value.as_deref().unwrap_or(b"null"));
                }
            }
            Place::Anywhere | Place::Whole(_) => {}
        }
        cell.into_inner()
    }
}

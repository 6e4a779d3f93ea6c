//! Reads and writes the lists that the values of streams groups consist of.

use crate::encoding::{Reader, RecordError, Writer};

/// Begins to read a value.
pub(super) fn value(bytes: &[u8]) -> Result<Reader<'_>, RecordError> {
    Reader::versioned(bytes, 0, 0).map(|(reader, _)| reader)
}

pub(super) fn list<'a, Item, List: FromIterator<Item>>(
    reader: &mut Reader<'a>,
    mut item: impl FnMut(&mut Reader<'a>) -> Result<Item, RecordError>,
) -> Result<List, RecordError> {
    (0..reader.count(1)?).map(|_| item(reader)).collect()
}

pub(super) fn put_list<Item>(
    writer: Writer,
    items: impl IntoIterator<Item = Item, IntoIter: ExactSizeIterator>,
    put: impl FnMut(Writer, Item) -> Writer,
) -> Writer {
    let items = items.into_iter();
    let writer = writer.count(items.len());
    items.fold(writer, put)
}

pub(super) fn text(reader: &mut Reader<'_>) -> Result<String, RecordError> {
    reader.string().map(str::to_owned)
}

/// Reads the end of a structure without known tagged fields.
pub(super) fn end(reader: &mut Reader<'_>) -> Result<(), RecordError> {
    reader.tags(|_, _| ())
}

/// Reads a structure of a key and a value.
pub(super) fn pair(reader: &mut Reader<'_>) -> Result<(String, String), RecordError> {
    let pair = (text(reader)?, text(reader)?);
    end(reader)?;
    Ok(pair)
}

pub(super) fn put_pair(writer: Writer, (key, value): (&String, &String)) -> Writer {
    writer.string(key).string(value).tags(&[])
}

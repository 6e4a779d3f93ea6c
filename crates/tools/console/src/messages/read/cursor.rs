//! The position of a list in each partition, as it stands in the URL.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

/// The offset at which reading continues, by partition. Reading backward, it is the offset after the next record.
///
/// The text has one hexadecimal number for each partition from 0 on, with dots between them. Each is the difference to
/// the one before, which keeps the link short. A partition without a position has no digits.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Cursor(pub(crate) BTreeMap<i32, i64>);

impl fmt::Display for Cursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mut last_partition, mut last_offset) = (0, 0_i64);
        for (&partition, &offset) in &self.0 {
            (last_partition..partition).try_for_each(|_| f.write_str("."))?;
            let sign = if offset < last_offset { "-" } else { "" };
            write!(f, "{sign}{:x}", offset.abs_diff(last_offset))?;
            (last_partition, last_offset) = (partition, offset);
        }
        Ok(())
    }
}

impl FromStr for Cursor {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut cursor = Self::default();
        let mut offset = 0_i64;
        for (partition, digits) in (0..).zip(text.split('.')).filter(|(_, digits)| !digits.is_empty()) {
            let next = i64::from_str_radix(digits, 16)
                .ok()
                .and_then(|step| offset.checked_add(step));
            offset = next.filter(|next| *next >= 0).ok_or(())?;
            cursor.0.insert(partition, offset);
        }
        Ok(cursor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_survives_its_text() {
        let cursor = Cursor(BTreeMap::from([(1, 1200), (2, 1187), (5, i64::MAX), (6, 0)]));
        assert!(cursor.to_string().starts_with(".4b0.-d..."));
        assert_eq!(cursor.to_string().parse(), Ok(cursor));
        for text in ["x", "-1", "7fffffffffffffff.1"] {
            assert_eq!(text.parse::<Cursor>(), Err(()));
        }
    }
}

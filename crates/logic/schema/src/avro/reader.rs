//! Walks the bytes of a record. The broker's check and the decoder share the walk, and differ in their [`Output`].
//! The walk itself allocates only for a misfit.

use super::types::{Id, Kind, Type};
use crate::Misfit;
use crate::limits::DEPTH_MAX;

/// Nulls and records take no bytes, so a few bytes can hold any number of values. A record may have this many values,
/// and [`VALUES_PER_BYTE`] more for each byte.
const VALUES_FREE: u64 = 1024;
const VALUES_PER_BYTE: u64 = 16;

/// The box keeps the result small enough for registers.
pub(super) type Fit<T = ()> = Result<T, Box<Misfit>>;

#[cold]
pub(super) fn misfit(problem: impl Into<String>) -> Box<Misfit> {
    Box::new(Misfit {
        field: String::new(),
        problem: problem.into(),
    })
}

/// Puts a field's name or an `[index]` before the path. Map entries go by index, because their keys are user data.
#[cold]
pub(super) fn within(step: &str, mut misfit: Box<Misfit>) -> Box<Misfit> {
    let dot = if misfit.field.is_empty() || misfit.field.starts_with('[') {
        ""
    } else {
        "."
    };
    misfit.field = [step, dot, &misfit.field].concat();
    misfit
}

/// The depth inside a record, array or map.
#[inline]
pub(super) fn deeper(depth: usize) -> Fit<usize> {
    if depth == DEPTH_MAX {
        return Err(misfit(format!(
            "values are nested deeper than the limit of {DEPTH_MAX} levels"
        )));
    }
    Ok(depth + 1)
}

/// A part of a record's JSON.
#[derive(Clone, Copy)]
pub(super) enum Token<'a> {
    /// Punctuation, `null`, `true` or `false`.
    Literal(&'static str),
    Integer(i64, &'a Type),
    Float(f32),
    Double(f64),
    Bytes(&'a [u8], &'a Type),
    /// Valid UTF-8.
    Text(&'a [u8]),
    /// The name of a member, in valid UTF-8.
    Key(&'a [u8]),
    /// A type's full name as the name of a member.
    Branch(&'a Type),
}

pub(super) trait Output {
    fn put(&mut self, token: Token<'_>) -> Fit;
}

/// The output of a check.
impl Output for () {
    #[inline]
    fn put(&mut self, _: Token<'_>) -> Fit {
        Ok(())
    }
}

pub(super) fn read<O: Output>(types: &[Type], root: Id, bytes: &[u8], mut out: O) -> Fit<O> {
    // For the schema "bytes", Confluent's serializers write no length.
    if types[root].kind == Kind::Bytes {
        return out.put(Token::Bytes(bytes, &types[root])).map(|()| out);
    }
    let values_left = VALUES_FREE + VALUES_PER_BYTE * bytes.len() as u64;
    let mut reader = Reader {
        types,
        rest: bytes,
        values_left,
        out,
    };
    reader.value(root, 0)?;
    match reader.rest.len() {
        0 => Ok(reader.out),
        left => Err(misfit(format!(
            "the value ends after {} of {} bytes",
            bytes.len() - left,
            bytes.len()
        ))),
    }
}

struct Reader<'a, O> {
    types: &'a [Type],
    rest: &'a [u8],
    values_left: u64,
    out: O,
}

impl<'a, O: Output> Reader<'a, O> {
    /// Inlined into the loops over fields and items, so that a simple value costs no call.
    #[inline(always)]
    fn value(&mut self, id: Id, depth: usize) -> Fit {
        let mut of = &self.types[id];
        let token = loop {
            break match of.kind {
                Kind::Null => Token::Literal("null"),
                Kind::Boolean => match self.chunk()? {
                    [0] => Token::Literal("false"),
                    [1] => Token::Literal("true"),
                    _ => return Err(misfit("the boolean is neither 0 nor 1")),
                },
                Kind::Int => Token::Integer(self.integer::<32>()?, of),
                Kind::Long => Token::Integer(self.integer::<64>()?, of),
                Kind::Float => Token::Float(f32::from_le_bytes(self.chunk()?)),
                Kind::Double => Token::Double(f64::from_le_bytes(self.chunk()?)),
                Kind::Bytes => Token::Bytes(self.bytes()?, of),
                Kind::Fixed(size) => Token::Bytes(self.take(size)?, of),
                Kind::String => Token::Text(self.text()?),
                Kind::Enum => Token::Text(
                    self.one_of(&of.symbols, "the enum has no symbol with this index")?
                        .as_bytes(),
                ),
                Kind::Array(items) => return self.collection(items, false, depth),
                Kind::Map(values) => return self.collection(values, true, depth),
                Kind::Record => return self.record(of, depth),
                Kind::Union => {
                    let branch = &self.types[*self.one_of(&of.branches, "the union has no branch with this index")?];
                    if of.has_twins && branch.kind == Kind::Record {
                        return self.record_with_name(branch, depth);
                    }
                    of = branch;
                    continue;
                }
            };
        };
        self.out.put(token)
    }

    fn record(&mut self, record: &Type, depth: usize) -> Fit {
        let depth = deeper(depth)?;
        self.count_values(record.fields.len() as u64)?;
        self.out.put(Token::Literal("{"))?;
        for field in &record.fields {
            self.out.put(Token::Key(field.name.as_bytes()))?;
            self.value(field.of, depth)
                .map_err(|misfit| within(&field.name, misfit))?;
        }
        self.out.put(Token::Literal("}"))
    }

    fn record_with_name(&mut self, record: &Type, depth: usize) -> Fit {
        self.out.put(Token::Literal("{"))?;
        self.out.put(Token::Branch(record))?;
        self.record(record, depth)?;
        self.out.put(Token::Literal("}"))
    }

    fn collection(&mut self, items: Id, is_map: bool, depth: usize) -> Fit {
        let (depth, mut index) = (deeper(depth)?, 0_u64);
        self.out.put(Token::Literal(if is_map { "{" } else { "[" }))?;
        loop {
            let count = self.integer::<64>()?;
            let size = match count {
                0 => return self.out.put(Token::Literal(if is_map { "}" } else { "]" })),
                ..0 => Some(self.integer::<64>()?),
                _ => None,
            };
            self.count_values(count.unsigned_abs())?;
            let before = self.rest.len();
            for _ in 0..count.unsigned_abs() {
                if is_map {
                    let key = self.text()?;
                    self.out.put(Token::Key(key))?;
                }
                self.value(items, depth)
                    .map_err(|misfit| within(&format!("[{index}]"), misfit))?;
                index += 1;
            }
            // A consumer whose schema lacks the field skips the block by this size.
            if size.is_some_and(|size| size != (before - self.rest.len()) as i64) {
                return Err(misfit("a block of items has another size than it states"));
            }
        }
    }

    #[inline]
    fn count_values(&mut self, count: u64) -> Fit {
        self.values_left = self.values_left.checked_sub(count).ok_or_else(|| {
            misfit(format!(
                "the record has more values than the limit of {VALUES_FREE} and {VALUES_PER_BYTE} for each byte"
            ))
        })?;
        Ok(())
    }

    /// A zigzag varint.
    #[inline]
    fn integer<const BITS: u32>(&mut self) -> Fit<i64> {
        let (mut bits, mut shift, mut rest) = (0_u64, 0, self.rest);
        while let [byte, tail @ ..] = rest {
            if shift + 7 > BITS && *byte >> (BITS - shift) != 0 {
                return Err(misfit("a number has too many bits for its type"));
            }
            bits |= u64::from(*byte & 0x7f) << shift;
            if *byte < 0x80 {
                self.rest = tail;
                return Ok((bits >> 1) as i64 ^ -((bits & 1) as i64));
            }
            (shift, rest) = (shift + 7, tail);
        }
        Err(ends_early())
    }

    #[inline]
    fn one_of<T>(&mut self, choices: &'a [T], problem: &'static str) -> Fit<&'a T> {
        choices
            .get(self.integer::<32>()? as usize)
            .ok_or_else(|| misfit(problem))
    }

    #[inline]
    fn chunk<const N: usize>(&mut self) -> Fit<[u8; N]> {
        let (chunk, rest) = self.rest.split_first_chunk().ok_or_else(ends_early)?;
        self.rest = rest;
        Ok(*chunk)
    }

    #[inline]
    fn take(&mut self, length: usize) -> Fit<&'a [u8]> {
        let (taken, rest) = self.rest.split_at_checked(length).ok_or_else(ends_early)?;
        self.rest = rest;
        Ok(taken)
    }

    #[inline]
    fn bytes(&mut self) -> Fit<&'a [u8]> {
        let length = usize::try_from(self.integer::<64>()?).map_err(|_| misfit("the length is negative"))?;
        self.take(length)
    }

    #[inline]
    fn text(&mut self) -> Fit<&'a [u8]> {
        match self.bytes()? {
            text if text.is_ascii() || str::from_utf8(text).is_ok() => Ok(text),
            _ => Err(misfit("the string isn't UTF-8")),
        }
    }
}

#[cold]
fn ends_early() -> Box<Misfit> {
    misfit("the record ends too early")
}

//! Decimals as text. Their bytes are the digits without the point, as a big-endian integer in two's complement.

use std::iter;

/// The largest precision that PostgreSQL can declare. A conversion takes quadratic time.
pub(super) const PRECISION_MAX: usize = 1000;
/// Holds [`PRECISION_MAX`] digits.
pub(super) const BYTES_MAX: usize = 416;
const NINE_DIGITS: u64 = 1_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Decimal {
    pub precision: usize,
    pub scale: usize,
}

impl Decimal {
    pub(super) fn show(self, bytes: &[u8]) -> Option<String> {
        let mut magnitude = (bytes.len() <= BYTES_MAX).then(|| bytes.to_vec())?;
        let is_negative = bytes.first().is_some_and(|first| *first >= 0x80);
        if is_negative {
            negate(&mut magnitude);
        }
        // Groups of nine digits, the lowest first.
        let mut groups = Vec::<u64>::new();
        for byte in magnitude {
            let mut carry = u64::from(byte);
            for group in &mut groups {
                carry += *group * 256;
                (*group, carry) = (carry % NINE_DIGITS, carry / NINE_DIGITS);
            }
            groups.extend((carry > 0).then_some(carry));
        }
        let digits = Vec::from_iter(groups.iter().rev().map(|group| format!("{group:09}"))).concat();
        let sign = if is_negative { "-" } else { "" };
        let mut text = format!("{sign}{:0>1$}", digits.trim_start_matches('0'), self.scale + 1);
        if self.scale > 0 {
            text.insert(text.len() - self.scale, '.');
        }
        Some(text)
    }

    /// The bytes, as few as possible unless they have a fixed `size`. A value that doesn't fit is never rounded.
    pub(super) fn parse(self, text: &str, size: Option<usize>) -> Option<Vec<u8>> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let (whole, fraction) = unsigned.split_once('.').unwrap_or((unsigned, ""));
        let fraction = fraction.trim_end_matches('0');
        let digits = [whole, fraction, &"0".repeat(self.scale.checked_sub(fraction.len())?)].concat();
        let digits = digits.trim_start_matches('0');
        if whole.is_empty() || digits.len() > self.precision {
            return None;
        }
        let mut bytes = vec![0; digits.len() / 2 + 2];
        for digit in digits.chars() {
            let mut carry = digit.to_digit(10)?;
            for byte in bytes.iter_mut().rev() {
                carry += u32::from(*byte) * 10;
                (*byte, carry) = (carry as u8, carry >> 8);
            }
        }
        if text.starts_with('-') {
            negate(&mut bytes);
        }
        let (sign, mut needed) = (bytes[0], &bytes[..]);
        while let [0, 0..0x80, ..] | [0xff, 0x80..=0xff, ..] = needed {
            needed = &needed[1..];
        }
        let padding = size.unwrap_or(needed.len()).checked_sub(needed.len())?;
        Some(iter::repeat_n(sign, padding).chain(needed.iter().copied()).collect())
    }
}

fn negate(bytes: &mut [u8]) {
    let mut carry = true;
    for byte in bytes.iter_mut().rev() {
        (*byte, carry) = (!*byte).overflowing_add(carry.into());
    }
}

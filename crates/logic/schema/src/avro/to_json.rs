//! Writes a record as plain JSON. Bytes are base64, as in Protobuf's JSON.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Serialize;

use super::reader::{Fit, Output, Token, misfit};
use crate::limits::DECODED_BYTES_MAX;

#[derive(Default)]
pub(super) struct JsonText(Vec<u8>);

impl JsonText {
    pub(super) fn finish(self) -> String {
        String::from_utf8(self.0).unwrap_or_default()
    }

    fn write(&mut self, value: impl Serialize) {
        // Writing to memory doesn't fail.
        let _ = serde_json::to_writer(&mut self.0, &value);
    }

    fn write_float(&mut self, value: impl Serialize + Into<f64> + Copy) {
        match value.into() {
            f64::INFINITY => self.write("Infinity"),
            f64::NEG_INFINITY => self.write("-Infinity"),
            wide if wide.is_nan() => self.write("NaN"),
            _ => self.write(value),
        }
    }
}

impl Output for JsonText {
    fn put(&mut self, token: Token<'_>) -> Fit {
        if !matches!(self.0.last(), None | Some(b'{' | b'[' | b':')) && !matches!(token, Token::Literal("}" | "]")) {
            self.0.push(b',');
        }
        match token {
            Token::Literal(text) => self.0.extend_from_slice(text.as_bytes()),
            Token::Integer(value, of) => match of.logical.and_then(|logical| logical.show_integer(value)) {
                Some(text) => self.write(text),
                None => self.write(value),
            },
            Token::Float(value) => self.write_float(value),
            Token::Double(value) => self.write_float(value),
            Token::Bytes(bytes, of) => self.write(match of.logical {
                Some(logical) => logical
                    .show_bytes(bytes)
                    .ok_or_else(|| misfit(format!("the value is too long for {logical}")))?,
                None => BASE64_STANDARD.encode(bytes),
            }),
            Token::Text(text) | Token::Key(text) => self.write(String::from_utf8_lossy(text)),
            Token::Branch(of) => self.write(of.to_string()),
        }
        if matches!(token, Token::Key(_) | Token::Branch(_)) {
            self.0.push(b':');
        }
        if self.0.len() > DECODED_BYTES_MAX {
            return Err(misfit(format!(
                "the JSON exceeds the limit of {DECODED_BYTES_MAX} bytes"
            )));
        }
        Ok(())
    }
}

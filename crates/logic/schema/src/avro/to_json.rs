//! Writes a record as plain JSON. Bytes are base64, as in Protobuf's JSON.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Serialize;

use super::reader::{Fit, Output, Token, misfit};

pub(super) struct JsonText {
    text: Vec<u8>,
    bytes_max: usize,
}

impl JsonText {
    pub(super) fn within(bytes_max: usize) -> Self {
        let text = Vec::new();
        Self { text, bytes_max }
    }

    pub(super) fn finish(self) -> String {
        String::from_utf8(self.text).unwrap_or_default()
    }

    fn write(&mut self, value: impl Serialize) {
        // Writing to memory doesn't fail.
        let _ = serde_json::to_writer(&mut self.text, &value);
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
        if !matches!(self.text.last(), None | Some(b'{' | b'[' | b':')) && !matches!(token, Token::Literal("}" | "]")) {
            self.text.push(b',');
        }
        match token {
            Token::Literal(text) => self.text.extend_from_slice(text.as_bytes()),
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
            self.text.push(b':');
        }
        if self.text.len() > self.bytes_max {
            return Err(misfit(format!(
                "the JSON exceeds the limit of {} bytes",
                self.bytes_max
            )));
        }
        Ok(())
    }
}

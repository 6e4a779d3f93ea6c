//! What Klamm's brokers tell a client about its own user.

use bytes::Bytes;

/// The value of [`wire::OWN_USER_TAG`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnUser {
    /// The name that ACLs have for the user, without `User:`.
    pub name: String,
    /// When an operator has last disconnected the user, or 0.
    pub disconnected_at_ms: i64,
}

impl OwnUser {
    /// The tag's value.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        [&self.disconnected_at_ms.to_be_bytes(), self.name.as_bytes()]
            .concat()
            .into()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (time, name) = bytes.split_first_chunk()?;
        Some(Self {
            name: str::from_utf8(name).ok()?.to_owned(),
            disconnected_at_ms: i64::from_be_bytes(*time),
        })
    }
}

//! The macros that define messages: `structures!` for their fields, and `apis!` for the codec's traits.

use anyhow::{Result, ensure};
use kafka_protocol::protocol::Message;
use kafka_protocol::protocol::buf::ByteBuf;

use super::field::Field;
use crate::chain::Chain;

/// Most messages are smaller than this, so their buffer needn't grow.
const USUAL_MESSAGE_BYTES: usize = 256;

/// Defines structures with their `Default`, setters and encoding. The fields are in the order of the protocol, each as
/// `name setter: Type [versions] = default;`. The versions and the default can be left out.
macro_rules! structures {
    ($(
        $(#[$doc:meta])+
        $name:ident {
            $($field:ident $setter:ident: $type:ty $([$versions:expr])? $(= $default:expr)?;)+
        }
    )+) => {$(
        $(#[$doc])+
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $name {
            $(
                #[doc = concat!("Kafka's `", stringify!($field), "`", $(", in versions `", stringify!($versions), "`",)? ".")]
                pub $field: $type,
            )+
            /// The tagged fields. Kafka defines none for this structure.
            pub unknown_tagged_fields: std::collections::BTreeMap<i32, bytes::Bytes>,
        }

        impl Default for $name {
            fn default() -> Self {
                Self {
                    $($field: structures!(@default $($default)?),)+
                    unknown_tagged_fields: std::collections::BTreeMap::new(),
                }
            }
        }

        impl $name {
            $(
                #[doc = concat!("Sets `", stringify!($field), "`.")]
                #[must_use]
                pub fn $setter(mut self, value: $type) -> Self {
                    self.$field = value;
                    self
                }
            )+

            /// Adds a tagged field.
            #[must_use]
            pub fn with_unknown_tagged_field(mut self, tag: i32, value: bytes::Bytes) -> Self {
                self.unknown_tagged_fields.insert(tag, value);
                self
            }
        }

        impl super::field::Nullable for $name {
            const HAS_MARK: bool = true;
        }

        impl super::field::Field for $name {
            fn put(&self, out: &mut crate::chain::Chain, version: i16) -> anyhow::Result<()> {
                $(if structures!(@exists version $($versions)?) {
                    super::field::Field::put(&self.$field, out, version)?;
                })+
                super::field::Field::put(&self.unknown_tagged_fields, out, version)
            }

            fn get(bytes: &mut bytes::Bytes, version: i16) -> anyhow::Result<Self> {
                Ok(Self {
                    $($field: if structures!(@exists version $($versions)?) {
                        super::field::Field::get(bytes, version)?
                    } else {
                        structures!(@default $($default)?)
                    },)+
                    unknown_tagged_fields: super::field::Field::get(bytes, version)?,
                })
            }
        }
    )+};
    (@default) => {
        Default::default()
    };
    (@default $default:expr) => {
        $default
    };
    (@exists $version:ident) => {
        true
    };
    (@exists $version:ident $versions:expr) => {
        ($versions).contains(&$version)
    };
}

/// Implements the codec's traits for requests and their responses, from rows of the form
/// `ApiKey, versions: Request => Response;`.
macro_rules! apis {
    ($($key:ident, $min:literal..=$max:literal: $request:ident => $response:ident;)+) => {$(
        impl kafka_protocol::protocol::Request for $request {
            const KEY: i16 = ApiKey::$key as i16;
            type Response = $response;
        }

        structure::apis!(@message $request, $min, $max, $key, request_header_version);
        structure::apis!(@message $response, $min, $max, $key, response_header_version);
    )+};
    (@message $name:ident, $min:literal, $max:literal, $key:ident, $header_version:ident) => {
        const _: () = {
            use kafka_protocol::protocol::buf::{ByteBuf, ByteBufMut};
            use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, VersionRange};

            impl Message for $name {
                const VERSIONS: VersionRange = VersionRange { min: $min, max: $max };
                const DEPRECATED_VERSIONS: Option<VersionRange> = None;
            }

            impl HeaderVersion for $name {
                fn header_version(version: i16) -> i16 {
                    ApiKey::$key.$header_version(version)
                }
            }

            impl Encodable for $name {
                fn encode<B: ByteBufMut>(&self, buffer: &mut B, version: i16) -> anyhow::Result<()> {
                    for chunk in structure::encode(self, version)?.into_chunks() {
                        buffer.put_slice(&chunk);
                    }
                    Ok(())
                }

                fn compute_size(&self, version: i16) -> anyhow::Result<usize> {
                    Ok(structure::encode(self, version)?.len())
                }
            }

            impl Decodable for $name {
                fn decode<B: ByteBuf>(buffer: &mut B, version: i16) -> anyhow::Result<Self> {
                    structure::decode(buffer, version)
                }
            }
        };
    };
}

pub(super) use {apis, structures};

pub(super) fn encode<T: Message + Field>(message: &T, version: i16) -> Result<Chain> {
    check_version::<T>(version)?;
    let mut out = Chain::new(USUAL_MESSAGE_BYTES);
    message.put(&mut out, version)?;
    Ok(out)
}

/// Decodes a message from the start of `buffer`, and leaves the bytes after it.
pub(super) fn decode<T: Message + Field>(buffer: &mut impl ByteBuf, version: i16) -> Result<T> {
    check_version::<T>(version)?;
    let length = buffer.remaining();
    let mut bytes = buffer.peek_bytes(0..length);
    let message = T::get(&mut bytes, version)?;
    buffer.advance(length - bytes.len());
    Ok(message)
}

fn check_version<T: Message>(version: i16) -> Result<()> {
    let is_known = (T::VERSIONS.min..=T::VERSIONS.max).contains(&version);
    ensure!(is_known, "the message has no version {version}");
    Ok(())
}

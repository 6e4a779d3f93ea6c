//! Reads keystores and truststores: JKS, PKCS12, PEM, and certificates in DER.

mod ber;
mod export;
mod jks;
mod keystore;
mod pbe;
mod pem;
mod pfx;
mod pkcs12;
mod source;

pub(crate) use ber::Value;
pub use export::PemStores;
pub(crate) use keystore::Keystore;
pub(crate) use source::{Source, Sources};

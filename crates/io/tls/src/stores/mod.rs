//! Reads keystores and truststores: JKS, PKCS12 and PEM.

mod jks;
mod keystore;
mod pem;
mod pkcs12;
mod source;

pub(crate) use keystore::Keystore;
pub(crate) use source::{Source, Sources};

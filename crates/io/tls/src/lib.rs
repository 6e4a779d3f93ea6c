//! TLS with Java's keystores and Java's rules for certificates.

//! Validates and retrieves OAuth tokens.

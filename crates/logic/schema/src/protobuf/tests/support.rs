//! Short ways to a schema.

use std::sync::Arc;

use crate::{Format, Import, InvalidSchema, Origin, Schema};

/// A text without a `syntax` is proto3.
pub(super) fn with_imports(text: &str, imports: &[(&str, &str)]) -> Result<Arc<dyn Schema>, InvalidSchema> {
    let syntax = if text.contains("syntax") || !text.contains(' ') {
        ""
    } else {
        "syntax = 'proto3'; "
    };
    let imports = Vec::from_iter(imports.iter().map(|&(name, text)| Import { name, text }));
    crate::parse(Format::Protobuf, &format!("{syntax}{text}"), &imports, Origin::New)
}

#[track_caller]
pub(super) fn schema(text: &str) -> Arc<dyn Schema> {
    with_imports(text, &[]).unwrap()
}

#[track_caller]
pub(super) fn assert_refused(text: &str, reason: &str) {
    let refusal = with_imports(text, &[]).map(drop).unwrap_err().0;
    assert!(refusal.contains(reason), "{refusal}");
}

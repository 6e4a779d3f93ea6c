//! The style sheet, the script and the logo, inside the binary.
//!
//! Their folder is named after a hash of all of them, so browsers may keep them for ever.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::LazyLock;

/// A file that the server sends as it is.
#[derive(Debug, Hash)]
pub(crate) struct Asset {
    name: &'static str,
    pub(crate) content_type: &'static str,
    pub(crate) text: &'static str,
}

macro_rules! asset {
    ($name:literal, $content_type:expr, [$($file:literal),+]) => {
        Asset { name: $name, content_type: $content_type, text: concat!($(include_str!(concat!("../../assets/", $file))),+) }
    };
    ($name:literal, $content_type:expr) => {
        asset!($name, $content_type, [$name])
    };
}

const SCRIPT: &str = "text/javascript; charset=utf-8";

static ASSETS: [Asset; 9] = [
    asset!(
        "console.css",
        "text/css; charset=utf-8",
        [
            "base.css",
            "parts.css",
            "overview.css",
            "topics.css",
            "messages.css",
            "groups.css",
            "mirrors.css",
            "changes.css",
            "sign_in.css"
        ]
    ),
    asset!("logo.svg", "image/svg+xml"),
    asset!("console.js", SCRIPT),
    asset!("dom.js", SCRIPT),
    asset!("live.js", SCRIPT),
    asset!("navigation.js", SCRIPT),
    asset!("forms.js", SCRIPT),
    asset!("palette.js", SCRIPT),
    asset!("pointer.js", SCRIPT),
];

static FOLDER: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    ASSETS.hash(&mut hasher);
    format!("/assets/{:016x}/", hasher.finish())
});

/// The asset with this whole path.
pub(crate) fn find(path: &str) -> Option<&'static Asset> {
    let name = path.strip_prefix(FOLDER.as_str())?;
    ASSETS.iter().find(|asset| asset.name == name)
}

pub(super) fn style() -> String {
    format!("{}console.css", *FOLDER)
}

pub(super) fn script() -> String {
    format!("{}console.js", *FOLDER)
}

pub(super) fn logo() -> String {
    format!("{}logo.svg", *FOLDER)
}

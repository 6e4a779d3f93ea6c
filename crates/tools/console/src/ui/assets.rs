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

macro_rules! joined {
    ($($file:literal),+) => {
        concat!($(include_str!(concat!("../../assets/", $file))),+)
    };
}

const STYLE: &str = joined!(
    "base.css",
    "parts.css",
    "overview.css",
    "topics.css",
    "messages.css",
    "groups.css",
    "mirrors.css",
    "schemas.css",
    "changes.css",
    "sign_in.css"
);

/// The logo as an `svg` element.
pub(super) const LOGO: &str = joined!("logo.svg");

/// Each module follows those that it imports.
const MODULES: &str = joined!(
    "zone.js",
    "dom.js",
    "live.js",
    "navigation.js",
    "forms.js",
    "palette.js",
    "pointer.js",
    "console.js"
);

/// All modules as one, which saves the browser a request for each. So an import must fit on one line and rename nothing, and
/// top-level names must be unique. Lines with only a comment are left out.
static SCRIPT: LazyLock<String> = LazyLock::new(|| {
    let lines = MODULES.split_inclusive('\n');
    lines
        .filter(|line| !line.starts_with("import ") && !is_comment(line.trim()))
        .collect()
});

fn is_comment(line: &str) -> bool {
    matches!(line, "/**" | "*" | "*/")
        || line.starts_with("//")
        || line.starts_with("* ")
        || (line.starts_with("/**") && line.ends_with("*/"))
}

static ASSETS: LazyLock<[Asset; 3]> = LazyLock::new(|| {
    let asset = |name, content_type, text| Asset {
        name,
        content_type,
        text,
    };
    [
        asset("console.css", "text/css; charset=utf-8", STYLE),
        asset("logo.svg", "image/svg+xml", LOGO),
        asset("console.js", "text/javascript; charset=utf-8", SCRIPT.as_str()),
    ]
});

static FOLDER: LazyLock<String> = LazyLock::new(|| {
    let mut hasher = DefaultHasher::new();
    ASSETS.hash(&mut hasher);
    format!("/assets/{:016x}/", hasher.finish())
});

/// The asset with this path, which may begin with a proxy's.
pub(crate) fn find(path: &str) -> Option<&'static Asset> {
    let (_, name) = path.rsplit_once(FOLDER.as_str())?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_joined_script_defines_every_imported_name() {
        for line in MODULES.lines().filter(|line| line.starts_with("import ")) {
            let (names, _) = line.trim_start_matches("import { ").split_once(" } from ").unwrap();
            for name in names.split(", ") {
                let definitions = [format!("function {name}("), format!("export const {name} ")];
                assert!(definitions.iter().any(|it| SCRIPT.contains(it)), "{line}");
            }
        }
        assert!(!SCRIPT.contains("\nimport "));
        assert_eq!(SCRIPT.matches("/**").count(), SCRIPT.matches("*/").count());
    }
}

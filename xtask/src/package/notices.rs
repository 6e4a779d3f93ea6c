//! The licence notices of everything in the binary.
//!
//! A crate's manifest doesn't cover the C libraries that the crate bundles, so all its folders are searched for licence
//! files. `third_party/licenses` has the texts that no crate brings.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};

use super::crates::Crate;

/// The name of the file in each package.
pub(super) const NOTICES: &str = "THIRD-PARTY-NOTICES.txt";

/// The introduction, a line for each crate, and each distinct text once, below the files that have it.
pub(super) fn notices(root: &Path, crates: &[Crate]) -> Result<String> {
    let kept = root.join("third_party/licenses");
    let mut notices = fs::read_to_string(kept.join("introduction.txt"))?;
    let mut files = Vec::new();
    for file in license_files(&kept)? {
        files.push((file.strip_prefix(&kept)?.display().to_string(), file));
    }
    for Crate {
        name,
        version,
        license,
        authors,
        folder,
    } in crates
    {
        writeln!(notices, "  {name} {version}: {license}")?;
        let found = license_files(folder)?;
        if !found.iter().any(|file| file.parent() == Some(folder)) {
            let has_text = |id| kept.join(format!("LICENSE.{id}")).exists();
            ensure!(
                license.split(" OR ").any(has_text),
                "{name} has no licence file: add the text of {license} to third_party/licenses"
            );
            for author in authors {
                writeln!(notices, "      by {author}")?;
            }
        }
        for file in found {
            files.push((
                format!("{name} {version}: {}", file.strip_prefix(folder)?.display()),
                file,
            ));
        }
    }
    let mut texts = BTreeMap::<String, Vec<String>>::new();
    for (title, file) in files {
        let text = String::from_utf8_lossy(&fs::read(file)?).replace('\r', "");
        texts.entry(text.trim().to_owned()).or_default().push(title);
    }
    let rule = "=".repeat(80);
    for (text, titles) in texts {
        writeln!(notices, "\n{rule}\n{}\n{rule}\n{text}", titles.join("\n"))?;
    }
    Ok(notices)
}

fn license_files(folder: &Path) -> Result<Vec<PathBuf>> {
    const PREFIXES: [&str; 6] = ["LICENSE", "LICENCE", "UNLICENSE", "COPYING", "COPYRIGHT", "NOTICE"];
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_uppercase();
        if entry.file_type()?.is_dir() {
            files.extend(license_files(&entry.path())?);
        } else if PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
            files.push(entry.path());
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notices_of(folder: &Path, license: &str) -> Result<String> {
        let one = Crate {
            license: license.to_owned(),
            authors: vec!["Ada".to_owned()],
            folder: folder.to_owned(),
            ..Crate::default()
        };
        notices(Path::new(".."), &[one])
    }

    #[test]
    fn a_bundled_licence_is_included_but_does_not_stand_for_that_of_the_crate() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("bundled")).unwrap();
        fs::write(folder.path().join("bundled/COPYING"), "bundled terms").unwrap();
        let text = notices_of(folder.path(), "EPL-2.0 OR MIT").unwrap();
        assert!(text.contains("bundled terms") && text.contains("by Ada"));

        assert!(notices_of(folder.path(), "EPL-2.0").is_err());
        fs::write(folder.path().join("license.md"), "own terms").unwrap();
        assert!(notices_of(folder.path(), "EPL-2.0").unwrap().contains("own terms"));
    }
}

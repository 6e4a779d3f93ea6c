//! `klamm links`: creates a symbolic link to the binary for each Kafka tool that Klamm implements. Started through such
//! a link, the binary acts as that tool.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use clap::Args;

/// The arguments of `klamm links`.
#[derive(Debug, Args)]
pub(crate) struct LinksArgs {
    /// The directory for the links. It is created if it is missing. Existing links with the same names are replaced
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// The path that the links point to, absolute or relative to DIR. The default is this program
    #[arg(long, value_name = "PATH")]
    target: Option<PathBuf>,
}

impl LinksArgs {
    pub(crate) fn run(&self) -> Result<()> {
        let target = match &self.target {
            Some(target) => target.clone(),
            None => std::env::current_exe()
                .context("can't determine the path of the klamm executable: give its path with --target")?,
        };
        let links: Vec<PathBuf> = super::tool::names()
            .into_iter()
            .chain(kafka_tools::names())
            .flat_map(|name| [self.directory.join(name), self.directory.join(format!("{name}.sh"))])
            .collect();
        // Never replace a regular file, because the directory may hold Kafka's own scripts.
        if let Some(file) = links.iter().find(|link| link.exists() && !link.is_symlink()) {
            bail!(
                "{} exists and isn't a link: remove it, or choose another directory",
                file.display()
            );
        }
        fs::create_dir_all(&self.directory).with_context(|| format!("can't create {}", self.directory.display()))?;
        for link in links {
            if link.is_symlink() {
                fs::remove_file(&link).with_context(|| format!("can't replace {}", link.display()))?;
            }
            symlink(&target, &link).with_context(|| format!("can't create {}", link.display()))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn link(directory: &Path, target: &str) -> Result<()> {
        LinksArgs {
            directory: directory.to_owned(),
            target: Some(target.into()),
        }
        .run()
    }

    #[test]
    fn tools_get_links_with_and_without_suffix_which_replace_older_links() {
        let folder = tempfile::tempdir().unwrap();
        let bin = folder.path().join("bin");
        link(&bin, "old").unwrap();
        link(&bin, "klamm").unwrap();
        for name in ["kafka-topics", "kafka-topics.sh", "kafka-storage.sh"] {
            assert_eq!(fs::read_link(bin.join(name)).unwrap(), Path::new("klamm"));
        }
    }

    #[test]
    fn a_directory_with_a_script_of_kafka_stays_unchanged() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("kafka-topics.sh"), "script").unwrap();
        assert!(link(folder.path(), "klamm").is_err());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}

//! The packages for test suites in Python, Node and Java. Each contains the binary and a class that runs `klamm dev`.

use std::env::consts::ARCH;
use std::path::PathBuf;

use anyhow::Result;

use super::binary::Binary;
use super::stage::{Stage, VERSION};

pub(super) fn wheel(stage: &Stage, binary: &Binary) -> Result<PathBuf> {
    let info = format!("root/klamm-{VERSION}.dist-info");
    stage.copy("deploy/python/klamm", "root/klamm")?;
    stage.copy(&binary.program, "root/klamm/bin/klamm")?;
    stage.copy("deploy/python/dist-info", &info)?;
    stage.copy("LICENSE", &format!("{info}/LICENSE"))?;
    let platforms = match binary.glibc {
        Some(minor) => vec![format!("manylinux_2_{minor}_{ARCH}")],
        None => vec![format!("manylinux_2_17_{ARCH}"), format!("musllinux_1_1_{ARCH}")],
    };
    let tags: Vec<_> = platforms.iter().map(|name| format!("Tag: py3-none-{name}")).collect();
    stage.fill(&format!("{info}/METADATA"), &[])?;
    stage.fill(&format!("{info}/WHEEL"), &[("@TAGS@", &tags.join("\n"))])?;
    // Install the `wheel` tool into the staging directory. `python3 -m wheel` finds it there, because that is its
    // working directory.
    stage.run(
        "python3",
        &["-m", "pip", "install", "-qq", "--target=.", "wheel==0.45.1"],
    )?;
    stage.run("python3", &["-m", "wheel", "pack", "root"])?;
    Ok(stage.path(&format!("klamm-{VERSION}-py3-none-{}.whl", platforms.join("."))))
}

pub(super) fn npm(stage: &Stage, binary: &Binary) -> Result<PathBuf> {
    let cpu = binary.node_architecture;
    stage.copy("deploy/npm", "package")?;
    stage.copy(&binary.program, "package/bin/klamm")?;
    stage.copy("LICENSE", "package/LICENSE")?;
    stage.fill("package/package.json", &[("@CPU@", cpu)])?;
    stage.tar("package", &format!("klamm-npm-{VERSION}-linux-{cpu}.tgz"))
}

pub(super) fn jar(stage: &Stage, binary: &Binary) -> Result<PathBuf> {
    stage.copy("deploy/junit", ".")?;
    stage.copy(
        &binary.program,
        &format!("src/main/resources/klamm/junit/klamm-linux-{ARCH}"),
    )?;
    stage.copy("LICENSE", "src/main/resources/META-INF/LICENSE")?;
    stage.fill("pom.xml", &[])?;
    stage.run("mvn", &["--batch-mode", "--quiet", "compile", "jar:jar"])?;
    Ok(stage.path(&format!("target/klamm-junit-{VERSION}.jar")))
}

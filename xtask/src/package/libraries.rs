//! The packages for test suites in Python, Node and Java. Each contains the binary and a class that runs `klamm dev`.

use std::path::PathBuf;

use anyhow::Result;

use super::binary::Binary;
use super::contents::Contents;
use super::stage::{Stage, VERSION};

pub(super) fn wheel(stage: &Stage, contents: &Contents, binary: &Binary) -> Result<PathBuf> {
    let info = format!("root/klamm-{VERSION}.dist-info");
    stage.copy("deploy/python/klamm", "root/klamm")?;
    stage.copy(&binary.program, "root/klamm/bin/klamm")?;
    stage.copy("deploy/python/dist-info", &info)?;
    contents.add_licenses(stage, &info)?;
    let cpu = binary.platform.architecture;
    let platforms = match binary.glibc {
        _ if !binary.platform.is_linux() => vec!["macosx_11_0_arm64".to_owned()],
        Some(minor) => vec![format!("manylinux_2_{minor}_{cpu}")],
        None => vec![format!("manylinux_2_17_{cpu}"), format!("musllinux_1_1_{cpu}")],
    };
    let tags: Vec<_> = platforms.iter().map(|name| format!("Tag: py3-none-{name}")).collect();
    stage.fill(&format!("{info}/METADATA"), &[])?;
    stage.replace(&format!("{info}/WHEEL"), &[("@TAGS@", &tags.join("\n"))])?;
    // Install the `wheel` tool into the staging directory. `python3 -m wheel` finds it there, because that is its
    // working directory.
    stage.run(
        "python3",
        &["-m", "pip", "install", "-qq", "--target=.", "wheel==0.45.1"],
    )?;
    stage.run("python3", &["-m", "wheel", "pack", "root"])?;
    Ok(stage.path(&format!("klamm-{VERSION}-py3-none-{}.whl", platforms.join("."))))
}

pub(super) fn npm(stage: &Stage, contents: &Contents, binary: &Binary) -> Result<PathBuf> {
    let (os, cpu) = (binary.platform.node_os, binary.platform.node_architecture);
    stage.copy("deploy/npm", "package")?;
    stage.copy(&binary.program, "package/bin/klamm")?;
    contents.add_licenses(stage, "package")?;
    stage.fill("package/package.json", &[("@OS@", os), ("@CPU@", cpu)])?;
    stage.tar("package", &format!("klamm-npm-{VERSION}-{os}-{cpu}.tgz"))
}

/// One jar has all binaries, so that a project needs the same dependency on each platform.
pub(super) fn jar(stage: &Stage, contents: &Contents) -> Result<PathBuf> {
    stage.copy("deploy/junit", ".")?;
    for Binary { program, platform, .. } in &contents.binaries {
        stage.copy(program, &format!("src/main/resources/klamm/junit/klamm-{platform}"))?;
    }
    contents.add_licenses(stage, "src/main/resources/META-INF")?;
    stage.fill("pom.xml", &[])?;
    stage.run("mvn", &["--batch-mode", "--quiet", "compile", "jar:jar"])?;
    Ok(stage.path(&format!("target/klamm-junit-{VERSION}.jar")))
}

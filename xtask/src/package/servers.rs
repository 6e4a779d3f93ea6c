//! The packages that run nodes: archive, Debian package, image and Helm chart.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context as _, Result};

use super::binary::Binary;
use super::contents::Contents;
use super::platform::Platform;
use super::stage::{Stage, VERSION, output_of};

pub(super) fn archive(stage: &Stage, contents: &Contents, binary: &Binary) -> Result<PathBuf> {
    let top = format!("klamm-{VERSION}-{}", binary.platform);
    stage.copy(&binary.program, &format!("{top}/bin/klamm"))?;
    stage.run(
        contents.host_program()?,
        &["links", &format!("{top}/bin"), "--target=klamm"],
    )?;
    stage.copy("deploy/server.properties", &format!("{top}/config/server.properties"))?;
    stage.copy("deploy/klamm.service", &format!("{top}/config/klamm.service"))?;
    contents.add_licenses(stage, &top)?;
    stage.tar(&top, &format!("{top}.tar.gz"))
}

pub(super) fn deb(stage: &Stage, contents: &Contents, binary: &Binary) -> Result<PathBuf> {
    stage.copy("deploy/debian", "root")?;
    // The settings will hold passwords. `postinst` gives the file to the node's group.
    stage.run("chmod", &["640", "root/etc/klamm/server.properties"])?;
    stage.copy(&binary.program, "root/usr/bin/klamm")?;
    stage.copy("deploy/klamm.service", "root/usr/lib/systemd/system/klamm.service")?;
    stage.copy("deploy/server.properties", "root/usr/share/klamm/server.properties")?;
    stage.copy("LICENSE", "root/usr/share/doc/klamm/copyright")?;
    contents.add_licenses(stage, "root/usr/share/doc/klamm")?;
    // Put the links for Kafka's tools into /usr/lib/klamm/bin. In /usr/bin, they would conflict with packages of
    // Kafka's own tools.
    let tools = "root/usr/lib/klamm/bin";
    fs::create_dir_all(stage.path(tools))?;
    stage.run(
        contents.host_program()?,
        &["links", tools, "--target=../../../bin/klamm"],
    )?;
    let libraries = binary.glibc.map(|minor| format!(", libc6 (>= 2.{minor}), libgcc-s1"));
    let kibibytes = fs::metadata(&binary.program)?.len().div_ceil(1024);
    let values = [
        ("@ARCHITECTURE@", binary.platform.debian_architecture),
        ("@LIBRARIES@", &libraries.unwrap_or_default()),
        ("@SIZE@", &kibibytes.to_string()),
    ];
    stage.fill("root/DEBIAN/control", &values)?;
    let file = format!("klamm_{VERSION}_{}.deb", binary.platform.debian_architecture);
    stage.run(
        "dpkg-deb",
        &["--root-owner-group", "-Zgzip", "-z6", "--build", "root", &file],
    )?;
    Ok(stage.path(&file))
}

/// A file for `docker load`. Its tag names the architecture, so that one engine can hold both images.
pub(super) fn image(stage: &Stage, contents: &Contents, binary: &Binary) -> Result<PathBuf> {
    stage.copy("deploy/docker", "deploy/docker")?;
    stage.copy(&binary.program, "dist/klamm")?;
    contents.add_licenses(stage, "deploy/docker/root/usr/share/doc/klamm")?;
    let architecture = binary.platform.debian_architecture;
    let tag = format!("klamm:{VERSION}-{architecture}");
    let mut build = Command::new("docker");
    build.current_dir(stage.path(".")).env("DOCKER_BUILDKIT", "1");
    build.args(["build", "--quiet", "--file=deploy/docker/Dockerfile", "--tag", &tag]);
    build.args([
        "--build-arg=BIN_FROM=prebuilt",
        &format!("--platform=linux/{architecture}"),
    ]);
    if binary.platform == Platform::LINUX_ARM64 {
        // An engine without a registry keeps one architecture for each name.
        build.arg("--build-arg=BASE=arm64v8/debian:bookworm-slim");
    }
    output_of(build.arg("."))?;
    let file = format!("klamm-image-{VERSION}-{architecture}.tgz");
    stage.run("docker", &["save", "--output=image", &tag])?;
    stage.run("gzip", &["--no-name", "image"])?;
    fs::rename(stage.path("image.gz"), stage.path(&file))?;
    // Docker creates the file for its owner only.
    stage.run("chmod", &["644", &file])?;
    Ok(stage.path(&file))
}

/// `image` is the published image without its tag. Without it, the chart names the image of `docker compose build`.
pub(super) fn helm(stage: &Stage, image: Option<&str>) -> Result<PathBuf> {
    stage.copy("deploy/helm", "klamm")?;
    stage.copy("LICENSE", "klamm/LICENSE")?;
    stage.fill("klamm/Chart.yaml", &[])?;
    if let Some(image) = image {
        let (registry, repository) = image.split_once('/').context("--image needs REGISTRY/REPOSITORY")?;
        let local = "registry: \"\"\n  repository: klamm\n  tag: local";
        let published = format!("registry: {registry}\n  repository: {repository}\n  tag: {VERSION}");
        for file in ["klamm/values.yaml", "klamm/defaults.yaml"] {
            stage.replace(file, &[(local, &published)])?;
        }
    }
    stage.tar("klamm", &format!("klamm-chart-{VERSION}.tgz"))
}

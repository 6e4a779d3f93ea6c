//! The packages that run nodes: archive, Debian package and Helm chart.

use std::env::consts::ARCH;
use std::fs;
use std::path::PathBuf;

use anyhow::Result;

use super::binary::Binary;
use super::stage::{Stage, VERSION};

pub(super) fn archive(stage: &Stage, binary: &Binary) -> Result<PathBuf> {
    let top = format!("klamm-{VERSION}-linux-{ARCH}");
    stage.copy(&binary.program, &format!("{top}/bin/klamm"))?;
    stage.run(&binary.program, &["links", &format!("{top}/bin"), "--target=klamm"])?;
    stage.copy("deploy/server.properties", &format!("{top}/config/server.properties"))?;
    stage.copy("deploy/klamm.service", &format!("{top}/config/klamm.service"))?;
    stage.copy("LICENSE", &format!("{top}/LICENSE"))?;
    stage.tar(&top, &format!("{top}.tar.gz"))
}

pub(super) fn deb(stage: &Stage, binary: &Binary) -> Result<PathBuf> {
    stage.copy("deploy/debian", "root")?;
    // The settings will hold passwords. `postinst` gives the file to the node's group.
    stage.run("chmod", &["640", "root/etc/klamm/server.properties"])?;
    stage.copy(&binary.program, "root/usr/bin/klamm")?;
    stage.copy("deploy/klamm.service", "root/usr/lib/systemd/system/klamm.service")?;
    stage.copy("deploy/server.properties", "root/usr/share/klamm/server.properties")?;
    stage.copy("LICENSE", "root/usr/share/doc/klamm/copyright")?;
    // Put the links for Kafka's tools into /usr/lib/klamm/bin. In /usr/bin, they would conflict with packages of
    // Kafka's own tools.
    let tools = "root/usr/lib/klamm/bin";
    fs::create_dir_all(stage.path(tools))?;
    stage.run(&binary.program, &["links", tools, "--target=../../../bin/klamm"])?;
    let libraries = binary.glibc.map(|minor| format!(", libc6 (>= 2.{minor}), libgcc-s1"));
    let kibibytes = fs::metadata(&binary.program)?.len().div_ceil(1024);
    let values = [
        ("@ARCHITECTURE@", binary.debian_architecture),
        ("@LIBRARIES@", &libraries.unwrap_or_default()),
        ("@SIZE@", &kibibytes.to_string()),
    ];
    stage.fill("root/DEBIAN/control", &values)?;
    let file = format!("klamm_{VERSION}_{}.deb", binary.debian_architecture);
    stage.run(
        "dpkg-deb",
        &["--root-owner-group", "-Zgzip", "-z6", "--build", "root", &file],
    )?;
    Ok(stage.path(&file))
}

pub(super) fn helm(stage: &Stage) -> Result<PathBuf> {
    stage.copy("deploy/helm", "klamm")?;
    stage.copy("LICENSE", "klamm/LICENSE")?;
    stage.fill("klamm/Chart.yaml", &[])?;
    stage.tar("klamm", &format!("klamm-chart-{VERSION}.tgz"))
}

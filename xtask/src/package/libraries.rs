//! The packages for test suites in Python, Node and Java. Each contains the binary and a class that runs `klamm dev`.

use std::fs;
use std::path::PathBuf;
use std::sync::Mutex;

use anyhow::Result;
use serde_json::{Value, json};

use super::binary::Binary;
use super::contents::Contents;
use super::stage::{Stage, VERSION};

pub(super) const MAVEN_GROUP: &str = "klamm";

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
    stage.link(&format!("{info}/METADATA"), contents.url.as_deref())?;
    stage.replace(&format!("{info}/WHEEL"), &[("@TAGS@", &tags.join("\n"))])?;
    // Install the `wheel` tool into the staging directory. `python3 -m wheel` finds it there, because that is its
    // working directory.
    stage.run(
        "python3",
        &["-m", "pip", "install", "-qq", "--target=.", "wheel==0.48.0"],
    )?;
    stage.run("python3", &["-m", "wheel", "pack", "root"])?;
    Ok(stage.path(&format!("klamm-{VERSION}-py3-none-{}.whl", platforms.join("."))))
}

/// The code and the binary in one file, which needs no registry.
pub(super) fn npm(stage: &Stage, contents: &Contents, binary: &Binary) -> Result<PathBuf> {
    let (os, cpu) = (binary.platform.node_os, binary.platform.node_architecture);
    stage.copy("deploy/npm", "package")?;
    stage.copy(&binary.program, "package/bin/klamm")?;
    let changes = json!({ "os": [os], "cpu": [cpu], "bin": { "klamm": "bin/klamm" } });
    pack_npm(
        stage,
        contents,
        &changes,
        &format!("klamm-npm-{VERSION}-{os}-{cpu}.tgz"),
    )
}

/// The code without a binary. npm installs only the optional dependency that fits the machine.
pub(super) fn npmjs_main(stage: &Stage, contents: &Contents) -> Result<PathBuf> {
    stage.copy("deploy/npm", "package")?;
    let binaries: Value = contents.binaries.iter().map(|it| (npmjs_name(it), VERSION)).collect();
    let changes = json!({ "optionalDependencies": binaries });
    pack_npm(stage, contents, &changes, &format!("npmjs-klamm-{VERSION}.tgz"))
}

pub(super) fn npmjs_binary(stage: &Stage, contents: &Contents, binary: &Binary) -> Result<PathBuf> {
    let (name, platform) = (npmjs_name(binary), binary.platform);
    stage.copy("deploy/npm/package.json", "package/package.json")?;
    stage.copy(&binary.program, "package/bin/klamm")?;
    // Without `preferUnplugged`, Yarn could leave the binary in a zip file.
    let changes = json!({
        "name": name, "os": [platform.node_os], "cpu": [platform.node_architecture], "preferUnplugged": true,
        "main": null, "types": null, "bin": null,
    });
    pack_npm(stage, contents, &changes, &format!("npmjs-{name}-{VERSION}.tgz"))
}

fn npmjs_name(binary: &Binary) -> String {
    format!(
        "klamm-{}-{}",
        binary.platform.node_os, binary.platform.node_architecture
    )
}

/// `changes` has new fields for the manifest. A `null` removes its field.
fn pack_npm(stage: &Stage, contents: &Contents, changes: &Value, file: &str) -> Result<PathBuf> {
    let name = "package/package.json";
    stage.fill(name, &[])?;
    stage.link(name, contents.url.as_deref())?;
    let mut manifest: serde_json::Map<String, Value> = serde_json::from_slice(&fs::read(stage.path(name))?)?;
    manifest.extend(changes.as_object().cloned().unwrap_or_default());
    manifest.retain(|_, value| !value.is_null());
    fs::write(stage.path(name), serde_json::to_string_pretty(&manifest)?)?;
    contents.add_licenses(stage, "package")?;
    stage.tar("package", file)
}

/// The code and all binaries in one file, which needs no repository.
pub(super) fn jar(stage: &Stage, contents: &Contents) -> Result<PathBuf> {
    for binary in &contents.binaries {
        stage.copy(&binary.program, &resource("src/main/resources", binary))?;
    }
    build_jars(stage, contents, MAVEN_GROUP, &[])?;
    Ok(stage.path(&format!("target/klamm-junit-{VERSION}.jar")))
}

/// The files that Maven Central demands, in the layout of a repository. `deploy/publish.sh` signs them.
///
/// `klamm-binary` has one jar for each platform. `klamm-junit` depends on all of them, because Gradle ignores the profiles
/// with which a POM could choose one. So a project needs the same dependency on each platform.
pub(super) fn maven(stage: &Stage, contents: &Contents, group: &str) -> Result<PathBuf> {
    build_jars(stage, contents, group, &["source:jar-no-fork", "javadoc:jar"])?;
    let folder = group.replace('.', "/");
    let stem_of = |artifact| format!("repository/{folder}/{artifact}/{VERSION}/{artifact}-{VERSION}");
    let (code, binaries) = (stem_of("klamm-junit"), stem_of("klamm-binary"));
    stage.copy(stage.path("binary-pom.xml"), &format!("{binaries}.pom"))?;
    let mut dependencies = Vec::new();
    for binary in &contents.binaries {
        let platform = binary.platform.to_string();
        stage.copy(&binary.program, &resource(&platform, binary))?;
        contents.add_licenses(stage, &format!("{platform}/META-INF"))?;
        let file = format!("--file={binaries}-{platform}.jar");
        stage.run("jar", &["--create", &file, "-C", &platform, "."])?;
        dependencies.push(format!(
            "    <dependency>
      <groupId>{group}</groupId>
      <artifactId>klamm-binary</artifactId>
      <version>{VERSION}</version>
      <classifier>{platform}</classifier>
      <scope>runtime</scope>
    </dependency>\n"
        ));
    }
    let end = "  </dependencies>";
    stage.replace("pom.xml", &[(end, &(dependencies.concat() + end))])?;
    stage.copy(stage.path("pom.xml"), &format!("{code}.pom"))?;
    for end in [".jar", "-sources.jar", "-javadoc.jar"] {
        let built = stage.path(&format!("target/klamm-junit-{VERSION}{end}"));
        stage.copy(built, &format!("{code}{end}"))?;
    }
    stage.tar("repository", &format!("klamm-maven-{VERSION}.tgz"))
}

/// Where `Binary.java` looks for the program.
fn resource(folder: &str, binary: &Binary) -> String {
    format!("{folder}/klamm/junit/klamm-{}", binary.platform)
}

fn build_jars(stage: &Stage, contents: &Contents, group: &str, further_goals: &[&str]) -> Result<()> {
    /// Two runs of Maven must not download the same plugin at once.
    static MAVEN: Mutex<()> = Mutex::new(());
    stage.copy("deploy/junit", ".")?;
    contents.add_licenses(stage, "src/main/resources/META-INF")?;
    for pom in ["pom.xml", "binary-pom.xml"] {
        stage.fill(pom, &[("<groupId>klamm<", &format!("<groupId>{group}<"))])?;
        stage.link(pom, contents.url.as_deref())?;
    }
    let artifact = format!("{group}:klamm-binary");
    stage.fill("java/klamm/junit/Binary.java", &[("klamm:klamm-binary", &artifact)])?;
    let _turn = MAVEN.lock();
    let arguments = [&["--batch-mode", "--quiet", "compile", "jar:jar"], further_goals].concat();
    stage.run("mvn", &arguments).map(drop)
}

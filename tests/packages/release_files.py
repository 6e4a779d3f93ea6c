"""release_files.py DIR: checks the files of `cargo xtask release` without running them, so also those of other platforms."""

import io
import json
import subprocess
import sys
import tarfile
import unittest
import zipfile
from pathlib import Path
from xml.etree import ElementTree

FILES = Path(sys.argv.pop())
NOTICES = FILES / "THIRD-PARTY-NOTICES.txt"
# For each platform: what file(1) calls its binary, and its packages beside the archive and the jar.
PLATFORMS = {
    "linux-x86_64": ("ELF .* x86-64", ["*_amd64.deb", "*linux*_x86_64.whl", "*-linux-x64.tgz"]),
    "linux-aarch64": ("ELF .* aarch64", ["*_arm64.deb", "*linux*_aarch64.whl", "*-linux-arm64.tgz"]),
    "macos-aarch64": ("Mach-O .*arm64", ["*macosx*_arm64.whl", "*-darwin-arm64.tgz"]),
}


def members(pattern: str) -> dict[str, bytes]:
    """The files of a package, by the last part of their paths."""
    (package,) = FILES.glob(pattern)
    if package.suffix in (".whl", ".jar"):
        with zipfile.ZipFile(package) as archive:
            return {name.rpartition("/")[2]: archive.read(name) for name in archive.namelist()}
    packed = subprocess.check_output(["dpkg-deb", "--fsys-tarfile", package]) if package.suffix == ".deb" else package.read_bytes()
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
        return {Path(member.name).name: tar.extractfile(member).read() for member in tar if member.isfile()}


class ReleaseTest(unittest.TestCase):
    def test_each_file_has_its_checksum(self) -> None:
        checked = subprocess.check_output(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=FILES, text=True)
        self.assertCountEqual(checked.splitlines(), [f"{file.name}: OK" for file in FILES.iterdir() if file.name != "SHA256SUMS"])

    def test_each_package_has_the_binary_of_its_platform_and_the_notices(self) -> None:
        jar = members("*.jar")
        self.assertIn(NOTICES.name, list(jar))
        platforms = [name for name in PLATFORMS if f"klamm-{name}" in jar]
        self.assertEqual(len(platforms), len(list(FILES.glob("*.tar.gz"))))
        for platform in platforms:
            binary, (description, patterns) = jar[f"klamm-{platform}"], PLATFORMS[platform]
            self.assertRegex(subprocess.check_output(["file", "-"], input=binary).decode(), description)
            for pattern in [f"*-{platform}.tar.gz", *patterns]:
                files = members(pattern)
                self.assertTrue(files["klamm"] == binary and files[NOTICES.name] == NOTICES.read_bytes(), pattern)
                if "package.json" in files:
                    self.assertEqual("*-{os[0]}-{cpu[0]}.tgz".format(**json.loads(files["package.json"])), pattern)

    def test_the_package_for_npmjs_depends_on_each_binary(self) -> None:
        main = json.loads(members("npmjs-klamm-[0-9]*")["package.json"])
        self.assertEqual(len(main["optionalDependencies"]), len(list(FILES.glob("*.tar.gz"))))
        for name, version in main["optionalDependencies"].items():
            files = members(f"npmjs-{name}-{version}.tgz")
            self.assertEqual("klamm-{os[0]}-{cpu[0]}".format(**json.loads(files["package.json"])), name)
            self.assertTrue(files["klamm"] == members(f"klamm-npm-*{name.removeprefix('klamm')}.tgz")["klamm"], name)

    def test_each_package_for_npmjs_names_the_repository_as_its_provenance_demands(self) -> None:
        for package in FILES.glob("npmjs-*"):
            self.assertRegex(json.loads(members(package.name)["package.json"])["repository"]["url"], r"^git\+https://.+\.git$")

    def test_the_jar_for_maven_depends_on_one_jar_with_each_binary(self) -> None:
        files, whole = members("klamm-maven-*.tgz"), members("*.jar")
        (pom,) = [name for name in files if name.startswith("klamm-junit") and name.endswith(".pom")]
        version = pom.removeprefix("klamm-junit-").removesuffix(".pom")
        platforms = [element.text for element in ElementTree.fromstring(files[pom]).findall(".//{*}classifier")]
        self.assertCountEqual(platforms, [name for name in PLATFORMS if f"klamm-{name}" in whole])
        self.assertLess(len(files[f"klamm-junit-{version}.jar"]), 1_000_000)
        for platform in platforms:
            with zipfile.ZipFile(io.BytesIO(files[f"klamm-binary-{version}-{platform}.jar"])) as jar:
                self.assertTrue(jar.read(f"klamm/junit/klamm-{platform}") == whole[f"klamm-{platform}"], platform)
                self.assertTrue(jar.read(f"META-INF/{NOTICES.name}") == NOTICES.read_bytes(), platform)

    def test_the_notices_cover_more_than_crates(self) -> None:
        notices = NOTICES.read_text()
        holders = ["Tokio Contributors", "Magnus Edenhill", "Mark Adler", "Meta Platforms", "Amazon.com", "Lucide Contributors"]
        for text in [*holders, "GNU LESSER GENERAL PUBLIC LICENSE", "Mozilla Public License Version 2.0"]:
            self.assertTrue(text in notices, text)

    def test_syft_finds_what_is_linked_in_the_sbom_and_nothing_of_tests(self) -> None:
        (sbom,) = FILES.glob("*.cdx.json")
        found = json.loads(subprocess.check_output(["syft", "convert", "--quiet", sbom, "--output=syft-json"]))
        names = {artifact["name"] for artifact in found["artifacts"] if artifact["licenses"]}
        self.assertLess({"tokio", "base2histogram", "librdkafka", "aws-lc", "zlib", "glibc", "lucide"}, names)
        self.assertFalse({"proptest", "windows-sys", "broker"} & names)


unittest.main()

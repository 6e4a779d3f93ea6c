"""maven_portal.py PORT: a stand-in for Maven Central on loopback. It checks an uploaded bundle, and serves it from this directory."""

import email
import hashlib
import io
import subprocess
import sys
import zipfile
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from xml.etree import ElementTree

# What an organisation may publish in a month without paying or an exemption. docs/releasing.md covers the sum of the jars.
FREE_BYTES = 78_000_000


def check(pom: Path) -> None:
    project = ElementTree.parse(pom)
    for field in ["name", "description", "url", "licenses/license/name", "developers/developer/name", "scm/connection", "scm/url"]:
        assert project.findtext(field, namespaces={"": "http://maven.apache.org/POM/4.0.0"}), f"the POM lacks {field}"
    assert project.findtext("{*}groupId") == ".".join(pom.parts[:-3])
    demanded = [] if project.findtext("{*}packaging") == "pom" else [".jar", "-sources.jar", "-javadoc.jar"]
    for file in {pom, *pom.parent.glob("*.jar"), *(pom.with_name(pom.stem + end) for end in demanded)}:
        subprocess.run(["gpg", "--verify", f"{file}.asc", file], check=True)
        for digest in ["md5", "sha1"]:
            assert Path(f"{file}.{digest}").read_text().strip() == hashlib.new(digest, file.read_bytes()).hexdigest()


class Portal(SimpleHTTPRequestHandler):
    def do_POST(self) -> None:
        assert self.path.startswith("/api/v1/publisher/upload?") and self.headers["Authorization"] == "Bearer test"
        form = email.message_from_bytes(self.headers.as_bytes() + self.rfile.read(int(self.headers["Content-Length"])))
        (bundle,) = [part.get_payload(decode=True) for part in form.walk() if part.get_filename()]
        assert isinstance(bundle, bytes)
        zipfile.ZipFile(io.BytesIO(bundle)).extractall()
        for jar in Path().rglob("*.jar"):
            assert jar.stat().st_size < FREE_BYTES, f"{jar.name} has {jar.stat().st_size} bytes"
        for pom in Path().rglob("*.pom"):
            check(pom)
        self.send_response(201)
        self.end_headers()


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Portal).serve_forever()

"""npm_trust.py PORT REGISTRY_PORT: a stand-in for trusted publishing, in front of a registry on loopback.

It plays GitHub, which gives a workflow its identity, and npmjs, which exchanges the identity of `release` for one package's token.
"""

import json
import sys
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

EXCHANGE = "/-/npm/v1/oidc/token/exchange/package/"


class Front(BaseHTTPRequestHandler):
    def bearer(self) -> str:
        return self.headers.get("Authorization", "").removeprefix("Bearer ")

    def reply(self, status: int, body: bytes = b"{}") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def forward(self, body: bytes | None = None) -> None:
        registry = HTTPConnection("127.0.0.1", int(sys.argv[2]))
        registry.request(self.command, self.path, body, {"Content-Type": "application/json"})
        with registry.getresponse() as response:
            self.reply(response.status, response.read())

    def do_GET(self) -> None:
        if self.path.startswith("/identity?"):
            # With the claims of a public repository, npm would ask Sigstore to sign the provenance.
            self.reply(200, json.dumps({"value": f"identity-of-{self.bearer()}"}).encode())
        else:
            self.forward()

    def do_POST(self) -> None:
        if self.path.startswith(EXCHANGE) and self.bearer() == "identity-of-release":
            self.reply(201, json.dumps({"token": f"token-for/{self.path.removeprefix(EXCHANGE)}"}).encode())
        else:
            self.reply(404)

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if self.bearer() == f"token-for{self.path}":
            self.forward(body)
        else:
            self.reply(401)


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Front).serve_forever()

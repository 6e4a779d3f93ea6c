"""Karapace from its source tree, with a topic and a group of its own."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from clusters import Cluster, Registry

# A tree that wasn't built lacks its version, and a Go library that only Protobuf needs.
START = """
import runpy, sys, types, unittest.mock, karapace
karapace.version = sys.modules["karapace.version"] = types.SimpleNamespace(__version__="0")
for name in ("karapace.core.protobuf.protopace", "karapace.core.protobuf.protopace.protopace"):
    sys.modules[name] = unittest.mock.MagicMock(Proto=object)
runpy.run_module("karapace", run_name="__main__", alter_sys=True)
"""


@contextmanager
def karapace(tree: str, python: str, cluster: Cluster, port: int) -> Iterator[Registry]:
    settings = {
        "BOOTSTRAP_URI": f"127.0.0.1:{cluster.nodes[0].port}",
        "KARAPACE_REGISTRY": "true",
        "LOG_LEVEL": "WARNING",
        "WAITING_TIME_BEFORE_ACTING_AS_MASTER_MS": "500",
        **dict.fromkeys(["HOST", "ADVERTISED_HOSTNAME", "REGISTRY_HOST"], "127.0.0.1"),
        **dict.fromkeys(["PORT", "REGISTRY_PORT"], str(port)),
        **dict.fromkeys(["TOPIC_NAME", "GROUP_ID"], "karapace"),
    }
    environment = {f"KARAPACE_{name}": value for name, value in settings.items()}
    environment |= {"OTEL_SDK_DISABLED": "true", "PYTHONPATH": str(Path(tree, "src"))}
    with (
        (cluster.folder / "karapace.log").open("w") as log,
        subprocess.Popen([python, "-c", START], env=environment, stdout=log, stderr=log) as process,
    ):
        try:
            yield Registry(port)
        finally:
            process.kill()

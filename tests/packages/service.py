"""Starts the installed Debian package as systemd does: with the unit's user and command, and a socket for notifications."""

import configparser
import os
import pathlib
import shlex
import socket
import subprocess

unit = configparser.ConfigParser()
unit.read("/usr/lib/systemd/system/klamm.service")
service = unit["Service"]
assert service["Type"] == "notify"
# After a failed start, such as on a busy port, systemd pauses and tries again without a limit.
assert int(service["RestartSec"]) >= 1 and unit["Unit"]["StartLimitIntervalSec"] == "0"
variables = dict(variable.split("=", 1) for variable in shlex.split(service["Environment"]))
mark = pathlib.Path(variables["KLAMM_CLUSTER_MARK_FILE"])
# systemd lets the node write only to its state directories.
assert mark.parent in [pathlib.Path("/var/lib", name) for name in service["StateDirectory"].split()]


def shell(command: str) -> str:
    return subprocess.check_output(command, shell=True, text=True, timeout=60, env={"PATH": "/usr/bin:/usr/lib/klamm/bin"})


def start(address: str) -> subprocess.Popen[bytes]:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifications:
        notifications.bind(address.replace("@", "\0"))
        notifications.settimeout(60)
        environment = {"NOTIFY_SOCKET": address, "PATH": "/usr/bin", "RUST_LOG": "error", **variables}
        user, umask = service["User"], int(service["UMask"], 8)
        command = shlex.split(service["ExecStart"])
        node = subprocess.Popen(command, user=user, group=user, extra_groups=[], umask=umask, cwd="/", env=environment)
        while notifications.recv(1024) != b"READY=1\nSTATUS=Started":
            pass
    return node


def stop(node: subprocess.Popen[bytes]) -> None:
    node.terminate()
    assert node.wait(int(service["TimeoutStopSec"])) == 0


# The node's user must be able to write to the socket.
os.umask(0)
first = start("/run/notify")
shell("kafka-topics.sh --bootstrap-server localhost:9092 --create --topic orders && echo hello | klamm produce orders --timeout 50s")
stop(first)
assert f"cluster.id={mark.read_text()}" in pathlib.Path("/var/lib/klamm/meta.properties").read_text()
second = start("@notify")
assert shell("klamm consume orders --timeout 50s --from-beginning -n 1") == "hello\n"
stop(second)

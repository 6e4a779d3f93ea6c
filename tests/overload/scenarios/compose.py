"""The cluster of docker-compose.yml, with the memory limit that the file sets."""

import json
import os
import shutil
from pathlib import Path
from time import monotonic
from typing import Any

from cluster import Cluster
from lab import MB, Aborted, Lab, run
from loads.backfill import Backfill, Replay, filled_topic
from wire import Address
from witnesses.bystanders import Bystanders

ROOT = Path(__file__).parents[3]
PUBLISHED_PORTS = (19092, 29092, 39092, 19644, 29644, 39644, 19680)
VICTIM = 2


class Containers(Cluster):
    def __init__(self, lab: Lab) -> None:
        # Some of the file's ports are in the ephemeral range, where an outgoing connection may have taken them.
        free = run("bash", "-c", f'. "$0" && free_ports {len(PUBLISHED_PORTS)}', ROOT / "tests/compat/cluster.sh")
        ports = dict(zip(PUBLISHED_PORTS, map(int, free.split()), strict=True))
        super().__init__(lab, {id: Address("127.0.0.1", ports[PUBLISHED_PORTS[id - 1]]) for id in (1, 2, 3)})
        # Debian's docker client includes BuildKit. Another client without BuildKit may come first in the PATH.
        docker = shutil.which("docker", path="/usr/bin") or "docker"
        project = f"klamm-overload-{os.getpid()}"
        shutil.copytree(ROOT / "deploy/docker", lab.data / "deploy/docker", symlinks=True)
        run("install", "-D", lab.binary, lab.data / "dist/klamm")
        dockerfile = lab.data / "deploy/docker/Dockerfile"
        run("env", "DOCKER_BUILDKIT=1", docker, "build", "--build-arg=BIN_FROM=prebuilt", "-t", project, "-f", dockerfile, lab.data)
        lab.cleanup.callback(run, "docker", "rmi", project)

        file = lab.data / "docker-compose.yml"
        text = (ROOT / file.name).read_text().replace("klamm:local", project)
        for published, port in ports.items():
            text = text.replace(f":{published}", f":{port}")
        file.write_text(text)
        program = ["docker-compose"] if shutil.which("docker-compose") else ["docker", "compose"]
        compose = [*program, "-p", project, "-f", file]
        lab.cleanup.callback(run, *compose, "down", "--volumes", "--timeout=0")
        lab.cleanup.callback(lambda: (lab.logs / "nodes.log").write_text(run(*compose, "logs", "--no-color")))
        run(*compose, "up", "--detach", "--no-build")
        self.ids = {id: run(*compose, "ps", "-q", f"n{id}") for id in self.brokers}
        self.wait_until_healthy()

    def inspect(self) -> Any:
        return json.loads(run("docker", "inspect", *self.ids.values()))

    def restarts(self) -> int:
        """Docker restarts a node that exits or exceeds its memory, but not after `docker kill`."""
        return sum(container["RestartCount"] for container in self.inspect())


def replay_and_kill(lab: Lab) -> None:
    """Producers at full speed and 200 consumers that replay, through the kill of a container. It needs Docker."""
    cluster = Containers(lab)
    if any(not 0 < container["HostConfig"]["Memory"] <= 512 * MB for container in cluster.inspect()):
        raise Aborted("docker-compose.yml doesn't limit each node to 512 MB")
    history = filled_topic(cluster, "history", 12, (15 if lab.short else 100) * MB)
    cluster.create_topic("backfill", 6)
    bystanders = Bystanders(cluster)

    # To the scheduler, all containers together may weigh as much as one of the loads' thousand threads.
    os.nice(15)
    began = monotonic()
    backfill = Backfill(cluster, "backfill", (512 if lab.short else 4096) * MB)
    replay = Replay(history, 200)
    lab.wait_for("both loads to run", lambda: replay.progress() > 0.05 and backfill.acknowledged)
    # `docker start` resets the count.
    lab.at_most("restarts before the kill", cluster.restarts(), 0)
    run("docker", "kill", cluster.ids[VICTIM])
    killed, before = monotonic(), backfill.acknowledged_bytes()
    lab.at_most("the replay was under way at the kill", 100 * replay.progress(), 99, "%")
    lab.at_most("all partitions take writes after", lab.time_until(lambda: bystanders.have_written_since(killed), 60), 10, "s")
    run("docker", "start", cluster.ids[VICTIM])
    replay.judge()
    backfill.stop()
    lab.note(f"the loads took {monotonic() - began:.0f} s")
    lab.at_least("written since the kill", (backfill.acknowledged_bytes() - before) // MB, 1, "MB")

    cluster.wait_until_healthy()
    bystanders.judge(without=VICTIM)
    Replay(backfill).judge()
    lab.at_most("restarts", cluster.restarts(), 0)

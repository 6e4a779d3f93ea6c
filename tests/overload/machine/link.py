"""A network namespace for a node, with a link to a bridge in the scenario's namespace."""

from lab import Lab, run

NETWORK = "198.18.0"


def create_bridge() -> None:
    run("ip", "link", "add", "hub", "up", "type", "bridge")
    # Otherwise the bridge changes its address when it gets a port.
    run("ip", "link", "set", "hub", "address", "02:00:00:00:00:01")
    run("ip", "address", "add", f"{NETWORK}.100/24", "dev", "hub")


class Link:
    def __init__(self, lab: Lab, node: int) -> None:
        self.host = f"{NETWORK}.{node}"
        self._port = f"port{node}"
        holder = lab.spawn(self._port, "unshare", "--net", "sh", "-c", "echo created && exec cat")
        lab.wait_for("a network namespace", lambda: "created" in lab.output_of(self._port))
        self.enter = ["nsenter", "--net", f"--target={holder.pid}"]
        run("ip", "link", "add", self._port, "type", "veth", "peer", "name", "eth0", "netns", holder.pid)
        run("ip", "link", "set", self._port, "master", "hub", "up")
        run(*self.enter, "ip", "address", "add", f"{self.host}/24", "dev", "eth0")
        for device in ("lo", "eth0"):
            run(*self.enter, "ip", "link", "set", device, "up")

    def unplug(self) -> None:
        """Drops all packets in both directions. The node's own interface stays up, so it gets no error."""
        run("ip", "link", "set", self._port, "nomaster")

    def plug_in(self) -> None:
        run("ip", "link", "set", self._port, "master", "hub")

    def limit(self, mbit: int, queue_ms: int) -> None:
        """Limits both directions. A full queue holds the traffic of `queue_ms`."""
        rule = f"root tbf rate {mbit}mbit burst 128k latency {queue_ms}ms".split()
        run(*self.enter, "tc", "qdisc", "replace", "dev", "eth0", *rule)
        run("tc", "qdisc", "replace", "dev", self._port, *rule)

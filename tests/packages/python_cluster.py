"""Tests the installed wheel."""

import subprocess
import unittest
from urllib.request import urlopen

from klamm import BINARY, Cluster, ClusterError


def klamm(cluster: Cluster, command: str, text: str = "") -> str:
    return subprocess.check_output([BINARY, *command.split(), "-b", cluster.bootstrap_servers], input=text, text=True, timeout=60)


class ClusterTest(unittest.TestCase):
    def test_a_record_is_written_and_read(self) -> None:
        with Cluster(config={"auto.create.topics.enable": False, "num.partitions": 2}) as cluster:
            self.assertEqual(len(cluster.bootstrap_servers.split(",")), 3)
            self.assertRegex(cluster.metrics_url, "^http://.*/metrics$")
            with urlopen(f"{cluster.schema_registry_url}/subjects", timeout=60) as subjects:
                self.assertEqual(subjects.read(), b"[]")
            klamm(cluster, "topic create orders --timeout 50s")
            klamm(cluster, "produce orders --timeout 50s --partition 1", "hello\n")
            self.assertEqual(klamm(cluster, "consume orders --timeout 50s --from-beginning -n 1"), "hello\n")
        cluster.stop()
        with self.assertRaisesRegex(ClusterError, "isn't running"):
            klamm(cluster, "topic list")

    def test_the_registry_can_be_off(self) -> None:
        with Cluster(nodes=1, schema_registry=False) as cluster, self.assertRaisesRegex(ClusterError, "schema_registry=False"):
            urlopen(cluster.schema_registry_url)

    def test_the_error_names_a_wrong_option(self) -> None:
        with self.assertRaisesRegex(ClusterError, "--nodes"):
            Cluster(nodes=0).start()
        with self.assertRaisesRegex(ClusterError, "num.partitions"):
            Cluster(nodes=1, config={"num.partitions": "many"}).start()


unittest.main()

"""Tests the installed wheel with pytest and a real client."""

import base64
import contextlib
import ssl
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from whole_test import consume, produce

from klamm import Cluster, ClusterError


@pytest.mark.klamm(secure=True, topics={"orders": 1})
def test_a_record_survives_a_paused_leader_of_a_secure_cluster(klamm_cluster: Cluster) -> None:
    assert klamm_cluster.client_config["security.protocol"] == "SASL_SSL"
    produce(klamm_cluster.client_config)
    leader = klamm_cluster.leader("orders", 0)
    klamm_cluster.pause(leader)
    assert klamm_cluster.leader("orders", 0) != leader
    klamm_cluster.resume(leader)
    consume(klamm_cluster.client_config)

    registry = klamm_cluster.schema_registry_config
    login = base64.b64encode(registry["basic.auth.user.info"].encode()).decode()
    request = urllib.request.Request(f"{registry['url']}/subjects", headers={"Authorization": f"Basic {login}"})
    with urllib.request.urlopen(request, context=ssl.create_default_context(cafile=registry["ssl.ca.location"])) as subjects:
        assert subjects.read() == b"[]"


def test_the_cluster_outlives_a_refused_command(klamm_cluster: Cluster) -> None:
    with pytest.raises(ClusterError, match="no node 4"):
        klamm_cluster.kill(4)
    with pytest.raises(ClusterError, match="line break"):
        klamm_cluster.create_topic("a 1\nkill", 1)
    with pytest.raises(ClusterError, match="invalid value shred"):
        klamm_cluster.create_topic("orders", 1, {"cleanup.policy": "shred"})
    klamm_cluster.create_topic("orders", 1, {"cleanup.policy": "compact", "unclean.leader.election.enable": False})


def test_a_wrong_topic_fails_the_start() -> None:
    with pytest.raises(ClusterError, match="a/b"):
        Cluster(nodes=1, topics={"a/b": 1}).start()


def test_a_start_that_hangs_shows_the_log(tmp_path: Path) -> None:
    # The node waits for a restore point that doesn't exist.
    config = {"klamm.bucket.url": tmp_path.as_uri(), "klamm.bucket.restore": "latest,strict"}
    with pytest.raises(ClusterError, match=r"(?s)within 5 s.*its log"):
        Cluster(nodes=1, config=config, timeout=5).start()


def test_sixteen_clusters_run_at_once() -> None:
    # A shared node would refuse the second topic of this name.
    clusters = [Cluster(topics={"orders": 1}) for _ in range(16)]
    with contextlib.ExitStack() as running, ThreadPoolExecutor(len(clusters)) as threads:
        configs = [cluster.client_config for cluster in threads.map(running.enter_context, clusters)]
        list(threads.map(produce, configs))
        assert len({server for cluster in clusters for server in cluster.bootstrap_servers.split(",")}) == 48

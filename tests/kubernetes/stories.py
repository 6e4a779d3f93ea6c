"""What users do with the chart, as docs/guide/kubernetes.md describes it. run.sh starts this on the node."""

import json
import shlex
import sys
import time
import traceback
from functools import partial
from typing import Any

from application import Application
from release import Release, pod, run, until, without_login
from synced import SyncedRelease

NODE = "198.18.0.1"
RETENTION = r"overrideConfiguration.log\.retention\.hours"


def secure_values() -> dict[str, Any]:
    acls = ["klamm acl allow app write --topic orders", "klamm acl allow app read --topic orders --group app"]
    return {
        "listeners": {kind: {"protocol": "SASL_SSL"} for kind in ("client", "controller", "interbroker")},
        "sasl": {"client": {"users": ["app"]}},
        "overrideConfiguration": {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
        "provisioning": {"enabled": True, "extraProvisioningCommands": acls},
    }


def evict_each(release: Release, app: Application) -> None:
    with app.writing("three evictions"):
        for index in range(3):
            until("the budget allows an eviction", partial(release.evict, pod(index)))
        release.wait_until_healthy()


def restarts(release: Release) -> None:
    # This is the chart's default.
    release.values = {"sasl": {"client": {"users": ["user1"]}}}
    release.install()
    app, before = Application(release, "user1"), release.pods()
    assert app.can_log_in()
    stranger = Application(release, "user1")
    stranger.settings["sasl.password"] = "guessed"
    assert not stranger.can_log_in()
    assert release.get("networkpolicies")["items"]
    with app.writing("rolling update"):
        release.apply(f"{RETENTION}=100")
        release.wait_until_healthy()
    assert not before & release.pods()
    evict_each(release, app)
    with app.writing("a lost volume"):
        release.lose_volumes(0)
        release.wait_until_healthy()
    with app.writing("all pods deleted", may_stall=True):
        release.delete_pods("-l", "klamm/broker")
        release.wait_until_healthy()


def refusals(release: Release) -> None:
    release.values["broker"] = {"replicaCount": 1}
    release.install()
    for setting, reason in {
        f"{RETENTION}=7d": "log.retention.hours",
        "broker.extraEnvVars[0].name=KAFKA_CFG_NUM_PARTITIONS,broker.extraEnvVars[0].value=many": "num.partitions",
        "existingSecretConfig=mistyped": "doesn't exist",
        "broker.replicaCount=0": "drain 100",
        "controller.controllerOnly=true": "drain 0",
        "clusterId=MkU3OEVBNTcwNTJENDM2Qg": "clusterId must be",
        "clusterDomain=mistyped.local": "clusterDomain",
        "nameOverride=kafka": "an empty one",
        "nameOverride=kafka,fullnameOverride=events-klamm": "select no pod",
        "controller.minId=1": "minId must stay",
        "controller.persistence.enabled=false": "other volumes",
        "controller.persistence.size=1Gi": "can't shrink",
        "listeners.controller.name=OTHER": "rolling update can't",
        f"{RETENTION}=100": "both groups at once",
    }.items():
        assert reason in release.refusal(setting)

    before = release.pods()
    for line in release.refusal("controller.persistence.size=16Gi").splitlines():
        if line.startswith("  kubectl"):
            run(*shlex.split(line))
    release.apply("controller.persistence.size=16Gi")
    release.wait_until_healthy()
    assert release.pods() == before

    # The evicted pod can't return while the node is cordoned.
    run("kubectl", "cordon", "localhost")
    try:
        until("the budget allows an eviction", partial(release.evict, pod(2)))
        assert not release.evict("events-klamm-broker-0")
    finally:
        run("kubectl", "uncordon", "localhost")

    release.wait_until_healthy()
    before, changed = release.pods(), ("controller.persistence.size=16Gi", f"{RETENTION}=100")
    release.apply(*changed, "broker.updateStrategy.type=OnDelete")
    release.kubectl("rollout", "status", "statefulset/events-klamm-controller", "--timeout=390s")
    assert len(before & release.pods()) == 1
    release.apply(*changed)
    release.wait_until_healthy()
    assert not before & release.pods()


def removed_users(release: Release) -> None:
    def users_after(*users: str) -> list[str]:
        release.values["sasl"]["client"]["users"] = list(users)
        release.apply()
        return listed()

    def listed() -> list[str]:
        release.wait_until_healthy()
        return [it["name"] for it in json.loads(release.klamm("user list -o json"))]

    release.values = secure_values() | {"controller": {"replicaCount": 1}, "sasl": {"client": {"users": ["app", "former"]}}}
    release.install()
    release.klamm("user create by-hand", text="its-password")
    former = [Application(release, "former", mechanism) for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512")]
    assert all(it.can_log_in() for it in former)
    assert users_after("app") == ["app", "by-hand"]
    assert not any(it.can_log_in() for it in former)
    assert Application(release, "app").can_log_in()
    # With Argo CD, a rollback is an ordinary sync.
    if not isinstance(release, SyncedRelease):
        assert users_after("app", "later") == ["app", "by-hand", "later"]
        release.roll_back(2)
        assert listed() == ["app", "by-hand"]
    assert users_after() == ["by-hand"]


def dead_pod(release: Release) -> None:
    def hold(index: int) -> None:
        """Gives a pod an image without Klamm, so that it stays down until it is replaced."""
        release.kubectl("set", "image", f"pod/{pod(index)}", "kafka=registry.example.org/pause:test")
        release.kubectl("wait", f"pod/{pod(index)}", "--for=condition=Ready=false", "--timeout=120s")

    release.install()
    # `safe-to-stop` never agrees to stop this topic's broker, which must not block updates.
    release.klamm("topic create single --replication-factor 1")
    app = Application(release)
    with app.writing("updates while a pod is down"):
        hold(2)
        release.apply(f"{RETENTION}=100")
        release.wait_until_healthy()
        hold(0)
        assert f"{pod(0)} is not ready" in release.refusal(f"{RETENTION}=200")
        # This restarts no pod.
        release.apply(f"{RETENTION}=100", "service.annotations.team=shop")
        release.apply(f"{RETENTION}=200", "controller.updateStrategy.type=OnDelete")
        release.delete_pods(pod(0))
        until("the pod is repaired", lambda: release.kubectl("wait", f"pod/{pod(0)}", "--for=condition=Ready"))
        release.apply(f"{RETENTION}=200")
        release.wait_until_healthy()
    hold(0)
    release.apply(f"{RETENTION}=300", "upgradeCheck.allowUnreadyPods=true")
    release.delete_pods(pod(0))
    release.wait_until_healthy()
    app.check_records()


def new_login(release: Release) -> None:
    release.install()
    assert "rolling update can't" in release.refusal("listeners.controller.protocol=SASL_PLAINTEXT")
    if isinstance(release, SyncedRelease):
        assert "containerPort" in release.refusal("listeners.interbroker.containerPort=9099")
    release.values = secure_values()
    assert "rolling update can't" in release.refusal()
    release.apply("controller.updateStrategy.type=OnDelete", has_hooks=False)
    release.delete_pods("-l", "klamm/broker")
    release.wait_until_healthy()
    release.install()
    assert Application(release, "app").can_log_in()
    if isinstance(release, SyncedRelease):
        for part in "sasl", "tls":
            assert f"need {part}.existingSecret" in release.refusal(f"{part}.existingSecret=")


def scaling(release: Release) -> None:
    def scale(count: int) -> None:
        release.apply(f"controller.replicaCount={count}")
        release.wait_until_healthy()
        assert release.voters() == list(range(count))

    release.install()
    before = release.pods()
    with Application(release).writing("from 3 nodes to 5, 3 and 5"):
        scale(5)
        release.klamm("cluster balance --yes --within 3m")
        assert "drain 4" in release.refusal("controller.replicaCount=3")
        for node in 4, 3:
            release.klamm(f"cluster drain {node} --remove --yes --within 3m")
        assert "quorum remove 4" in release.refusal("controller.replicaCount=3")
        for node in 4, 3:
            release.klamm(f"quorum remove {node}")
        scale(3)
        scale(5)
    assert before < release.pods()


def lost_majority(release: Release) -> None:
    release.install()
    app = Application(release)
    with app.writing("before the loss"):
        release.apply()
    release.lose_volumes(1, 2)
    release.apply("diagnosticMode.enabled=true")
    release.delete_pods(pod(0))
    until("the pod is held", lambda: "diagnosticMode" in release.kubectl("logs", pod(0)))
    print(release.klamm("quorum recover --data /var/lib/kafka/data/data --accept-metadata-loss"))
    release.apply()
    release.delete_pods(pod(0))
    release.wait_until_healthy()
    assert release.voters() == [0, 1, 2]
    app.check_records()


def security(release: Release) -> None:
    service = {"type": "NodePort", "nodePorts": [31001, 31002, 31003], "domain": NODE}
    release.values = secure_values() | {"externalAccess": {"enabled": True, "controller": {"service": service}}}
    release.values["listeners"]["external"] = {"protocol": "SASL_SSL"}
    release.install()
    app, before = Application(release, "app"), release.pods()
    with app.writing("a new user and a new broker"):
        release.values["sasl"]["client"]["users"].append("second")
        release.values["broker"] = {"replicaCount": 1}
        release.values["externalAccess"]["broker"] = {"service": service | {"nodePorts": [31004]}}
        release.apply()
        release.wait_until_healthy()
    if isinstance(release, SyncedRelease):
        assert "drain 100" in release.refusal("broker.replicaCount=0")
    else:
        assert before < release.pods()
        assert "drain 100" in release.refusal_of(lambda: release.roll_back(1))
    passwords = ("client-passwords=a,b", "inter-broker-password=c", "controller-password=d")
    release.kubectl("create", "secret", "generic", "other", *(f"--from-literal={it}" for it in passwords))
    assert "couldn't log in" in release.refusal("sasl.existingSecret=other")

    script = "import confluent_kafka, json; confluent_kafka.Producer(json.loads(input())).list_topics(timeout=30)"
    for mechanism in "PLAIN", "SCRAM-SHA-512":
        settings = Application(release, "second", mechanism).settings | {"bootstrap.servers": f"{NODE}:31001"}
        run("nsenter", "--net=/run/netns/outside", sys.executable, "-c", script, text=json.dumps(settings))

    release.uninstall()
    until("the pods have ended", lambda: not release.pods())
    release.install()
    app.check_records()


def upgrade(release: Release, user: str = "") -> None:
    if not user:
        release.values = {}
    release.install(version="old")
    app = Application(release, user)
    if user:
        release.values["sasl"]["client"]["users"] = [user]
    elif isinstance(release, SyncedRelease):
        assert "needs protocol: PLAINTEXT" in release.refusal()
        release.values = without_login()
    with app.writing("upgrade from 0.5"):
        release.apply()
        release.wait_until_healthy()
    assert "former" not in release.klamm("user list")
    evict_each(release, app)
    domain = f"events-klamm-controller-headless.{release.namespace}.svc.cluster.local"
    app.settings["bootstrap.servers"] = f"{pod(0)}.{domain}:9092"
    app.check_records()


def upgrade_with_tls(release: Release) -> None:
    release.values = secure_values() | {"sasl": {"client": {"users": ["app", "former"]}}}
    upgrade(release, "app")


def main() -> None:
    every = (removed_users, dead_pod, new_login, restarts, refusals, scaling, lost_majority, security, upgrade, upgrade_with_tls)
    stories = {it.__name__: it for it in every}
    way = SyncedRelease if "--template" in sys.argv else Release
    names, failed = [it for it in sys.argv[1:] if it != "--template"] or list(stories), 0
    for name in names:
        start, release = time.monotonic(), way(name.replace("_", "-"))
        try:
            stories[name](release)
            print(f"ok {name} ({time.monotonic() - start:.0f} s)")
        except Exception:
            failed += 1
            print(f"FAIL {name}\n{traceback.format_exc()}{release.kubectl('get', 'pods')}")
            print(release.kubectl("logs", "--selector=klamm/broker", "--prefix", "--tail=20", "--ignore-errors"))
        run("kubectl", "delete", "namespace", release.namespace)
    print(f"{len(names) - failed} passed, {failed} failed")
    sys.exit(bool(failed))


if __name__ == "__main__":
    main()

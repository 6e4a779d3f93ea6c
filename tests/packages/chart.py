"""Tests that the pods of the chart in ./klamm form a cluster, without and with security."""

import base64
import json
import os
import socket
import ssl
import subprocess
import time
import unittest
import urllib.request
from pathlib import Path

from helm import SECURE, render
from pods import DOMAIN, HOST_IP, Manifest, create_network, roll, run_job, secret, shell, start_nodes, stop_nodes

SEPARATE = "controller.controllerOnly=true,controller.replicaCount=1,broker.replicaCount=2"
# Each of these characters means something in a shell, in a properties file or in JAAS.
AWKWARD = "a \"b' \\c $d `e` ;f=#ü]"


def use_cluster(release: str, **settings: str) -> None:
    """Points the commands at a release. The names of the settings have underscores for dots."""
    lines = (key.replace("_", ".") + "=" + value.replace("\\", "\\\\") + "\n" for key, value in settings.items())
    Path("client.properties").write_text("".join(lines), encoding="utf-8")
    os.environ.update(KLAMM_BOOTSTRAP=f"{release}-kafka.{DOMAIN}:9092", KLAMM_COMMAND_CONFIG="client.properties")


def log_in(user: str, password: str, mechanism: str = "SCRAM-SHA-512") -> None:
    use_cluster(
        "secure",
        security_protocol="SASL_SSL",
        ssl_ca_location="ca.crt",
        sasl_mechanism=mechanism,
        sasl_username=user,
        sasl_password=password,
    )


class ClusterTest(unittest.TestCase):
    def assert_refused(self, command: str, reason: str) -> None:
        result = subprocess.run(["bash", "-c", command], capture_output=True, text=True, check=False, timeout=60)
        self.assertNotEqual(result.returncode, 0)
        self.assertRegex(result.stderr, f"(?i){reason}")

    def run_cluster(self, manifests: list[Manifest], broker: int, *settings: str) -> None:
        pods = start_nodes(manifests)
        run_job(manifests)
        shell("echo hello | klamm produce orders --timeout 50s")
        roll(pods)
        self.assertEqual(shell("klamm consume orders --timeout 50s --from-beginning -n 1"), "hello\n")
        options = "--bootstrap-server $KLAMM_BOOTSTRAP --command-config client.properties --describe"
        self.assertRegex(shell(f"kafka-topics.sh {options} --topic orders"), "PartitionCount: 2.*retention.ms=86400000")
        described = shell(f"kafka-configs.sh {options} --all --broker {broker}")
        for setting in settings:
            self.assertIn(setting, described)
        stop_nodes(pods)

    def test_combined_nodes(self) -> None:
        use_cluster("combined")
        manifests = render("combined", "extraEnvVars[0].name=KAFKA_CFG_COMPRESSION_TYPE,extraEnvVars[0].value=lz4")
        self.run_cluster(manifests, 2, f"EXTERNAL://{HOST_IP}:31092", "compression.type=lz4")

    def test_separate_brokers(self) -> None:
        use_cluster("separate")
        self.run_cluster(render("separate", SEPARATE, "broker.racks={east,west}"), 101, "EXTERNAL://b.test:9094", "broker.rack=west")

    def test_own_keystores_with_client_certificates(self) -> None:
        names = ",".join(
            f"DNS:{name}.{DOMAIN}" for name in ("stores-kafka", "*.stores-kafka-controller-headless", "*.stores-kafka-broker-headless")
        )
        shell(f"""exec 2>/dev/null
            new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
            $new -subj /CN=authority -keyout own.key -out own.crt
            leaf="$new -CA own.crt -CAkey own.key -addext basicConstraints=CA:FALSE"
            $leaf -subj /CN=node -addext 'subjectAltName={names}' -keyout node.key -out node.crt
            $leaf -subj /CN=admin -keyout admin.key -out admin.crt
            openssl pkcs12 -export -inkey node.key -in node.crt -passout pass:changeit -out node.p12""")
        files = {"kafka.keystore.jks": "node.p12", "kafka.truststore.jks": "own.crt"}
        data = {key: base64.b64encode(Path(file).read_bytes()) for key, file in files.items()}
        values = {
            "listeners.client.protocol": "SSL",
            "listeners.interbroker.protocol": "SSL",
            "listeners.controller.protocol": "SASL_PLAINTEXT",
            "tls": {"type": "JKS", "existingSecret": "own", "keystorePassword": "changeit"},
            "secretConfig": "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\nsuper.users=User:CN=node;User:CN=admin",
        }
        manifests = render("stores", SEPARATE, json.dumps(values))
        use_cluster(
            "stores", security_protocol="SSL", ssl_ca_location="own.crt", ssl_key_location="admin.key", ssl_certificate_location="admin.crt"
        )
        self.run_cluster([*manifests, {"kind": "Secret", "metadata": {"name": "own"}, "data": data}], 100)

    def test_tls_scram_and_acls(self) -> None:
        node_password = json.dumps({"sasl.interbroker.password": AWKWARD})
        guest_acl = "provisioning.postScript=klamm acl allow guest read --topic visits"
        manifests = render("secure", node_password, guest_acl, "schemaRegistry.enabled=true", files=SECURE)
        Path("ca.crt").write_bytes(secret(manifests, "secure-kafka-tls")["ca.crt"])
        app, guest = secret(manifests, "secure-kafka-user-passwords")["client-passwords"].decode().split(",")
        pods = start_nodes(manifests)
        run_job(manifests)
        for mechanism in "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
            log_in("app", app, mechanism)
            shell("echo hello | klamm produce orders --timeout 50s")
        Path("order.avsc").write_text('"string"', encoding="utf-8")
        shell("klamm schema register orders-value order.avsc --timeout 50s")
        self.assertIn(
            "zone-2", shell("klamm kafka-broker-api-versions --bootstrap-server $KLAMM_BOOTSTRAP --command-config client.properties")
        )
        log_in("guest", guest)
        self.assert_refused("klamm topic describe orders", "authoriz|allowed|permi")
        log_in("app", guest)
        self.assert_refused("klamm topic list", "authenticat|login")
        metrics = (
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{pod.address}:9644/metrics").read() for pod in pods
        )
        # The values ask for metrics, so these name the topics.
        self.assertIn(b'topic="orders"', b"".join(metrics))

        # The upgrade removes a user, adds one, and changes a password. Without its Secret, the certificate is issued again.
        # Without the ConfigMap, only the cluster knows the earlier users, as with Argo CD.
        installed = [it for it in manifests if it["metadata"]["name"] != "secure-kafka-tls" and it["kind"] != "ConfigMap"]
        users = json.dumps({"sasl.client.users": ["app", "admin"], "sasl.client.passwords": [AWKWARD, "other"]})
        manifests = render("secure", users, files=SECURE, installed=installed)
        for pod in pods:
            pod.fill_volumes(manifests)
        renewed = ssl.PEM_cert_to_DER_cert(secret(manifests, "secure-kafka-tls")["tls.crt"].decode())
        deadline = time.monotonic() + 60
        while served_certificate(f"secure-kafka.{DOMAIN}") != renewed:
            self.assertLess(time.monotonic(), deadline, "the running node didn't load the new certificate")
            time.sleep(0.2)
        roll(pods)
        run_job(manifests)
        for mechanism in "PLAIN", "SCRAM-SHA-512":
            log_in("app", AWKWARD, mechanism)
            self.assertEqual(shell("klamm consume orders --timeout 50s --from-beginning -n 1"), "hello\n")
        log_in("admin", "other")
        self.assertNotIn("guest", shell("klamm user list") + shell("klamm acl list"))
        # No node has a copy of a client's password that would outlive its change.
        shell("echo changed | klamm user passwd app")
        log_in("app", AWKWARD, "PLAIN")
        self.assert_refused("klamm topic list", "authenticat|login")
        log_in("admin", "other", "PLAIN")
        shell("echo own | klamm user create guest")
        run_job(manifests)
        self.assertIn("guest", shell("klamm user list"))
        stop_nodes(pods)


def served_certificate(host: str) -> bytes | None:
    context = ssl.create_default_context(cafile="ca.crt")
    # Helm's certificates may lack the key identifiers that Python 3.13 asks for.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    with context.wrap_socket(socket.create_connection((host, 9092), timeout=10), server_hostname=host) as connection:
        return connection.getpeercert(binary_form=True)


create_network()
unittest.main()

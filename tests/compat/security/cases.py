"""The cases of the secured cluster, and the judgement of their outcomes. It runs in the folder with the stores.

cases.py write                    writes cases.tsv, with the fields of Case as columns
cases.py run LANGUAGE COMMAND..   runs the program of a language, and prints an 'ok' or 'FAIL' line for each of its cases

A program runs several cases of its clients at the same time. For each it prints the topic, a tab, and 'done' or the client's error. The value
of record N is the number N, 20,000 times, which needs more than one TLS record. The kinds of cases:

read     writes a record and reads it
write    writes a record with an idempotent producer
stay     writes records until the file TOPIC.stop exists, then reads them
refused  tries to write a record, and reports the first error that the client shows its user
"""
import re
import subprocess
import sys
import threading
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

CLIENTS = {
    "java": ["java"],
    "kcat": ["kcat"],
    "python": ["confluent-kafka", "kafka-python", "kafka-python-handshake-v0", "aiokafka"],
    "go": ["franz-go", "sarama", "kafka-go"],
    "node": ["kafkajs", "platformatic"],
    "rust": ["rskafka"],
}
# These clients also log in over SASL_PLAINTEXT.
ALSO_WITHOUT_TLS = {"rskafka"}
# These clients also send tokens with a forbidden algorithm. They pass a token on without reading it.
WITH_ANY_TOKEN = {"confluent-kafka"}
# kcat can't pass a signed token, and kafka-go has no OAUTHBEARER.
WITHOUT_OAUTH = {"kcat", "kafka-go"}
WITHOUT_IDEMPOTENCE = {"kafka-go", "rskafka"}
# The cases in which a client doesn't show the cause that the broker has sent, with the text that it shows instead.
WITHOUT_CAUSE = {
    # It drops a response that arrives together with the end of the connection. It does the same with Apache Kafka 4.4.
    r"kafka-python\.(PLAIN|SCRAM|OAUTHBEARER)": "socket disconnected",
    # TLS 1.3 refuses a certificate after the client's handshake. They show no alert from then on, also with Apache Kafka 4.4.
    r"(aiokafka|platformatic)\.MTLS.*tls13": "closed",
    # They take the refusal of a token for a success, and send their first request.
    r"(aiokafka|kafkajs|platformatic)\.OAUTHBEARER": "closed",
    r"franz-go\.OAUTHBEARER": "unexpected data in oauth response",
    r"rskafka\.OAUTHBEARER": "Sasl handshake failed",
}
REAUTHENTICATIONS = 3
LISTENERS = dict(line.split("\t") for line in Path("listeners.tsv").read_text().splitlines())


class Case(NamedTuple):
    client: str
    topic: str
    kind: str
    servers: str
    # A mechanism of SASL, or MTLS for a client certificate.
    mechanism: str
    # With MTLS and OAUTHBEARER, the name of the files with the certificate or the token.
    user: str
    password: str


def short_listener(client: str) -> str:
    return "SHORT_" + client.upper().replace("-", "_")


def cases_of(client: str) -> Iterator[Case]:
    def case(name: str, kind: str, listener: str, mechanism: str, user: str = "alice", password: str = "") -> Case:
        password = Path(f"{user}.jwt").read_text() if mechanism == "OAUTHBEARER" else password or f"{user}-s3cr3t"
        return Case(client, f"{client}.{mechanism}.{name}", kind, LISTENERS[listener], mechanism, user, password)

    listeners = {"tls12": "SASL12", "tls13": "SASL13"} | ({"no-tls": "NOTLS"} if client in ALSO_WITHOUT_TLS else {})
    for name, listener in listeners.items():
        for mechanism in ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]:
            if mechanism != "OAUTHBEARER" or client not in WITHOUT_OAUTH:
                yield case(name, "read", listener, mechanism)
    if client.endswith("-v0"):
        return
    for mechanism in ["PLAIN", "SCRAM-SHA-512"]:
        yield case("wrong-password", "refused", "SASL13", mechanism, password="wrong-s3cr3t")
    if client not in WITHOUT_OAUTH:
        yield case("foreign-token", "refused", "SASL13", "OAUTHBEARER", "foreign")
    for algorithm in ["none", "hs256"] if client in WITH_ANY_TOKEN else []:
        yield case(f"algorithm-{algorithm}", "refused", "SASL13", "OAUTHBEARER", algorithm)
    if client not in WITHOUT_IDEMPOTENCE:
        yield case("write-only", "write", "SASL13", "PLAIN", "writer")
    if short_listener(client) in LISTENERS:
        yield case("reauthentication", "stay", short_listener(client), "SCRAM-SHA-256")
    for version in ["12", "13"]:
        yield case(f"tls{version}", "read", f"MTLS{version}", "MTLS")
        for user in ["expired", "foreign"]:
            yield case(f"{user}-tls{version}", "refused", f"MTLS{version}", "MTLS", user)


def expected(case: Case) -> str:
    """A pattern for the outcome. An error must name its cause."""
    if case.kind != "refused":
        return "^done$"
    cause = "invalid_token|authentication.?failed"
    if case.mechanism == "MTLS":
        cause = "expired" if case.user == "expired" else "unknown.?ca|unknown certificate authority"
    return "|".join([cause, *(text for topics, text in WITHOUT_CAUSE.items() if re.match(topics, case.topic))])


def reauthentications(listener: str) -> float:
    """The largest count of a broker."""
    counts = []
    for address in LISTENERS["HTTP"].split(","):
        with urllib.request.urlopen(f"http://{address}/metrics", timeout=30) as page:
            found = re.findall(rf'logins_total{{listener="{listener}".*result="reauthentication"}} (\S+)', page.read().decode())
        counts.append(sum(map(float, found)))
    return max(counts)


def stop_after_reauthentications(case: Case, ended: threading.Event) -> None:
    while not ended.wait(1):
        if reauthentications(short_listener(case.client)) >= REAUTHENTICATIONS:
            Path(f"{case.topic}.stop").touch()
            return


def run(language: str, command: list[str]) -> bool:
    cases = [case for client in CLIENTS[language] for case in cases_of(client)]
    ended = threading.Event()
    for case in cases:
        if case.kind == "stay":
            threading.Thread(target=stop_after_reauthentications, args=(case, ended), daemon=True).start()
    program = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    ended.set()
    outcomes = dict(line.split("\t", 1) for line in program.stdout.splitlines() if "\t" in line)
    passed = program.returncode == 0
    for case in cases:
        outcome = outcomes.get(case.topic, "no outcome")
        is_expected = re.search(expected(case), outcome.replace(case.topic, ""), re.I) is not None
        print("ok" if is_expected else "FAIL", f"{case.topic}: {outcome}")
        passed &= is_expected
    return passed


if sys.argv[1] == "write":
    rows = ["\t".join(case) + "\n" for clients in CLIENTS.values() for client in clients for case in cases_of(client)]
    Path("cases.tsv").write_text("".join(rows))
else:
    sys.exit(0 if run(sys.argv[2], sys.argv[3:]) else 1)

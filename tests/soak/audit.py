"""Makes a change and causes a denial every few seconds, also during faults, and compares the audit trail with them."""

import json
import random
import re
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from itertools import count

from loads.logins import PASSWORD, SASL_HANDSHAKE, USER, scram
from messages import metadata
from secured import SecuredNodes
from story import Story
from trail_rules import REPORT_SECONDS, Deeds, Denial, Trail
from wire import Connection, Refused, Request, string

# A node tells about 600 denials an hour apart.
PAUSE_SECONDS = 4
TOPIC_AUTHORIZATION_FAILED = 29
SHOWN_PROBLEMS = 5


class Audit:
    """Create it when the upgrade is finished, because the trail begins then."""

    def __init__(self, nodes: SecuredNodes, story: Story, erasures: list[int]) -> None:
        self._nodes = nodes
        self._story = story
        self._deeds = Deeds(erasures=erasures)
        self._began_at = time.time()
        self._chance = random.Random(story.plan.seed)
        self._tls = ssl.create_default_context(cafile=nodes.ca_file)
        self._ending = threading.Event()
        nodes.change("user", "create", USER, stdin=PASSWORD)
        nodes.lab.cleanup.callback(self._ending.set)
        self._threads = [self._repeat(self._change), self._repeat(self._be_denied)]

    def _repeat(self, deed: Callable[[int], None]) -> threading.Thread:
        def repeat() -> None:
            for number in count():
                if self._ending.wait(PAUSE_SECONDS):
                    return
                deed(number)

        return self._nodes.lab.thread(repeat)

    def _change(self, number: int) -> None:
        """A late copy of this request changes nothing, so it gets no second record."""
        topic = f"{Trail.ACL_PREFIX}{number}"
        if self._nodes.klamm("acl", "allow", "clerk", "describe", f"--topic={topic}").is_ok:
            self._deeds.acls.add(topic)

    def _be_denied(self, number: int) -> None:
        """A library would repeat the request, and then nobody would know how many denials there were."""
        topic, node = f"{Trail.DENIAL_PREFIX}{number}", self._chance.choice(self._nodes.all)
        with suppress(OSError), Connection(self._nodes.brokers[node.id], "soak-denied", timeout=10) as connection:
            connection.socket = self._tls.wrap_socket(connection.socket, server_hostname=node.link.host)
            connection.ask(Request(SASL_HANDSHAKE, 1, string("SCRAM-SHA-512"))).check_error_code()
            scram(connection)
            asked_at, code = time.time(), 0
            try:
                metadata(connection, topic)
            except Refused as refusal:
                code = refusal.code
            if code == TOPIC_AUTHORIZATION_FAILED:
                self._deeds.denials.append(Denial(topic, node.id, asked_at, time.time()))
            else:
                self._story.fail(f"node {node.id} answers a user without ACLs with the error code {code}")

    def finish(self) -> None:
        self._ending.set()
        self._nodes.lab.wait_for("the last change", lambda: not any(it.is_alive() for it in self._threads), limit=300)
        self._deeds.ends = [end for end in self._nodes.ends if end.time > self._began_at]
        self._judge("before the restore")

    def judge_restored(self) -> None:
        self._deeds.restores += 1
        trail, deeds = self._judge("after the restore"), self._deeds
        made = f"{len(deeds.acls)} new ACLs, {len(deeds.erasures)} requests to erase and {len(deeds.denials)} denials"
        gaps = f"It has {len(trail.gaps)} gaps for ended nodes, and lacks {len(trail.missing_denials())} denials"
        self._story.result(f"The audit trail was compared with {made}, also after the restore. {gaps}.")

    def _trail(self) -> Trail:
        acls = set(re.findall(rf"{Trail.ACL_PREFIX}\d+", json.dumps(self._nodes.report("acl", "list", "clerk"))))
        records = self._nodes.report("audit", "--since=3650d", f"--last={2**31}")["records"]
        (self._nodes.lab.logs / f"audit-{self._deeds.restores}.json").write_text("\n".join(map(json.dumps, records)))
        return Trail(records, acls, self._deeds)

    def _judge(self, when: str) -> Trail:
        # The last records may still be on their way.
        self._nodes.lab.time_until(lambda: not self._trail().problems(), REPORT_SECONDS, every=5)
        trail = self._trail()
        if problems := trail.problems():
            self._story.fail(f"the audit trail has {len(problems)} problems {when}: {'; '.join(problems[:SHOWN_PROBLEMS])}")
        return trail

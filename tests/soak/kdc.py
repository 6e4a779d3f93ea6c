"""MIT's KDC on loopback. Only the Java clients ask it, because a node checks tickets with its keytab."""

import re
from pathlib import Path

from lab import Lab, run
from story import Story

REALM, PORT = "SOAK.TEST", 8888
# Java gets a new ticket after four fifths of this time, and by default no more than one a minute.
TICKET_SECONDS = 120
# `authtime` identifies the client's ticket-granting ticket.
BROKER_TICKET = re.compile(r"TGS_REQ .* ISSUE: authtime (\d+), .* for kafka/")


def has_renewed(tickets: int, seconds: float) -> bool:
    """A ticket goes unused if no client connects in its time, so half of them are enough."""
    return tickets >= max(2, seconds // TICKET_SECONDS // 2)


class Kdc:
    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._folder = lab.data / "kdc"
        self._folder.mkdir()
        self.conf, profile = self._folder / "krb5.conf", self._folder / "kdc.conf"
        self.conf.write_text(f"""[libdefaults]
default_realm = {REALM}
dns_lookup_kdc = false
dns_canonicalize_hostname = false
udp_preference_limit = 1
[realms]
{REALM} = {{
  kdc = 127.0.0.1:{PORT}
}}
""")
        profile.write_text(f"""[kdcdefaults]
kdc_listen = 127.0.0.1:{PORT}
kdc_tcp_listen = 127.0.0.1:{PORT}
[logging]
default = STDERR
[realms]
{REALM} = {{
  database_name = {self._folder / "database"}
  key_stash_file = {self._folder / "stash"}
  default_principal_flags = +preauth
  supported_enctypes = aes256-cts:normal
  max_life = {TICKET_SECONDS}s
}}
""")
        self._enter = ["env", f"KRB5_CONFIG={self.conf}", f"KRB5_KDC_PROFILE={profile}"]
        run(*self._enter, "kdb5_util", "create", "-s", "-P", "master")
        lab.spawn("kdc", *self._enter, "krb5kdc", "-n")
        lab.wait_for("the KDC to start", lambda: any("commencing operation" in line for line in lab.output_of("kdc")))

    def add(self, name: str) -> str:
        """Creates a principal, and returns the JAAS configuration with its keytab."""
        keytab = Path(self._folder, f"{name.replace('/', '-')}.keytab")
        for command in (["addprinc", "-randkey", name], ["ktadd", "-k", keytab, name]):
            run(*self._enter, "kadmin.local", "-p", "admin", *command)
        return f'com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="{keytab}" principal="{name}@{REALM}";'

    def judge(self, story: Story, seconds: float) -> None:
        """The clients have used Kerberos for so many seconds."""
        tickets = len({found[1] for line in self._lab.output_of("kdc") if (found := BROKER_TICKET.search(line))})
        figures = f"{tickets} tickets of {TICKET_SECONDS} s, one after the other, in {seconds:.0f} s"
        if has_renewed(tickets, seconds):
            story.result(f"The Kerberos clients have logged in with {figures}.")
        else:
            story.fail(f"the Kerberos clients have logged in with only {figures}")

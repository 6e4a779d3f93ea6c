//! MIT's KDC on loopback, with its files in a temporary folder.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use cluster::wait_until;
use processes::{ServerProcess, free_ports};
use tempfile::TempDir;

/// Debian's packages `krb5-kdc` and `krb5-admin-server` install the programs here.
const PROGRAMS: &str = "/usr/sbin";

pub(super) struct Kdc {
    realm: &'static str,
    port: u16,
    process: ServerProcess,
    folder: TempDir,
}

impl Kdc {
    /// Starts a realm whose principals must prove their keys. Returns `None`, to skip the test, on a machine without a KDC.
    pub(super) fn start(realm: &'static str) -> Option<Self> {
        if !Path::new(PROGRAMS).join("kadmin.local").exists() {
            let advice = "this test needs the packages krb5-kdc and krb5-admin-server";
            assert!(std::env::var_os("KLAMM_REQUIRE_FAULTS").is_none(), "{advice}");
            eprintln!("skipped: {advice}");
            return None;
        }
        let mut kdc = Self {
            realm,
            port: free_ports(1).unwrap()[0],
            process: ServerProcess::new(format!("the KDC of {realm}")),
            folder: tempfile::tempdir().unwrap(),
        };
        let (port, database, stash) = (kdc.port, kdc.path("database"), kdc.path("stash"));
        // Clients use only TCP. UDP gets another address, because `free_ports` holds some UDP ports of 127.0.0.1.
        let own = format!(
            "[kdcdefaults]\nkdc_listen = 127.0.0.2:{port}\nkdc_tcp_listen = 127.0.0.1:{port}\n[logging]\ndefault = STDERR\n\
             [realms]\n{realm} = {{\ndatabase_name = {database}\nkey_stash_file = {stash}\n\
             default_principal_flags = +preauth\nsupported_enctypes = aes256-cts:normal\n}}\n"
        );
        fs::write(kdc.path("kdc.conf"), own).unwrap();
        kdc.write_conf("krb5.conf", &[]);
        run(kdc.program("kdb5_util").args(["create", "-s", "-P", "master"]));
        let (mut server, log) = (kdc.program("krb5kdc"), kdc.path("kdc.log"));
        kdc.process.start(server.arg("-n"), Path::new(&log)).unwrap();
        let listens = wait_until("the KDC", 60, || Ok(Some(TcpStream::connect(("127.0.0.1", port))?)));
        assert!(listens.is_ok(), "{:?}", fs::read_to_string(log));
        Some(kdc)
    }

    pub(super) fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    /// Writes a `krb5.conf` with this realm as the default. The first KDC of the other realms doesn't run.
    pub(super) fn write_conf(&self, name: &str, others: &[&Self]) {
        let dead = free_ports(1).unwrap()[0];
        let own = format!("{} = {{\nkdc = 127.0.0.1:{}\n}}\n", self.realm, self.port);
        let other = |it: &&Self| {
            format!(
                "{} = {{\nkdc = 127.0.0.1:{dead}\nkdc = 127.0.0.1:{}\n}}\n",
                it.realm, it.port
            )
        };
        let text = format!(
            "[libdefaults]\ndefault_realm = {}\ndns_lookup_kdc = false\nudp_preference_limit = 1\n[realms]\n{own}{}",
            self.realm,
            others.iter().map(other).collect::<String>()
        );
        fs::write(self.path(name), text).unwrap();
    }

    /// Runs a command of `kadmin`.
    pub(super) fn admin(&self, line: &str) {
        run(self.program("kadmin.local").args(["-p", "admin"]).args(line.split(' ')));
    }

    /// Creates a principal, and returns the path of its keytab.
    pub(super) fn add(&self, principal: &str) -> String {
        let keytab = self.path(&principal.replace('/', "-"));
        self.admin(&format!("addprinc -randkey {principal}"));
        self.admin(&format!("ktadd -k {keytab} {principal}"));
        keytab
    }

    /// Writes the ticket cache `ccache`, with the keytab of a principal from [`Self::add`].
    pub(super) fn kinit(&self, principal: &str, options: &[&str]) {
        let mut kinit = Command::new("/usr/bin/kinit");
        kinit.env("KRB5_CONFIG", self.path("krb5.conf"));
        kinit.args(options).args(["-c", &self.path("ccache")]);
        run(kinit.args(["-k", "-t", &self.path(principal), principal]));
    }

    pub(super) fn stop(&mut self) {
        self.process.kill().unwrap();
    }

    fn program(&self, name: &str) -> Command {
        let mut command = Command::new(Path::new(PROGRAMS).join(name));
        command.env("KRB5_CONFIG", self.path("krb5.conf"));
        command.env("KRB5_KDC_PROFILE", self.path("kdc.conf"));
        command
    }
}

fn run(command: &mut Command) {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
}
